import type { AnyCase } from "./case.ts";
import { cureJournal, cureLog, cureReplay, cureZooKeeper } from "./cures.ts";
import { retentionBytes, retentionCut, retentionTime } from "./journal-retention.ts";
import { a6, a7, b3, b4, b7, e4 } from "./kafka-trouble.ts";
import { a12, d5, deploys } from "./deploys.ts";
import { e2, e5 } from "./letters.ts";
import { g2 } from "./lost-answers.ts";
import { h1, h2, h3, h4 } from "./many-partitions.ts";
import { d5b } from "./moved-cluster.ts";
import { newcomers } from "./newcomers.ts";
import { a13, a15, a15Pause, a5, b3b, d1 } from "./one-node.ts";
import { oneAfterAnother } from "./one-part-after-another.ts";
import { a1, a11, a8, c1, c2, e7 } from "./records.ts";
import { a14, d6 } from "./remembered-ids.ts";
import { a2, a3, a3b, a3Crash, a3Kill, a3Shutdown, a4, b3d, d4, upgrade } from "./restarts.ts";
import { w13Check, w13Drop, w10Backlog, w10Outage } from "./scheduler/crashes.ts";
import { w1Few, w1Many, w2 } from "./scheduler/bad-tasks.ts";
import { w11, w15, w3Failing, w3Limited, w4Delayed, w4Letters } from "./scheduler/backlogs.ts";
import { w12Handler, w12Nodes, w8, w9 } from "./scheduler/nodes.ts";
import { w14, w5Response, w5Thrown, w6, w7Refusing, w7Silent } from "./scheduler/services.ts";
import { f7 } from "./stranger.ts";
import { b1, b2, b5, b6, b6b } from "./working-week.ts";

/** Tasks that must not wait for the trouble of other tasks. */
const schedulerCases: readonly AnyCase[] = [
  [w1Few, w1Many, w2, w3Failing, w3Limited, w4Letters, w4Delayed, w5Response, w5Thrown, w6, w7Silent, w7Refusing],
  [w8, w9, w10Backlog, w10Outage, w11, w12Nodes, w12Handler, w13Check, w13Drop, w14, w15],
].flat();

export const cases: readonly AnyCase[] = [
  [a1, a2, a3, a3Shutdown, a3Crash, a3Kill, a3b, a4, a5, a6, a7, a8, a11, a12, a13, a14, a15, a15Pause],
  [b1, b2, b3, b3b, b3d, b4, b5, b6, b6b, b7],
  [c1, c2, d1, d4, d5, d5b, d6, e2, e4, e5, e7, f7, g2, newcomers],
  [h1, h2, h3, h4, oneAfterAnother, deploys, upgrade],
  [cureJournal, cureZooKeeper, cureLog, cureReplay, retentionBytes, retentionTime, retentionCut],
  schedulerCases,
].flat();

/** `npm test` runs these at their small size: the smallest forms of their kinds of fault. */
export const gateCases: readonly AnyCase[] = [a1, a2, a3, a3b, a6, a11, b4, b6, d1, d4, d6, e2, e4, f7];

/** At full size these keep the processor busy, or measure speed or memory. The others mostly wait. */
export const busyCases: readonly AnyCase[] = [
  a2,
  a4,
  a5,
  a14,
  b2,
  b3b,
  b3d,
  c1,
  c2,
  h1,
  h3,
  h4,
  w4Letters,
  w4Delayed,
  w8,
];

/** Each case is in one group. */
export const GROUPS: Readonly<Record<string, readonly AnyCase[]>> = {
  scheduler: schedulerCases,
  busy: cases.filter((one) => !schedulerCases.includes(one) && busyCases.includes(one)),
  waiting: cases.filter((one) => !schedulerCases.includes(one) && !busyCases.includes(one)),
};

/** At full size these take longest in their groups. The longest is first. */
export const longestCases: readonly AnyCase[] = [deploys, oneAfterAnother, a13, d4, g2, b6, w7Refusing, w6, w9];
