/**
 * Finds the status of many tasks of one topic. `StatusRounds` calls it.
 *
 * A task moves from its topic's backlog into a node's memory, and from there into the journal. A search that looks in
 * this order cannot miss it. But the backlog is the dearest place to look, so there are two passes:
 *
 * 1. The nodes' memory, then the journal. That settles a task that is in memory, has succeeded, or waits in `.later`.
 * 2. For the others: the backlog and `.later`, and then memory and journal again. This includes a task that has failed,
 *    because its id may have another record.
 *
 * Example: "pay-7" is still in the backlog during pass 1, and has run before pass 2 reads the backlog. Its node has it
 * in memory until its row is written, and the journal is read to its end after that. So it is never called unknown.
 *
 * A late node holds up only the tasks whose state may depend on it. One node that runs a task settles it. A task that is
 * seen to wait needs only the nodes that hold a grant for its id. "Unknown", and an end without success, need all nodes.
 */
import { RecentMap } from "../../../core/collections/recent-map.ts";
import type { MemberInfo } from "../../../backends/coordinator/coordinator.ts";
import type { PolledStatus } from "../../../admin/api/polled-status.ts";
import type { TaskEnd } from "../../../admin/api/task-end.ts";
import { candidateTaskIds } from "../../../tasks/records/task-id.ts";
import { deriveIdState, isUnfinished, mayHideDeath, type SeenRecord } from "../../../admin/task-state/id-state.ts";
import { answerWithin, endsWithin, yieldToEventLoop } from "../../../util/waiting.ts";
import { listRecords, type StoredRecord } from "../actions/lookup/stored-records.ts";
import type { NodeWith } from "../node-handle.ts";
import type { EndSources } from "./end-search.ts";
import { lookUpInIndex, readRows, readsToEnd } from "./indexed-rows.ts";
import { askForRecords, joinRecords, type LiveRecord, withQueuedCancels } from "./live-records.ts";
import type { StepAside } from "./rounds.ts";

type State = PolledStatus["state"];
type Sources = EndSources & { readonly node: NodeWith<"now", "pauses"> };

/** What is kept of a task from poll to poll. It is replaced when the task gets another journal row. */
interface Known {
  /** What the rows alone say. */
  readonly state: State;
  readonly rows: readonly TaskEnd[];
  /** The last answer. It holds while a record is ending, so that a page does not go back from running to waiting. */
  last?: PolledStatus;
  /** What pass 2 has read from Kafka. It holds for a while, or until the topic's cancel markers change. */
  read?: { readonly state: State; readonly until: number; readonly markers: unknown } | undefined;
}

interface Round {
  readonly topic: string;
  readonly markers: { readonly all: readonly unknown[] };
  /** Computed once, because each id costs a SHA-256. */
  readonly storedIds: ReadonlyMap<string, readonly string[]>;
  /** The tasks without an answer so far, by id. */
  readonly open: Map<string, Known>;
  readonly answers: Map<string, PolledStatus>;
  readonly troubles: Set<string>;
  readonly stepAside: StepAside<PolledStatus>;
}

const KNOWN_MAX = 50_000;
const REREAD_MS = 30_000;
/** After a search of the backlog has run out of time. Otherwise a long backlog would slow every round. */
const BACKLOG_PAUSE_MS = 10_000;
const JOURNAL_MS = 1_500;
/** To answer without a node takes one more look at the journal, so a healthy node gets this long. */
const LATE_MS = 50;

export class StatusSearch {
  readonly #sources: Sources;
  /** By `IndexedTask.key`. */
  readonly #known = new RecentMap<string, Known>(KNOWN_MAX);
  /** By topic. */
  readonly #nextBacklogSearch = new Map<string, number>();

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  async find(
    topic: string,
    ids: readonly string[],
    stepAside: StepAside<PolledStatus>,
  ): Promise<ReadonlyMap<string, PolledStatus>> {
    const markers = this.#sources.node.parts.pauses.markersOf(topic);
    const storedIds = new Map(ids.map((id) => [id, candidateTaskIds(id)]));
    const round: Round = {
      topic,
      markers,
      storedIds,
      open: new Map(),
      answers: new Map(),
      troubles: new Set(),
      stepAside,
    };
    await this.#readRows(round, ids);
    if (round.open.size > 0) await this.#searchMemoryAndJournal(round, null);
    const stored = round.open.size > 0 ? await this.#searchKafka(round) : null;
    if (round.open.size > 0) await this.#searchMemoryAndJournal(round, stored);
    return round.answers;
  }

  /** Brings `round.open` up to date with the index of the journal. Only a success is final, and answered at once. */
  async #readRows(round: Round, ids: readonly string[]): Promise<void> {
    const { node } = this.#sources;
    const tasks = ids.map((id) => lookUpInIndex(node, round.topic, id, round.storedIds.get(id)));
    const unread = tasks.filter(({ id, key }) => {
      const known = this.#known.get(key);
      if (known !== undefined) round.open.set(id, known);
      return known === undefined;
    });
    for (const [index, rows] of (await readRows(node, round.topic, unread)).entries()) {
      const { id, key, offsets } = unread[index]!;
      const known = { state: deriveIdState(rows).state, rows };
      round.open.set(id, known);
      if (rows.length > 0 || offsets.length === 0) this.#known.set(key, known, 1 + rows.length);
    }
    for (const [id, { state }] of round.open) if (state === "executed") answer(round, id, state);
  }

  /** `stored` is null in pass 1. Pass 2 answers all tasks. */
  async #searchMemoryAndJournal(round: Round, stored: ReadonlyMap<string, StoredRecord[]> | null): Promise<void> {
    const { node, monitor } = this.#sources;
    const { topic, open } = round;
    await yieldToEventLoop();
    // A task can be delayed, dead or parked for longer than the cell remembers its rows.
    const withoutRows = stored ? [...open].flatMap(([id, { state }]) => (state === "unknown" ? id : [])) : [];
    const question = { topic, ids: [...new Set([...withoutRows, ...open.keys()])], unresolved: withoutRows.length };
    using replies = askForRecords(node, monitor.members(), question);
    const takeRecords = (): LiveRecord[] => {
      const { records, troubles } = joinRecords(replies);
      for (const trouble of troubles) round.troubles.add(trouble);
      for (const { id, state, progress } of records)
        if (state === "running" && open.has(id)) answer(round, id, state, progress);
      return records;
    };
    const isEnough = (): boolean => {
      const running = joinRecords(replies).records.filter(({ state }) => state === "running");
      return new Set(running.map(({ id }) => id)).isSupersetOf(open);
    };
    if (!(await endsWithin(replies.wait(isEnough), LATE_MS))) {
      await this.#answerWaiting(round, takeRecords(), replies.missing);
      if (open.size > 0 && replies.missing.length > 0) round.stepAside(round.answers);
    }
    await replies.wait(isEnough);
    const records = takeRecords();
    if (open.size === 0) return;

    await this.#readJournal(round);
    const recordsOf = Map.groupBy(records, ({ id }) => id);
    for (const [id, { rows, last, read, state: byRows }] of open) {
      const live = (recordsOf.get(id) ?? []).filter(({ position }) => position !== "" || byRows === "unknown");
      const seen = withQueuedCancels<SeenRecord>([...live, ...(stored?.get(id) ?? [])], live);
      const { state, record } = deriveIdState(rows, seen);
      const isSure = record === null ? !mayHideDeath(rows) : !mayBeCancelled(round, rows);
      if (record?.state === "ending" && last !== undefined && isUnfinished(last.state))
        answer(round, id, last.state, last.progress);
      else if (stored !== null && record?.position === "" && record.state !== "ending")
        this.#answerAndKeep(round, id, state);
      else if (stored !== null || (isUnfinished(state) && isSure)) answer(round, id, state);
      else if (live.length === 0 && read?.markers === round.markers && node.now() < read.until)
        answer(round, id, read.state);
    }
  }

  async #readJournal(round: Round): Promise<void> {
    if (!(await answerWithin(readsToEnd(this.#sources.node), JOURNAL_MS).catch(() => false)))
      round.troubles.add("this node has not read the journal to its end");
    await this.#readRows(round, [...round.open.keys()]);
  }

  /** Answers the tasks that wait in another node's memory or in `.later`, and that none of the `late` nodes can run. */
  async #answerWaiting(round: Round, records: readonly LiveRecord[], late: readonly MemberInfo[]): Promise<void> {
    const { core, names, parts, now, options } = this.#sources.node;
    const topic = names.topics.indexOf(round.topic);
    // The grants come before the journal, so that a task that ends meanwhile is in one of them.
    const held = core.hashesHeldBy(topic, new Set(late.map(({ nodeId }) => nodeId)), now());
    if (held === null) return;
    await this.#readJournal(round);
    const recordsOf = Map.groupBy(records, ({ id }) => id);
    for (const [id, { rows, last }] of round.open) {
      if (round.storedIds.get(id)!.some((stored) => held.has(parts.hasher.taskIdPair(topic, stored)[0]))) continue;
      const live = (recordsOf.get(id) ?? []).filter(({ position }) => position !== "");
      const { state, record, row } = deriveIdState(rows, withQueuedCancels<SeenRecord>(live, live));
      // A task that has left `.later` may wait on a late node. The row of a plain delay has no due time.
      const hasLeft = Date.parse(row?.moved?.dueAt ?? "") <= options.self.wallMs() || (last?.state ?? state) !== state;
      const isSure =
        record === null ? !hasLeft && !mayHideDeath(rows) : record.state !== "ending" && !mayBeCancelled(round, rows);
      if (isSure && isUnfinished(state)) answer(round, id, state);
    }
  }

  /** Answers the new tasks that wait in the backlog, and returns the records that were found, by id. */
  async #searchKafka(round: Round): Promise<ReadonlyMap<string, StoredRecord[]>> {
    const { node, decisions } = this.#sources;
    const { topic, open, troubles } = round;
    const inBacklog = [...open.keys()];
    const inLater = inBacklog.filter((id) => open.get(id)!.state !== "unknown");
    const maySearch = node.now() >= (this.#nextBacklogSearch.get(topic) ?? -Infinity);
    const found = maySearch
      ? await decisions.findStored(topic, { inBacklog, inLater })
      : { backlog: null, later: null };
    if (maySearch && (found.backlog === null || found.later === null))
      this.#nextBacklogSearch.set(topic, node.now() + BACKLOG_PAUSE_MS);
    if (found.backlog === null || found.later === null)
      troubles.add("a part of the backlog was not searched, and the task may wait there");
    const recordsOf = Map.groupBy(listRecords(found), ({ id }) => id);
    for (const [id, { state }] of open) {
      if (state !== "unknown") continue;
      if (found.backlog === null) answer(round, id, "waiting");
      else if (recordsOf.get(id)?.some(({ markedBy }) => markedBy === undefined))
        this.#answerAndKeep(round, id, "waiting");
    }
    return recordsOf;
  }

  #answerAndKeep(round: Round, id: string, state: State): void {
    round.open.get(id)!.read = { state, until: this.#sources.node.now() + REREAD_MS, markers: round.markers };
    answer(round, id, state);
  }
}

/** Only the commits show whether a marker has cancelled a record that waits in memory. */
function mayBeCancelled({ markers }: Round, rows: readonly TaskEnd[]): boolean {
  return rows.length > 0 && markers.all.length > 0;
}

function answer(round: Round, id: string, state: State, progress: PolledStatus["progress"] = null): void {
  const isCertain = round.troubles.size === 0 || state === "executed" || state === "running";
  const status = { state, progress, ...(!isCertain && { troubles: [...round.troubles] }) };
  round.open.get(id)!.last = status;
  round.open.delete(id);
  round.answers.set(id, status);
}
