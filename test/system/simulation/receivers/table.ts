/**
 * What each outage of `outage.ts`, and each quota of `quota.ts`, may cost on one node with 100 slots. The bounds follow
 * from the rules in the manual, as the comments show.
 * `bun test/system/simulation/receivers/table.ts [words of a title]` prints what the outages do cost.
 */
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { type Outage, playOutage } from "./outage.ts";
import { playQuota } from "./quota.ts";
import type { Cost } from "./tally.ts";

type Range = readonly [least: number, most: number];

/** What is left out is as in `HARMLESS`. */
interface Bounds {
  readonly dead?: Range;
  readonly parked?: Range;
  readonly waiting?: Range;
  readonly effects?: number;
  readonly requests?: number;
  readonly healthyWait?: number;
}

const HARMLESS: Required<Bounds> = {
  dead: [0, 0],
  parked: [0, 0],
  waiting: [0, 0],
  effects: 1,
  requests: Infinity,
  healthyWait: 1,
};

type Line = readonly [Outage["broken"], Outage["failure"], withoutCheck: Bounds, withCheck?: Bounds];

const ALL: Range = [200, 200];

const ALL_KEYS: readonly Line[] = [
  ["all keys", "refused", {}],
  ["all keys", "429", { waiting: ALL }],
  // At most 60 beside the running tasks, and the probes. A new task waits for a probe and a pause, or for a slot.
  ["all keys", "timeout", { parked: [20, 165], healthyWait: 21 }, { healthyWait: 11 }],
  ["all keys", "bug", {}],
];

const PLAIN: readonly Line[] = [
  ["one key", "refused", {}],
  ["three keys", "refused", {}],
  ["one key", "429", { waiting: ALL }],
  ["three keys", "429", { waiting: ALL }],
  // The requests take all slots within the 3 s of the slow start, and keep them until they time out.
  // Parked are those, 20 for each key, and the probes.
  ["one key", "timeout", { parked: [20, 125], healthyWait: 14 }, { healthyWait: 14 }],
  // Each throttled key may take half of the slots, so the second hundred fills them again.
  ["three keys", "timeout", { parked: [60, 175], healthyWait: 14 }, { healthyWait: 24 }],
  ["one key", "bug", {}],
  ["three keys", "bug", {}],
  ...ALL_KEYS,
];

const ORDERED: readonly Line[] = [
  ["one key", "refused", {}],
  ["three keys", "refused", {}],
  ["one key", "bug", {}],
  ["three keys", "bug", {}],
  ["one key", "429", { waiting: ALL }],
  ["three keys", "429", { waiting: ALL }],
  // Without a check, an attempt and `effectSettleMs` take 12 s, so four begin within the outage.
  ["one key", "timeout", { parked: [4, 4] }, {}],
  ["three keys", "timeout", { parked: [12, 12] }, {}],
  ...ALL_KEYS,
];

/** Healthy tasks share the fate of their call. The manual promises no figures for that, so these are measured ones. */
const BULK: readonly Line[] = [
  // The topic pauses until a probe succeeds.
  ["one key", "refused", { healthyWait: 14 }],
  ["three keys", "refused", { healthyWait: 14 }],
  ["all keys", "refused", { healthyWait: 10 }],
  ["one key", "429", { waiting: [200, 210], healthyWait: 10 }],
  // Probes are 5 s apart. By chance the first is a refused task, but the second is the newest, which is healthy.
  ["three keys", "429", { waiting: [200, 210], healthyWait: 12 }],
  ["all keys", "429", { waiting: [1, 200], healthyWait: 10 }],
  // All tasks of a failed call are in doubt. With a check they wait for `effectSettleMs` too.
  ["one key", "timeout", { parked: [20, 160], healthyWait: 14 }, { healthyWait: 44 }],
  ["three keys", "timeout", { parked: [60, 240], healthyWait: 24 }, { healthyWait: 24 }],
  ["all keys", "timeout", { parked: [20, 165], healthyWait: 21 }, { healthyWait: 11 }],
  ["one key", "bug", { parked: [20, 210] }, {}],
  ["three keys", "bug", { parked: [20, 240] }, {}],
  ["all keys", "bug", { parked: [20, 200], healthyWait: 11 }, {}],
];

/** The handler has its effect before it fails. It fails at about 0, 1 and 11 s, and succeeds at 71 s. */
const ACTS_FIRST: readonly Line[] = [
  ["one key", "refused", { effects: 4 }, {}],
  ["all keys", "refused", { effects: 4 }, {}],
];

export interface Row extends Required<Bounds> {
  readonly title: string;
  readonly play: () => Cost;
}

const checkText = (hasCheck: boolean): string => (hasCheck ? "a check" : "no check");

function toRows(topic: Outage["topic"], lines: readonly Line[], actsFirst = false): Row[] {
  return lines.flatMap(([broken, failure, withoutCheck, withCheck = withoutCheck]) =>
    [false, true].map((hasCheck) => ({
      title: `${topic}, ${broken}, ${actsFirst ? "effect and " : ""}${failure}, ${checkText(hasCheck)}`,
      play: () => playOutage({ topic, broken, failure, hasCheck, actsFirst }),
      ...HARMLESS,
      ...(hasCheck ? withCheck : withoutCheck),
    })),
  );
}

/** The receiver does the work, but answers after the client's timeout. Three attempts begin within the outage. */
function lateAnswerRow(broken: Outage["broken"]): Row {
  const options = { onUnknown: "execute" };
  return {
    title: `plain, ${broken}, effect and timeout, "execute"`,
    play: () => playOutage({ topic: "plain", broken, failure: "timeout", hasCheck: false, actsFirst: true, options }),
    ...HARMLESS,
    effects: 3,
    healthyWait: 14,
  };
}

/** 50 calls and a refused one in each minute, which parks its tasks if there is no check. Some calls are not full. */
function quotaRows(keys: number): Row[] {
  return [false, true].map((hasCheck) => ({
    title: `bulk, ${keys === 0 ? "no keys" : keys === 1 ? "one key" : `${keys} keys`}, quota, ${checkText(hasCheck)}`,
    play: () => playQuota({ keys, hasCheck }),
    ...HARMLESS,
    parked: hasCheck ? [0, 0] : [1, 440],
    requests: hasCheck ? 74 : 61,
  }));
}

export const TABLE: readonly Row[] = [
  ...toRows("plain", PLAIN),
  ...toRows("ordered", ORDERED),
  ...toRows("batched", PLAIN),
  ...toRows("bulk", BULK),
  ...toRows("plain", ACTS_FIRST, true),
  ...toRows("batched", ACTS_FIRST, true),
  lateAnswerRow("one key"),
  lateAnswerRow("all keys"),
  ...[200, 1, 0].flatMap(quotaRows),
];

if (import.meta.main) {
  await loadKeyHash();
  const rows = TABLE.filter(({ title }) => Bun.argv.slice(2).every((word) => title.includes(word)));
  console.table(Object.fromEntries(rows.map(({ title, play }) => [title, play()])));
}
