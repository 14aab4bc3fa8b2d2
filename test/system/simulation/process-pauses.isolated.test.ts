/** Slow start must distinguish a pause of the whole process from handlers that block the event loop (R21). */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { RunPlan } from "./handlers.ts";
import { oneNode } from "./one-node.ts";
import { DEFAULTS } from "./swarm.ts";
import type { SimulatedProcess } from "./virtual-time.ts";

beforeAll(loadKeyHash);

const SLOTS = 32;
const STALL_MS = 2_500;
const PLAN: RunPlan = {
  beforeMs: 400,
  afterMs: 0,
  landMs: 1,
  outcome: "success",
  throwsExplicitError: false,
  stoppedMs: 0,
  blockMs: 0,
};

/** How many tasks of a backlog start in the two seconds after the stall. Without a stall, that is about 160. */
function startsAfter(stall: (process: SimulatedProcess, advance: (ms: number) => void) => void): number {
  const cell = oneNode({
    ...({ isOrdered: false, perKey: null, cellLimits: [], hasSchedules: false, keys: 0, drifts: false } as const),
    concurrency: SLOTS,
    topicConcurrency: SLOTS,
    spanMax: 1_024,
    timing: DEFAULTS,
  });
  cell.handlers.behaviour = { checkPlan: () => ({ ms: 0, answer: "truth" }), runPlan: () => PLAN };
  return cell.within(() => {
    cell.start("a");
    for (let i = 0; i < 400; i++) cell.produce(0, `t${i}`, 1);
    cell.until(() => cell.runs.length >= 4 * SLOTS, 30_000);
    stall(cell.nodes.get("a")!.process, (ms) => cell.advance(ms));
    const before = cell.runs.length;
    cell.advance(2_000);
    return cell.runs.length - before;
  });
}

test("after a pause from outside, a topic has all its slots", () => {
  const starts = startsAfter((process, advance) => {
    process.stop();
    advance(STALL_MS);
    process.continue();
  });
  expect(starts).toBeGreaterThanOrEqual(4 * SLOTS);
});

test("after its event loop was blocked, a topic has few slots [long]", () => {
  const starts = startsAfter((process, advance) => {
    process.block(STALL_MS + 200);
    advance(STALL_MS + 200);
  });
  expect(starts).toBeWithin(1, 2 * SLOTS);
});
