/** R21: a kill from outside costs calls that only wait little, also if a report blocks the event loop now and then. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { overviewOf } from "../advice/busy-cell.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { BEFORE_NEW, FIRST_TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, PARTITIONS } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { Processor } from "./processor.ts";

beforeAll(loadKeyHash);

const MINUTE_MS = 60_000;
const KILL_AFTER_MS = 10_000;
const [CALL, REPORT] = [0, 1];

interface Load {
  readonly waitMs: readonly [number, number];
  readonly reportEveryMs: number;
  readonly hasOwnTopic: boolean;
  /** From the kill on. */
  readonly minutes: number;
}

/** `use` is called at the moment of the kill. `ends` gets the time at which each call ends. */
function underLoad<T>(load: Load, isKilled: boolean, use: (cell: Simulation, ends: number[]) => T): T {
  const [least, most] = load.waitMs;
  const ends: number[] = [];
  let cell: Simulation;
  async function execute({ payload }: { payload: number }) {
    if (payload === REPORT) return Processor.current(cell.time).compute(3_000, 20);
    await Bun.sleep(Math.round(least + Math.random() * (most - least)));
    ends.push(cell.now);
  }
  const definitions = [FIRST_TOPIC, NEW_TOPIC].map((topic) => ({
    topic,
    onUnknown: "park",
    onError: "retry",
    execute,
  }));
  return inDefaultCell({ definitions, hasHttp: true }, (started) => {
    cell = started;
    // In the topic of the calls, a report has a partition to itself, so that it does not wait behind them.
    const calls = (load.minutes + 1) * 1_200;
    for (let n = 0; n < calls; n++) cell.produce(1 + (n % (PARTITIONS - 1)), `call-${n}`, CALL);
    const report = () => {
      cell.produce(load.hasOwnTopic ? BEFORE_NEW : 0, `report-${cell.now}`, REPORT);
      cell.time.after(load.reportEveryMs, report);
    };
    cell.time.after(KILL_AFTER_MS + 1_000, report);
    cell.advance(KILL_AFTER_MS);
    if (isKilled) {
      cell.kill(cell.names[0]!);
      cell.time.after(1_000, () => cell.start(cell.names[0]!));
    }
    return use(cell, ends);
  });
}

function callsFromMinute(first: number, load: Load, isKilled: boolean): number {
  return underLoad(load, isKilled, (cell, ends) => {
    const from = cell.now + (first - 1) * MINUTE_MS;
    cell.advance(load.minutes * MINUTE_MS);
    return ends.filter((at) => at >= from).length;
  });
}

const OWN = { waitMs: [5_000, 5_000], reportEveryMs: MINUTE_MS, hasOwnTopic: true, minutes: 3 } as const;
const OFTEN = { waitMs: [5_000, 10_000], reportEveryMs: 30_000 } as const;

test.each<[number, string, Load]>([
  [3, "has its own topic [long]", OWN],
  [3, "has its own topic, for 17 minutes [long]", { ...OWN, minutes: 17 }],
  [3, "has its own topic, and comes every 30 s [long]", { ...OWN, ...OFTEN }],
  // With or without a kill, about one report in 17 finds few slots in use, and then costs half a minute's calls.
  [15, "shares their topic [long]", { ...OWN, hasOwnTopic: false, minutes: 30 }],
  [15, "shares their topic, and comes every 30 s [long]", { ...OFTEN, hasOwnTopic: false, minutes: 17 }],
])("from minute %d after a kill, nine tenths of the calls end if the report %s", (minute, _, load) => {
  const unharmed = callsFromMinute(minute, load, false);
  expect(unharmed).toBeGreaterThan(500 * (load.minutes - minute + 1));
  expect(callsFromMinute(minute, load, true)).toBeGreaterThanOrEqual(0.9 * unharmed);
});

test("status and a metric show that slow start holds a backlog back, until it is over", () => {
  underLoad({ ...OWN, minutes: 1 }, true, (cell, ends) => {
    const slots = () => {
      const metrics = runApplication(cell, async () => (await fetch(`${nodeUrls(cell)[0]}/metrics`, {})).text());
      return Number(new RegExp(`^vouch_topic_current_slots\\{topic="${FIRST_TOPIC}"\\} (\\d+)`, "m").exec(metrics)![1]);
    };
    const notices = () => overviewOf(cell).problems.filter(({ text }) => text.includes("slow start"));
    const before = ends.length;
    cell.until(() => ends.length > before + 8, MINUTE_MS);
    cell.advance(1_000);
    expect(slots()).toBeLessThan(50);
    const text = `The backlog of ${FIRST_TOPIC} waits for slow start: ${cell.names[0]} may run ${slots()} of 100 handlers`;
    expect(notices()).toMatchObject([{ level: "notice", text }]);
    cell.advance(30_000);
    expect(slots()).toBe(100);
    expect(notices()).toEqual([]);
  });
});
