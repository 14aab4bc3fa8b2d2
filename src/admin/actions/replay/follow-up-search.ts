/**
 * Finds out whether the cell has had a follow-up that a replay is about to send (J17).
 *
 * Example: a billing run has sent 4,900 invoices, and has omitted 100 by a bug. Since then, 1,000 were cancelled or
 * closed. A second send of those would be a new task, and would run. So the replay asks about each of its 5,000 ids:
 * 4,900 have a row in the journal or a record in their topic's backlog, and only the other 100 are sent.
 *
 * The sends that come during a search share the next one, so a handler that starts them all at once needs only a few.
 *
 * Invariant: a follow-up that moves on during a search is not missed. A record is committed only after its row is
 * written, so the commits are read first, then the backlog behind them, and the journal last.
 */
import type { WindowSize } from "../../../core/journal/id-index.ts";
import { topicIndexOf } from "../../../core/protocol/identity.ts";
import { DedupClass } from "../../../core/protocol/outcomes.ts";
import type { WasSent } from "../../../execution/replayed-follow-ups.ts";
import type { TaskName } from "../../../records/task-id.ts";
import type { PartitionNames } from "../../../runtime/topics/partition-names.ts";
import { yieldToEventLoop } from "../../../util/waiting.ts";
import type { TopicReaders } from "../lookup/unfinished-records.ts";
import { ACTION_TIMEOUT_MS } from "../markers/cancel-marker-store.ts";
import { catchUp } from "../markers/catch-up.ts";
import { JournalRows } from "./journal-rows.ts";

interface Question extends PromiseWithResolvers<WasSent> {
  readonly storedId: string;
  readonly sinceMs: number;
}

/** A search of more ids would block the event loop for too long. */
const SEARCHED_MAX = 2_000;

/** A topic that has less than its share of the remembered ids has forgotten none. */
export function hasForgottenSince({ ids, share, atMs }: WindowSize, sinceMs: number): boolean {
  return ids >= share && atMs > sinceMs;
}

export class FollowUpSearch {
  readonly #names: Pick<PartitionNames, "topics">;
  readonly #open: (topic: string) => TopicReaders;
  /** By topic: the questions for its next search. A topic has an entry while it is searched. */
  readonly #queues = new Map<string, Question[]>();

  constructor(names: Pick<PartitionNames, "topics">, open: (topic: string) => TopicReaders) {
    this.#names = names;
    this.#open = open;
  }

  /** See `FindFollowUp`. */
  find({ topic, id }: TaskName, sinceMs: number): Promise<WasSent> | null {
    if (!this.#names.topics.includes(topic)) return null;
    const { view } = this.#open(topic);
    const storedId = view.lazyIndex.index.storedId(id);
    // Most follow-ups have succeeded. For these, a handler that awaits each send needs no request.
    if (view.locateRows(storedId).some(({ outcomeClass }) => outcomeClass === DedupClass.executed))
      return Promise.resolve("yes");
    const question = { storedId, sinceMs, ...Promise.withResolvers<WasSent>() };
    const queue = this.#queues.get(topic);
    if (queue === undefined) void this.#serve(topic, [question]);
    else queue.push(question);
    return question.promise;
  }

  async #serve(topic: string, queue: Question[]): Promise<void> {
    this.#queues.set(topic, queue);
    while (queue.length > 0) {
      await yieldToEventLoop();
      const questions = queue.splice(0, SEARCHED_MAX);
      await this.#search(topic, questions).catch((error: unknown) => questions.forEach(({ reject }) => reject(error)));
    }
    this.#queues.delete(topic);
  }

  async #search(topic: string, questions: readonly Question[]): Promise<void> {
    const { view, records } = this.#open(topic);
    using _ = view.lazyIndex.hold();
    const signal = AbortSignal.timeout(ACTION_TIMEOUT_MS);
    const ids = new Set(questions.map(({ storedId }) => storedId));
    const unfinished = await records.inBacklog(ids, await records.commits(), signal);
    const waiting = new Set(unfinished.map(({ id }) => id));
    await catchUp({ view, signal });
    const rows = await new JournalRows(view, signal).remembered(ids.difference(waiting));
    const window = view.node.core.ids.windows.find((each) => each.topic === topicIndexOf(view.partitionIdOf(0)));
    for (const { storedId, sinceMs, resolve } of questions) {
      // Older rows are about an earlier task with this id, which the first run was meant to send anew.
      if (waiting.has(storedId) || rows.get(storedId)!.some(({ endedMs }) => endedMs >= sinceMs)) resolve("yes");
      else resolve(window !== undefined && hasForgottenSince(window, sinceMs) ? "perhaps" : "no");
    }
  }
}
