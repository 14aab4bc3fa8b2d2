/**
 * Looks up the task ids of the calls of `onFailed`, for `FailureGate`. A search takes as many round trips for one id as for
 * a thousand, but only as many calls ask at once as have a slot. So a search also takes the ids of the calls that are
 * next in their partitions (`call-look-ahead.ts`), and keeps its answers for a moment.
 */
import { RecentMap } from "../../../core/collections/recent-map.ts";
import type { RecordPosition } from "../../../core/protocol/identity.ts";
import { positionText } from "../../../admin/api/task-end.ts";
import { type FailedRecordFacts, readFailedRecordFacts } from "../../../tasks/records/failure-call.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import { garbage } from "../../../util/garbage.ts";
import { AHEAD_MAX, CallLookAhead } from "./call-look-ahead.ts";
import { lookUpInIndex, readsToEnd } from "../task-status/indexed-rows.ts";
import { StatusRounds } from "../actions/lookup/rounds.ts";
import type { FoundState, StateSources, TaskStates } from "../task-status/task-states.ts";

export type CallSources = Pick<StateSources, "node"> & { readonly states: TaskStates };

/** The calls hold their slots meanwhile. A dead letter is written before its row, which this pause lets arrive. */
const ROUND_PAUSE_MS = 20;
const ROUNDS_FOR_ROW = 10;
/** A record that is sent this shortly before a call can be missed, and so can one that is sent during its search. */
const KEPT_MS = 2_000;
/** About what the search for one id leaves behind. It lives too long for a collection of young objects. */
const GARBAGE_BYTES = 4_096;
/** Each node with calls reads this many records of a backlog, and keeps four bytes of each. */
const BACKLOG_MAX = 1_000_000;
/** A search takes a round trip for each busy partition. If it never has that time, all calls are made unchecked. */
export const SEARCH_MS_MAX = 15_000;

export class FailureLookUps {
  readonly #sources: CallSources;
  readonly #rounds = new StatusRounds((topic, ids) => this.#beginSearch(topic, ids), ROUND_PAUSE_MS);
  /** By `IndexedTask.key`. */
  readonly #kept = new RecentMap<string, FoundState & { readonly until: number }>(5 * AHEAD_MAX);
  /** By the topic of the failed tasks. */
  readonly #lookAheads = new Map<string, CallLookAhead>();
  /** By the same topics: the search that is running. `ended` never rejects. */
  readonly #running = new Map<string, { readonly sinceMs: number; readonly ended: Promise<unknown> }>();

  constructor(sources: CallSources) {
    this.#sources = sources;
  }

  async find(failed: FailedRecordFacts, call: RecordPosition): Promise<FoundState> {
    const { topic, position } = failed;
    const lookAhead = this.#lookAheads.getOrInsertComputed(
      topic,
      () => new CallLookAhead((each) => this.#recordAt(each) !== null),
    );
    let kept = this.#findKeptFor(failed);
    const running = this.#running.get(topic);
    // The running search may bring the answer, unless it has begun so long ago that it would be out of date.
    if (kept === undefined && running !== undefined && this.#sources.node.now() < running.sinceMs + KEPT_MS) {
      await running.ended;
      kept = this.#findKeptFor(failed);
    }
    if (kept !== undefined) {
      // If this search fails, the next calls search for themselves, and meet the error.
      if (lookAhead.answered(call)) this.#rounds.ask(topic, [], 0).catch(() => undefined);
      return kept;
    }
    lookAhead.missed(call);
    for (let round = 1; ; round++) {
      const found = await this.findAnew(failed);
      const awaitsRow = found.gap === "journal" || (found.record?.position === position && !found.record.isEntry);
      if (!awaitsRow || round === ROUNDS_FOR_ROW) return found;
    }
  }

  /** Takes no kept answer, for a caller that waits for a change. */
  async findAnew({ topic, id }: FailedRecordFacts): Promise<FoundState> {
    return (await this.#rounds.ask(topic, [id], 0)).get(id)!;
  }

  #findKeptFor({ topic, id, position }: FailedRecordFacts): FoundState | undefined {
    const kept = this.#findKept(lookUpInIndex(this.#sources.node, topic, id).key);
    // The failure's own row shows that the answer is not from before the failure.
    return kept?.rows.some((row) => row.letterTopic !== "" && positionText(row) === position) ? kept : undefined;
  }

  #findKept(key: string): FoundState | undefined {
    const kept = this.#kept.get(key);
    return kept !== undefined && this.#sources.node.now() < kept.until ? kept : undefined;
  }

  #beginSearch(topic: string, ids: readonly string[]): Promise<ReadonlyMap<string, FoundState>> {
    const found = this.#search(topic, ids).finally(() => this.#running.delete(topic));
    this.#running.set(topic, { sinceMs: this.#sources.node.now(), ended: Promise.allSettled([found]) });
    return found;
  }

  async #search(topic: string, ids: readonly string[]): Promise<ReadonlyMap<string, FoundState>> {
    const { node, states } = this.#sources;
    await readsToEnd(node, { endMs: SEARCH_MS_MAX });
    const asked = new Set(ids);
    const tasks = [...asked.union(new Set(this.#takeNextIds(topic)))]
      .map((id) => lookUpInIndex(node, topic, id))
      .filter(({ id, key, offsets }) => asked.has(id) || (offsets.length > 0 && this.#findKept(key) === undefined));
    const wanted = tasks.map(({ id }) => id);
    const found = await states.find(topic, wanted, { wants: "end", backlogMax: BACKLOG_MAX, withinMs: SEARCH_MS_MAX });
    garbage.fetched(tasks.length, GARBAGE_BYTES * tasks.length);
    const until = node.now() + KEPT_MS;
    for (const { id, key } of tasks) if (found.get(id)!.gap === null) this.#kept.set(key, { ...found.get(id)!, until });
    return found;
  }

  *#takeNextIds(topic: string): Generator<string> {
    for (const call of this.#lookAheads.get(topic)?.take() ?? []) {
      const failed = readFailedRecordFacts(this.#recordAt(call)!);
      if (failed.topic === topic && !failed.isRefused) yield failed.id;
    }
  }

  #recordAt({ partitionId, offset }: RecordPosition): TaskRecord | null {
    return this.#sources.node.parts.consumption.record(partitionId, offset);
  }
}
