/** Many waiting tasks in a cell of three with the default options: deploys, kills, and bulk cancels. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { createClient } from "../../../src/sdk/client/client.ts";
import type { ActionProgress } from "../../../src/admin/api/actions.ts";
import { SNAPSHOT_LIMITS, type SnapshotLimits } from "../../../src/node/delay/snapshot-writer.ts";
import { waitingRecord } from "../../support/waiting-records.ts";
import type { CoordinatorKind } from "./coordinator.ts";
import { nodeUrls, runApplication } from "./http.ts";
import { act } from "./one-node.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import { inDefaultCell } from "./receivers/default-cell.ts";
import type { Simulation } from "./simulation.ts";

beforeAll(loadKeyHash);

const DAY_MS = 86_400_000;

function inCell(
  coordinator: CoordinatorKind,
  use: (cell: Simulation, runs: string[]) => void,
  laterSnapshots?: SnapshotLimits,
): void {
  const runs: string[] = [];
  const definitions = [
    {
      topic: FIRST_TOPIC,
      onUnknown: "park",
      onError: "retry",
      execute: ({ id }: { id: string }) => void runs.push(id),
    },
  ];
  inDefaultCell({ definitions, coordinator, nodes: 3, hasHttp: true, hasOperator: true, laterSnapshots }, (cell) =>
    use(cell, runs),
  );
}

const servicesOf = (cell: Simulation, name: string) => cell.nodes.get(name)!.operator!;
const aliveIn = (cell: Simulation) => cell.names.filter((name) => cell.isAlive(name));
const ownerIn = (cell: Simulation) =>
  aliveIn(cell).find((name) => cell.nodes.get(name)!.operator?.node.parts.unresolvedTasks.indexes.has(FIRST_TOPIC));
const countWaiting = (cell: Simulation) =>
  servicesOf(cell, ownerIn(cell)!).node.parts.later.counts[`${FIRST_TOPIC}.later`];
const markersIn = (cell: Simulation) => servicesOf(cell, "a").node.parts.pauses.markersOf(FIRST_TOPIC).all;

/** Writes tasks of 350 kB straight to `<topic>.later`. Returns the end of its partition 0. */
function fill(cell: Simulation, from: number, to: number, dueInMs: number): number {
  const log = cell.kafka.brokers.topics.partition(`${FIRST_TOPIC}.later`, 0)!;
  const nowMs = cell.kafka.settings.wallMs(cell.now);
  for (let n = from; n < to; n++) {
    cell.produce(0, `original-${n}`, n);
    log.append(
      waitingRecord({ topic: FIRST_TOPIC, group: "vouch", n, dueAtMs: nowMs + dueInMs, valueBytes: 350_000 }),
      nowMs,
    );
  }
  log.wake();
  return log.end;
}

/** 35 MB are worth a snapshot. */
function fillWithSnapshot(cell: Simulation, dueInMs: number): void {
  fill(cell, 0, 100, dueInMs);
  expect(cell.until(() => cell.laterProgress?.snapshot !== undefined, 20_000)).toBe(true);
}

test.each(["zookeeper", "kafka"] as const)(
  "%s: through a deploy and a kill, no node reads all waiting tasks, cancels take under 1.5 s, and the others run once",
  (coordinator) =>
    inCell(coordinator, (cell, runs) => {
      fillWithSnapshot(cell, 60_000);
      const cancelled: string[] = [];
      const cancelThrough = (urls: string[]): void => {
        const [id, beganAt] = [`task-${cancelled.length}`, cell.now];
        const { outcome } = runApplication(cell, () => createClient({ node: urls }).cancel(FIRST_TOPIC, id));
        expect([outcome, cell.now - beganAt < 1_500]).toEqual(["cancelled", true]);
        cancelled.push(id);
      };
      const urlsWithout = (name: string) => nodeUrls(cell).filter((_, index) => cell.names[index] !== name);
      for (const name of cell.names) {
        cell.drain(name);
        do cancelThrough(urlsWithout(name));
        while (cell.isAlive(name));
        cancelThrough(urlsWithout(name));
        cell.start(name);
        cell.advance(5_000);
      }
      const owner = ownerIn(cell)!;
      cell.kill(owner);
      cancelThrough(urlsWithout(owner));
      cell.advance(5_000);
      expect(countWaiting(cell)).toBe(100 - cancelled.length);
      for (const { node, failed } of aliveIn(cell).map((name) => servicesOf(cell, name)))
        expect([node.parts.later.wholeReads.get(FIRST_TOPIC), failed.indexOf(FIRST_TOPIC).index.updatedAtMs]).toEqual([
          0,
          -Infinity,
        ]);
      cell.advance(60_000);
      const expected = Array.from({ length: 100 }, (_, n) => `task-${n}`).slice(cancelled.length);
      expect(runs.filter((id) => id.startsWith("task-")).sort()).toEqual(expected.sort());
    }),
);

const snapshotFrom = (cell: Simulation) => (cell.laterProgress!.snapshot as { from: number }).from;
const isDraining = (cell: Simulation, name: string) => cell.nodes.get(name)!.core!.member.state.draining;

/** Here 100 tasks count as much as 350,000. */
const AS_MANY = { ...SNAPSHOT_LIMITS, bytesPerEntry: 340_000 };

test.each([
  ["reaches Kafka", true],
  ["is cut off from Kafka", false],
])("an owner of many tasks that %s drains at once, although a snapshot is nearly due", (_, reachesKafka) =>
  inCell(
    "zookeeper",
    (cell) => {
      fillWithSnapshot(cell, DAY_MS);
      const end = fill(cell, 100, 140, DAY_MS);
      cell.advance(3_000);
      const owner = ownerIn(cell)!;
      expect(snapshotFrom(cell)).toBeLessThan(end);
      if (!reachesKafka) {
        cell.fault("cut-log", owner);
        cell.setReach(owner, "log", false);
      }
      cell.drain(owner);
      cell.advance(10);
      expect(isDraining(cell, owner)).toBe(true);
      if (!reachesKafka) return;
      expect(cell.until(() => !cell.isAlive(owner), 2_500)).toBe(true);
      cell.advance(2_000);
      expect(countWaiting(cell)).toBe(140);
    },
    AS_MANY,
  ),
);

test("a cancel whose owner never answers reads the waiting tasks itself", () =>
  inCell("zookeeper", (cell) => {
    fillWithSnapshot(cell, DAY_MS);
    const { unresolvedTasks } = servicesOf(cell, ownerIn(cell)!).node.parts;
    unresolvedTasks.locate = () => null;
    expect(act(cell, "a", { action: "cancel", ids: ["task-1"] })().outcomes).toEqual({ cancelled: 1 });
  }));

function delayWithKeys(cell: Simulation, keys: number): void {
  for (let n = 0; n < 3 * keys; n++) cell.produce(n % 3, `task-${n}`, n, { key: `käy-${n % keys}`, delayMs: DAY_MS });
  expect(cell.until(() => ownerIn(cell) !== undefined && countWaiting(cell) === 3 * keys, 20_000)).toBe(true);
}

/** Calls `cancel --waiting --delayed --key` on node a. The caller leaves after `patienceMs`. */
function cancelKey(cell: Simulation, key: number, patienceMs = DAY_MS): ActionProgress[] {
  const lines: ActionProgress[] = [];
  const request = {
    action: "cancel-waiting",
    topic: FIRST_TOPIC,
    by: "ann",
    delayed: true,
    key: `käy-${key}`,
  } as const;
  const call = async () => {
    for await (const line of servicesOf(cell, "a").act(request, AbortSignal.timeout(patienceMs))) lines.push(line);
  };
  cell.nodes.get("a")!.process.enter(() => void call());
  return lines;
}

test("of 100 bulk cancels at once, 64 stop their tasks at once and take turns, and the others are refused at once", () =>
  inCell("zookeeper", (cell) => {
    delayWithKeys(cell, 100);
    const calls = Array.from({ length: 100 }, (_, key) => cancelKey(cell, key));
    cell.advance(600);
    const count = (text: string) => calls.filter((lines) => lines.at(-1)?.text.includes(text)).length;
    expect(count("has not stored this one")).toBe(36);
    expect(markersIn(cell).filter(({ isConfirmed }) => isConfirmed)).toHaveLength(64);
    // A call reports twice a second, and its first line may have come just before the confirmation.
    cell.until(() => count("waiting for earlier calls") === 60, 500);
    expect(count("waiting for earlier calls")).toBe(60);
    expect(cell.until(() => calls.every((lines) => lines.at(-1)!.state !== "running"), 60_000)).toBe(true);
    expect(calls.filter((lines) => lines.at(-1)!.outcomes.cancelled === 3)).toHaveLength(64);
    cell.advance(5_000);
    expect(countWaiting(cell)).toBe(3 * 36);
  }));

test("abandoned bulk cancels end their tasks, and their markers do not pile up", () =>
  inCell("zookeeper", (cell) => {
    delayWithKeys(cell, 60);
    for (let key = 0; key < 60; key++) {
      cancelKey(cell, key, 100);
      cell.advance(1_000);
      expect(markersIn(cell).length).toBeLessThan(15);
    }
    cell.advance(5_000);
    expect(countWaiting(cell)).toBe(0);
  }));

test("a bulk cancel of one key keeps the older marker of another key as long as that covers a task", () =>
  inCell("zookeeper", (cell) => {
    delayWithKeys(cell, 3);
    cancelKey(cell, 0);
    cell.until(() => markersIn(cell).some(({ isConfirmed }) => isConfirmed), 5_000, 1);
    cell.kill("a");
    cell.start("a");
    cell.advance(15_000);
    cancelKey(cell, 1);
    cell.advance(5_000);
    expect([markersIn(cell).map(({ key }) => key), countWaiting(cell)]).toEqual([["käy-0", "käy-1"], 6]);
  }));

test("each look-up finds a waiting task in the snapshot, although its owner never answers", () =>
  inCell("zookeeper", (cell) => {
    fillWithSnapshot(cell, DAY_MS);
    const { unresolvedTasks } = servicesOf(cell, ownerIn(cell)!).node.parts;
    unresolvedTasks.locate = () => null;
    const found: unknown[] = [];
    const { decisions } = servicesOf(cell, "a");
    const lookUp = async () => {
      while (found.length < 5)
        found.push((await decisions.findStored(FIRST_TOPIC, { inBacklog: [], inLater: ["task-1"] })).later);
    };
    cell.nodes.get("a")!.process.enter(() => void lookUp());
    cell.until(() => found.length === 5, 20_000);
    expect(found).toMatchObject(Array(5).fill([{ state: "delayed" }]));
  }));

test("a bulk cancel whose caller leaves before its marker is stored cancels nothing", () =>
  inCell("zookeeper", (cell) => {
    delayWithKeys(cell, 1);
    const { coordinator } = servicesOf(cell, "a").node.options;
    const changePauses = coordinator.changePauses.bind(coordinator);
    coordinator.changePauses = (change) => Bun.sleep(2_000).then(() => changePauses(change));
    cancelKey(cell, 0, 500);
    cell.advance(10_000);
    expect([markersIn(cell), countWaiting(cell)]).toEqual([[], 3]);
  }));
