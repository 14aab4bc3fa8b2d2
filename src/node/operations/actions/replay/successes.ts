/**
 * Finds the tasks that a replay is about: those that have succeeded in a period, or have given ids. It goes by the
 * journal and not by the topic, so it finds a task that was sent long before it ran, and none that is dead or cancelled.
 */
import { endedElsewhere, JournalOutcome } from "../../../../core/protocol/outcomes.ts";
import type { ActionRequest } from "../../../../admin/api/actions.ts";
import { type ExecutedBy, sumByRun } from "../../../../admin/api/executed-by.ts";
import { parsePosition } from "../../../../tasks/records/redrive.ts";
import { boundedTaskId, defaultIdPrefix } from "../../../../tasks/records/task-id.ts";
import { findEarliestEndMs, type Period } from "../../../journal/journal-times.ts";
import { VouchError } from "../../../../util/errors.ts";
import { parseZonedTime } from "../../../../util/iso-time.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import type { JournalRows, Row } from "./journal-rows.ts";

export type ReplayRequest = Extract<ActionRequest, { action: "replay" }>;

export interface Success {
  /** The id in the response: as the operator gave it, if they did. */
  readonly name: string;
  /** `task.id` in that run, or the id of a replay. */
  readonly id: string;
  readonly row: Row;
}

const SUCCESSES: readonly JournalOutcome[] = [
  JournalOutcome.executed,
  JournalOutcome.executedElsewhere,
  JournalOutcome.checked,
  JournalOutcome.happened,
];
/** A coalesced task is a duplicate that has had no run of its own (R30). Only its id or position selects it. */
const NAMED_SUCCESSES: readonly JournalOutcome[] = [...SUCCESSES, JournalOutcome.duplicate];
/** The tasks of one batch share their searches of the journal. They hold no payloads. */
const BATCH_TASKS = 5_000;
/** The operator's clock can be ahead of the cell's. */
const FUTURE_SLACK_MS = 5_000;
/** A period that begins shortly before a new cell does is not refused. */
const START_SLACK_MS = 60_000;

function isSuccess({ outcome, note }: Row): boolean {
  return SUCCESSES.includes(outcome as JournalOutcome) || note?.coalesced === true;
}

/** After a rebalance, the new owner can repeat a row without its details. */
export function findBestSuccess(rows: readonly Row[]): Row | undefined {
  const all = rows.filter(isSuccess);
  return all.findLast(({ outcome }) => !endedElsewhere(outcome)) ?? all[0];
}

/** Adds tasks to the counts of the runs that have executed them. */
export function addExecutedBy(
  counts: readonly ExecutedBy[],
  successes: readonly Success[],
  { node }: LocalTopicView,
): ExecutedBy[] {
  const { day } = node.parts.journal.throughput;
  const isOwn = ({ outcome, note }: Row): boolean => outcome === JournalOutcome.executed || note?.coalesced === true;
  // The rows of one journal record are from one process.
  const byRecord = Map.groupBy(successes, ({ row }) => (isOwn(row) ? row.journalOffset : null));
  const added = [...byRecord].map(([offset, some]): ExecutedBy => {
    const count = { tasks: some.length, lastMs: some.reduce((ms, { row }) => Math.max(ms, row.endedMs), 0) };
    const { node: nodeId } = some[0]!.row;
    if (offset === null) return { node: "", startedMs: null, ...count };
    return { node: nodeId, startedMs: day.startBefore(nodeId, count.lastMs), ...count };
  });
  return sumByRun([...counts, ...added]);
}

export function periodOf({ since, until }: ReplayRequest): Period {
  return { sinceMs: parseZonedTime(since!), untilMs: parseZonedTime(until!) };
}

/** From this time on, the journal has all tasks. */
export async function earliestSinceMs(node: LocalTopicView["node"]): Promise<number> {
  const nowMs = node.cellClock.nowMs();
  const { search, scan } = node.parts.journal;
  const [{ logStart }, first] = await Promise.all([scan.ends(), search.firstRecord()]);
  // An idle cell writes nothing, so a whole journal also covers the time since this node has started.
  return logStart > 0
    ? (first?.atMs ?? nowMs)
    : Math.min(first ? findEarliestEndMs(first) : nowMs, nowMs - node.status().uptimeMs) - START_SLACK_MS;
}

/** @throws VouchError if the journal cannot have all tasks of the period. */
export async function requirePeriod({ node }: LocalTopicView, period: Period): Promise<void> {
  const nowMs = node.cellClock.nowMs();
  const text = (ms: number): string => new Date(ms).toISOString();
  if (period.untilMs > nowMs + FUTURE_SLACK_MS)
    throw new VouchError("usage", `until: expected a time up to now, ${text(nowMs)}, got ${text(period.untilMs)}`);
  const beginsMs = await earliestSinceMs(node);
  if (period.sinceMs < beginsMs) {
    const expected = `a time from ${text(Math.ceil(beginsMs / 1_000) * 1_000)} on, where the journal begins`;
    throw new VouchError("usage", `since: expected ${expected}, got ${text(period.sinceMs)}`);
  }
}

export class Successes {
  readonly #view: LocalTopicView;
  readonly #journal: JournalRows;
  /** Later rows are left out, so the replay never meets its own. */
  readonly #journalEnd: number;

  constructor(view: LocalTopicView, journal: JournalRows, journalEnd: number) {
    this.#view = view;
    this.#journal = journal;
    this.#journalEnd = journalEnd;
  }

  /** Yields batches in the order of the journal. Repeated rows of a task lie close together, and count once. */
  async *inPeriod(period: Period): AsyncGenerator<Success[]> {
    let batch = new Map<string, Success>();
    let last = batch;
    const range = { from: 0, to: this.#journalEnd };
    for await (const rows of this.#journal.scan(range, { ...period, outcomes: SUCCESSES }, "forwards"))
      for (const row of rows) {
        const id = this.#idOf(row);
        const key = `${row.dedupEpoch} ${row.topicGeneration} ${id}`;
        if (last.has(key) && last !== batch) continue;
        if (!batch.has(key) || !endedElsewhere(row.outcome)) batch.set(key, { name: id, id, row });
        if (batch.size < BATCH_TASKS) continue;
        yield [...batch.values()];
        [last, batch] = [batch, new Map()];
      }
    if (batch.size > 0) yield [...batch.values()];
  }

  /** Returns how many tasks the period has, by the runs that have executed them. */
  async countIn(period: Period): Promise<ExecutedBy[]> {
    let counts: ExecutedBy[] = [];
    for await (const batch of this.inPeriod(period)) counts = addExecutedBy(counts, batch, this.#view);
    return counts;
  }

  /** An id can also be a record's position. Returns the ids without a success in `missing`. */
  async withIds(names: readonly string[]): Promise<{ readonly found: Success[]; readonly missing: string[] }> {
    const { index } = this.#view.lazyIndex;
    const byStoredId = index.byStoredId(names);
    const rows = await this.#journal.remembered(byStoredId.keys());
    const rowsOf = (name: string): Row[] => index.storedIdsOf(name).flatMap((id) => rows.get(id)!);
    const atPositions = new Map<string, Row | undefined>();
    for (const name of names) if (!rowsOf(name).some(isSuccess)) atPositions.set(name, await this.#atPosition(name));
    // A late cancel can be all that the index has of a forgotten id.
    const isForgotten = (name: string): boolean => rowsOf(name).every(({ decision }) => decision?.isForced === true);
    const unknown = names.filter((name) => isForgotten(name) && atPositions.get(name) === undefined);
    await this.#journal.searchBack(
      rows,
      unknown.flatMap((name) => index.storedIdsOf(name)),
      {
        to: this.#journal.windowStart,
        outcomes: NAMED_SUCCESSES,
        isEnough: (id) => rows.get(id)!.some((row) => isSuccess(row) && !endedElsewhere(row.outcome)),
      },
    );
    const found = new Map<string, Success>();
    const missing: string[] = [];
    for (const name of new Set(names)) {
      const row = findBestSuccess(rowsOf(name)) ?? atPositions.get(name);
      if (row === undefined) missing.push(name);
      else found.set(this.#idOf(row), { name, id: this.#idOf(row), row });
    }
    return { found: [...found.values()].sort((a, b) => a.row.journalOffset - b.row.journalOffset), missing };
  }

  /** The row of a task without an id is in no index. */
  async #atPosition(name: string): Promise<Row | undefined> {
    const { topic, node } = this.#view;
    const position = parsePosition(name.replace(this.#idPrefix, `${topic}:`), topic);
    if (position === null) return undefined;
    const [partition, offset] = position;
    const ends = await node.parts.journal.search.findByPosition({ topic, partition, offset });
    const id = ends.find(({ taskId }) => taskId !== null)?.taskId;
    if (id != null) {
      const rows = await this.#journal.remembered([this.#view.lazyIndex.index.storedId(id)]);
      const row = findBestSuccess([...rows.values()].flat());
      if (row !== undefined) return row;
    }
    const times = ends.map(({ at }) => Date.parse(at));
    if (times.length === 0) return undefined;
    const search = { sinceMs: Math.min(...times), untilMs: Math.max(...times) + 1, outcomes: NAMED_SUCCESSES };
    const found: Row[] = [];
    for await (const rows of this.#journal.scan({ from: 0, to: this.#journalEnd }, search, "forwards"))
      found.push(...rows.filter((row) => row.partition === partition && row.offset === offset));
    return findBestSuccess(found);
  }

  get #idPrefix(): string {
    const { topic, node } = this.#view;
    return defaultIdPrefix(topic, node.parts.identityOf(topic));
  }

  #idOf({ id, partition, offset }: Row): string {
    return id || boundedTaskId(`${this.#idPrefix}${partition}:${offset}`);
  }
}
