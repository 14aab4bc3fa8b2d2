/** A full node moves tasks to an idle one (R35). The options are the defaults, and the time is virtual. */
import { beforeAll, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { Matches } from "../../../../src/core/leader/matches.ts";
import { parseWaitingSince } from "../../../../src/tasks/records/later.ts";
import { Random } from "../random.ts";
import type { Simulation } from "../simulation.ts";
import { Workshop, type WorkshopPlan } from "./workshop.ts";

beforeAll(loadKeyHash);

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const mean = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b) / numbers.length;

test.each([
  ["one partition", { nodes: 3, partitions: 1, slots: 1, tasks: 18, ms: 2_000 }, ""],
  ["one partition", { nodes: 3, partitions: 1, slots: 1, tasks: 180, ms: 1_000, hasId: false }, " [long]"],
  ["one hot key", { nodes: 6, partitions: 6, slots: 10, tasks: 1_200, ms: 1_000, key: "hot" }, " [long]"],
  ["six partitions", { nodes: 9, partitions: 6, slots: 2, tasks: 720, ms: 1_000, laterPartitions: 11 }, " [long]"],
])("%s keeps all nodes busy: %j%s", (_, { tasks, ms, key, hasId, laterPartitions, ...plan }) => {
  const prepare = ({ kafka }: Simulation) =>
    laterPartitions && kafka.brokers.topics.create("tasks.later", laterPartitions);
  Workshop.run({ ...plan, prepare }, (shop) => {
    for (const i of range(tasks)) shop.send(key === undefined ? i % plan.partitions : 0, ms, { key, hasId });
    // The first moves wait for the first success.
    expect(shop.finish()).toBeLessThan(ms + (1.2 * tasks * ms) / (plan.nodes * plan.slots));
    expect(shop.repeated).toEqual([]);
  });
});

test("a short task does not wait behind a long one, and moves only once", () => {
  Workshop.run({ partitions: 1, slots: 1 }, (shop) => {
    shop.send(0, 20_000);
    shop.cell.advance(2_000);
    const ids = range(2).map(() => [shop.send(0, 200), shop.cell.advance(2_000)][0]);
    expect(shop.moves).toEqual(ids);
    // The first surplus waits for two heartbeats. Then the offers stand.
    expect(shop.waitsMs.at(-1)).toBeLessThan(1_500);
    expect(shop.waitsMs.at(-2)).toBeLessThan(300);
  });
});

/** The mean wait if the same tasks came from one queue. */
function sharedQueueWaitMs({ sentAt, starts, cell }: Workshop): number {
  const freeAt = cell.names.map(() => 0);
  const waits = [...sentAt].map(([id, at]) => {
    const run = starts.find((start) => start.id === id)!;
    const startsAt = Math.max(at, freeAt.sort((a, b) => a - b)[0]!);
    freeAt[0] = startsAt + run.endedAt! - run.at;
    return startsAt - at;
  });
  return mean(waits);
}

test("with one slot a node, tasks of 0.2 s and 20 s at 60 % load wait about as long as in one queue [long]", () => {
  Workshop.run({ partitions: 6, slots: 1 }, (shop) => {
    const random = new Random(3);
    const gapMs = (0.9 * 200 + 0.1 * 20_000) / (3 * 0.6);
    for (const _ of range(400)) {
      shop.send(random.below(6), random.chance(0.1) ? 20_000 : 200);
      shop.cell.advance(-Math.log(1 - random.next()) * gapMs);
    }
    shop.finish();
    expect(shop.waitsMs[200]).toBeLessThan(300);
    expect(mean(shop.waitsMs)).toBeLessThan(1.5 * sharedQueueWaitMs(shop));
  });
});

test.each([
  ["an order", { order: "key", retry: { attempts: 5, delaysMs: [200] } }, " [long]"],
  ["limits per key", { limits: { perKey: { concurrency: 5 } } }, " [long]"],
  ["a concurrency that fits on one node", { limits: { concurrency: 1 } }, " [long]"],
])("the tasks of a topic with %s stay on their node: %j%s", (_, definition) => {
  Workshop.run({ partitions: 1, slots: 1, definition }, (shop) => {
    for (const i of range(6)) shop.send(0, 1_000, { key: `key-${i}` });
    shop.finish();
    expect(shop.moves).toEqual([]);
  });
});

test("a task that moves twice has waited since it was sent, and its two records have different keys", () => {
  Workshop.run({ partitions: 1, slots: 1 }, (shop) => {
    const { cell } = shop;
    const stored = () => cell.kafka.brokers.topics.partitions("tasks.later")[0]!.records;
    // The idle nodes offer what their short tasks promise, and then get long ones.
    for (const ms of [20_000, ...Array(12).fill(100), 20_000, 100, 100, 100]) shop.send(0, ms);
    const sentMs = Math.floor(cell.kafka.settings.wallMs(cell.now));
    cell.until(() => new Set(shop.moves).size < shop.moves.length, 15_000);
    expect(new Set(shop.moves).size).toBeLessThan(shop.moves.length);
    const moved = stored().filter(({ value }) => value !== null);
    expect(new Set(moved.map(({ headers }) => parseWaitingSince(headers)))).toEqual(new Set([sentMs]));
    expect(new Set(moved.map(({ key }) => String(key))).size).toBe(moved.length);
  });
});

test("duplicates at the end of a backlog neither delay their tasks nor keep nodes idle", () => {
  Workshop.run({ partitions: 1, slots: 1, hasCheck: true }, (shop) => {
    const ids = range(18).map(() => shop.send(0, 2_000));
    const twice = ids.slice(1, 4);
    for (const id of twice) shop.sendAgain(0, id);
    expect(shop.finish()).toBeLessThan(17_000);
    expect(shop.starts.slice(0, 12).map(({ id }) => id)).toEqual(expect.arrayContaining(twice));
    expect(shop.repeated).toEqual([]);
  });
});

test("a short task that is sent twice does not wait behind a long one [long]", () => {
  Workshop.run({ partitions: 1, slots: 1, hasCheck: true }, (shop) => {
    shop.send(0, 20_000);
    const id = shop.send(0, 200);
    shop.sendAgain(0, id);
    shop.cell.advance(6_000);
    expect([...shop.ended]).toEqual([id]);
  });
});

test("a payload of over 256 KiB stays, and the task behind it moves", () => {
  Workshop.run({ partitions: 1, slots: 1 }, (shop) => {
    shop.send(0, 20_000);
    shop.send(0, 100, { bytes: 300_000 });
    const small = shop.send(0, 100);
    shop.cell.advance(5_000);
    expect(shop.moves).toEqual([small]);
  });
});

test("a key whose receiver hangs takes 20 slots of other nodes, and no more [long]", () => {
  Workshop.run({ partitions: 1, slots: 30 }, (shop) => {
    for (const _ of range(200)) shop.send(0, 50_000, { key: "broken" });
    const healthy = shop.send(0, 100, { key: "healthy" });
    shop.cell.advance(30_000);
    expect(shop.moves).toHaveLength(20 + 1);
    expect([...shop.ended]).toEqual([healthy]);
  });
});

test("while <topic>.later delivers nothing, few tasks move, and afterwards all nodes work again [long]", () => {
  Workshop.run({ partitions: 1, slots: 4 }, (shop) => {
    const { cell } = shop;
    cell.kafka.brokers.journalTrouble.unreadable = 1;
    for (const _ of range(400)) shop.send(0, 1_000);
    cell.advance(30_000);
    // Two offers of four slots, and four probes for each.
    expect(shop.moves.length).toBeWithin(1, 2 * (4 + 4) + 1);
    cell.kafka.brokers.journalTrouble.unreadable = 0;
    expect(shop.finish()).toBeLessThan(70_000);
    expect(shop.repeated).toEqual([]);
  });
});

/** Frames between nodes, and requests to Kafka. */
function countRequests(plan: WorkshopPlan, work: (shop: Workshop) => void): Record<string, number> {
  return Workshop.run(plan, (shop) => {
    let frames = 0;
    shop.cell.onMoment = (_node, _event, effects) => (frames += effects.filter(({ type }) => type === "send").length);
    work(shop);
    expect(shop.moves).toEqual([]);
    return { frames, ...shop.cell.kafka.brokers.link.requests };
  });
}

test.each([
  ["a calm cell", 1, 500],
  ["a cell whose nodes are all busy", 30, 0],
])("%s makes as many requests as without moves", (_, perNode, gapMs) => {
  // Nothing random may depend on the length of a message.
  const prepare = ({ network }: Simulation) =>
    Object.assign(network.settings, { splitChance: 0, partialWriteChance: 0 });
  const count = () =>
    countRequests({ partitions: 3, slots: 2, prepare }, (shop) => {
      for (const _ of range(gapMs === 0 ? 1 : 5)) {
        for (const i of range(3 * perNode)) shop.send(i % 3, 400);
        shop.cell.advance(gapMs || 4_000);
      }
    });
  const withMoves = count();
  using _off = spyOn(Matches.prototype, "wantedFrom").mockReturnValue(undefined);
  expect(withMoves).toEqual(count());
});

const FAULTS: Record<string, (cell: Simulation, node: string) => () => void> = {
  kill: (cell, node) => (cell.kill(node), () => cell.start(node)),
  freeze: (cell, node) => (cell.stop(node), () => cell.continue(node)),
  "cut from Kafka": (cell, node) => (cell.setReach(node, "log", false), () => cell.setReach(node, "log", true)),
};

for (const [fault, begin] of Object.entries(FAULTS))
  for (const victim of ["full", "idle", "other idle"])
    for (const hasId of [false, true])
      for (const hasCheck of [false, true]) {
        const isInGate = fault === "kill" && victim === "full" && !hasId && !hasCheck;
        const tasks = `tasks ${hasId ? "with" : "without"} ids, ${hasCheck ? "with" : "without"} a check`;
        test(`a ${fault} of the ${victim} node during a move loses and repeats nothing: ${tasks}${isInGate ? "" : " [long]"}`, () => {
          Workshop.run({ partitions: 1, slots: 1, hasCheck, definition: { effectSettleMs: 2_000 } }, (shop) => {
            const { cell } = shop;
            const ids = range(12).map(() => shop.send(0, 500, { hasId }));
            expect(cell.until(() => shop.moves.length >= 3, 10_000, 1)).toBe(true);
            const idle = cell.names.filter((name) => name !== cell.owner[0]);
            const node = { full: cell.owner[0]!, idle: idle[0]!, "other idle": idle[1]! }[victim]!;
            const heal = begin(cell, node);
            cell.advance(isInGate ? 1_000 : 25_000);
            heal();
            const left = () => new Set(ids).difference(new Set([...shop.ended, ...shop.idsIn("parked")]));
            cell.until(() => left().size === 0, 180_000, 500);
            cell.advance(2_000);
            expect([...left()]).toEqual([]);
            const ends = shop.starts.filter(({ endedAt }) => endedAt !== undefined).map(({ id }) => id);
            expect(ends).toEqual([...new Set(ends)]);
            if (!hasCheck) expect(shop.repeated).toEqual([]);
            // The node has one task that runs, and reserves at most one more.
            const parked = new Set(shop.idsIn("parked"));
            expect(parked.size).toBeLessThanOrEqual(hasCheck ? 0 : 2);
            expect(shop.starts.filter((start) => parked.has(start.id) && start.node !== node)).toEqual([]);
          });
        });
      }

test.each([
  [200, " [long]"],
  [1_500, ""],
])("of six poison tasks that kill after %d ms, none moves%s", (ms, long) => {
  Workshop.run({ partitions: 1, slots: 1 }, (shop) => {
    const { cell } = shop;
    for (const _ of range(6)) shop.send(0, -ms);
    const restart = (): boolean => {
      for (const name of cell.names) if (!cell.isAlive(name)) cell.start(name);
      return shop.starts.length >= (long ? 6 : 3);
    };
    expect(cell.until(restart, 300_000, 1_000)).toBe(true);
    expect(shop.moves).toEqual([]);
  });
});
