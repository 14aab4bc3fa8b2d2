/**
 * Tracks the position of a reader that builds an in-memory table from partition 0 of a topic, and detects when that
 * table has become invalid. A new leader may lack records that were read, and may have given their offsets to other
 * records. So when the leader epoch changes, the last record is read again and compared.
 */
import type { LogPart, DirectTopic, TaskRecord } from "./task-log.ts";

export class PartitionFollower {
  /** The next offset to read. */
  position: number;
  /** Set this if the log may have changed without a new leader epoch. */
  mustCompare = false;
  readonly #topic: Pick<DirectTopic, "read">;
  /** A fingerprint of the last record read. While the log still has that record, the log below it is unchanged. */
  #last: { readonly offset: number; readonly fingerprint: string; readonly leaderEpoch: number | undefined } | null =
    null;

  constructor(topic: Pick<DirectTopic, "read">, position: number) {
    this.#topic = topic;
    this.position = position;
  }

  /** Goes on behind the last record that another reader has read. The next `advance` checks that the log has it. */
  skipPast(last: { readonly offset: number; readonly fingerprint: string }): void {
    this.#last = { ...last, leaderEpoch: undefined };
    this.position = last.offset + 1;
    this.mustCompare = true;
  }

  /**
   * Passes each record of `part`, which was read from `position`, to `take`. Returns false, without passing any, if the
   * log has changed. The caller must then rebuild its table.
   */
  async advance(part: LogPart, take: (record: TaskRecord) => void): Promise<boolean> {
    const { records, leaderEpoch } = part;
    const mustCompare = this.mustCompare || (records.length > 0 && leaderEpoch !== this.#last?.leaderEpoch);
    this.mustCompare = false;
    if (part.logEnd < this.position || (mustCompare && !(await this.#isSameLog()))) return false;
    let last: TaskRecord | undefined;
    try {
      for (const record of records) {
        take(record);
        last = record;
        this.position = record.offset + 1;
      }
    } finally {
      if (last !== undefined) this.#last = { offset: last.offset, fingerprint: computeFingerprint(last), leaderEpoch };
    }
    this.position = Math.max(part.next, part.logStart);
    return true;
  }

  /** If the read returns no record, the log counts as changed, because a rebuild is always safe. */
  async #isSameLog(): Promise<boolean> {
    if (this.#last === null) return true;
    const { offset, fingerprint } = this.#last;
    const [record] = (await this.#topic.read(offset, 0, 1)).records;
    return record?.offset === offset && computeFingerprint(record) === fingerprint;
  }
}

/** The key is hashed, because it can have a task id, and other nodes get to see fingerprints. */
export function computeFingerprint({ timestampMs, key, value }: TaskRecord): string {
  return `${timestampMs} ${Bun.hash.xxHash64(key ?? "")} ${value?.length}`;
}
