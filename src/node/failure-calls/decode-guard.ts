/**
 * Keeps a payload that has killed a process from killing one after another through its call of `onFailed`.
 *
 * A crash parks nine tasks, and the `decode` of one of them was its cause. Nobody knows which, and each call wants its
 * payload. So a node decodes these payloads one at a time, and first stores in the coordinator which one it is at. If
 * the process dies, that entry stays. The next run of that call finds it and does without the payload, as does the call
 * of a second dead letter of the task. The other eight get theirs.
 *
 * Invariant: while a guarded `decode` runs, the coordinator has an entry for its task, and no other of this process.
 */
import { createHash } from "node:crypto";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { NothingHappened } from "../../tasks/errors/outcome-errors.ts";
import type { Coordinator } from "../../backends/coordinator/coordinator.ts";
import { describeError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";

/** Only a crash leaves an entry behind. Beyond this number, the oldest are dropped. */
const ENTRIES_MAX = 256;
const HASH_DIGITS = 16;

export interface DecodeGuardOptions {
  readonly coordinator: Pick<Coordinator, "changeTopicList">;
  readonly bootId: string;
  readonly log: RuntimeLog;
}

export class DecodeGuard {
  readonly #options: DecodeGuardOptions;
  /** Resolves when the last `decode` that is queued has ended. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(options: DecodeGuardOptions) {
    this.#options = options;
  }

  /** For a type whose tasks are calls of `onFailed`. */
  protect(type: TaskType): TaskType {
    const guard = this.#enqueue.bind(this);
    return { ...type, execute: (call, context) => type.execute(call, context, guard) };
  }

  #enqueue(reference: string, decode: () => Promise<unknown>): Promise<unknown> {
    const decoded = this.#turn.then(() => this.#decode(reference, decode));
    this.#turn = Promise.allSettled([decoded]);
    return decoded;
  }

  async #decode(reference: string, decode: () => Promise<unknown>): Promise<unknown> {
    const { log } = this.#options;
    // A task id can be personal data.
    const task = createHash("sha256").update(reference).digest("hex").slice(0, HASH_DIGITS);
    try {
      if (!(await this.#store(task)).includes(task)) return await decode();
      log("warn", `onFailed of ${reference} gets no payload, because a process has died while it decoded that`, {});
      return undefined;
    } finally {
      await this.#store(null).catch((error: unknown) => log("warn", describeError(error), {}));
    }
  }

  /** Replaces or removes the entry of this process. Returns the tasks in the entries of other processes. */
  async #store(task: string | null): Promise<readonly string[]> {
    const { coordinator, bootId } = this.#options;
    const own = task === null ? [] : [[bootId, task] as const];
    try {
      const { decoding = [] } = await coordinator.changeTopicList((list) => {
        const others = list.decoding?.filter(([process]) => process !== bootId) ?? [];
        return { ...list, decoding: [...others.slice(-ENTRIES_MAX), ...own] };
      });
      return decoding.flatMap(([process, each]) => (process === bootId ? [] : each));
    } catch (cause) {
      throw new NothingHappened("the coordinator has not stored which payload this node decodes", { cause });
    }
  }
}
