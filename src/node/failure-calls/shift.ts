/** Converts between Kafka's numbers in a recreated dead-letter topic and the node's. See `recreated-topics.ts`. */
import { parseMetadata } from "../../core/member/partition/metadata.ts";
import { RECREATED_OFFSET_STEP } from "../../core/protocol/identity.ts";
import { listHeaders } from "../../tasks/records/dead-letter.ts";
import {
  type GroupOffset,
  type KnownLog,
  type LogEnds,
  NOTHING_READ,
  type TaskRecord,
} from "../../backends/task-log/task-log.ts";

/** Leader epochs begin anew too, and one that falls would be taken for a truncation. */
const EPOCH_STEP = 1_000_000;

export class Shift {
  /** The node's offset for Kafka's offset 0. */
  readonly base: number;
  readonly #epochBase: number;

  constructor(recreations: number) {
    this.base = recreations * RECREATED_OFFSET_STEP;
    this.#epochBase = recreations * EPOCH_STEP;
  }

  toKafkaOffset(offset: number): number {
    return Math.max(0, offset - this.base);
  }

  toKafkaLog(known: KnownLog = NOTHING_READ): KnownLog {
    return { readTo: this.toKafkaOffset(known.readTo), logEpoch: Math.max(-1, known.logEpoch - this.#epochBase) };
  }

  epoch(leaderEpoch: number): number {
    return leaderEpoch < 0 ? leaderEpoch : leaderEpoch + this.#epochBase;
  }

  ends<Ends extends LogEnds>(ends: Ends): Ends {
    return { ...ends, logStart: ends.logStart + this.base, logEnd: ends.logEnd + this.base };
  }

  /**
   * A node that has not noticed the new topic yet commits its position in the old one there. That would skip calls.
   * Such a commit says that the cell began to read below `base`.
   */
  isOutdated(metadata: string): boolean {
    return this.base > 0 && (parseMetadata(metadata, 0)?.from ?? Infinity) < this.base;
  }

  groupOffset<Offset extends GroupOffset>(offset: Offset): Offset {
    const { committed, metadata } = offset;
    if (committed === null || this.isOutdated(metadata)) return { ...this.ends(offset), committed: null, metadata: "" };
    return { ...this.ends(offset), committed: committed + this.base };
  }

  records(records: readonly TaskRecord[]): TaskRecord[] {
    return records.map((record) => ({
      offset: record.offset + this.base,
      timestampMs: record.timestampMs,
      // Getters, because the bytes move when they are copied out of their fetch response.
      get key(): Uint8Array | null {
        return record.key;
      },
      get value(): Uint8Array | null {
        return record.value;
      },
      get headers(): TaskRecord["headers"] {
        return record.headers;
      },
      headerList: () => listHeaders(record),
    }));
  }
}

/** A spread would lose the methods and getters of a class. */
export function withMethods<Target extends object>(target: Target, methods: Partial<Target>): Target {
  return new Proxy(target, {
    get(_, name) {
      const member: unknown = Reflect.get(Object.hasOwn(methods, name) ? methods : target, name);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}
