/**
 * Sends the ticks of this node's schedules. A tick is the task that a cron schedule creates for one of its times. Each
 * tick must run once, although several nodes have the same schedule and any of them can die (R29).
 *
 * So the coordinator has a record of each schedule, which names one node as its sender, and is changed only by
 * compare-and-set. Example: for the tick of 12:00, while the journal ends at offset 700, the sender
 * - writes `throughMs` = `lastMs` = 12:00 and `sending` = 700 into the record,
 * - writes the tick to `<topic>.later`, with `vouch-checked` 700,
 * - and removes `sending`. Only then can the next tick begin.
 *
 * If the sender dies in between, its successor finds `sending`, and writes the same tick with the same offset again.
 * The leader considers all rows from 700 on, so it recognises the duplicate even if the dedup window has forgotten the
 * id. Invariant: `throughMs` never falls, and no tick up to that time begins again.
 *
 * `schedule-step.ts` decides how a record changes. This class has the loop around it, the I/O, and the status and
 * alarms. The records are in the cell's topic list, which each node polls anyway and passes to `take`. So a node
 * without schedules has no timer, and makes no requests.
 */
import { createHash } from "node:crypto";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { Cron } from "../../tasks/definition/schedules/cron.ts";
import type { Schedule } from "../../tasks/definition/schedules/schedules.ts";
import type { Coordinator, ScheduleRecord, TopicList } from "../../backends/coordinator/coordinator.ts";
import { type Incarnation, nodeIdOf } from "../../core/protocol/identity.ts";
import type { Trigger } from "../../core/protocol/operator.ts";
import type { ScheduleStatus } from "../../admin/api/schedules.ts";
import { ageText, counted, timeText } from "../../admin/text/words.ts";
import { describeError, VouchError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { WakeUp } from "../../util/waiting.ts";
import type { TaskLog, TaskProducer, TaskRecord } from "../../backends/task-log/task-log.ts";
import { checkedHeader } from "../../tasks/records/checked-header.ts";
import { parseTickId, syntheticOriginal, type Tick, tickId, tickRecord } from "../../tasks/records/tick.ts";
import type { CellScope } from "../../tasks/records/redrive.ts";
import { withinShare, withMadeUpTick, withSendingTick } from "./missed-ticks.ts";
import { logChange, logRemoval } from "./schedule-log.ts";
import {
  hasSameTimes,
  MISSED_AFTER_MS,
  type UnfinishedTick,
  type OwnSchedule,
  type ScheduleContext,
  skippedTicks,
  progressKey,
  step,
} from "./schedule-step.ts";
import { extraTickMs, oldTriggeredTicks, type PastTick, withTriggeredTick } from "./triggered-ticks.ts";

export interface ScheduleManagerOptions extends CellScope {
  readonly coordinator: Pick<Coordinator, "changeTopicList">;
  readonly taskLog: Pick<TaskLog, "producer">;
  readonly tasks: readonly Pick<TaskType, "topic" | "laterTopic" | "schedules">[];
  readonly incarnation: Incarnation;
  /** The nodes that are registered with the coordinator. Null while that is not known. */
  readonly registered: () => readonly Incarnation[] | null;
  readonly leads: () => boolean;
  /** True while this node is in the in-sync set and has a lease. Only then has it heard the other nodes' clocks. */
  readonly isMember: () => boolean;
  /** False while the topic is paused, or this node does not read it yet. */
  readonly isOpen: (topic: string) => boolean;
  /** The journal's end offset; -1 while it is not known. */
  readonly journalEnd: () => number;
  /** The node's monotonic clock. `cellMs` is the cell's wall clock, by which ticks are due. */
  readonly now: () => number;
  readonly cellMs: () => number;
  readonly log: RuntimeLog;
}

interface ManagedSchedule extends OwnSchedule {
  readonly schedule: Schedule;
  readonly laterTopic: string;
  /** By `now`: when the topic was last seen paused or not being read, or else when this node started. */
  closedAt: number;
  /**
   * Set while a tick is due or being sent. `sinceAt`, by `now`: since when the record's `throughMs` has not moved. It
   * is for the alarm.
   */
  due: { readonly sinceAt: number; readonly throughMs: number | undefined } | null;
  /** The time of the last tick that Kafka has acknowledged to this node. */
  sentMs: number | undefined;
  isSending: boolean;
  /** By `now`: after a failed write, the next one waits until then. */
  sendsAt: number;
  /** Why the last write or search failed; "" after a successful write. */
  error: string;
  /**
   * With `overlap: "skip"`: the last search for an unfinished tick. `of` is the `progressKey` of the record for which
   * it ran, and `at` its time by `now`. Only a search that began when the next tick was already due (`isForTick`)
   * decides whether that tick is skipped.
   */
  overlap?: { readonly of: string; readonly at: number; readonly isForTick: boolean; openTick: UnfinishedTick };
  /** How many ticks this node has skipped since its start. */
  skippedTotal: number;
}

/** The original record of a tick, and the partition that it counts to. */
export interface RebuiltTick {
  readonly partition: number;
  readonly record: TaskRecord;
}

/** Returns one of `ids` whose task is unfinished, or null. */
type FindUnfinishedTick = (topic: string, ids: readonly string[]) => Promise<string | null>;

const POLL_MS = 500;
const AGAIN_MS = 1_000;
/** If a sender is no longer registered, the leader takes over at once, and any other node after this time. */
const TAKE_OVER_MS = 5_000;
/**
 * A node without the schedule removes its record when the sender has been gone this long. By then any running node that
 * has the schedule would have taken over.
 */
const REMOVE_MS = 15_000;
const ALARM_MS = 30_000;
const SKIPPED_ALARM_COUNT = 3;
/** The next tick can be a day away. So the sender looks this often whether the tick that blocks it has ended. */
const SEARCH_AGAIN_MS = 5_000;
/** The topic list must fit into one ZooKeeper node. */
const RECORDS_MAX = 1_000;

export class ScheduleManager {
  readonly #options: ScheduleManagerOptions;
  /** By `keyOf`. */
  readonly #own = new Map<string, ManagedSchedule>();
  readonly #wakeUp = new WakeUp();
  /** Since when each sender is not registered, by `now`. */
  #goneAt = new Map<Incarnation, number>();
  /**
   * By `now`: when this node was last seen without a lease. The other nodes may have had none either, and so no chance
   * to take a schedule over. That time does not count towards `REMOVE_MS`.
   */
  #withoutLeaseAt = -Infinity;
  #list: TopicList | null = null;
  #producer: TaskProducer | null = null;
  #findUnfinishedTick: FindUnfinishedTick | null = null;
  /** True until this node has compared its definitions with the stored ones. Only until then do they replace those. */
  #isNew = true;
  #isRunning = false;
  /** Why the last pass of the loop failed; "" if it did not. */
  #error = "";
  #closed = false;

  constructor(options: ScheduleManagerOptions) {
    this.#options = options;
    for (const { topic, laterTopic, schedules = [] } of options.tasks) {
      for (const schedule of schedules) {
        const { name, cron, timeZone, key, valueBase64, overlap } = schedule;
        const content = createHash("sha256")
          .update(JSON.stringify([key, valueBase64, ...(overlap ? [overlap] : [])]))
          .digest("hex")
          .slice(0, 16);
        const definition = { topic, name, cron, timeZone, content };
        const idle = { due: null, sentMs: undefined, isSending: false, sendsAt: 0, error: "", skippedTotal: 0 };
        const own = { definition, ticks: new Cron(cron, timeZone), schedule, laterTopic };
        this.#own.set(keyOf(definition), { ...own, ...idle, closedAt: options.now() });
      }
    }
  }

  /** Call this with each topic list that the node reads. */
  take(list: TopicList): void {
    this.#list = list;
    if (!this.#isRunning && this.#hasWork()) void this.#run();
  }

  /** Supplies the search for `overlap: "skip"`, with which no tick is sent while an earlier one is unfinished. */
  attach(findUnfinishedTick: FindUnfinishedTick): void {
    this.#findUnfinishedTick = findUnfinishedTick;
  }

  /** Returns a schedule with its newest record. @throws VouchError if this node does not have it */
  async read(topic: string, name: string): Promise<{ own: OwnSchedule; record: ScheduleRecord | undefined }> {
    const key = keyOf({ topic, name });
    const own = this.#own.get(key);
    if (own === undefined) {
      const known = this.statusOf(topic).map((each) => each.name);
      const expected = `a schedule of ${topic} (this node has ${known.join(", ") || "none"})`;
      throw new VouchError("usage", `expected ${expected}, got ${JSON.stringify(name)}`);
    }
    return { own, record: this.#records(await this.#options.coordinator.changeTopicList((list) => list)).get(key) };
  }

  /** Sends an extra tick, or else `past`, of a schedule that `read` has found. Returns its id. */
  async trigger(topic: string, name: string, trigger: Trigger, past?: PastTick): Promise<string> {
    const { cellMs, dedupEpoch, journalEnd } = this.#options;
    const key = keyOf({ topic, name });
    const own = this.#own.get(key)!;
    const old = oldTriggeredTicks(this.#records().get(key));
    const awaited = own.schedule.overlap === "skip" ? old.map((ms) => tickId(name, ms)) : [];
    const keepsOld = awaited.length > 0 && (await this.#findUnfinishedTick!(topic, awaited)) !== null;
    let tickMs = 0;
    await this.#changeRecord(key, (record) => {
      tickMs = past?.tickMs ?? extraTickMs(record, cellMs());
      if (record !== undefined && hasSameTimes(record, own.definition))
        record = withSendingTick(record, own.ticks, tickMs);
      return record && withTriggeredTick(record, tickMs, keepsOld ? [] : old);
    });
    await this.#write(own, { tickMs, trigger }, { dedupEpoch, end: past?.checkedTo ?? Math.max(0, journalEnd()) });
    return tickId(name, tickMs);
  }

  /** Call this when the tick of a past time is in Kafka, or has run. It no longer counts as missed. */
  async noteMadeUp(topic: string, name: string, tickMs: number): Promise<void> {
    const key = keyOf({ topic, name });
    const { definition, ticks } = this.#own.get(key)!;
    await this.#changeRecord(key, (record) =>
      record !== undefined && hasSameTimes(record, definition) ? withMadeUpTick(record, ticks, tickMs) : record,
    );
  }

  /** Makes the record of a tick again, for its replay. Returns null unless this node has the schedule of that id. */
  rebuildTick(topic: string, id: string): RebuiltTick | null {
    const own = this.#own.get(keyOf({ topic, name: id.split(":", 1)[0]! }));
    const tickMs = own === undefined ? null : parseTickId(own.schedule.name, id);
    if (own === undefined || tickMs === null) return null;
    return { partition: this.#partitionOf(own), record: syntheticOriginal(own.schedule, tickMs) };
  }

  statusOf(topic: string): readonly ScheduleStatus[] {
    if (this.#own.size === 0) return [];
    const records = this.#records();
    const nowMs = this.#options.cellMs();
    return [...this.#own].flatMap(([key, { definition, ticks, skippedTotal }]) => {
      if (definition.topic !== topic) return [];
      const { name, cron, timeZone } = definition;
      const record: ScheduleRecord = records.get(key) ?? { ...definition, node: "", throughMs: nowMs };
      const { throughMs, lastMs, sending } = record;
      // False if the cell's record has other times than this node's definition, as during a deploy.
      const isCurrent = hasSameTimes(record, definition);
      const dueMs = isCurrent ? ticks.newest(throughMs, nowMs) : null;
      const nextMs =
        dueMs ?? (sending === undefined ? ticks.after(Math.max(throughMs, isCurrent ? 0 : nowMs)) : lastMs!);
      const last = lastMs === undefined ? null : tickId(name, lastMs);
      const next = { id: tickId(name, nextMs), at: new Date(nextMs).toISOString(), inMs: nextMs - nowMs };
      const skipped = skippedTicks(record);
      const blocked = skipped && { blocked: { by: tickId(name, skipped.openMs), skipped: skipped.count } };
      return { name, cron, timeZone, next, last, isCurrent, skippedTotal, ...blocked };
    });
  }

  /** The records of all schedules of the cell, as this node has last read them. */
  get records(): readonly ScheduleRecord[] {
    return this.#list?.schedules ?? [];
  }

  /** A message for each schedule whose ticks are not sent, by `topic/name`. */
  get problems(): ReadonlyMap<string, string> {
    const problems = new Map<string, string>();
    if (this.#own.size === 0) return problems;
    const records = this.#records();
    for (const [key, own] of this.#own) {
      const text = this.#describeProblem(own, records.get(key));
      if (text !== "") problems.set(key, `the schedule ${own.definition.name} of ${own.definition.topic} ${text}`);
    }
    return problems;
  }

  /** A message for each schedule that has skipped several ticks in a row, by `topic/name`. */
  get blocked(): ReadonlyMap<string, string> {
    const blocked = new Map<string, string>();
    for (const record of this.records) {
      const { topic, name } = record;
      const skipped = skippedTicks(record);
      if (skipped === undefined || skipped.count < SKIPPED_ALARM_COUNT || !this.#own.has(keyOf(record))) continue;
      const text = `has skipped ${counted(skipped.count, "tick")} in a row, because ${tickId(name, skipped.openMs)} is unfinished`;
      blocked.set(keyOf(record), `the schedule ${name} of ${topic} ${text}`);
    }
    return blocked;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#wakeUp.wake();
    this.#producer?.abort?.();
    await this.#producer?.close();
  }

  #describeProblem({ due, error }: ManagedSchedule, record: ScheduleRecord | undefined): string {
    const { now, cellMs, incarnation, isMember } = this.#options;
    if (record !== undefined && record.throughMs > cellMs() + MISSED_AFTER_MS) {
      return (
        `has no ticks until ${timeText(record.throughMs)}: the cell's clock has shown that time already. ` +
        "If the clock is right now, give the schedule another name"
      );
    }
    if (due === null || now() - due.sinceAt < ALARM_MS) return "";
    const isFull = record === undefined && this.#records().size >= RECORDS_MAX;
    const causes = [
      error,
      this.#error,
      isMember() ? "" : "this node has no lease from a leader",
      isFull ? `a cell has at most ${RECORDS_MAX} schedules` : "",
      record === undefined || record.node === incarnation ? "" : `${nodeIdOf(record.node)} should send it`,
    ];
    const cause = causes.find((text) => text !== "") ?? "Kafka or the coordinator does not answer";
    return `could not send its tick for ${ageText(now() - due.sinceAt)}: ${cause}`;
  }

  #records(list: TopicList | null = this.#list): Map<string, ScheduleRecord> {
    return new Map(list?.schedules?.map((record) => [keyOf(record), record]));
  }

  async #changeRecord(key: string, change: (record?: ScheduleRecord) => ScheduleRecord | undefined): Promise<void> {
    await this.#options.coordinator.changeTopicList((list) => {
      const records = this.#records(list);
      const record = change(records.get(key));
      if (record === undefined || record === records.get(key)) return list;
      return { ...list, schedules: [...records.set(key, withinShare(record, records.size)).values()] };
    });
  }

  #hasWork(): boolean {
    return this.#own.size > 0 || this.#list?.schedules?.some((record) => this.#handles(record)) === true;
  }

  #handles({ topic }: ScheduleRecord): boolean {
    return this.#options.tasks.some((task) => task.topic === topic);
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (!this.#closed && this.#hasWork()) {
      let waitMs = AGAIN_MS;
      try {
        await this.#runPass();
        this.#error = "";
        waitMs = this.#idleMs();
      } catch (error) {
        this.#error = describeError(error);
      }
      if (!this.#closed) await this.#wakeUp.wait(waitMs);
    }
    this.#isRunning = false;
  }

  /**
   * One pass of the loop. The cached list only shows whether there is something to do. What is sent follows from the
   * list that the compare-and-set returns.
   */
  async #runPass(): Promise<void> {
    const { coordinator, isMember, journalEnd } = this.#options;
    const known = this.#list!;
    this.#observe(known);
    const isIdle = this.#applySteps(known) === known && this.#unsent(known).length === 0;
    // This node has found its own definitions in the list. From now on it must not put them back over newer ones.
    if (isIdle) return void (this.#isNew = false);
    if (journalEnd() < 0 || !isMember()) return;
    let before = known;
    const list = await coordinator.changeTopicList((now) => this.#applySteps((before = now)));
    if (this.#closed) return;
    this.#list = list;
    this.#isNew = false;
    this.#observe(list);
    this.#logChanges(this.#records(before), this.#records(list));
    for (const [own, record] of this.#unsent(list)) void this.#send(own, record);
  }

  /**
   * Updates what this node tracks over time: which senders are gone, and which ticks are due. Starts the searches for
   * unfinished ticks.
   */
  #observe(list: TopicList): void {
    const { registered, isMember, isOpen, now, cellMs } = this.#options;
    const records = this.#records(list);
    const nodes = registered();
    const at = now();
    const nowMs = cellMs();
    if (!isMember()) this.#withoutLeaseAt = at;
    const gone = [...records.values()].filter(({ node }) => nodes?.includes(node) === false);
    this.#goneAt = new Map(gone.map(({ node }) => [node, this.#goneAt.get(node) ?? at]));
    for (const [key, own] of this.#own) {
      const { definition, ticks } = own;
      const record = records.get(key);
      const isDue =
        record === undefined ||
        "sending" in record ||
        (hasSameTimes(record, definition) && ticks.after(record.throughMs) <= nowMs);
      const isClosed = !isOpen(definition.topic);
      if (isClosed) own.closedAt = at;
      if (isClosed || !isDue) own.due = null;
      else if (own.due === null || own.due.throughMs !== record?.throughMs)
        own.due = { sinceAt: at, throughMs: record?.throughMs };
      const isForTick = own.due !== null;
      const isOutdated =
        !isForTick && own.overlap?.openTick !== "unknown" && at - (own.overlap?.at ?? at) >= SEARCH_AGAIN_MS;
      if (isOutdated || own.overlap?.isForTick !== isForTick) delete own.overlap;
      const isSender = own.schedule.overlap === "skip" && record?.node === this.#options.incarnation;
      if (isSender && (isForTick || record.skipped !== undefined)) void this.#searchUnfinishedTick(own, record);
    }
  }

  async #searchUnfinishedTick(own: ManagedSchedule, record: ScheduleRecord): Promise<void> {
    const { topic, name, lastMs, triggeredMs = [], sending } = record;
    if (sending !== undefined || this.#findUnfinishedTick === null || own.overlap?.of === progressKey(record)) return;
    const search = { of: progressKey(record), at: this.#options.now(), isForTick: own.due !== null };
    const overlap: ManagedSchedule["overlap"] = (own.overlap = { ...search, openTick: "unknown" });
    try {
      const times = [...(lastMs === undefined ? [] : [lastMs]), ...triggeredMs];
      const ids = times.map((ms) => tickId(name, ms));
      const id = await this.#findUnfinishedTick(topic, ids);
      overlap.openTick = id === null ? "none" : times[ids.indexOf(id)]!;
      this.#wakeUp.wake();
    } catch (error) {
      if (overlap.isForTick) own.error = describeError(error);
      if (own.overlap === overlap) delete own.overlap;
    }
  }

  /** Returns the list with the next step of each schedule applied, or `list` itself if there is nothing to write. */
  #applySteps(list: TopicList): TopicList {
    const { incarnation: node, dedupEpoch, journalEnd, isOpen, registered, now, cellMs } = this.#options;
    const records = this.#records(list);
    const leads = this.#options.leads();
    const at = now();
    const nowMs = cellMs();
    const isGone = (record: ScheduleRecord | undefined, forMs: number): boolean =>
      at - (this.#goneAt.get(record?.node ?? "") ?? Infinity) >= forMs;
    let hasChanged = false;
    for (const [key, record] of records) {
      if (this.#own.has(key) || !this.#handles(record)) continue;
      // If this is the only node, no other can take the schedule over.
      const waitMs = registered()?.length === 1 ? 0 : REMOVE_MS;
      if (isGone(record, waitMs) && at - this.#withoutLeaseAt >= waitMs) hasChanged = records.delete(key);
    }
    const shared = { node, leads, nowMs, isNew: this.#isNew, journal: { dedupEpoch, end: journalEnd() } };
    for (const [key, own] of this.#own) {
      const stored = records.get(key);
      if (stored === undefined && records.size >= RECORDS_MAX) continue;
      const openSinceMs = isOpen(own.definition.topic) ? nowMs - (at - own.closedAt) : null;
      const isSenderGone = isGone(stored, leads ? 0 : TAKE_OVER_MS);
      const isDue = stored !== undefined && openSinceMs !== null && own.ticks.after(stored.throughMs) <= nowMs;
      const openTick = lastSearchResult(own, stored, isDue);
      const record = step(stored, own, { ...shared, openTick, isSenderGone, openSinceMs, sentMs: own.sentMs });
      records.set(key, record === stored ? record : withinShare(record, records.size));
      hasChanged ||= record !== stored;
    }
    return hasChanged ? { ...list, schedules: [...records.values()] } : list;
  }

  /** The schedules with a begun tick that this node should write to Kafka now. */
  #unsent(list: TopicList): (readonly [ManagedSchedule, ScheduleRecord])[] {
    const { incarnation, now } = this.#options;
    return [...this.#records(list)].flatMap(([key, record]) => {
      const own = this.#own.get(key);
      if (own === undefined || record.node !== incarnation || record.sending === undefined) return [];
      return own.isSending || own.sentMs === record.lastMs || now() < own.sendsAt ? [] : [[own, record] as const];
    });
  }

  /** Each schedule sends by itself, so that a topic whose writes hang holds up no other. */
  async #send(own: ManagedSchedule, { lastMs, sending }: ScheduleRecord): Promise<void> {
    const { now } = this.#options;
    own.isSending = true;
    try {
      await this.#write(own, { tickMs: lastMs! }, sending!);
      own.sentMs = lastMs;
      own.error = "";
      this.#wakeUp.wake();
    } catch (error) {
      own.sendsAt = now() + AGAIN_MS;
      own.error = describeError(error);
    } finally {
      own.isSending = false;
    }
  }

  async #write(
    own: ManagedSchedule,
    tick: Pick<Tick, "tickMs" | "trigger">,
    journal: ScheduleContext["journal"],
  ): Promise<void> {
    const { group, dedupEpoch, cellMs } = this.#options;
    const { schedule, laterTopic } = own;
    const { topic } = own.definition;
    const partition = this.#partitionOf(own);
    const checked = checkedHeader(journal.dedupEpoch, journal.end);
    await this.#openProducer().send(laterTopic, [
      tickRecord({ ...tick, topic, schedule, partition, group, dedupEpoch, checked }, cellMs()),
    ]);
  }

  #partitionOf({ schedule, definition: { topic } }: ManagedSchedule): number {
    const partitions = Math.max(1, this.#list?.topics.find((each) => each.topic === topic)?.partitions ?? 1);
    return this.#openProducer().partitionOfKey?.(schedule.key ?? schedule.name, partitions) ?? 0;
  }

  #openProducer(): TaskProducer {
    return (this.#producer ??= this.#options.taskLog.producer());
  }

  #idleMs(): number {
    const records = this.#records();
    const nowMs = this.#options.cellMs();
    const waits = [...this.#own].map(([key, { ticks }]) => ticks.after(records.get(key)?.throughMs ?? nowMs) - nowMs);
    return Math.min(POLL_MS, ...waits.filter((ms) => ms > 0));
  }

  #logChanges(before: ReadonlyMap<string, ScheduleRecord>, after: ReadonlyMap<string, ScheduleRecord>): void {
    const { log } = this.#options;
    for (const [key, old] of before) if (!after.has(key)) logRemoval(log, old);
    for (const [key, own] of this.#own) {
      const record = after.get(key);
      if (record !== undefined) own.skippedTotal += logChange(log, own, before.get(key), record);
    }
  }
}

/** Returns the unfinished tick that the last search found, or "unknown" if that search does not count for this step. */
function lastSearchResult(
  { schedule, overlap }: ManagedSchedule,
  stored: ScheduleRecord | undefined,
  isDue: boolean,
): UnfinishedTick {
  if (schedule.overlap !== "skip") return "none";
  if (stored === undefined || overlap?.of !== progressKey(stored)) return "unknown";
  return overlap.isForTick || !isDue ? overlap.openTick : "unknown";
}

function keyOf({ topic, name }: Pick<ScheduleRecord, "topic" | "name">): string {
  return `${topic}/${name}`;
}
