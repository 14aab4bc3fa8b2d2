/**
 * Finds out whether a follow-up was cancelled, so that its parent does not send it again (J16).
 *
 * Example: pay-7 sends a reminder, and then fails. The customer leaves, and the application cancels the reminder. The
 * retry of pay-7 sends it again, and to the cell, a cancelled id that is sent again is a new task. But only pay-7 derives
 * that id, so the second send is a repeat, and no new order.
 *
 * The first run of a parent looks only into memory. A run that may be a repeat first reads the journal to its end, once.
 * The sends that come during a search share the next one.
 *
 * Invariant: a cancel that has answered before the run's first send is found, while the dedup window has its row. A task
 * in the backlog has a marker and no row yet. That marker is removed only after a commit, which follows the row. So the
 * markers are taken first, then the commits, and then the journal's end.
 */
import { yieldToEventLoop } from "../../../../util/waiting.ts";
import type { FollowUpIds } from "../../../handlers/follow-ups.ts";
import type { CancelMarkers } from "../../../pauses/cancel-markers.ts";
import { lastKnownFate } from "../lookup/too-late.ts";
import type { ActingNode } from "../lookup/topic-view.ts";
import type { Commits, TopicReaders } from "../lookup/unfinished-records.ts";
import { ACTION_TIMEOUT_MS } from "../markers/cancel-marker-store.ts";
import { catchUp } from "../markers/catch-up.ts";

interface Question extends PromiseWithResolvers<boolean> {
  readonly storedIds: readonly string[];
  readonly runBeganMs: number;
}

/** What was read from `atMs` on. Without markers, nothing needs the commits. */
interface Seen {
  readonly atMs: number;
  readonly markers: CancelMarkers;
  readonly commits: Commits | null;
}

/** A search of more ids would block the event loop for too long. */
const SEARCHED_MAX = 2_000;

export class CancelledFollowUps {
  readonly #node: Pick<ActingNode, "names" | "now">;
  readonly #open: (topic: string) => TopicReaders;
  /** By topic, while a search runs: the questions for the next one. */
  readonly #queues = new Map<string, Question[]>();
  readonly #seen = new Map<string, Seen>();

  constructor(node: Pick<ActingNode, "names" | "now">, open: (topic: string) => TopicReaders) {
    this.#node = node;
    this.#open = open;
  }

  /** See `FindCancel`. */
  find({ topic, ids, mayBeRepeat, runBeganMs }: FollowUpIds): Promise<boolean> | null {
    if (!this.#node.names.topics.includes(topic)) return null;
    const { view } = this.#open(topic);
    const storedIds = ids.map((id) => view.lazyIndex.index.storedId(id));
    if (!mayBeRepeat && storedIds.every((id) => view.locateRows(id).length === 0)) return null;
    const question = { storedIds, runBeganMs, ...Promise.withResolvers<boolean>() };
    if (this.#queues.has(topic)) this.#queues.get(topic)!.push(question);
    else void this.#serve(topic, [question]);
    return question.promise;
  }

  async #serve(topic: string, queue: Question[]): Promise<void> {
    this.#queues.set(topic, queue);
    while (queue.length > 0) {
      await yieldToEventLoop();
      const questions = queue.splice(0, SEARCHED_MAX);
      await this.#search(topic, questions).catch((error: unknown) => {
        for (const { reject } of questions) reject(error);
      });
    }
    this.#queues.delete(topic);
  }

  async #search(topic: string, questions: readonly Question[]): Promise<void> {
    const { view, records } = this.#open(topic);
    const signal = AbortSignal.timeout(ACTION_TIMEOUT_MS);
    let seen = this.#seen.get(topic);
    if (seen === undefined || questions.some(({ runBeganMs }) => runBeganMs >= seen!.atMs)) {
      const [atMs, markers] = [this.#node.now(), view.node.parts.pauses.markersOf(topic)];
      seen = { atMs, markers, commits: markers.all.length === 0 ? null : await records.commits() };
      await catchUp({ view, signal });
      this.#seen.set(topic, seen);
    }
    const ids = new Set(questions.flatMap(({ storedIds }) => storedIds));
    const marked = new Set<string>();
    if (seen.commits !== null) {
      using _ = view.lazyIndex.hold();
      for (const { id, partition, record } of await records.inBacklog(ids, seen.commits, signal))
        if (seen.markers.findMarker(record, partition) !== undefined) marked.add(id);
    }
    const rows = await view.readRows(ids);
    const isCancelled = (id: string): boolean => marked.has(id) || lastKnownFate(rows.get(id)!) === "cancelled";
    for (const { storedIds, resolve } of questions) resolve(storedIds.some(isCancelled));
  }
}
