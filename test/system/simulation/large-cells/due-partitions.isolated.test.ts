/** What must hold when a node owns many partitions of `<topic>.later`. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, readLetters } from "../receivers/default-cell.ts";
import { PartitionLog } from "../task-log/topic-store.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

function inCell(laterPartitions, define, use) {
  let simulation;
  const definitions = [
    { topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", ...define(() => simulation.time.current.name) },
  ];
  const prepare = (cell) => {
    simulation = cell;
    cell.kafka.brokers.topics.create("tasks.later", laterPartitions);
    for (const name of cell.names) cell.configure(name, { retryInPlaceMs: 1_000 });
  };
  return inDefaultCell({ definitions, nodes: 3, partitions: 6, hasOperator: true, prepare }, use);
}

function restart(cell, name) {
  cell.drain(name);
  cell.until(() => !cell.isAlive(name), 60_000);
  cell.advance(4_000);
  cell.start(name);
  cell.advance(8_000);
}

test("a node that cannot reach the service does not use up three attempts", () => {
  let done = 0;
  const define = (node) => ({
    retry: { attempts: 3, delaysMs: [6_000] },
    check: findsOnlySuccesses,
    effectSettleMs: 2_000,
    execute() {
      if (node() === "a") throw new Error("no route");
      done++;
    },
  });
  inCell(8, define, (cell) => {
    // After a deploy, the partitions no longer alternate between the nodes.
    for (const name of cell.names) restart(cell, name);
    for (let i = 0; i < 36; i++) cell.produce(i % 6, `task-${i}`, 1);
    cell.until(() => done === 36, 60_000);
    expect({ done, dead: readLetters(cell, "dead").length }).toEqual({ done: 36, dead: 0 });
  });
});

test("a cancel takes no round trip for each busy due partition", () => {
  const define = () => ({ execute: () => Bun.sleep(2_000) });
  const roundTripMs = 40; // long enough that the pauses between reads of the journal do not decide
  const [few, many] = [4, 62].map((laterPartitions) =>
    inCell(laterPartitions, define, (cell) => {
      for (let i = 0; i < 150; i++) cell.produce(i % 6, `due-${i}`, 1, { delayMs: 5_000 + i * 20 });
      cell.produce(0, "reminder", 1, { delayMs: 500_000 });
      cell.advance(8_000);
      Object.assign(cell.kafka.settings, { latencyMs: [roundTripMs / 2, roundTripMs / 2] });
      const beganAt = cell.now;
      expect(act(cell, "a", { action: "cancel", ids: ["reminder"] })().outcomes).toEqual({ cancelled: 1 });
      return cell.now - beganAt;
    }),
  );
  expect(many - few).toBeLessThan(20 * roundTripMs);
});

test("the last reschedule or cancel counts, although .later has grown and it has a lower offset", () => {
  const ran = [];
  const define = () => ({ execute: ({ id }) => void ran.push(id) });
  inCell(4, define, (cell) => {
    const ids = ["sooner", "later", "cancelled"];
    const reschedule = (name, some, inMs) => {
      const runAt = new Date(cell.kafka.settings.wallMs(cell.now) + inMs).toISOString();
      const { outcomes } = act(cell, name, { action: "reschedule", ids: some, runAt })();
      expect(outcomes).toEqual({ rescheduled: some.length });
    };
    for (const [i, id] of ids.entries()) cell.produce(i, id, 1, { delayMs: 60_000 });
    cell.advance(2_000);
    for (const name of cell.names) reschedule(name, ids, 60_000);
    const logs = cell.kafka.brokers.topics.partitions("tasks.later");
    while (logs.length < 8) logs.push(new PartitionLog());
    restart(cell, "a");
    reschedule("b", ["later"], 100_000);
    reschedule("a", ["sooner"], 1_000);
    expect(act(cell, "c", { action: "cancel", ids: ["cancelled"] })().outcomes).toEqual({ cancelled: 1 });
    expect(logs[7].end).toBeGreaterThan(0);
    cell.advance(5_000);
    expect(ran).toEqual(["sooner"]);

    for (const name of cell.names) cell.kill(name);
    for (const name of cell.names) cell.start(name);
    cell.advance(85_000);
    expect(ran).toEqual(["sooner"]);
    cell.advance(15_000);
    expect(ran).toEqual(["sooner", "later"]);
  });
});
