/**
 * One round of deleting the finished records of marked topics (R34), for `trimmer.ts`. This is the only code that
 * deletes a user's records.
 *
 * A partition is trimmed up to the lowest of these offsets:
 *
 *     its first young record     900    a replay, or a plain consumer, may still want what follows
 *     this cell's commit         800
 *     its stored watermark       780    the cell returns there if Kafka loses the commit (R15c)
 *     another cell's commit      750    0 if that cell reads the topic, and has no commit in this partition
 *     all but the first, as they were in the round before: 700
 *
 * So the records below 700 go. The round before covers what one look can miss: a group that moves between two brokers
 * while they are asked, and another cell's stored watermark, which this cell cannot read.
 *
 * A commit speaks only for the log in which it was made. If that has lost its end, or the topic was created again, new
 * tasks have the offsets of finished ones, and the partition waits for an operator. Those are never deleted.
 *
 * Invariant: every offset comes from Kafka or the coordinator, and none from this node's table. So a leader that has
 * been replaced meanwhile deletes nothing that its successor would keep.
 */
import type { CellTopic, Coordinator, WatermarksRecord } from "../../backends/coordinator/coordinator.ts";
import { partitionKey } from "../../backends/task-log/partition-positions.ts";
import type {
  DirectTopic,
  GroupOffset,
  OldRecords,
  TaskAdmin,
  TaskLog,
  TrimAdmin,
} from "../../backends/task-log/task-log.ts";
import { parseMetadata } from "../../core/member/partition/metadata.ts";
import { closing } from "../../util/closing.ts";
import { mapConcurrently } from "../../util/map-concurrently.ts";
import type { CommitsByGroup, OtherCells } from "./other-cells.ts";

export interface RoundOptions {
  readonly taskLog: Pick<TaskLog, "admin" | "journal">;
  readonly coordinator: Pick<Coordinator, "ensureTopic" | "readWatermarks">;
  readonly groupId: string;
  readonly dedupEpoch: number;
  /** The cell's time, so that one wrong clock makes no record old. */
  readonly cellMs: () => number;
}

export type TrimmedTopic = Pick<CellTopic, "topic" | "generation" | "startAt">;

/** The cell of `group` needs no record below `offset`. */
export interface Finished {
  /** "" for the stored watermark, which follows this cell's commit by itself. */
  readonly group: string;
  readonly offset: number;
  /** Kafka's partition leader epoch up to which the cell has read; -1 if unknown. */
  readonly logEpoch: number;
}

/** By partition: what each commit and the stored watermark say. */
type Positions = ReadonlyMap<number, readonly Finished[]>;

export interface TrimResult {
  /** By partition, if it has old records: the cell that has finished the least. The next round gets it as `before`. */
  readonly finished: ReadonlyMap<number, Finished>;
  /** Why old records stay; "" if they do not, or will go by themselves. */
  readonly obstacle: string;
}

/** A read returns at least one batch, however large that is. */
const READ_BYTES = 4_096;

export class TrimRound {
  readonly #options: RoundOptions;
  readonly #admin: TaskAdmin;
  readonly #trimming: TrimAdmin;
  readonly #otherCells: OtherCells;
  /** All topics of the round share these two. Neither is read unless a topic has something to delete. */
  #watermarks: Promise<{ readonly value: WatermarksRecord }> | null = null;
  #otherCommits: Promise<CommitsByGroup> | null = null;

  constructor(options: RoundOptions, admin: TaskAdmin, otherCells: OtherCells) {
    this.#options = options;
    this.#admin = admin;
    this.#trimming = admin.trimming!;
    this.#otherCells = otherCells;
  }

  /** @throws VouchError if anything cannot be read. Nothing is deleted then. */
  async trim(trimmed: TrimmedTopic, keepsMs: number, before: TrimResult["finished"]): Promise<TrimResult> {
    const { topic } = trimmed;
    const youngFromMs = Math.floor(this.#options.cellMs()) - keepsMs;
    const old = await this.#trimming.findOldRecords(topic, youngFromMs);
    const partitions = [...old.keys()].filter((partition) => old[partition]!.end > old[partition]!.logStart);
    if (partitions.length === 0) return { finished: new Map(), obstacle: "" };

    const positions = await this.#findFinished(trimmed, partitions);
    const finished = new Map(positions.entries().map(([partition, all]) => [partition, lowestOf(all)]));
    const ends = new Map<number, number>();
    let obstacle = "";
    for (const [partition, { group, offset }] of finished) {
      const { logStart, end: oldEnd } = old[partition]!;
      const offsetBefore = before.get(partition)?.offset;
      const end = Math.min(oldEnd, offset, offsetBefore ?? 0);
      if (end > logStart) ends.set(partition, end);
      if (group !== "" && offset < oldEnd && offset === offsetBefore)
        obstacle ||= `group ${group} has not finished offset ${Math.max(offset, logStart)} of partition ${partition}`;
    }
    if (ends.size === 0) return { finished, obstacle };

    await using direct = closing(this.#options.taskLog.journal(topic));
    for (const partition of await findUnproven(direct, ends, old, youngFromMs)) {
      ends.delete(partition);
      obstacle ||= `the timestamps in partition ${partition} do not show how old its records are`;
    }
    // A cell has committed 800 in the log epoch 3, say, and an unclean election has left 600 records. Epoch 3 then ends
    // at 600, and 600 to 799 are new.
    for (const [partition, epochEnd] of await this.#trimming.findEpochEnds(
      topic,
      oldestEpochs(ends.keys(), positions),
    )) {
      if (epochEnd >= ends.get(partition)!) continue;
      if (epochEnd > old[partition]!.logStart) ends.set(partition, epochEnd);
      else ends.delete(partition);
      obstacle = `partition ${partition} has other records than a cell has read there`;
    }
    if (!(await this.#isSameTopic(trimmed, direct))) return { finished, obstacle: "it was deleted and created again" };
    if (ends.size > 0) await this.#trimming.deleteRecords(topic, ends);
    return { finished, obstacle };
  }

  async #findFinished({ topic, generation }: TrimmedTopic, partitions: readonly number[]): Promise<Positions> {
    const { groupId, coordinator, dedupEpoch } = this.#options;
    const offsets = await this.#admin.groupOffsets(groupId, topic);
    const positions = new Map(
      partitions.map((partition) => [partition, [toOwnFinished(groupId, offsets[partition]!)]]),
    );
    if (positions.entries().every(([partition, [own]]) => own!.offset <= offsets[partition]!.logStart))
      return positions;

    const { value: stored } = await (this.#watermarks ??= coordinator.readWatermarks());
    for (const [partition, all] of positions) {
      const row = stored.partitions[partitionKey(topic, partition)] ?? [0, 0];
      const [, watermark, rowEpoch = 0, logEpoch = -1, rowGeneration = 1] = row;
      const isCurrent = rowEpoch === dedupEpoch && rowGeneration === generation;
      all.push({ group: "", offset: isCurrent ? watermark : 0, logEpoch });
    }
    for (const [group, commits] of await (this.#otherCommits ??= this.#otherCells.findCommits(this.#trimming))) {
      const ofTopic = new Map(commits.filter((each) => each.topic === topic).map((each) => [each.partition, each]));
      if (ofTopic.size === 0) continue;
      for (const [partition, all] of positions) {
        const { position = 0, metadata = "" } = ofTopic.get(partition) ?? {};
        all.push(toFinished(group, position, metadata));
      }
    }
    return positions;
  }

  /** The last step before the deletion, which names the topic and not its id. */
  async #isSameTopic({ topic, generation, startAt }: TrimmedTopic, direct: DirectTopic): Promise<boolean> {
    const { coordinator, dedupEpoch } = this.#options;
    const record = await coordinator.ensureTopic(topic, { generation, dedupEpoch, startAt });
    const { topicId = record.topicId } = await direct.ends();
    return (
      record.generation === generation && record.dedupEpoch === dedupEpoch && (record.topicId ?? topicId) === topicId
    );
  }
}

function toFinished(group: string, offset: number, metadata: string): Finished {
  return { group, offset, logEpoch: parseMetadata(metadata, offset)?.logEpoch ?? -1 };
}

/** A commit beyond the end was made in another log. Brokers without topic ids or log epochs show it in no other way. */
function toOwnFinished(group: string, { committed, metadata, logEnd }: GroupOffset): Finished {
  return toFinished(group, committed === null || committed > logEnd ? 0 : committed, metadata);
}

function lowestOf(positions: readonly Finished[]): Finished {
  return positions.reduce((lowest, each) => (each.offset < lowest.offset ? each : lowest));
}

/** Leaves out the partitions in which no cell knows its log epoch. */
function oldestEpochs(partitions: Iterable<number>, positions: Positions): ReadonlyMap<number, number> {
  const epochs = new Map<number, number>();
  for (const partition of partitions) {
    const known = positions.get(partition)!.flatMap(({ logEpoch }) => (logEpoch < 0 ? [] : logEpoch));
    if (known.length > 0) epochs.set(partition, Math.min(...known));
  }
  return epochs;
}

/**
 * Returns the partitions in which Kafka has found no young record, although the last record to delete is not old. Its
 * search passes over records without a timestamp. It also gives up if the first segment's young records are deleted
 * ones, which happens after the keeping time was raised.
 */
async function findUnproven(
  direct: DirectTopic,
  ends: ReadonlyMap<number, number>,
  old: readonly OldRecords[],
  youngFromMs: number,
): Promise<readonly number[]> {
  const doubtful = [...ends].filter(([partition]) => old[partition]!.isWholeLog);
  const unproven = await mapConcurrently(doubtful, async ([partition, end]) => {
    // The last offset can be the marker of a transaction.
    const { records } = await direct.read(Math.max(old[partition]!.logStart, end - 2), 0, READ_BYTES, partition, 2);
    const isOld = records.every(
      ({ offset, timestampMs }) => offset >= end || (timestampMs >= 0 && timestampMs < youngFromMs),
    );
    return isOld ? [] : [partition];
  });
  return unproven.flat();
}
