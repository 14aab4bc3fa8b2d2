/** A cell with Kafka as its coordinator and the default times, in virtual time: outages of Kafka, and a long life. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { type LoadedCell, underLoad } from "../failover.ts";
import type { Run } from "../observer.ts";
import type { Simulation } from "../simulation.ts";
import type { CellInKafka } from "./cell.ts";

beforeAll(loadKeyHash);

/** Longer than lease and grace, so each handler is still running when a node without a lease would abort it. */
const HANDLER_MS = 50_000;

const OUTAGES = {
  "the partition has no leader": (cell: Simulation, isOn: boolean): void => {
    cell[isOn ? "fault" : "healed"]("coordinator-quorum", "");
    cell.coordinator.isAvailable = !isOn;
  },
  "all brokers are away": (cell: Simulation, isOn: boolean): void => {
    cell[isOn ? "fault" : "healed"]("cut-log", "");
    for (const name of cell.names) cell.setReach(name, "log", !isOn);
  },
};

/** Calls `judge` with the runs that were under way when the outage began, once they have ended. */
function afterOutage(
  outage: keyof typeof OUTAGES,
  ms: number,
  judge: (runs: readonly Run[], loaded: LoadedCell) => void,
): void {
  underLoad({ coordinator: "kafka", perSecond: 2, handlerMs: HANDLER_MS, handlerTimeoutMs: 60_000 }, (loaded) => {
    const { cell } = loaded;
    const runs = [...cell.runs];
    expect(new Set(runs.map(({ node }) => node)).size).toBe(3);
    OUTAGES[outage](cell, true);
    cell.advance(ms);
    OUTAGES[outage](cell, false);
    expect(cell.until(() => runs.every(({ endedAt }) => endedAt < Infinity), 60_000)).toBe(true);
    judge(runs, loaded);
  });
}

test.each([
  ["the partition has no leader", 10_000],
  ["all brokers are away", 30_000],
] as const)("%s for %d ms: no handler is aborted, and no session expires", (outage, ms) => {
  afterOutage(outage, ms, (runs, loaded) => {
    expect(runs.filter(({ outcome }) => outcome !== "success")).toEqual([]);
    expect(loaded.cell.cellSteps.filter(({ expires }) => expires !== null)).toEqual([]);
    expect([loaded.events("check-start"), loaded.events("process", 1)]).toEqual([[], []]);
  });
});

test("an outage that is longer than lease and grace aborts the handlers [long]", () => {
  afterOutage("all brokers are away", 46_000, (runs) => {
    expect(runs.filter(({ startedAt, endedAt }) => endedAt - startedAt < HANDLER_MS).length).toBeGreaterThan(0);
  });
});

/** Starts a member again. Returns how long it takes to register. */
function restartMs(loaded: LoadedCell): number {
  const { cell, member } = loaded;
  cell.fault("drain", member);
  cell.drain(member);
  expect(cell.until(() => !cell.isAlive(member), 60_000)).toBe(true);
  const since = cell.now;
  cell.start(member);
  expect(cell.until(() => cell.nodes.get(member)!.core !== null, 60_000, 1)).toBe(true);
  return cell.now - since;
}

test("after an hour, the retention has bounded the topic, and a node starts as quickly as at first [long]", () => {
  // The product's interval and retention are 32 and 128 times as large, so an hour here stands for days.
  underLoad({ coordinator: "kafka", perSecond: 2, settings: { snapshotEveryBytes: 8 * 1_024 } }, (loaded) => {
    const { cell } = loaded;
    const topic = cell.coordinator as CellInKafka;
    const log = cell.kafka.brokers.topics.partition("vouch.cell", 0)!;
    // Each read then returns so few records that a start which read the whole topic would take over a second.
    cell.kafka.settings.batchRecords = [5, 5];
    const firstMs = restartMs(loaded);
    for (const end = cell.now + 3_600_000; cell.now < end; cell.advance(20_000)) loaded.work(100);
    const lastMs = restartMs(loaded);
    expect(log.start).toBeGreaterThan(log.end / 3);
    expect(topic.keptBytes).toBeLessThan(1.1 * topic.retentionBytes);
    expect(lastMs).toBeLessThan(firstMs + 300);
    loaded.work(1_000);
    loaded.finish();
    expect([...loaded.sentAt.keys()].filter((taskId) => cell.effects(taskId) !== 1)).toEqual([]);
  });
});
