/**
 * The coordinator's record of what operators have asked of the topics: pauses, limits and cancel markers. Other releases
 * read it, so a key must never be renamed, and a new one must be optional.
 */
import {
  areCounts,
  areTexts,
  type Checked,
  isCount,
  isName,
  isOneOf,
  isText,
  listOf,
  namedRows,
  objectOf,
  orAbsent,
} from "../../util/shapes.ts";

/** An operator has paused or resumed a topic. */
export type PauseChange = Checked<typeof isPauseChange>;
const isPauseChange = objectOf({
  topic: isName,
  action: isOneOf("pause", "resume"),
  by: isText,
  why: isText, // "" for "resume"
  atMs: isCount,
  /** Counts the changes of the whole cell, from 1. */
  number: isCount,
});

const arePositions = listOf(
  (value): value is readonly [partition: number, offset: number] => areCounts(value) && value.length === 2,
);

/**
 * A cancel marker: an operator has cancelled tasks that are still waiting in their topic (J16). It selects them either
 * by `below` (and optionally `key`), or by `places`.
 */
export type CancelMarker = Checked<typeof isCancelMarker>;
const isCancelMarker = objectOf({
  id: isName,
  topic: isName,
  by: isText,
  why: orAbsent(isText),
  atMs: isCount,
  /** The journal's rows about these cancellations are all at this offset or later. */
  since: isCount,
  /** In another dedup epoch or generation of the topic, the offsets mean other tasks. */
  dedupEpoch: isCount,
  generation: isCount,
  /** See `TopicRecord`. */
  renewal: orAbsent(isCount),
  /** The end of each partition at the time of the cancel. The marker covers the offsets below. */
  below: orAbsent(areCounts),
  key: orAbsent(isText),
  /** With `below`: it also covers tasks whose `run-at` lies ahead. */
  delayed: orAbsent(isOneOf(true)),
  /**
   * It covers the reruns whose stamps are at most `rerunsUntilMs`, and nothing else: all, or those whose task ids
   * have these digests. Its `below` is empty.
   */
  reruns: orAbsent((value): value is "all" | readonly string[] => value === "all" || areTexts(value)),
  rerunsUntilMs: orAbsent(isCount),
  /** A covered task that ends as dead or parked is marked as cancelled. */
  closesDead: orAbsent(isOneOf(true)),
  /** The positions of single tasks. The key is stored in the coordinator, so it keeps its name. */
  places: orAbsent(arePositions),
  /**
   * `below` or `places` in the topic of this `renewal`, which has been created again since. Such a marker covers only
   * records in `<topic>.later`. Its own `below` is empty.
   */
  earlier: orAbsent(objectOf({ below: orAbsent(areCounts), places: orAbsent(arePositions) })),
  /** The nodes that apply the marker so far. Absent once it is confirmed. */
  obeyedBy: orAbsent(areTexts),
});

/** An operator has limited a topic (R27a). With neither value, the operator has cleared its limit. */
export type LimitChange = Checked<typeof isLimitChange>;
const isLimitChange = objectOf({
  topic: isName,
  concurrency: orAbsent((value): value is number => isCount(value) && value !== 0 && value < 2 ** 32),
  perSecond: orAbsent((value): value is number => Number.isFinite(value) && Number(value) > 0),
  by: isText,
  atMs: isCount,
  /** Counts the changes of all limits, from 1. */
  number: isCount,
});

/** Which topics are paused (R25). The coordinator has this record from the first change on. */
export type PausesRecord = Checked<typeof isPausesRecord>;
export const isPausesRecord = objectOf({
  /** The newest change of each topic. */
  topics: listOf(isPauseChange),
  /** The changes that the journal does not have yet, each with the incarnation that made it. */
  unwritten: namedRows(isPauseChange),
  /** The number of the newest change that each incarnation applies. */
  confirmed: namedRows(isCount),
  /** The cancel markers of all topics (J16). The key is stored in the coordinator, so it keeps its name. */
  marks: orAbsent(listOf(isCancelMarker)),
  /** The newest change of each topic's limit. Older releases keep the fields that they do not know. */
  limits: orAbsent(listOf(isLimitChange)),
  /** Like `confirmed`, for `limits`. */
  limitsConfirmed: orAbsent(namedRows(isCount)),
});
