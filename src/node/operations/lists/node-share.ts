/**
 * Computes one node's share of a page of `GET /list`: the running, waiting, delayed or in-doubt tasks of the partitions
 * that it owns. `unfinished-tasks.ts` gets a share from every node, and merges them.
 *
 * The nodes keep no state between pages, and partitions can move. So all tasks have one order that every node can
 * compute, and a cursor is a point in that order: [rank, partition id, offset]. The rank is 0 for tasks in ordinary and
 * due partitions (all partitions of `<topic>.later` but 0). For delayed tasks in partition 0 of `<topic>.later` it is
 * the due time, or 1 in a search by prefix.
 *
 * The tasks come from three sources: the core's memory, records that the node has not fetched yet, and delayed tasks.
 * The last two must be read from Kafka, so a share has a budget of bytes and time. It reports where it stopped.
 *
 * Example: n1 owns partition 0, with a million waiting tasks, and n2 owns partition 1. In a search, n1 uses up its
 * budget at offset 9,000, and stops at [0, 0, 9000]. n2 finds a match at [0, 1, 5]. The merged page must end at n1's
 * stop and leave that match for later, or the next page would skip the rest of partition 0.
 *
 * The invariant: a share has every matching task of this node after the request's cursor, up to and including `stop`.
 */
import { LATER_FROM, formatPartition, type PartitionId, partitionOf } from "../../../core/protocol/identity.ts";
import type { HeldTask, HeldTasks } from "../../inspect/held-tasks.ts";
import type { ListedTask, ListRequest } from "../../../admin/api/task-list.ts";
import { retryText, timeText } from "../../../admin/text/words.ts";
import { parseEntry, type UnresolvedEntry } from "../../unresolved/entry-records.ts";
import { backgroundReader, type PartitionReader } from "../../../backends/task-log/partition-reader.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import { readHeaderText } from "../../../tasks/records/headers.ts";
import {
  DueRecord,
  isInBacklog,
  isUrgent,
  parseWaitingSince,
  readySinceMs,
  WAITING_PARTITION,
} from "../../../tasks/records/later.ts";
import { DeadLetterHeader } from "../../../tasks/records/dead-letter.ts";
import { isBareDecision } from "../../../tasks/records/bare-decision.ts";
import { parseRetryingSince } from "../../../tasks/records/retrying.ts";
import { idMatcher } from "../../../tasks/records/task-id.ts";
import { isTickOffset } from "../../../tasks/records/tick.ts";
import { reasonMeansMayHaveRun } from "../../../tasks/records/redrive.ts";
import { endsWithin } from "../../../util/waiting.ts";
import type { Decisions } from "../actions/decisions.ts";
import { plannedAttempts } from "../failed/shown-tasks.ts";
import type { NodeWith } from "../node-handle.ts";
import { findEndedEntries } from "./ended-entries.ts";
import { compare, type Cursor, PAGE_BYTES, PAGE_MS, parseCursor } from "./paging.ts";
import type { ShareTurns } from "./share-turns.ts";
import { stoppedText } from "../../../admin/text/task-end-text.ts";

/** A point up to which the tasks have been looked at. */
export interface Stop {
  readonly cursor: Cursor;
  /** That point in words, for `ListPage.searched`. */
  readonly searched: string;
}

export interface Share {
  /** In the order of their cursors. */
  readonly rows: readonly (Stop & { readonly task: ListedTask })[];
  /** The node has not looked beyond this point; null if it has looked at all its tasks. */
  readonly stop: Stop | null;
  /** The partitions that this share covers. The merge reports any that no share covers. */
  readonly owned: readonly PartitionId[];
  readonly bytesRead: number;
}

export interface ShareSources {
  readonly node: NodeWith<
    "options" | "core" | "names" | "cellClock" | "now",
    "self" | "journal" | "consumption" | "unresolvedTasks" | "later" | "pauses" | "runner"
  >;
  readonly decisions: Pick<Decisions, "viewOf">;
  readonly shareTurns: ShareTurns;
}

/** A search reads at most this many delayed tasks for one page. No more would fit into `PAGE_BYTES`. */
const SEARCHED_MAX = 8_192;
const ERROR_LENGTH_MAX = 200;
const CATCH_UP_MS = 300;

export class NodeShare {
  readonly #node: ShareSources["node"];
  readonly #viewOf: Decisions["viewOf"];
  readonly #turns: ShareTurns;
  readonly #question: ListRequest;
  readonly #after: Cursor;
  readonly #matches: (id: string) => boolean;
  readonly #endsAt = performance.now() + PAGE_MS;
  readonly #rows: Share["rows"][number][] = [];
  #bytesRead = 0;

  constructor({ node, decisions, shareTurns }: ShareSources, question: ListRequest) {
    this.#node = node;
    this.#viewOf = (topic) => decisions.viewOf(topic);
    this.#turns = shareTurns;
    this.#question = question;
    this.#after = parseCursor(question.from);
    this.#matches = idMatcher(question.prefix);
  }

  async read(): Promise<Share> {
    // The node that has just cancelled a task may have read more of the journal.
    if (this.#question.state === "delayed" || this.#question.state === "retrying")
      await endsWithin(this.#node.parts.journal.pace.catchUp(), CATCH_UP_MS);
    await this.#turns.take();
    const { core, names, parts, now } = this.#node;
    const { topic, state } = this.#question;
    const isAsked = (name: string): boolean => topic === "" || topic === name;
    // "Held" here means all unfinished tasks in the core's memory. `unfetched` is null for a partition that has moved
    // away.
    const held = core.heldTasks(state, now()).filter(({ partitionId }) => isAsked(names.topicOf(partitionId)));
    // The topics whose partition 0 of `<topic>.later` this node owns.
    const hasDelayed = state === "delayed" || state === "retrying" || state === "waiting";
    const delaying = hasDelayed ? [...parts.unresolvedTasks.indexes.keys()].filter(isAsked) : [];
    const later = delaying.map((name) => this.#viewOf(name).partitionIdOf(LATER_FROM + WAITING_PARTITION));
    const owned = [...held.flatMap(({ partitionId, unfetched }) => (unfetched === null ? [] : partitionId)), ...later];
    const stop = (await this.#addHeld(held)) ?? (await this.#addDelayed(later));
    return { rows: this.#rows, stop, owned, bytesRead: this.#bytesRead };
  }

  /** A share takes one task more than the limit, which shows that there is a next page. */
  get #isFull(): boolean {
    return this.#rows.length > this.#question.limit;
  }

  get #isBudgetSpent(): boolean {
    return this.#bytesRead >= PAGE_BYTES || performance.now() >= this.#endsAt;
  }

  #admits(isRetrying: boolean): boolean {
    return isRetrying ? this.#question.without !== "retrying" : this.#question.state !== "retrying";
  }

  /**
   * Leaves out a record that waits for its first start although its id is executed, such as the original of a promoted
   * task. It will not run, and its id is on the list of finished tasks. Only an operator can make such a record run.
   */
  #add(stop: Stop, task: ListedTask, record: TaskRecord | null): void {
    const { topic, id, text, attempts, isRetrying } = task;
    const isUntried = attempts === 0 && isRetrying !== true;
    const isDecided = record instanceof DueRecord && record.decision !== null;
    if (isUntried && !isDecided && this.#question.state !== "running" && this.#viewOf(topic).isExecuted(id)) return;
    const isOrdered = this.#node.options.tasks.some((type) => type.topic === topic && type.order !== undefined);
    const goesFirst = record !== null && isUrgent(record, isOrdered);
    this.#rows.push({ ...stop, task: goesFirst ? { ...task, text: `${text}; urgent`, isUrgent: true } : task });
  }

  /** Adds the tasks in the core's memory, and unfetched ones. Returns where it stopped, or null if it has added all. */
  async #addHeld(held: readonly HeldTasks[]): Promise<Stop | null> {
    for (const { partitionId, tasks, unfetched } of held) {
      const order = compare([0, partitionId], this.#after.slice(0, 2));
      if (order < 0) continue;
      const first = order > 0 ? 0 : (this.#after[2] ?? -1) + 1;
      for (const task of tasks) {
        if (task.offset < first || !this.#admits(task.isRetrying)) continue;
        const record = this.#node.parts.consumption.record(partitionId, task.offset);
        const id = task.id ?? (record ? this.#idOf(partitionId, record) : this.#positionText(partitionId, task.offset));
        if (!this.#matches(id) || isBareDecision(record)) continue;
        const origin = this.#originOf(partitionId, task.offset, record);
        const stop = this.#stopAt(partitionId, task.offset);
        this.#add(stop, { ...this.#listed(partitionId, task, id, record), origin }, record);
        if (this.#isFull) return stop;
      }
      if (this.#question.state !== "waiting" || unfetched === null) continue;
      const from = Math.max(first, unfetched.from);
      if (from >= unfetched.to) continue;
      // Other nodes' tasks may fill the page before this partition. So it is read from Kafka only when the request's
      // cursor has reached it.
      if (order > 0) return this.#stopAt(partitionId, from - 1);
      return await this.#addUnfetched(partitionId, { ...unfetched, from });
    }
    return null;
  }

  async #addUnfetched(
    partitionId: PartitionId,
    { from, to, waitsFor }: NonNullable<HeldTasks["unfetched"]>,
  ): Promise<Stop> {
    const { names, parts } = this.#node;
    const topic = names.topicOf(partitionId);
    const { partition } = names.toTopicPartition(partitionId);
    const view = this.#viewOf(topic);
    const markers = parts.pauses.markersOf(topic);
    for await (const part of this.#readerOf(partitionId).readRange(from, to)) {
      // `restoreRecords` gives the records of `<topic>.later` the keys and values of their tasks again.
      for (const record of parts.later.restoreRecords(partitionId, part.records)) {
        // Left out: an operator's cancels and closes, records that the cell skips, and cancelled tasks.
        if (
          isBareDecision(record) ||
          !view.isTask(record) ||
          markers.findMarker(record, partition)?.isConfirmed === true
        )
          continue;
        const id = this.#idOf(partitionId, record);
        if (!this.#matches(id)) continue;
        const stop = this.#stopAt(partitionId, record.offset);
        const at = isoTime(readySinceMs(record));
        const attempts = record instanceof DueRecord ? record.attempts : 0;
        const origin = this.#originOf(partitionId, record.offset, record);
        this.#add(stop, { topic, id, origin, text: `waits for ${waitsFor}`, at, attempts }, record);
        if (this.#isFull) return stop;
      }
      if (this.#isBudgetSpent) return this.#stopAt(partitionId, part.next - 1);
    }
    // The cursor moves on to the next partition. Otherwise the list would never get past a partition that keeps
    // growing.
    return { ...this.#stopAt(partitionId, to - 1), cursor: [0, partitionId + 1] };
  }

  /**
   * Adds delayed tasks by their due times. A search goes by offset instead, or each task could cost a read of its own.
   */
  async #addDelayed(partitionIds: readonly PartitionId[]): Promise<Stop | null> {
    const isSearch = this.#question.prefix !== "";
    const most = isSearch ? SEARCHED_MAX : this.#question.limit + 1;
    const cursors = this.#nextDelayed(partitionIds, most, isSearch);
    let done = 0;
    let searched = "a part of the delayed tasks";
    for (const { partitionId, offsets } of risingRuns(cursors)) {
      const view = this.#viewOf(this.#node.names.topicOf(partitionId));
      for await (const found of this.#readerOf(partitionId).readOffsets(offsets)) {
        const entries = [...found].map(([, record]) => record && parseEntry(record, view.cell));
        const matches = entries.flatMap((entry) => (entry !== null && this.#matches(entry.taskId) ? entry : []));
        const waiting = new Set(matches).difference(await findEndedEntries(view, matches));
        for (const unresolved of entries) {
          const cursor = cursors[done++]!;
          if (unresolved?.kind === "later") {
            const time = isSearch
              ? `sent at ${timeText(unresolved.record.timestampMs)}`
              : `due at ${timeText(unresolved.dueAtMs!)}`;
            searched = `up to a task ${time}`;
            const isRetrying = parseRetryingSince(unresolved.record) !== null;
            if (waiting.has(unresolved) && this.#admits(isRetrying)) {
              const origin = readHeaderText(unresolved.record.headers, DeadLetterHeader.origin);
              const record = DueRecord.of(unresolved.record, view.topic, view.cell.group);
              const task = this.#listedDelayed(view.topic, unresolved, record);
              this.#add({ cursor, searched }, { ...task, origin, ...(isRetrying && { isRetrying }) }, record);
            }
          }
          if (this.#isFull || done === most) return { cursor, searched };
        }
        if (this.#isBudgetSpent) return { cursor: cursors[done - 1]!, searched };
      }
    }
    return null;
  }

  /**
   * Returns the cursors of the next `most` delayed tasks. The node has all offsets and due times in memory, so this
   * needs no read, even among a million tasks.
   */
  #nextDelayed(partitionIds: readonly PartitionId[], most: number, byOffset: boolean): Cursor[] {
    const { names, parts } = this.#node;
    const isFiltered = !this.#admits(true) || !this.#admits(false);
    const found: Cursor[] = [];
    let bound: Cursor = [Infinity];
    for (const partitionId of partitionIds) {
      const cursor = [0, partitionId, 0];
      const { topic } = names.toTopicPartition(partitionId);
      const retrying = isFiltered ? parts.later.retryingIn(topic) : undefined;
      const visit = (offset: number, dueAtMs: number): void => {
        cursor[0] = byOffset ? 1 : Math.min(Math.max(1, Math.ceil(dueAtMs)), Number.MAX_SAFE_INTEGER);
        cursor[2] = offset;
        if (compare(cursor, bound) > 0 || compare(cursor, this.#after) <= 0) return;
        // Until the table is complete, only the records tell.
        if (retrying?.isComplete === true && !this.#admits(retrying.includes(offset))) return;
        // Whenever twice the needed number is collected, keep the lower half, and ignore higher cursors from then on.
        if (found.push([...cursor]) === 2 * most) bound = found.sort(compare).splice(most)[0]!;
      };
      // A task on its way to an idle node is on the list of waiting tasks, and no other record here is.
      const moving = parts.later.movingIn(names.topicOf(partitionId));
      if (this.#question.state === "waiting") moving.forEach(({ sinceMs }, offset) => visit(offset, sinceMs));
      else parts.later.forEachWaiting(topic, (offset, dueAtMs) => moving.has(offset) || visit(offset, dueAtMs));
    }
    return found.sort(compare).slice(0, most);
  }

  #listed(partitionId: PartitionId, task: HeldTask, id: string, record: TaskRecord | null): ListedTask {
    const { offset, list: state, isRetrying, attempts, inDoubtSince, wait } = task;
    const { names, parts, options, cellClock, now } = this.#node;
    const topic = names.topicOf(partitionId);
    const nowMs = cellClock.nowMs();
    const { waitsFor, withinMs } = wait();
    const listed = (atMs: number, text = `waits for ${waitsFor}`): ListedTask => ({
      topic,
      id,
      text,
      at: isoTime(atMs),
      attempts,
      ...(isRetrying && { isRetrying }),
    });
    if (state === "running") {
      const startedAtMs = nowMs - (parts.runner.attempts.findRun(partitionId, offset)?.ageMs ?? 0);
      const progress = parts.runner.attempts.find(partitionId, offset)?.activity?.progress;
      const stop = this.#stopText(topic, record, partitionOf(partitionId));
      return { ...listed(startedAtMs, `runs on ${options.nodeId}${stop}`), ...(progress && { progress }) };
    }
    if (state === "in-doubt" && inDoubtSince !== undefined) return listed(nowMs - now() + inDoubtSince);
    if (state === "delayed" && withinMs !== null) return listed(nowMs + withinMs);
    return listed(record === null ? 0 : readySinceMs(record));
  }

  #listedDelayed(topic: string, entry: UnresolvedEntry, record: DueRecord | null): ListedTask {
    const { taskId: id, dueAtMs, reason, origin } = entry;
    const { headers } = entry.record;
    const attempts = Number(readHeaderText(headers, DeadLetterHeader.attempts)) || 0;
    const stop = this.#stopText(topic, record, 0);
    if (stop !== "")
      return { topic, id, text: `waits for its end${stop}`, at: isoTime(dueAtMs!), attempts, canReschedule: true };
    const isPaused = this.#node.parts.pauses.has(topic);
    const sinceMs = parseWaitingSince(headers);
    if (sinceMs !== null) {
      const text = `waits for its move to an idle node${isPaused ? "; the topic is paused" : ""}`;
      return { topic, id, text, at: isoTime(sinceMs), attempts };
    }
    if (isInBacklog(headers))
      return { topic, id, text: "waits for a turn: its key is at its limit", at: null, attempts };
    const error = readHeaderText(headers, DeadLetterHeader.error).slice(0, ERROR_LENGTH_MAX).toWellFormed();
    // A task that a schedule has created has a made-up offset as its origin.
    let waitsFor = isTickOffset(Number(origin.split(":").at(-1))) ? "its time (schedule)" : "its time";
    const retry = retryText({ attempts, attemptsMax: plannedAttempts(this.#node.options.tasks, topic) }, dueAtMs!);
    if (error !== "")
      waitsFor = `${retry || (reasonMeansMayHaveRun(reason) ? "a back-off" : "a retry")}, after ${error}`;
    if (reasonMeansMayHaveRun(reason)) waitsFor += "; its last run may have had an effect";
    if (isPaused) waitsFor += "; the topic is paused";
    return { topic, id, text: `waits for ${waitsFor}`, at: isoTime(dueAtMs!), attempts, canReschedule: true };
  }

  #stopText(topic: string, record: TaskRecord | null, partition: number): string {
    const marker = record && this.#node.parts.pauses.markersOf(topic).findMarker(record, partition);
    return marker?.isConfirmed === true ? `; ${stoppedText(marker)}` : "";
  }

  #idOf(partitionId: PartitionId, record: TaskRecord): string {
    if (record instanceof DueRecord) return readHeaderText(record.laterHeaders, DeadLetterHeader.taskId);
    return this.#viewOf(this.#node.names.topicOf(partitionId)).idOf(record, partitionOf(partitionId));
  }

  #originOf(partitionId: PartitionId, offset: number, record: TaskRecord | null): string {
    const origin = record instanceof DueRecord ? readHeaderText(record.laterHeaders, DeadLetterHeader.origin) : "";
    return origin || this.#positionText(partitionId, offset);
  }

  #positionText(partitionId: PartitionId, offset: number): string {
    return `${formatPartition(this.#node.names.topicOf(partitionId), partitionOf(partitionId))}:${offset}`;
  }

  /** With the offset -1, the cursor lies before all records of the partition. */
  #stopAt(partitionId: PartitionId, offset: number): Stop {
    const cursor = offset < 0 ? [0, partitionId] : [0, partitionId, offset];
    return { cursor, searched: `up to ${this.#positionText(partitionId, Math.max(0, offset))}` };
  }

  /** Returns a reader that adds what it reads to `#bytesRead`. */
  #readerOf(partitionId: PartitionId): PartitionReader {
    const { names } = this.#node;
    const { topic: name, partition } = names.toTopicPartition(partitionId);
    const { topic } = this.#viewOf(names.topicOf(partitionId)).lazyIndex.open(name);
    const read: typeof topic.read = async (...asked) => {
      const part = await topic.read(...asked);
      for (const record of part.records) this.#bytesRead += sizeOf(record);
      return part;
    };
    return backgroundReader({ name, topic: { read, ends: () => topic.ends(partition) } }, partition);
  }
}

/** Splits the cursors into runs of rising offsets in one partition, because each run can be read in one pass. */
function risingRuns(cursors: readonly Cursor[]): { partitionId: PartitionId; offsets: number[] }[] {
  const runs: ReturnType<typeof risingRuns> = [];
  for (const [, partitionId = 0, offset = 0] of cursors) {
    const run = runs.at(-1);
    if (run?.partitionId === partitionId && run.offsets.at(-1)! < offset) run.offsets.push(offset);
    else runs.push({ partitionId, offsets: [offset] });
  }
  return runs;
}

export function sizeOf({ key, value, headers }: TaskRecord): number {
  const headerBytes = Object.entries(headers).reduce((sum, [name, bytes]) => sum + name.length + bytes.length, 0);
  return headerBytes + (key?.length ?? 0) + (value?.length ?? 0);
}

/** Returns null if the producer gave the record no timestamp, or one that is not a valid date. */
function isoTime(ms: number): string | null {
  return ms > 0 ? new Date(ms).toJSON() : null;
}
