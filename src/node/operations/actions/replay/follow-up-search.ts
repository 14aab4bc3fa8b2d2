/**
 * Finds out whether the cell has had a follow-up that a replay is about to send (J17).
 *
 * Example: a billing run has sent 4,900 invoices, and has omitted 100 by a bug. Since then, 1,000 were cancelled or
 * closed. A second send of those would be a new task, and would run. So the replay asks about each of its 5,000 ids:
 * 4,900 have a row in the journal or a record in their topic's backlog, and only the other 100 are sent.
 *
 * A handler may await each send, so an answer must cost no more than a send. The first run has ended long ago, so one
 * look at the commits and the journal's end serves a whole run of the replay. After that, most answers come from memory.
 * The sends that come during a search share the next one.
 *
 * Invariant: a follow-up that moves on meanwhile is not missed. A record is committed only after its row is written. So
 * it lies in the backlog behind the commits that were read, or has a row before the end that was read after them.
 */
import { RecentMap } from "../../../../core/collections/recent-map.ts";
import type { IndexedRow, WindowSize } from "../../../../core/journal/id-index.ts";
import { topicIndexOf } from "../../../../core/protocol/identity.ts";
import { DedupClass } from "../../../../core/protocol/outcomes.ts";
import type { SendTimes, WasSent } from "../../../handlers/replayed-follow-ups.ts";
import type { TaskName } from "../../../../tasks/records/task-id.ts";
import { yieldToEventLoop } from "../../../../util/waiting.ts";
import type { ActingNode } from "../lookup/topic-view.ts";
import type { Commits, TopicReaders } from "../lookup/unfinished-records.ts";
import { ACTION_TIMEOUT_MS } from "../markers/cancel-marker-store.ts";
import { catchUp } from "../markers/catch-up.ts";
import { JournalRows } from "./journal-rows.ts";

interface Question extends SendTimes, PromiseWithResolvers<WasSent> {
  readonly storedId: string;
}

interface SearchedTopic {
  /** The questions for the next search; null while none runs. */
  queue: Question[] | null;
  /** This node has read the journal up to where it ended after these commits. They were asked for at `atMs`. */
  seen: { readonly atMs: number; readonly commits: Commits } | null;
  /** By `sinceMs`: the lowest journal offset that is known to be from that time or later. */
  readonly newFrom: RecentMap<number, number>;
}

/** A search of more ids would block the event loop for too long. */
const SEARCHED_MAX = 2_000;
const RUNS_MAX = 1_000;

/** A topic that has less than its share of the remembered ids has forgotten none. */
export function hasForgottenSince({ ids, share, atMs }: WindowSize, sinceMs: number): boolean {
  return ids >= share && atMs > sinceMs;
}

export class FollowUpSearch {
  readonly #node: Pick<ActingNode, "names" | "now">;
  readonly #open: (topic: string) => TopicReaders;
  readonly #topics = new Map<string, SearchedTopic>();

  constructor(node: Pick<ActingNode, "names" | "now">, open: (topic: string) => TopicReaders) {
    this.#node = node;
    this.#open = open;
  }

  /** See `FindFollowUp`. */
  find({ topic, id }: TaskName, times: SendTimes): Promise<WasSent> | null {
    if (!this.#node.names.topics.includes(topic)) return null;
    const { view } = this.#open(topic);
    const searched = this.#topics.getOrInsertComputed(topic, () => ({
      queue: null,
      seen: null,
      newFrom: new RecentMap(RUNS_MAX),
    }));
    const storedId = view.lazyIndex.index.storedId(id);
    const newFrom = searched.newFrom.get(times.sinceMs) ?? Infinity;
    const isKnown = ({ outcomeClass, offset }: IndexedRow): boolean =>
      outcomeClass === DedupClass.executed || offset >= newFrom;
    if (view.locateRows(storedId).some(isKnown)) return Promise.resolve("yes");
    const question = { storedId, ...times, ...Promise.withResolvers<WasSent>() };
    if (searched.queue === null) void this.#serve(topic, searched, [question]);
    else searched.queue.push(question);
    return question.promise;
  }

  async #serve(topic: string, searched: SearchedTopic, queue: Question[]): Promise<void> {
    searched.queue = queue;
    while (queue.length > 0) {
      await yieldToEventLoop();
      const questions = queue.splice(0, SEARCHED_MAX);
      await this.#search(topic, searched, questions).catch((error: unknown) => {
        for (const { reject } of questions) reject(error);
      });
    }
    searched.queue = null;
  }

  async #search(topic: string, searched: SearchedTopic, questions: readonly Question[]): Promise<void> {
    const { view, records } = this.#open(topic);
    using _ = view.lazyIndex.hold();
    const signal = AbortSignal.timeout(ACTION_TIMEOUT_MS);
    let { seen } = searched;
    if (seen === null || questions.some(({ runBeganMs }) => runBeganMs > seen!.atMs)) {
      seen = { atMs: this.#node.now(), commits: await records.commits() };
      await catchUp({ view, signal });
      searched.seen = seen;
    }
    const ids = new Set(questions.map(({ storedId }) => storedId));
    const rows = await new JournalRows(view, signal).remembered(ids);
    const unseen = questions.filter(({ storedId, sinceMs, resolve }) => {
      // Older rows are about an earlier task with this id, which the first run was meant to send anew.
      const row = rows.get(storedId)!.find(({ endedMs }) => endedMs >= sinceMs);
      if (row === undefined) return true;
      searched.newFrom.set(sinceMs, Math.min(row.journalOffset, searched.newFrom.get(sinceMs) ?? Infinity));
      resolve("yes");
      return false;
    });
    if (unseen.length === 0) return;
    const window = view.node.core.ids.windows.find((each) => each.topic === topicIndexOf(view.partitionIdOf(0)));
    const unfinished = await records.inBacklog(new Set(unseen.map(({ storedId }) => storedId)), seen.commits, signal);
    const waiting = new Set(unfinished.map(({ id }) => id));
    for (const { storedId, sinceMs, resolve } of unseen) {
      if (waiting.has(storedId)) resolve("yes");
      else resolve(window !== undefined && hasForgottenSince(window, sinceMs) ? "perhaps" : "no");
    }
  }
}
