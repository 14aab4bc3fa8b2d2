/**
 * Raises the alarm `retention` for a task topic that still has a retention, when its oldest unfinished record has used
 * half of `retention.ms`. Once records are deleted before they were finished, the alarm says so, and lasts until the
 * cell has gone past them. New settings do not end it, because they bring no record back.
 *
 * The leader asks the task log, and not the nodes: the topics that wait longest are those that no node reads, because
 * they have no handler, or wait for `startAt`. A partition's oldest unfinished record is the one at its committed offset.
 *
 * It costs little. One request a minute reads the settings of all topics. A topic's offsets are read 20 times in its
 * retention and at least hourly, and with each reading of the settings while its alarm is raised, or about to be.
 */
import { counted, durationText } from "../../../admin/text/words.ts";
import type { Coordinator } from "../../../backends/coordinator/coordinator.ts";
import {
  type GroupOffset,
  type TaskAdmin,
  type TaskLog,
  TASKS_POOL,
  type TopicDurability,
} from "../../../backends/task-log/task-log.ts";
import { describeError } from "../../../util/errors.ts";
import type { RuntimeLog } from "../../../util/log.ts";
import type { TopicHandlers } from "../../topics/cell-topics.ts";
import { alterCommand } from "../../topics/side-topics.ts";
import { expiryText, keepingChanges, timeLimitOf } from "../../topics/task-loss.ts";
import type { Condition } from "./alarms.ts";
import { closing } from "../../../util/closing.ts";

export interface RetentionMonitorOptions {
  readonly taskLog: Pick<TaskLog, "admin" | "journal">;
  readonly coordinator: Pick<Coordinator, "ensureTopic">;
  readonly kafkaBrokers: readonly string[];
  readonly groupId: string;
  readonly dedupEpoch: number;
  readonly log: RuntimeLog;
}

type WatchedTopic = Pick<TopicHandlers, "topic" | "startAt" | "generation" | "isHandled" | "hasDeadLetters">;

interface Backlog {
  /** The age of the oldest unfinished record; 0 if there is none. */
  readonly ageMs: number;
  /** How many offsets were deleted before they were finished. */
  readonly deleted: number;
  /** By partition: where its unfinished records begin, or began before they were deleted. */
  readonly positions: readonly number[];
}

interface Reading extends Backlog {
  /** Infinity if the topic deletes nothing by age. */
  readonly retentionMs: number;
  /** When the offsets are read again, on the node's clock. */
  readonly dueAt: number;
  /** "" if the topic is not at risk. */
  readonly message: string;
}

const SETTINGS_EVERY_MS = 60_000;
const OFFSETS_EVERY_MS_MAX = 3_600_000;
const READINGS_PER_RETENTION = 20;
/** A read returns at least one batch, however large that is. */
const READ_BYTES = 4_096;
/** How many reads may return only the markers and aborted records of transactions. */
const EMPTY_READS_MAX = 16;

export class RetentionMonitor {
  readonly #options: RetentionMonitorOptions;
  readonly #readings = new Map<string, Reading>();
  /** The topics whose last reading has failed, which is logged once. */
  readonly #failing = new Set<string>();
  #pollsAt = 0;
  #leads = false;

  constructor(options: RetentionMonitorOptions) {
    this.#options = options;
  }

  /** Call this regularly. `topics`: those of the cell, or none if this node does not lead. */
  poll(topics: readonly WatchedTopic[], now: number): readonly Condition[] {
    this.#leads = topics.length > 0;
    // Dead letters keep coming after `onFailed` was removed, and are no tasks then.
    const watched = topics.filter(({ isHandled, hasDeadLetters }) => isHandled || hasDeadLetters !== true);
    if (watched.length > 0 && now >= this.#pollsAt) {
      this.#pollsAt = Infinity;
      // If the brokers are unreachable, other alarms report it.
      void this.#inspect(watched, now)
        .catch(() => undefined)
        .then(() => (this.#pollsAt = now + this.#pollIntervalMs()));
    }
    return watched.flatMap(({ topic }) => {
      const { message = "", deleted = 0 } = this.#readings.get(topic) ?? {};
      const over = (): string =>
        this.#leads ? overText(topic, deleted) : `the next leader watches the retention of ${topic}`;
      return message === "" ? [] : { alarm: "retention", subject: topic, message, over, occurrence: deleted > 0 };
    });
  }

  #pollIntervalMs(): number {
    const intervals = this.#readings.values().map(({ retentionMs }) => retentionMs / READINGS_PER_RETENTION);
    return Math.min(SETTINGS_EVERY_MS, ...intervals);
  }

  async #inspect(topics: readonly WatchedTopic[], now: number): Promise<void> {
    await using admin = closing(this.#options.taskLog.admin());
    const settings = await admin.describeDurability(topics.map(({ topic }) => topic));
    for (const each of topics) {
      const own = settings.get(each.topic)!;
      const last = this.#readings.get(each.topic);
      // A marked topic may have lost records before it was marked, or to a cell that cannot see this one.
      const isWatched = expiryText(own) !== "" || own.keepsFinishedMs !== undefined || (last?.message ?? "") !== "";
      if (!isWatched) this.#readings.delete(each.topic);
      else if (last?.retentionMs !== (timeLimitOf(own) ?? Infinity) || now >= last.dueAt)
        await this.#read(each, own, admin, now);
    }
  }

  /** After a failure, the topic keeps its last reading, and the other topics go on. */
  async #read(watched: WatchedTopic, settings: TopicDurability, admin: TaskAdmin, now: number): Promise<void> {
    const { topic, hasDeadLetters } = watched;
    const { kafkaBrokers, log } = this.#options;
    const retentionMs = timeLimitOf(settings) ?? Infinity;
    try {
      const backlog = await this.#findBacklog(watched, admin);
      const leftMs = backlog.deleted > 0 ? 0 : retentionMs / 2 - backlog.ageMs;
      const dueAt = now + Math.min(leftMs, retentionMs / READINGS_PER_RETENTION, OFFSETS_EVERY_MS_MAX);
      const changes = hasDeadLetters === true ? "retention.ms=-1,retention.bytes=-1" : keepingChanges(settings);
      const remedy = expiryText(settings) === "" ? "" : `; to do: ${alterCommand(topic, changes, kafkaBrokers)}`;
      const message = leftMs > 0 ? "" : alarmText(topic, backlog, retentionMs) + remedy;
      this.#readings.set(topic, { ...backlog, retentionMs, dueAt, message });
      this.#failing.delete(topic);
    } catch (error) {
      if (!this.#failing.has(topic))
        log("warn", `the retention of ${topic} cannot be watched for now: ${describeError(error)}`, {});
      this.#failing.add(topic);
    }
  }

  async #findBacklog(watched: WatchedTopic, admin: TaskAdmin): Promise<Backlog> {
    const { taskLog, groupId } = this.#options;
    const offsets = await admin.groupOffsets(groupId, watched.topic);
    const startOffsets = await this.#findStartOffsets(watched, offsets);
    await using direct = closing(taskLog.journal(watched.topic, TASKS_POOL));
    const positions = [...(this.#readings.get(watched.topic)?.positions ?? [])];
    let ageMs = 0;
    let deleted = 0;
    for (const { partition, committed, logStart, logEnd } of offsets) {
      // Without a commit, only an earlier reading shows that the log once began sooner.
      const first = committed ?? startOffsets[partition] ?? Math.min(positions[partition] ?? logStart, logStart);
      positions[partition] = first;
      deleted += Math.max(0, logStart - first);
      let position = Math.max(logStart, first);
      for (let reads = 0; position < logEnd && reads < EMPTY_READS_MAX; reads++) {
        const { records, next } = await direct.read(position, 0, READ_BYTES, partition, 1);
        const [oldest] = records;
        // A record without a time has -1.
        if (oldest !== undefined && oldest.timestampMs >= 0) ageMs = Math.max(ageMs, Date.now() - oldest.timestampMs);
        if (oldest !== undefined || next <= position) break;
        position = next;
      }
    }
    return { ageMs, deleted, positions };
  }

  /** With `startAt` "latest", the records before these offsets are no tasks of this cell. */
  async #findStartOffsets(
    { topic, startAt, generation }: WatchedTopic,
    offsets: readonly GroupOffset[],
  ): Promise<readonly number[]> {
    if (startAt !== "latest" || offsets.every(({ committed }) => committed !== null)) return [];
    const { coordinator, dedupEpoch } = this.#options;
    const record = await coordinator.ensureTopic(topic, { generation, dedupEpoch, startAt });
    return record.startOffsets ?? offsets.map(({ logEnd }) => logEnd);
  }
}

function alarmText(topic: string, { ageMs, deleted }: Backlog, retentionMs: number): string {
  if (deleted > 0) return `Kafka has deleted ${counted(deleted, "record")} of ${topic} that the cell had not finished`;
  return (
    `the oldest unfinished record of ${topic} is ${durationText(ageMs)} old, and Kafka deletes it after ` +
    `${durationText(retentionMs)} (retention.ms)`
  );
}

function overText(topic: string, deleted: number): string {
  return deleted > 0
    ? `the cell has gone past the deleted records of ${topic}; tasks that had not run stay lost`
    : `no unfinished record of ${topic} is near the end of its retention any more`;
}
