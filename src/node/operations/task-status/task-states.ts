/**
 * The one look-up of task ids. It gathers their journal rows and their records, and `id-state.ts` weighs those.
 *
 * A task moves from Kafka into a node's memory, and from there into the journal. A search in this order cannot miss it.
 * But Kafka is the dearest place to look, so the tasks that the cheaper places settle are answered first:
 *
 * 1. The rows that this node has indexed. A success is final.
 * 2. Only for "progress": the nodes' memory, then the journal. That settles a task that runs, or certainly waits.
 * 3. For the others: the backlog and `<topic>.later`, then memory and journal. This includes a task that has failed,
 *    because its id may have another record.
 *
 * Example: "pay-7" is still in the backlog during step 2, and has run before step 3 reads the backlog. Its node has it
 * in memory until its row is written, and the journal is read to its end after that. So it is never called unknown.
 *
 * Who need not tell running from waiting can do without the memory: a record that can still run is either found in
 * Kafka, or gets a row during the search. So its answer is certain if the id has the same rows afterwards as before.
 *
 * A late node holds up only the tasks whose state may depend on it. One node that runs a task settles it. A task that is
 * seen to wait needs only the nodes that hold a grant for its id. "Unknown", and an end without success, need all nodes.
 */
import { RecentMap } from "../../../core/collections/recent-map.ts";
import type { MemberInfo } from "../../../backends/coordinator/coordinator.ts";
import type { TaskEnd } from "../../../admin/api/task-end.ts";
import { deriveIdState, type IdState, isUnfinished, mayHideDeath } from "../../../admin/task-state/id-state.ts";
import { endsWithin, yieldToEventLoop } from "../../../util/waiting.ts";
import type { RowSource } from "../../journal/journal-search.ts";
import type { Decisions } from "../actions/decisions.ts";
import type { SearchLimits, StoredRecord } from "../actions/lookup/stored-records.ts";
import type { NodeWith } from "../node-handle.ts";
import { type IndexedTask, type IndexingNode, lookUpInIndex, readsToEnd } from "./indexed-rows.ts";
import {
  askForRecords,
  joinRecords,
  type LiveRecord,
  type RecordsNode,
  withQueuedCancels,
} from "../actions/lookup/live-records.ts";
import type { StepAside } from "../actions/lookup/rounds.ts";

export interface StateSources {
  readonly node: IndexingNode & RecordsNode & NodeWith<"cellClock", "pauses">;
  readonly monitor: { members(): readonly MemberInfo[] };
  readonly decisions: Pick<Decisions, "findStored">;
}

export interface FindOptions extends SearchLimits {
  /**
   * - rows: what the rows alone say.
   * - end: whether the id has ended. Kafka is searched only if the rows leave that open.
   * - records: all that Kafka has of an id that has not succeeded.
   * - progress: also whether it runs.
   */
  readonly wants: "rows" | "end" | "records" | "progress";
  readonly skipsBacklog?: boolean;
  readonly skipsLater?: boolean;
  readonly stepAside?: StepAside<FoundState>;
}

export type IdRecord = StoredRecord & Partial<LiveRecord>;

type RecordsById = ReadonlyMap<string, readonly IdRecord[]>;

export interface FoundState extends IdState<IdRecord> {
  readonly rows: readonly TaskEnd[];
  readonly records: readonly IdRecord[];
  /** Where something about the id may have been missed; null if nowhere. */
  readonly gap: "journal" | "backlog" | "later" | null;
  /** The same in words, with the nodes that gave no answer. */
  readonly troubles: readonly string[];
}

/** What is kept of a task from one look-up to the next. It is replaced when the task gets another row. */
interface Known {
  readonly task: IndexedTask;
  readonly byRows: FoundState;
  /** The last answer about its progress. It holds while a record is ending, or a page would go back to "waiting". */
  last?: FoundState;
  /** For a task without rows, `last` also holds for a while, or until the topic's cancel markers change. */
  holds?: { readonly until: number; readonly markers: unknown } | undefined;
}

interface Search extends FindOptions {
  readonly topic: string;
  readonly markers: { readonly all: readonly unknown[] };
  /** The tasks without an answer so far, by id. */
  readonly open: Map<string, Known>;
  readonly answers: Map<string, FoundState>;
  readonly troubles: Set<string>;
  gap: FoundState["gap"];
}

export const MAY_WAIT = "a part of the backlog was not searched, and the task may wait there";
const KNOWN_MAX = 50_000;
const REREAD_MS = 30_000;
/** After a search for "progress" has run out of time. Otherwise a long backlog would slow every poll. */
const BACKLOG_PAUSE_MS = 10_000;
/** To answer without a node takes one more look at the journal, so a healthy node gets this long. */
const LATE_MS = 50;

export class TaskStates {
  /** Has each row of each answer. */
  readonly rowSources = new WeakMap<TaskEnd, RowSource>();
  readonly #sources: StateSources;
  /** By `IndexedTask.key`. */
  readonly #known = new RecentMap<string, Known>(KNOWN_MAX);
  /** By topic. */
  readonly #nextBacklogSearch = new Map<string, number>();

  constructor(sources: StateSources) {
    this.#sources = sources;
  }

  /** Returns an answer for each id. */
  async find(topic: string, ids: readonly string[], options: FindOptions): Promise<ReadonlyMap<string, FoundState>> {
    const { node } = this.#sources;
    const markers = node.parts.pauses.markersOf(topic);
    const [open, answers] = [new Map<string, Known>(), new Map<string, FoundState>()];
    const search: Search = { ...options, topic, markers, open, answers, troubles: new Set(), gap: null };
    await this.#readRows(
      search,
      ids.map((id) => lookUpInIndex(node, topic, id)),
    );
    if (options.wants === "progress" && open.size > 0) await this.#answerFromMemory(search);
    if (open.size > 0) await this.#answerFromKafka(search);
    return answers;
  }

  /** Only the nodes' memory, by id. A node that gives no answer adds nothing. See `RecordsQuestion` for `unresolved`. */
  async findInMemory(topic: string, ids: readonly string[], unresolved = 0): Promise<Map<string, LiveRecord[]>> {
    const replies = askForRecords(this.#sources.node, this.#sources.monitor.members(), { topic, ids, unresolved });
    await replies.wait();
    return joinRecords(replies);
  }

  /** Brings `search.open` up to date with the index of the journal, and answers the tasks that their rows settle. */
  async #readRows(search: Search, tasks: readonly IndexedTask[]): Promise<void> {
    const { topic, open, wants } = search;
    const unread = tasks.filter(({ id, key }) => {
      const known = this.#known.get(key);
      if (known !== undefined) open.set(id, known);
      return known === undefined;
    });
    const found = await this.#sources.node.parts.journal.search.findByIds(
      [...new Set(unread.flatMap(({ offsets }) => offsets))].sort((a, b) => a - b),
      unread.flatMap(({ stored }) => stored.map((id) => ({ topic, id }))),
      undefined,
      this.rowSources,
    );
    const indexesOf = Map.groupBy(found.keys(), (index) => found[index]!.taskId);
    for (const task of unread) {
      const indexes = task.stored.flatMap((each) => indexesOf.get(each) ?? []);
      const rows = indexes.sort((a, b) => a - b).map((index) => found[index]!);
      const known = { task, byRows: weigh(rows, []) };
      open.set(task.id, known);
      // `ResultSearch` remembers that such a task waits, and needs far less memory for it.
      if (wants === "end" && certainlyWaits(known.byRows)) continue;
      if (rows.length > 0 || task.offsets.length === 0) this.#known.set(task.key, known, 1 + rows.length);
    }
    for (const [id, { byRows }] of open)
      if (byRows.state === "executed" || wants === "rows" || (wants === "end" && certainlyWaits(byRows)))
        answer(search, id, byRows);
  }

  async #readJournal(search: Search): Promise<void> {
    const { node } = this.#sources;
    if (search.open.size === 0) return;
    if (!(await readsToEnd(node, { endMs: search.withinMs, isPoll: search.wants === "progress" })))
      noteGap(search, "journal");
    await this.#readRows(
      search,
      [...search.open].map(([id, { task }]) => lookUpInIndex(node, search.topic, id, task.stored)),
    );
  }

  async #answerFromMemory(search: Search): Promise<void> {
    const live = await this.#askNodes(search, []);
    await this.#readJournal(search);
    for (const [id, known] of search.open) {
      const { last, holds, byRows } = known;
      const found = weigh(byRows.rows, live.get(id) ?? []);
      if (found.record?.state === "ending" && last && isUnfinished(last.state)) answer(search, id, last);
      else if (isSureToWait(search, found)) answer(search, id, found);
      else if (!live.has(id) && holds?.markers === search.markers && this.#sources.node.now() < holds.until)
        answer(search, id, last!, holds);
    }
  }

  async #answerFromKafka(search: Search): Promise<void> {
    const { node } = this.#sources;
    const { topic, open, wants } = search;
    const before = new Map(open);
    const stored = await this.#searchKafka(search);
    const holds = { until: node.now() + REREAD_MS, markers: search.markers };
    let live: RecordsById = new Map();
    if (wants === "progress") {
      for (const [id, { byRows }] of open)
        if (byRows.state !== "unknown") continue;
        else if (search.gap === "backlog") answer(search, id, { ...byRows, state: "waiting" });
        else if (stored.get(id)?.some(({ markedBy }) => markedBy === undefined))
          answer(search, id, weigh([], stored.get(id)!), holds);
      // A task can be delayed, dead or parked for longer than the cell remembers its rows.
      const withoutRows = [...open.keys()].filter((id) => open.get(id)!.byRows.state === "unknown");
      live = await this.#askNodes(search, withoutRows);
    } else if (wants === "end") {
      // Only its owner can know that a marked record has not started.
      const ids = [...open.keys()].filter((id) => stored.get(id)?.some((r) => r.markedBy && r.state !== "cancelled"));
      live = await this.findInMemory(topic, ids);
    }
    await this.#readJournal(search);
    for (const [id, { task, byRows, last }] of open) {
      const inMemory = (live.get(id) ?? []).filter(({ position }) => position !== "" || byRows.state === "unknown");
      const found = weigh(byRows.rows, [...(stored.get(id) ?? []), ...inMemory]);
      const hasNewRows = task.key !== before.get(id)!.task.key;
      if (wants !== "progress") answer(search, id, hasNewRows ? { ...found, gap: "journal" } : found);
      else if (found.record?.state === "ending") answer(search, id, last && isUnfinished(last.state) ? last : found);
      else answer(search, id, found, found.record?.position === "" ? holds : undefined);
    }
  }

  /** Returns the records that were found, by id. */
  async #searchKafka(search: Search): Promise<RecordsById> {
    const { node, decisions } = this.#sources;
    const { topic, open, wants, skipsBacklog = false, skipsLater = false } = search;
    const inBacklog = skipsBacklog ? [] : [...open.keys()];
    // A poll has the owner of `<topic>.later` look for a task without rows, which is cheaper.
    const isInLater = (id: string): boolean => wants !== "progress" || open.get(id)!.byRows.state !== "unknown";
    const inLater = skipsLater ? [] : [...open.keys()].filter(isInLater);
    if (inBacklog.length + inLater.length === 0) return new Map();
    const mayPause = wants === "progress" && !skipsBacklog;
    const isPaused = mayPause && node.now() < (this.#nextBacklogSearch.get(topic) ?? -Infinity);
    const { backlog, later } = isPaused
      ? { backlog: null, later: null }
      : await decisions.findStored(topic, { ...search, inBacklog, inLater });
    if (later === null) noteGap(search, "later");
    if (backlog === null && !skipsBacklog) noteGap(search, "backlog");
    if (mayPause && !isPaused && !(backlog && later)) this.#nextBacklogSearch.set(topic, node.now() + BACKLOG_PAUSE_MS);
    return Map.groupBy([...(backlog ?? []), ...(later ?? [])], ({ id }) => id);
  }

  /** Answers the tasks that run, and returns the records in memory, by id. See `RecordsQuestion` for `unresolved`. */
  async #askNodes(search: Search, unresolved: readonly string[]): Promise<RecordsById> {
    const { node, monitor } = this.#sources;
    const { topic, open } = search;
    await yieldToEventLoop();
    const ids = [...new Set([...unresolved, ...open.keys()])];
    using replies = askForRecords(node, monitor.members(), { topic, ids, unresolved: unresolved.length });
    let live: RecordsById = new Map();
    const answerRunning = (): boolean => {
      live = joinRecords(replies, search.troubles);
      for (const [id, records] of live)
        if (open.has(id) && records.some(({ state }) => state === "running"))
          answer(search, id, weigh(open.get(id)!.byRows.rows, records));
      return open.size === 0;
    };
    await endsWithin(replies.wait(answerRunning), LATE_MS);
    if (!answerRunning() && replies.missing.length > 0) {
      await this.#answerWaiting(search, live, replies.missing);
      if (open.size > 0 && replies.missing.length > 0) search.stepAside?.(search.answers);
      await replies.wait(answerRunning);
      answerRunning();
    }
    return live;
  }

  /** Answers the tasks that wait in another node's memory or in `.later`, and that none of the `late` nodes can run. */
  async #answerWaiting(search: Search, live: RecordsById, late: MemberInfo[]): Promise<void> {
    const { core, names, parts, now, options } = this.#sources.node;
    const topic = names.topics.indexOf(search.topic);
    // The grants come before the journal, so that a task that ends meanwhile is in one of them.
    const held = core.hashesHeldBy(topic, new Set(late.map(({ nodeId }) => nodeId)), now());
    if (held === null) return;
    await this.#readJournal(search);
    for (const [id, { task, byRows, last }] of search.open) {
      if (task.stored.some((stored) => held.has(parts.hasher.taskIdPair(topic, stored)[0]))) continue;
      const found = weigh(byRows.rows, live.get(id)?.filter(({ position }) => position !== "") ?? []);
      const { state, record, row } = found;
      // A task that has left `.later` may wait on a late node. The row of a plain delay has no due time.
      const hasLeft = Date.parse(row?.moved?.dueAt ?? "") <= options.self.wallMs() || (last?.state ?? state) !== state;
      const isOpen = record === null ? hasLeft : record.state === "ending";
      if (!isOpen && isSureToWait(search, found)) answer(search, id, found);
    }
  }
}

function weigh(rows: readonly TaskEnd[], seen: readonly IdRecord[]): FoundState {
  const unstarted = seen.flatMap(({ position, isUnstartedInQueue }) => (isUnstartedInQueue ? position : []));
  const records = withQueuedCancels(seen, new Set(unstarted));
  return { ...deriveIdState(rows, records), rows, records, gap: null, troubles: [] };
}

/** By the rows alone. No row says for when a task is planned, which matters after a death. */
export function certainlyWaits({ state, rows }: FoundState): boolean {
  const mayBePlanned = state === "delayed" && rows.some(({ outcome }) => outcome === "dead");
  return isUnfinished(state) && !mayHideDeath(rows) && !mayBePlanned;
}

/** Without Kafka. Only the commits show whether a marker has cancelled a record that waits in memory. */
function isSureToWait({ markers }: Search, { state, record, rows }: FoundState): boolean {
  return isUnfinished(state) && (record === null ? !mayHideDeath(rows) : rows.length === 0 || markers.all.length === 0);
}

function noteGap(search: Search, gap: NonNullable<FoundState["gap"]>): void {
  search.gap = gap;
  search.troubles.add(gap === "journal" ? "this node has not read the journal to its end" : MAY_WAIT);
}

function answer(search: Search, id: string, found: FoundState, holds?: Known["holds"]): void {
  const { open, answers, troubles, wants } = search;
  if (wants === "progress") Object.assign(open.get(id)!, { last: found, holds });
  const isCertain = troubles.size === 0 || found.state === "executed" || found.state === "running";
  answers.set(id, isCertain ? found : { ...found, gap: found.gap ?? search.gap, troubles: [...troubles] });
  open.delete(id);
}
