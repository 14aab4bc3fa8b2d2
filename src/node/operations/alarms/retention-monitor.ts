/**
 * Raises the alarm `retention` when the oldest unfinished record of a task topic has used half of the topic's
 * `retention.ms`. No node alters a topic, so the message has the command for it.
 *
 * The leader asks the task log, and not the nodes: the topics that wait longest are those that no node reads, because
 * they have no handler, or wait for `startAt`. A partition's oldest unfinished record is the one at its committed offset.
 *
 * It costs little. One request a minute reads the settings of all topics. A topic's offsets are read 20 times in its
 * retention and at least hourly, and with each reading of the settings while its alarm is raised, or about to be.
 */
import { durationText } from "../../../admin/text/words.ts";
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
import { type Condition, toConditions } from "./alarms.ts";
import { closing } from "../../../util/closing.ts";

export interface RetentionMonitorOptions {
  readonly taskLog: Pick<TaskLog, "admin" | "journal">;
  readonly coordinator: Pick<Coordinator, "ensureTopic">;
  readonly groupId: string;
  readonly dedupEpoch: number;
  readonly log: RuntimeLog;
}

type WatchedTopic = Pick<TopicHandlers, "topic" | "startAt" | "generation" | "isHandled" | "hasDeadLetters">;

interface Reading {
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

  constructor(options: RetentionMonitorOptions) {
    this.#options = options;
  }

  /** Call this regularly. `topics`: those of the cell, or none if this node does not lead. */
  poll(topics: readonly WatchedTopic[], now: number): readonly Condition[] {
    // Dead letters keep coming after `onFailed` was removed, and are no tasks then.
    const watched = topics.filter(({ isHandled, hasDeadLetters }) => isHandled || hasDeadLetters !== true);
    if (watched.length > 0 && now >= this.#pollsAt) {
      this.#pollsAt = Infinity;
      // If the brokers are unreachable, other alarms report it.
      void this.#inspect(watched, now)
        .catch(() => undefined)
        .then(() => (this.#pollsAt = now + this.#pollIntervalMs()));
    }
    const messages = watched.map(({ topic }) => [topic, this.#readings.get(topic)?.message ?? ""] as const);
    return toConditions("retention", messages, (topic) =>
      topics.length === 0
        ? `the next leader watches the retention of ${topic}`
        : `no unfinished record of ${topic} is near the end of its retention any more`,
    );
  }

  #pollIntervalMs(): number {
    const intervals = this.#readings.values().map(({ retentionMs }) => retentionMs / READINGS_PER_RETENTION);
    return Math.min(SETTINGS_EVERY_MS, ...intervals);
  }

  async #inspect(topics: readonly WatchedTopic[], now: number): Promise<void> {
    await using admin = closing(this.#options.taskLog.admin());
    const settings = await admin.describeDurability(topics.map(({ topic }) => topic));
    for (const each of topics) {
      const { topic } = each;
      const retentionMs = timeLimitOf(settings.get(topic)!);
      const last = this.#readings.get(topic);
      if (retentionMs === null) this.#readings.delete(topic);
      else if (last?.retentionMs !== retentionMs || now >= last.dueAt) await this.#read(each, retentionMs, admin, now);
    }
  }

  /** After a failure, the topic keeps its last reading, and the other topics go on. */
  async #read(watched: WatchedTopic, retentionMs: number, admin: TaskAdmin, now: number): Promise<void> {
    const { topic } = watched;
    try {
      const ageMs = await this.#findOldestAge(watched, admin);
      const leftMs = retentionMs / 2 - ageMs;
      const dueAt = now + Math.min(leftMs, retentionMs / READINGS_PER_RETENTION, OFFSETS_EVERY_MS_MAX);
      this.#readings.set(topic, {
        retentionMs,
        dueAt,
        message: leftMs > 0 ? "" : alarmText(topic, ageMs, retentionMs),
      });
      this.#failing.delete(topic);
    } catch (error) {
      if (!this.#failing.has(topic))
        this.#options.log("warn", `the retention of ${topic} cannot be watched for now: ${describeError(error)}`, {});
      this.#failing.add(topic);
    }
  }

  /** Returns 0 if all records are finished. */
  async #findOldestAge(watched: WatchedTopic, admin: TaskAdmin): Promise<number> {
    const { taskLog, groupId } = this.#options;
    const offsets = await admin.groupOffsets(groupId, watched.topic);
    const startOffsets = await this.#findStartOffsets(watched, offsets);
    await using direct = closing(taskLog.journal(watched.topic, TASKS_POOL));
    let ageMs = 0;
    for (const { partition, committed, logStart, logEnd } of offsets) {
      let position = Math.max(logStart, committed ?? startOffsets[partition] ?? 0);
      for (let reads = 0; position < logEnd && reads < EMPTY_READS_MAX; reads++) {
        const { records, next } = await direct.read(position, 0, READ_BYTES, partition, 1);
        const [oldest] = records;
        // A record without a time has -1.
        if (oldest !== undefined && oldest.timestampMs >= 0) ageMs = Math.max(ageMs, Date.now() - oldest.timestampMs);
        if (oldest !== undefined || next <= position) break;
        position = next;
      }
    }
    return ageMs;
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

/** Returns null if the topic deletes nothing by age, does not exist, or hides its settings. */
function timeLimitOf({ cleanupPolicy, retentionMs }: TopicDurability): number | null {
  return retentionMs !== null && retentionMs >= 0 && cleanupPolicy?.includes("delete") === true ? retentionMs : null;
}

function alarmText(topic: string, ageMs: number, retentionMs: number): string {
  // A multiple of the retention of which the record has used less than half, so that the command ends the alarm.
  const raisedMs = retentionMs === 0 ? -1 : 2 * retentionMs * (Math.floor(ageMs / retentionMs) + 1);
  return (
    `the oldest unfinished record of ${topic} is ${durationText(ageMs)} old, and Kafka deletes it after ` +
    `${durationText(retentionMs)} (retention.ms); to do: ${alterCommand(topic, `retention.ms=${raisedMs}`)}`
  );
}
