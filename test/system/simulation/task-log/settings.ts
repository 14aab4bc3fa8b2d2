/** The settings of the simulated Kafka, and the chances with which its commits and writes go wrong. */
import type { Random } from "../random.ts";

type Range = readonly [low: number, high: number];

export interface KafkaSettings {
  /** Per message, one way. */
  latencyMs: Range;
  batchRecords: Range;
  brokers: number;
  /** Chance that a client holds back a batch. Such a batch can arrive after a pause or a seek. */
  prefetchChance: number;
  prefetchMs: Range;
  /** After this time a commit without an answer ends as "unknown". */
  commitTimeoutMs: number;
  requestTimeoutMs: number;
  /** How long a client takes to notice that it is cut off. */
  disconnectMs: Range;
  recordBytes: number;
  wallMs: (nowMs: number) => number;
}

export function kafkaSettings(): KafkaSettings {
  return {
    latencyMs: [1, 4],
    batchRecords: [1, 200],
    brokers: 2,
    prefetchChance: 0.05,
    prefetchMs: [1, 60],
    commitTimeoutMs: 10_000,
    requestTimeoutMs: 10_000,
    disconnectMs: [2_000, 15_000],
    recordBytes: 0,
    wallMs: (nowMs) => 1_700_000_000_000 + nowMs,
  };
}

/** Chances, 0..1. A commit has at most one of these troubles. */
export interface CommitTrouble {
  refused: number;
  unknownApplied: number;
  unknownLost: number;
  fatal: number;
}

/** Chances, 0..1, for writes to `<topic>.dead` and `<topic>.parked`. */
export interface SendTrouble {
  /** Nothing is written, but a retry may succeed. */
  failed: number;
  lostAnswer: number;
  /** Nothing is written, and a retry would fail too. */
  refused: number;
  slow: number;
  slowMs: Range;
}

/** Chances, 0..1, for the calls of a `DirectTopic`. */
export interface JournalTrouble {
  /** Nothing is written, but a retry may succeed. */
  failed: number;
  lostAnswer: number;
  /** The records reach the log late. */
  slow: number;
  slowMs: Range;
  /** The chance that a call of `read` or `ends` fails. */
  unreadable: number;
}

export function memoryOf({ recordBytes }: KafkaSettings, records: readonly { readonly offset: number }[]): number {
  if (recordBytes === 0) return 0;
  return records.reduce((bytes, { offset }) => bytes + (offset % 10 === 0 ? 10 : 1) * recordBytes, 0);
}

export function within(random: Random, [low, high]: Range): number {
  return low + random.next() * (high - low);
}
