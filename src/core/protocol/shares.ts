/**
 * The messages that enforce a topic's limits for the whole cell (R27). Each node reports its `Usage`, and the leader
 * gives it a `Share`: slots for the concurrency limit, and tokens for the rate limit (one per start). A limit of 0
 * means none.
 */

/**
 * The first report on a connection has one for each topic that has limits on the node. Each later report has
 * those that have changed, and so confirms all others.
 */
export interface Usage {
  readonly topic: number;
  readonly number: number; // of the last `Share` that the node took on this connection; 0 before the first
  readonly concurrency: number; // the limits in the node's definition, or an operator's smaller ones
  readonly perSecond: number;
  readonly isActive: boolean; // the node has a lease, and does not drain
  readonly slots: number; // the share that the node holds
  readonly used: number; // handlers and checks that run; more than `slots` after the share was lowered
  readonly slotsWanted: number; // includes `used`
  readonly tokensWanted: number; // beside those that the node has
  readonly started: number; // since the node's start
  readonly burst?: number | undefined; // only if the node's definition has one
  readonly limitNumber?: number | undefined; // of the topic's `NumberedLimit`, if that has a concurrency
}

/** An operator's limit of a topic (R27a). `number` counts the changes of all such limits in the cell, from 1. */
export interface NumberedLimit {
  readonly number: number;
  readonly concurrency?: number | undefined;
  readonly perSecond?: number | undefined;
}

export interface OperatorLimits {
  /** Of the newest change, also if that has cleared a limit; 0 if there was none. */
  readonly number: number;
  readonly byTopic: ReadonlyMap<number, NumberedLimit>;
}

/** No usage takes more in a frame, with the head of its list. */
export const USAGE_BYTES = 110;

export interface Share {
  readonly topic: number;
  readonly number: number;
  readonly concurrency: number; // the smallest limits that nodes have reported
  readonly perSecond: number;
  readonly slots: number; // the node may start a handler or a check while fewer than this run there
  readonly tokens: number; // so many more may start
  readonly isWithheld: boolean; // some slots are kept for nodes that the leader does not hear
}

/** The leader saves up the tokens of this time, and a node may hold as many. */
const BURST_MS = 200;

/** The size of the token bucket. With the extra `burst`, a leader that refills it a little late loses no token. */
export function bucketCapacity(perSecond: number, burst = 1): number {
  return burst + (perSecond * BURST_MS) / 1_000;
}
