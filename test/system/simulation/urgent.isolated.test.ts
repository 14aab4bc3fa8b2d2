/** R32 in whole cells: promotions, what lists and stories say, and urgent tasks with an order or with `coalesce`. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { Task } from "../../../src/tasks/definition/define.ts";
import { vouch } from "./advice/terminal.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import { type CellPlan, inDefaultCell, ORDERED, readLetters } from "./receivers/default-cell.ts";
import type { RecordExtras, Simulation } from "./simulation.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";

beforeAll(loadKeyHash);

const URGENT = { isUrgent: true };
const RATE = { limits: { perSecond: 10 } };
const KEY_RATE = { limits: { perKey: { perSecond: 10 } } };

/** `use` gets the ids in the order of their starts. */
function inCell(keys: object, plan: Partial<CellPlan>, use: (cell: Simulation, started: string[]) => void): void {
  const started: string[] = [];
  const execute = ({ id }: Task<number>): void => void started.push(id);
  const definition = { topic: FIRST_TOPIC, onUnknown: "park", check: findsOnlySuccesses, execute, ...keys };
  inDefaultCell({ definitions: [definition], partitions: 2, ...plan }, (cell) => use(cell, started));
}

function sendBacklog(cell: Simulation, count: number, extras: RecordExtras = {}): void {
  for (let n = 0; n < count; n++) cell.produce(0, `t${n}`, n, extras);
}

test.each<readonly [string, object, Partial<CellPlan>, number, RecordExtras]>([
  ["has its grant [long]", RATE, {}, 0, {}],
  ["has its grant on another node", RATE, { nodes: 2 }, 1, {}],
  ["waits at the gate of its key", KEY_RATE, {}, 0, { key: "k" }],
  ["has moved to the backlog of its key [long]", KEY_RATE, { world: { spanMax: 64 } }, 0, { key: "k" }],
])("a promoted task that %s runs at once, and only once", (_, keys, plan, partition, extras) => {
  inCell(keys, plan, (cell, started) => {
    sendBacklog(cell, 100, extras);
    cell.advance(4_000);
    cell.produce(partition, "t60", 60, { ...extras, ...URGENT });
    cell.advance(400);
    expect(started).toContain("t60");
    cell.advance(12_000);
    expect([started.length, new Set(started).size, readLetters(cell, "parked")]).toEqual([100, 100, []]);
  });
});

test("a task is promoted although it has many ordinary duplicates, and two urgent ones", () => {
  inCell(RATE, { nodes: 2 }, (cell, started) => {
    sendBacklog(cell, 60);
    for (let copy = 0; copy < 30; copy++) cell.produce(0, "t50", 50);
    cell.advance(1_000);
    for (const partition of [0, 1]) cell.produce(partition, "t50", 50, URGENT);
    cell.advance(400);
    expect(started).toContain("t50");
    cell.advance(8_000);
    expect([started.length, new Set(started).size]).toEqual([60, 60]);
  });
});

test("a promotion runs a delayed task at the earlier time, and an urgent record that is not due promotes nothing", () => {
  inCell(RATE, {}, (cell, started) => {
    cell.produce(0, "soon", 1, { delayMs: 5_000 });
    cell.produce(0, "far", 1, { delayMs: 6_000, isCancellable: true });
    sendBacklog(cell, 20);
    cell.advance(500);
    cell.produce(1, "t19", 19, { ...URGENT, delayMs: 7_000 });
    for (const id of ["soon", "far"]) cell.produce(1, id, 1, URGENT);
    cell.advance(600);
    expect(["soon", "far", "t19"].map((id) => started.includes(id))).toEqual([true, true, false]);
    cell.advance(2_000);
    expect(started.length).toBe(22);
    cell.advance(7_000);
    expect(started.length).toBe(22);
  });
});

test("lists and stories say what is urgent, and a promoted id is only on the list of finished tasks", () => {
  inCell({ limits: { perSecond: 1 } }, { hasOperator: true, world: { spanMax: 16 } }, (cell) => {
    const listed = (state: string): { id: string; text: string; isUrgent?: true }[] =>
      vouch(cell, "list", FIRST_TOPIC, "--state", state, "--json")
        .text.split("\n")
        .filter((line) => line.startsWith("{"))
        .map((line) => JSON.parse(line));
    cell.produce(1, "later", 1, { ...URGENT, delayMs: 3_600_000 });
    cell.produce(1, "promoted", 1, { delayMs: 3_600_000 });
    sendBacklog(cell, 40);
    cell.advance(1_000);
    cell.produce(1, "promoted", 1, URGENT);
    cell.produce(1, "t39", 39, URGENT);
    cell.advance(5_000);
    expect(listed("finished").map(({ id }) => id)).toContainValues(["promoted", "t39"]);
    expect(listed("waiting").at(-1)!.id).toBe("t38");
    expect(listed("delayed")).toMatchObject([{ id: "later", text: "waits for its time; urgent", isUrgent: true }]);
    expect(vouch(cell, "task", "t39").text).toContain("sent as urgent to tasks");
  });
});

test("without a check, a kill in a burst of urgent tasks parks few that have not started [long]", () => {
  const started = new Set<string>();
  const execute = async ({ id }: Task<number>): Promise<void> => {
    started.add(id);
    await Bun.sleep(id.startsWith("quick") ? 1 : 300);
  };
  inCell({ check: undefined, onError: "unknown", concurrency: 10, execute }, { nodes: 3 }, (cell) => {
    for (let n = 0; n < 100; n++) {
      cell.produce(0, `quick${n}`, n);
      cell.advance(3);
    }
    sendBacklog(cell, 120, URGENT);
    cell.advance(60);
    cell.kill(cell.owner[0]!);
    cell.advance(40_000);
    expect(220 - started.size).toBeLessThan(25);
  });
});

test("with an order, an urgent task with a key keeps its place, and the node warns once", () => {
  inCell({ ...RATE, ...ORDERED }, { withNotes: true }, (cell, started) => {
    sendBacklog(cell, 20, { key: "k" });
    for (const id of ["first", "second"]) {
      cell.produce(0, id, 1, { key: "k", ...URGENT });
      cell.advance(100);
    }
    cell.advance(5_000);
    expect(started.slice(-3)).toEqual(["t19", "first", "second"]);
    expect(cell.history.events.filter((event) => JSON.stringify(event).includes("keep their places"))).toHaveLength(1);
  });
});

test("with `coalesce`, an urgent task skips `gatherMs`, and its run covers an equal task that is not urgent", () => {
  const runs: string[] = [];
  const execute = async ({ payload, headers }: Task<number>): Promise<void> => {
    runs.push(`${payload}${"run-first" in headers ? " urgent" : ""}`);
    await Bun.sleep(500);
  };
  inCell({ coalesce: { gatherMs: 60_000 }, execute }, {}, (cell) => {
    cell.produce(0, null, 1, { key: "k", ...URGENT });
    cell.advance(200);
    // With a `run-at`, a task does not wait for `gatherMs` either.
    cell.produce(0, null, 2, { key: "k", delayMs: 0 });
    cell.produce(0, null, 2, { key: "k", ...URGENT });
    cell.produce(0, null, 3, { key: "other" });
    cell.advance(3_000);
    expect([runs, cell.committed[0]]).toEqual([["1 urgent", "2 urgent"], 4]);
  });
});
