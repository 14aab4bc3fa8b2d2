/**
 * The fields `tally` and `day` of a journal record: how many tasks ended and how many attempts failed, for the
 * dashboard's chart. No decision depends on them, so a damaged one is dropped, and its record stays valid.
 *
 * A step is five minutes. Its number is the time since 1970, divided by that.
 */
import { areCounts, isCount, isShaped, isText, listOf, orAbsent, tupleOf } from "../../../util/shapes.ts";
import { isTime } from "./stored-value.ts";

/** In place of a topic's name: all topics together. */
export const ALL_TOPICS = "";

/** In a tally, `ended` is reserved: it is written as 0 and ignored, because the rows are counted. */
export type TopicCount = readonly [topic: string, ended: number, failed: number];
/** A process numbers its batches from 1 on, so that a reader can count a repeated one only once. */
export type Batch = readonly [number: number, step: number, counts: readonly TopicCount[]];
export type TimeSpan = readonly [fromMs: number, toMs: number];

/** What one process has counted since its last tally. The tally at its start has no batches. */
export interface Tally {
  /** With the record's `node`, this names the process. */
  readonly startedMs: number;
  /** The batches of this and the earlier tallies have all that the process did up to this time. */
  readonly toMs: number;
  readonly batches: readonly Batch[];
}

/** The sum of a day's rows and tallies, for a starting node that does not read them all. */
export interface DaySum {
  /** Nothing is known about the time before this. */
  readonly sinceMs: number;
  /** Of the last record whose rows are counted. 0.10.0 does not write it. */
  readonly lastOffset?: number;
  readonly firstStep: number;
  /** Three numbers for each step that has counts: its distance from `firstStep`, `ended` and `failed`. */
  readonly topics: readonly (readonly [topic: string, triples: readonly number[]])[];
  /** `stoppedMs` is missing unless a shutdown marker was read. 0.10.0 never writes it. */
  readonly processes: readonly (readonly [node: string, startedMs: number, lastBatch: number, stoppedMs?: number])[];
  /** Of the processes without a stop. 0.11.0 does not write it. */
  readonly lastRows?: readonly (readonly [node: string, atMs: number])[];
  /** When nodes wrote rows that no tally has covered yet. */
  readonly uncounted: readonly (readonly [node: string, fromMs: number, toMs: number])[];
  /** When nodes wrote rows that no tally will cover. */
  readonly gaps: readonly TimeSpan[];
}

export const isTally = isShaped<Tally>({
  startedMs: isTime,
  toMs: isTime,
  batches: listOf(tupleOf(isCount, isCount, listOf(tupleOf(isText, isCount, isCount)))),
});

export const isDaySum = isShaped<DaySum>({
  sinceMs: isTime,
  lastOffset: orAbsent(isCount),
  firstStep: isCount,
  topics: listOf(tupleOf(isText, areCounts)),
  processes: listOf(tupleOf(isText, isTime, isCount, orAbsent(isTime))),
  lastRows: orAbsent(listOf(tupleOf(isText, isTime))),
  uncounted: listOf(tupleOf(isText, isTime, isTime)),
  gaps: listOf(tupleOf(isTime, isTime)),
});
