/**
 * Asks all members at once, and lets the caller go on when it has the replies that it needs. A frozen node accepts
 * connections and answers nothing, so whoever waits for all replies pays a whole timeout for each question.
 */
import type { MemberInfo } from "../../backends/coordinator/coordinator.ts";
import { endsWithin } from "../../util/waiting.ts";

/** An abort closes the connection, so a healthy node gets this long to finish a reply that nobody needs. */
const ABORT_AFTER_MS = 250;

export class PeerReplies<Reply> implements Disposable {
  readonly #members: readonly MemberInfo[];
  readonly #replies = new Map<MemberInfo, Reply>();
  readonly #pending = new Map<MemberInfo, Promise<void>>();
  readonly #all: Promise<unknown>;
  readonly #controller = new AbortController();

  constructor(members: readonly MemberInfo[], ask: (member: MemberInfo, signal: AbortSignal) => Promise<Reply>) {
    this.#members = members;
    for (const member of members) {
      const request = ask(member, this.#controller.signal).then((reply) => {
        this.#replies.set(member, reply);
        this.#pending.delete(member);
      });
      this.#pending.set(member, request);
    }
    this.#all = Promise.allSettled(this.#pending.values());
  }

  /** In the order of the members. */
  get arrived(): Reply[] {
    return this.#members.filter((member) => this.#replies.has(member)).map((member) => this.#replies.get(member)!);
  }

  get missing(): MemberInfo[] {
    return [...this.#pending.keys()];
  }

  /** Waits for all replies, or until `areEnough`. Rejects if `ask` has. */
  async wait(areEnough: () => boolean = () => false): Promise<void> {
    while (this.#pending.size > 0 && !areEnough()) await Promise.race(this.#pending.values());
  }

  /** Ends the open requests. They would pile up, and count against the process's limit for `fetch`. */
  [Symbol.dispose](): void {
    if (this.#pending.size > 0) void endsWithin(this.#all, ABORT_AFTER_MS).then(() => this.#controller.abort());
  }
}
