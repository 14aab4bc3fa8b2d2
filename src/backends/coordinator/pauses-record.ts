/**
 * The coordinator's record of what operators have asked of the topics: pauses, limits and cancel markers. Other releases
 * read it, so a key must never be renamed, and a new one must be optional.
 */

/** An operator has paused or resumed a topic. */
export interface PauseChange {
  readonly topic: string;
  readonly action: "pause" | "resume";
  readonly by: string;
  readonly why: string; // "" for "resume"
  readonly atMs: number;
  /** Counts the changes of the whole cell, from 1. */
  readonly number: number;
}

/**
 * A cancel marker: an operator has cancelled tasks that are still waiting in their topic (J16). It selects them either
 * by `below` (and optionally `key`), or by `places`.
 */
export interface CancelMarker {
  readonly id: string;
  readonly topic: string;
  readonly by: string;
  readonly why?: string;
  readonly atMs: number;
  /** The journal's rows about these cancellations are all at this offset or later. */
  readonly since: number;
  /** In another dedup epoch or generation of the topic, the offsets mean other tasks. */
  readonly dedupEpoch: number;
  readonly generation: number;
  /** See `TopicRecord`. */
  readonly renewal?: number | undefined;
  /** The end of each partition at the time of the cancel. The marker covers the offsets below. */
  readonly below?: readonly number[];
  readonly key?: string;
  /** With `below`: it also covers tasks whose `run-at` lies ahead. */
  readonly delayed?: true;
  /**
   * It covers the reruns whose stamps are at most `rerunsUntilMs`, and nothing else: all, or those whose task ids
   * have these digests. Its `below` is empty.
   */
  readonly reruns?: "all" | readonly string[];
  readonly rerunsUntilMs?: number;
  /** A covered task that ends as dead or parked is marked as cancelled. */
  readonly closesDead?: true;
  /** The positions of single tasks. The key is stored in the coordinator, so it keeps its name. */
  readonly places?: readonly (readonly [partition: number, offset: number])[];
  /**
   * `below` or `places` in the topic of this `renewal`, which has been created again since. Such a marker covers only
   * records in `<topic>.later`. Its own `below` is empty.
   */
  readonly earlier?: Pick<CancelMarker, "below" | "places">;
  /** The nodes that apply the marker so far. Absent once it is confirmed. */
  readonly obeyedBy?: readonly string[];
}

/** An operator has limited a topic (R27a). With neither value, the operator has cleared its limit. */
export interface LimitChange {
  readonly topic: string;
  readonly concurrency?: number | undefined;
  readonly perSecond?: number | undefined;
  readonly by: string;
  readonly atMs: number;
  /** Counts the changes of all limits, from 1. */
  readonly number: number;
}

/** Which topics are paused (R25). The coordinator has this record from the first change on. */
export interface PausesRecord {
  /** The newest change of each topic. */
  readonly topics: readonly PauseChange[];
  /** The changes that the journal does not have yet, each with the node that made it. */
  readonly unwritten: readonly (readonly [incarnation: string, change: PauseChange])[];
  /** The number of the newest change that each node applies. */
  readonly confirmed: readonly (readonly [incarnation: string, number: number])[];
  /** The cancel markers of all topics (J16). The key is stored in the coordinator, so it keeps its name. */
  readonly marks?: readonly CancelMarker[];
  /** The newest change of each topic's limit. Older releases keep the fields that they do not know. */
  readonly limits?: readonly LimitChange[];
  /** Like `confirmed`, for `limits`. */
  readonly limitsConfirmed?: PausesRecord["confirmed"];
}
