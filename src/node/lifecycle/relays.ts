/** Runs the outbox relays of a node's modules, and joins what they report, for the status and the alarms. */
import type { RelayType, TaskType } from "../../tasks/definition/task-type.ts";
import type { Backlog, RelayHost, RunningRelay } from "../../tasks/definition/relay.ts";

/** Each type has all relays of the modules. */
export function relaysOf(tasks: readonly TaskType[]): readonly RelayType[] {
  return tasks[0]?.relays ?? [];
}

export class Relays implements AsyncDisposable {
  #running: readonly RunningRelay[] = [];

  start(relays: readonly RelayType[], node: RelayHost<TaskType>): this {
    this.#running = relays.map(({ start, app }) => start(node, app?.value));
    return this;
  }

  /** The field of the status. It is missing without a relay, and while a table cannot be read. */
  get status(): { readonly outbox?: Backlog } {
    const backlogs = this.#running.map((relay) => relay.backlog());
    if (backlogs.length === 0 || !backlogs.every((each) => each !== null)) return {};
    const outbox = backlogs.reduce((one, other) => ({
      ...((one.rowSecurity ?? other.rowSecurity) && { rowSecurity: true }),
      waiting: one.waiting + other.waiting,
      refused: one.refused + other.refused,
      oldestMs: Math.max(one.oldestMs, other.oldestMs),
    }));
    return { outbox };
  }

  get problems(): readonly (readonly [subject: string, message: string])[] {
    return this.#running.flatMap((relay) => relay.problems());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#running.map((relay) => relay.stop()));
  }
}
