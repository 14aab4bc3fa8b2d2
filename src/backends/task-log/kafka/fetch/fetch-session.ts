/**
 * Mirrors the fetch session (KIP-227) that one broker keeps for this consumer, and plans each long poll of
 * `BrokerFetches`. Within a session, a request lists only the partitions whose position has changed, and a response
 * only those with new data. If the broker keeps no session, each request lists all partitions.
 */

import { partitionKey, type ReadPosition } from "../../partition-positions.ts";
import type { SessionStep, WantedPartition } from "./fetch-request.ts";
import type { FetchResponse } from "./fetch-response.ts";

/**
 * A session is replaced this often. Within one, the broker reports only once where a log ends, or that an open
 * transaction blocks it. A new session reports that again.
 */
const RENEW_MS = 4_000;
const NOT_ASKED = -1;

/** A partition as it was requested. `position` is fixed, whereas `read.position` can move during the request. */
export interface RequestedPartition extends WantedPartition {
  readonly read: ReadPosition;
}

export interface FetchPlan {
  /** The partitions that the request lists. */
  readonly named: readonly RequestedPartition[];
  /** All partitions that the broker reads for this request, including those it remembers. By `topic#partition`. */
  readonly asked: ReadonlyMap<string, RequestedPartition>;
  readonly session?: SessionStep;
}

type BuildEntries = (reads: ReadPosition[]) => readonly RequestedPartition[];

export class FetchSession {
  readonly #buildEntries: BuildEntries;
  readonly #asked = new Map<string, RequestedPartition>();
  #reads: readonly ReadPosition[] = [];
  /** The position that the broker remembers for each of `#reads`; `NOT_ASKED` if it is not in the session. */
  #positions: number[] = [];
  #id = 0;
  #epoch = 0;
  /** True if the last request is known to have been applied to the broker's session. */
  #isInStep = false;
  #renewAtMs = 0;

  constructor(buildEntries: BuildEntries) {
    this.#buildEntries = buildEntries;
  }

  /** Plans the next request. The session continues if `reads` is the same array, and the last request succeeded. */
  next(reads: readonly ReadPosition[], nowMs: number): FetchPlan {
    if (!this.#isInStep || reads !== this.#reads || nowMs >= this.#renewAtMs) {
      this.#reads = reads;
      this.#epoch = 0;
      this.#renewAtMs = nowMs + RENEW_MS;
      this.#positions = reads.map(() => NOT_ASKED);
      this.#asked.clear();
    }
    this.#isInStep = false;
    const changed: ReadPosition[] = [];
    const forgotten: ReadPosition[] = [];
    for (let i = 0; i < reads.length; i++) {
      const read = reads[i]!;
      const position = isWanted(read, nowMs) ? read.position : NOT_ASKED;
      // An unchanged partition is still listed if its new leader must be checked: only listed partitions are checked.
      if (position === this.#positions[i] && (read.leaderEpochToCheck < 0 || position === NOT_ASKED)) continue;
      this.#positions[i] = position;
      (position === NOT_ASKED ? forgotten : changed).push(read);
    }
    const named = this.#buildEntries(changed);
    for (const each of named) this.#asked.set(partitionKey(each.topic, each.partition), each);
    for (const { topic, partition } of forgotten) this.#asked.delete(partitionKey(topic, partition));
    return { named, asked: this.#asked, session: { id: this.#id, epoch: this.#epoch++, forgotten } };
  }

  recordResponse({ sessionId, errorCode, clientSideThrottleTime }: FetchResponse): void {
    this.#id = sessionId;
    this.#isInStep = sessionId !== 0 && errorCode === 0 && clientSideThrottleTime === 0;
  }
}

export function isWanted(read: ReadPosition, nowMs: number): boolean {
  return !read.paused && read.backoffUntilMs <= nowMs;
}
