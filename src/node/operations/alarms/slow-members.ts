/**
 * Raises the alarm `verdicts` on the leader for each member that acknowledges much later than the others. Every grant
 * waits for the whole in-sync set (R3), so all nodes see slow verdicts, and only the leader can tell whose fault it is.
 *
 * Example: in one second, n2 takes 500 ms, and the median of the members is 3 ms. That poll finds n2 late. After five
 * such polls among its last eight, n2 is named. One long pause is a single acknowledgement, and so a single poll. A slow
 * leader or network raises the median too, so no member is named.
 */
import type { AckTotals } from "../../../core/leader/replication/ack-timer.ts";
import { type Incarnation, nodeIdOf } from "../../../core/protocol/identity.ts";
import { measuredText } from "../../../admin/text/words.ts";
import { type Condition, toConditions } from "./alarms.ts";

export type AckTotalsByMember = ReadonlyMap<Incarnation, AckTotals>;

/** `verdictAlarmMs` is meant for one verdict in a hundred. A delay of all of them hurts at this share of it. */
const LIMIT_SHARE = 0.2;
const TIMES_THE_MEDIAN = 3;
const POLLS_KEPT = 8;
const LATE_POLLS_TO_RAISE = 5;
const LATE_POLLS_TO_KEEP = 3;
/** An idle cell sends no deltas. Then the alarm ends by age. */
const POLL_KEPT_MS = 30_000;

export class SlowMembers {
  readonly #limitMs: number;
  readonly #members = new Map<Incarnation, WatchedMember>();

  constructor(verdictAlarmMs: number) {
    this.#limitMs = LIMIT_SHARE * verdictAlarmMs;
  }

  /** Call this once a second. */
  poll(totals: AckTotalsByMember, now: number): Condition[] {
    const members = this.#members;
    for (const incarnation of members.keys()) if (!totals.has(incarnation)) members.delete(incarnation);
    for (const [incarnation, own] of totals)
      members.getOrInsertComputed(incarnation, () => new WatchedMember(own)).measure(own);
    const times = [...members.values()].flatMap(({ ackMs }) => ackMs ?? []).sort((a, b) => a - b);
    // The lower median: in a cell of three, it is the quicker of the leader's two peers.
    const medianMs = times[Math.floor((times.length - 1) / 2)] ?? 0;
    for (const member of members.values()) member.judge(Math.max(this.#limitMs, TIMES_THE_MEDIAN * medianMs), now);
    const messages = [...members].flatMap(([incarnation, { slowMs }]): [string, string][] => {
      const nodeId = nodeIdOf(incarnation);
      return slowMs === null ? [] : [[nodeId, slowText(nodeId, slowMs, medianMs)]];
    });
    return toConditions("verdicts", messages, (nodeId) => `${nodeId} no longer delays the verdicts of this node`);
  }
}

class WatchedMember {
  /** As of the last poll that had an acknowledgement. */
  ackMs: number | null = null;
  /** How late it last was; null unless its alarm is raised. */
  slowMs: number | null = null;
  #totals: AckTotals;
  #hasAcknowledged = false;
  #polls: { readonly at: number; readonly ackMs: number; readonly isLate: boolean }[] = [];

  constructor(totals: AckTotals) {
    this.#totals = totals;
  }

  /**
   * Takes the mean since the last poll, weighted by duration. A node that blocks for 500 ms at a time gives many quick
   * answers in between. They would dilute a plain mean, although the cell spends its time on the slow ones.
   */
  measure(totals: AckTotals): void {
    const sumMs = totals.sumMs - this.#totals.sumMs;
    const sumOfSquares = totals.sumOfSquares - this.#totals.sumOfSquares;
    this.#totals = totals;
    // The totals fall when the member connects anew.
    this.#hasAcknowledged = sumMs > 0 && sumOfSquares > 0;
    if (this.#hasAcknowledged) this.ackMs = Math.round(sumOfSquares / sumMs);
  }

  judge(limitMs: number, now: number): void {
    if (this.#hasAcknowledged) this.#polls.push({ at: now, ackMs: this.ackMs!, isLate: this.ackMs! >= limitMs });
    this.#polls = this.#polls.slice(-POLLS_KEPT).filter(({ at }) => now - at < POLL_KEPT_MS);
    const late = this.#polls.filter(({ isLate }) => isLate);
    const needed = this.slowMs === null ? LATE_POLLS_TO_RAISE : LATE_POLLS_TO_KEEP;
    this.slowMs = late.length >= needed ? late.at(-1)!.ackMs : null;
  }
}

function slowText(nodeId: string, ackMs: number, medianMs: number): string {
  return (
    `${nodeId} answers the leader after ${measuredText(ackMs)}, and other members after ${measuredText(medianMs)}: ` +
    "every task of the cell waits for it. Look there for a blocked event loop, too little CPU or a slow network"
  );
}
