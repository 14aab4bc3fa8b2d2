/** Decides when a draining node leaves the consumer group, so that other nodes get its partitions (R22). */
import type { Commits } from "./commits.ts";
import type { MemberState } from "./state.ts";

export class HandOver {
  readonly #state: MemberState;
  readonly #commits: Commits;

  constructor(state: MemberState, commits: Commits) {
    this.#state = state;
    this.#commits = commits;
  }

  turn(): void {
    const state = this.#state;
    if (!state.draining || state.handlersToEnd > 0 || this.#commits.busy) return;
    if (state.group.isMember) {
      state.group.leave();
      state.ctx.emit({ type: "leave-group" });
    }
  }
}
