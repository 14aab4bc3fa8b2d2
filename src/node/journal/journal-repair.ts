/**
 * Repairs a journal that lost its newest records, for example because Kafka elected a replica that was behind (J10).
 * Each node keeps the newest records in memory. The node that wrote the last lost record writes all of them again. If
 * that node is gone, the others do it.
 */
import { RecentMap } from "../../core/collections/recent-map.ts";
import { bisect } from "../../util/bisect.ts";
import type { DirectTopic, TaskRecord } from "../../backends/task-log/task-log.ts";
import { type DecodedRecord, withFormerOffset } from "./format/journal-record.ts";

const KEPT_BYTES = 2 * 1024 * 1024;
/** At most this many written, but unread records are kept. */
const UNREAD_MAX = 100;
/** If another node wrote the last lost record, that node gets this much time to repair the journal first. */
const OTHERS_WAIT_MS = 3_000;
const AGAIN_MS = 5_000;
const READ_AGAIN_MS = 250;

/** Who wrote a record, and when. `formerOffset` is set if a repair has written it again: its offset before the loss. */
type Origin = Pick<DecodedRecord, "node" | "atMs" | "formerOffset">;

/** Where a record is in the journal, and when Kafka got it. */
export type RecordStamp = Pick<TaskRecord, "offset" | "timestampMs">;

interface WrittenRecord extends Pick<DecodedRecord, "node" | "atMs"> {
  readonly value: Uint8Array;
  readonly firstOffset: number; // where the record was when it was written for the first time
}

type ReadRecord = WrittenRecord & RecordStamp;

export class JournalRepair {
  readonly #topic: DirectTopic;
  readonly #node: string;
  /** The newest records that this node has read. */
  readonly #read = new RecentMap<number, ReadRecord>(KEPT_BYTES);
  /** Records that this node has written, and not read yet. */
  readonly #unread = new Map<number, WrittenRecord>();
  /** The lost records that have not been written again yet. */
  readonly #lost = new Map<string, WrittenRecord>();
  /** When this node next writes the lost records, by `performance.now`; Infinity while it writes. */
  #writeAt = 0;

  constructor(topic: DirectTopic, node: string) {
    this.#topic = topic;
    this.#node = node;
  }

  /** True if no lost record is waiting to be written again and read back. */
  get isDone(): boolean {
    return this.#lost.size === 0;
  }

  /**
   * Call this when the journal has acknowledged a record of this node. If an earlier record was acknowledged at the
   * same offset, the journal has lost that one.
   */
  recordWritten(offset: number, value: Uint8Array, { node, atMs }: Origin): void {
    if (this.#read.get(offset)?.atMs === atMs) return;
    const before = this.#unread.get(offset);
    if (before !== undefined) this.#markLost([before]);
    this.#unread.set(offset, { value, node, atMs, firstOffset: offset });
    if (this.#unread.size > UNREAD_MAX) this.#unread.delete(this.#unread.keys().next().value!);
  }

  /** Call this for each record that this node reads, in order. */
  recordRead({ offset, timestampMs, value }: TaskRecord, { node, atMs, formerOffset = offset }: Origin): void {
    const written = this.#unread.get(offset);
    this.#unread.delete(offset);
    if (written !== undefined && written.atMs !== atMs) this.#markLost([written]);
    const record = { offset, timestampMs, value: value!.slice(), node, atMs, firstOffset: formerOffset };
    this.#read.set(offset, record, record.value.length);
    this.#lost.delete(keyOf(record)); // the journal has it again
  }

  /** Finds out whether the journal still has the records that this node has written, and not read yet. */
  async checkUnread(): Promise<void> {
    const unread = [...this.#unread];
    if (unread.length === 0) return;
    const { logEnd } = await this.#topic.ends();
    for (const [offset, record] of unread)
      if (offset >= logEnd && this.#unread.delete(offset)) this.#markLost([record]);
  }

  async reaches(position: number): Promise<boolean> {
    return position <= (await this.#topic.ends()).logEnd;
  }

  /** J10: false if the journal lost this record. A new record can have its offset, so the time is compared too. */
  async stillHas({ offset, timestampMs }: RecordStamp): Promise<boolean> {
    for (;;) {
      const { logStart, records } = await this.#topic.read(offset, 0);
      if (offset < logStart) return true; // the topic's retention deleted it
      const [found] = records;
      if (found !== undefined) return found.offset === offset && found.timestampMs === timestampMs;
      // A broker can leave out a record that exists, for example soon after an election.
      if (offset >= (await this.#topic.ends()).logEnd) return false;
      await Bun.sleep(READ_AGAIN_MS);
    }
  }

  /**
   * Returns the offset after the newest kept record that the journal still has. Returns null if the journal has none of
   * the kept records. Then the node must read the journal from its beginning.
   */
  async findLoss(): Promise<number | null> {
    const kept = this.#read.entries().map(([, record]) => record);
    // The journal has the kept records up to some index, and has lost all after it.
    const there = await bisect(-1, kept.length, (index) => this.stillHas(kept[index]!));
    this.#read.clear();
    if (there < 0) {
      this.#unread.clear();
      return null;
    }
    for (const record of kept.slice(0, there + 1)) this.#read.set(record.offset, record, record.value.length);
    this.#markLost(kept.slice(there + 1));
    return kept[there]!.offset + 1;
  }

  #markLost(records: readonly WrittenRecord[]): void {
    for (const record of records) this.#lost.set(keyOf(record), record);
    const isOurs = records.at(-1)?.node === this.#node;
    this.#writeAt = performance.now() + (isOurs ? 0 : OTHERS_WAIT_MS);
  }

  /** Call this whenever the node has read the journal to its end. Writes the lost records again if it is time to. */
  writeLostIfDue(): void {
    if (this.isDone || performance.now() < this.#writeAt) return;
    this.#writeAt = Infinity;
    const again = (): void => void (this.#writeAt = performance.now() + AGAIN_MS);
    this.writeLost().then(again, again);
  }

  async writeLost(): Promise<void> {
    const lost = [...this.#lost.values()].sort((a, b) => a.firstOffset - b.firstOffset);
    if (lost.length === 0) return;
    await this.#topic.append(lost.map(({ value, firstOffset }) => withFormerOffset(value, firstOffset)));
  }
}

function keyOf({ firstOffset, node, atMs }: WrittenRecord): string {
  return `${firstOffset} ${node} ${atMs}`;
}
