/**
 * One topic as this node sees it: which records are its tasks, which ids they have, and what the grant table and the
 * journal say about them. It keeps no state, and works also on a node that lacks the topic's definition.
 */
import { DedupClass, JournalOutcome } from "../../../../core/protocol/outcomes.ts";
import type { IndexedRow } from "../../../../core/journal/id-index.ts";
import type { TaskRow } from "../../../../core/leader/dedup/task-rows.ts";
import type { PositionInTopic } from "../../../../core/protocol/events.ts";
import { type PartitionId, type RecordPosition, toPartitionId } from "../../../../core/protocol/identity.ts";
import { offsetAt } from "../../../../core/protocol/offsets.ts";
import { settlesAfterHold } from "../../../../core/protocol/settings.ts";
import { positionText } from "../../../../admin/api/task-end.ts";
import type { TaskRecord } from "../../../../backends/task-log/task-log.ts";
import { type CellScope, mustSkipRedrive, parseRedriveHeaders } from "../../../../tasks/records/redrive.ts";
import { idFromPosition, taskIdReader } from "../../../../tasks/records/task-id.ts";
import { isPlaceholder } from "../../../../tasks/records/bypass.ts";
import type { LazyFailureIndex } from "../../failed/lazy-failure-index.ts";
import type { NodeWith } from "../../node-handle.ts";

export type ActingNode = NodeWith<
  "options" | "core" | "names" | "cellClock" | "now" | "status",
  | "checkTesters"
  | "coordination"
  | "unresolvedTasks"
  | "hasher"
  | "identityOf"
  | "renewalOf"
  | "journal"
  | "learnIdentity"
  | "pauses"
  | "schedules"
  | "self"
  | "settings"
  | "topics"
>;

interface LateEffects {
  /** The action waits for the task's check, so it need not wait without one. */
  readonly forCheck?: boolean;
  /** The action waits for the task's attempt anyway, and a short time to settle is a part of that. */
  readonly isReserved?: boolean;
  readonly endedAgoMs?: number;
}

const PATIENCE_MS = 30_000;

export class LocalTopicView {
  readonly node: ActingNode;
  readonly topic: string;
  readonly lazyIndex: LazyFailureIndex;
  readonly cell: CellScope;
  readonly hasCheck: boolean;
  /** Also true if this node lacks the topic's definition. */
  readonly mayHaveCheck: boolean;
  /** False for a record that the cell skips: it is filtered out, a placeholder, or another consumer's dead letter. */
  readonly isTask: (record: TaskRecord) => boolean;
  /** Returns the task id as the journal stores it. A node without the topic's definition uses the header `task-id`. */
  readonly idOf: (record: TaskRecord, partition: number) => string;

  constructor(node: ActingNode, topic: string, lazyIndex: LazyFailureIndex) {
    const { consumer, dedupEpoch, tasks } = node.options;
    const type = tasks.find((each) => each.topic === topic);
    const taskId = type?.taskId ?? taskIdReader(undefined, topic);
    this.mayHaveCheck = type?.check !== null;
    this.hasCheck = type !== undefined && this.mayHaveCheck;
    this.node = node;
    this.topic = topic;
    this.lazyIndex = lazyIndex;
    this.cell = { group: consumer.groupId, dedupEpoch };
    this.isTask = (record) => {
      if (isPlaceholder(record, topic, this.cell.group)) return false;
      const deadLetter = parseRedriveHeaders(record.headers, topic);
      return deadLetter === null ? type?.filter?.(record) !== false : !mustSkipRedrive(deadLetter, this.cell);
    };
    this.idOf = (record, partition) => {
      const id = taskId(record);
      if (typeof id === "string") return lazyIndex.index.storedId(id);
      return lazyIndex.index.storedId(idFromPosition(topic, node.parts.identityOf(topic), partition, record.offset));
    };
  }

  /**
   * How much longer an action waits for a task in doubt, because the effect of its last run may still arrive (R31). That
   * takes the largest `effectSettleMs` in the cell.
   */
  lateEffectsMs({ forCheck = false, isReserved = false, endedAgoMs = 0 }: LateEffects = {}): number {
    const effectSettleMs = this.node.parts.topics.find(this.topic)?.effectSettleMs ?? 0;
    if ((forCheck && !this.hasCheck) || (isReserved && !settlesAfterHold({ effectSettleMs }))) return 0;
    return Math.max(0, effectSettleMs - Math.max(0, endedAgoMs));
  }

  /** How long an action waits for the next result. */
  get patienceMs(): number {
    return PATIENCE_MS + this.lateEffectsMs();
  }

  /** Whether the topic has `onFailed`, or has had it: the cell reads its dead letters as tasks. */
  get hasFailureCalls(): boolean {
    return this.lazyIndex.sideLogs.some(({ name }) => this.node.names.topics.includes(name));
  }

  get topicIndex(): number {
    return this.node.names.topics.indexOf(this.topic);
  }

  partitionIdOf(partition: number): PartitionId {
    return toPartitionId(this.topicIndex, partition);
  }

  /** The position as the core and the rows have it. */
  recordAt([partition, offset]: PositionInTopic): RecordPosition {
    return { partitionId: this.partitionIdOf(partition), offset };
  }

  positionText([partition, offset]: PositionInTopic): string {
    return positionText({ topic: this.topic, partition, offset });
  }

  /** This node's replica of the leader's grant table for the partition. */
  tableOf(partition: number): ReturnType<ActingNode["core"]["tableOf"]> {
    return this.node.core.tableOf(this.partitionIdOf(partition), this.node.now());
  }

  /** What the dedup index has for this stored id. It takes no request. */
  locateRows(id: string): IndexedRow[] {
    const { node, topicIndex } = this;
    return node.core.ids.find(...node.parts.hasher.taskIdPair(topicIndex, id), topicIndex);
  }

  /** Whether the dedup index has a success with the hash of this id. Good enough to show, but not to decide. */
  isExecuted(id: string): boolean {
    return this.locateRows(this.lazyIndex.index.storedId(id)).some((row) => row.outcomeClass === DedupClass.executed);
  }

  /**
   * Reads the journal rows that the dedup window has for these stored ids, in the journal's order. It looks only for
   * rows of the class `lowest` or above, but may return others that are in the same journal records. Rows
   * before the journal offset `from` are left out.
   */
  async readRows(
    ids: ReadonlySet<string>,
    lowest: DedupClass = DedupClass.failed,
    from: number = -Infinity,
  ): Promise<Map<string, TaskRow[]>> {
    const { index } = this.lazyIndex;
    const indexed = [...ids].flatMap((id) => this.locateRows(id));
    const wanted = indexed.filter(({ offset, outcomeClass }) => offset >= from && outcomeClass >= lowest);
    const found = new Map([...ids].map((id) => [id, [] as TaskRow[]]));
    await this.node.parts.journal.search.forEachRow(
      [...new Set(wanted.map(({ offset }) => offset))].sort((a, b) => a - b),
      (topic, id) => topic === this.topic && ids.has(index.storedId(id)),
      ({ journalOffset, rows, i }) => {
        if (journalOffset < from) return;
        found.get(index.storedId(rows.ids[i]!))!.push({
          partitionId: this.partitionIdOf(rows.partition),
          offset: offsetAt(rows.offsets, i),
          journalOffset,
          outcome: rows.ends[i] ?? JournalOutcome.executed,
          decision: rows.decision,
          payloadHi: rows.payloads[2 * i] ?? 0,
          payloadLo: rows.payloads[2 * i + 1] ?? 0,
        });
      },
    );
    for (const rows of found.values()) rows.sort((a, b) => a.journalOffset - b.journalOffset);
    return found;
  }
}
