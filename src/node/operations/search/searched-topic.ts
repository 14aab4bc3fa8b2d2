/**
 * What the search by key knows of one topic: which logs have its tasks, and which of their records are matches.
 *
 * A task is normally found by its original record. But a task can be delayed, dead or parked for longer than its topic
 * keeps that record. So once the retention has deleted any record, the side topics are searched too. A copy there
 * counts only if its original is gone.
 */
import { DeadLetterHeader } from "../../../tasks/records/dead-letter.ts";
import { readHeaderText } from "../../../tasks/records/headers.ts";
import { DueRecord, isUrgent, parseRunAt } from "../../../tasks/records/later.ts";
import { parsePosition } from "../../../tasks/records/redrive.ts";
import { bypassOffset, isPlaceholder, storedOffset } from "../../../tasks/records/bypass.ts";
import type { NamedPosition } from "../../../admin/api/task-end.ts";
import type { FoundTask, SampleKey } from "../../../admin/api/task-search.ts";
import type { NamedLog } from "../../../backends/task-log/partition-reader.ts";
import type { GroupOffset, TaskRecord } from "../../../backends/task-log/task-log.ts";
import type { LocalTopicView } from "../actions/lookup/topic-view.ts";
import type { FailedTasks } from "../failed/failed-tasks.ts";
import { shownCall, shownKey, shownPreview } from "../failed/shown-tasks.ts";
import { type ScanPosition, UNREAD } from "./backward-scan.ts";

/** A task with the key. The position is that of its original record. */
export interface KeyMatch extends NamedPosition, Pick<FoundTask, "failedTask" | "preview" | "isUrgent"> {
  readonly id: string;
  readonly sentMs: number;
  /** Its header `run-at`; 0 if it has none. */
  readonly runAtMs: number;
  /** The consumer group has not committed the record yet. */
  readonly isUncommitted: boolean;
  /** Who has cancelled it with `cancel --waiting`, if it is uncommitted. */
  readonly cancelledBy: string | null;
}

const SAMPLES_MAX = 3;
/** Samples come from this many records at most, so that a topic with few keys is searched as fast as any other. */
const SAMPLED_RECORDS_MAX = 1_000;

export class SearchedTopic {
  /** Different keys of the first tasks that did not match. A record that is no task of this cell gives none. */
  readonly sampleKeys: SampleKey[] = [];
  #sampledRecords = 0;
  readonly #view: LocalTopicView;
  /** By partition. */
  readonly #offsets: ReadonlyMap<number, GroupOffset>;

  constructor(view: LocalTopicView, offsets: readonly GroupOffset[]) {
    this.#view = view;
    this.#offsets = new Map(offsets.map((each) => [each.partition, each]));
  }

  /** The ends of all partitions that a new search reads. */
  async ends(failed: Pick<FailedTasks, "logEndsOf">): Promise<ScanPosition[]> {
    const { topic, lazyIndex } = this.#view;
    const offsets = [...this.#offsets.values()];
    const at = (log: NamedLog, partition: number, below: number): ScanPosition => ({
      topic,
      log,
      partition,
      below,
      ...UNREAD,
    });
    const sideLogs = offsets.some(({ logStart }) => logStart > 0) ? lazyIndex.sideLogs : [];
    const sideEnds = sideLogs.map(async (log) =>
      (await failed.logEndsOf(log.name)).map((logEnd, partition) => at(log, partition, logEnd)),
    );
    return [
      ...offsets.map(({ partition, logEnd }) => at(lazyIndex.open(topic), partition, logEnd)),
      ...(await Promise.all(sideEnds)).flat(),
    ];
  }

  /** Returns the topic itself or one of its side topics, or undefined for any other name. */
  logNamed(name: string): NamedLog | undefined {
    const { topic, lazyIndex } = this.#view;
    return name === topic ? lazyIndex.open(topic) : lazyIndex.sideLogs.find((log) => log.name === name);
  }

  match(
    record: TaskRecord,
    { log, partition }: ScanPosition,
    isKey: (key: Uint8Array | null) => boolean,
  ): KeyMatch | null {
    const { topic, lazyIndex, cell } = this.#view;
    const task = log.name === lazyIndex.later.name ? DueRecord.of(record, topic, cell.group) : record;
    if (task === null) return null;
    const hasKey = isKey(task.key);
    if (!hasKey && (this.sampleKeys.length === SAMPLES_MAX || ++this.#sampledRecords > SAMPLED_RECORDS_MAX))
      return null;
    const match = log.name === topic ? this.#matchOriginal(task, partition) : this.#matchCopy(task);
    if (match === null) return null;
    if (hasKey) {
      const { tasks } = this.#view.node.options;
      const isOrdered = tasks.some((type) => type.topic === topic && type.order !== undefined);
      const urgency = isUrgent(task, isOrdered) && ({ isUrgent: true } as const);
      return { ...match, ...urgency, ...shownPreview(task), ...shownCall(task, topic, tasks) };
    }
    const key = shownKey(task.key);
    if (!this.sampleKeys.some((each) => each.key?.text === key?.text)) this.sampleKeys.push({ topic, key });
    return null;
  }

  #matchOriginal(record: TaskRecord, partition: number): KeyMatch | null {
    const { topic, node, cell, isTask, idOf } = this.#view;
    const hasBypassed = isPlaceholder(record, topic, cell.group);
    if (!hasBypassed && !isTask(record)) return null;
    const { offset, timestampMs: sentMs } = record;
    const marker = node.parts.pauses.markersOf(topic).findMarker(record, partition);
    return {
      topic,
      partition,
      offset: hasBypassed ? bypassOffset(offset) : offset,
      id: idOf(record, partition),
      sentMs,
      runAtMs: parseRunAt(record) || 0,
      isUncommitted: !hasBypassed && offset >= (this.#offsets.get(partition)?.committed ?? 0),
      cancelledBy: marker?.isConfirmed === true ? marker.by : null,
    };
  }

  #matchCopy(copy: TaskRecord): KeyMatch | null {
    const { topic, lazyIndex, cell } = this.#view;
    const text = (name: string): string => readHeaderText(copy.laterHeaders ?? copy.headers, name);
    // Topics and cells can share a dead letter topic.
    const origin =
      text(DeadLetterHeader.group) === cell.group ? parsePosition(text(DeadLetterHeader.origin), topic) : null;
    if (origin === null) return null;
    const [partition, offset] = origin;
    if (storedOffset(offset) >= (this.#offsets.get(partition)?.logStart ?? 0)) return null;
    return {
      topic,
      partition,
      offset,
      id: lazyIndex.index.storedId(text(DeadLetterHeader.taskId)) || text(DeadLetterHeader.origin),
      sentMs: Number(text(DeadLetterHeader.timestamp)) || copy.timestampMs,
      runAtMs: parseRunAt(copy) || 0,
      isUncommitted: false,
      cancelledBy: null,
    };
  }
}
