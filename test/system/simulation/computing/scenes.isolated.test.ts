/** R21: handlers that wait and then compute do not bring their cell down. The gate plays the scenes on a single node. */
import { beforeAll, describe, expect, test } from "bun:test";
import { SCENES } from "../../../../bench/computing/scenes.ts";
import { median } from "../../../../bench/harness/report.ts";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { TaskContext } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood } from "../../../../src/tasks/errors/outcome-errors.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";
import { type Play, play } from "./play.ts";

beforeAll(loadKeyHash);

const { pdf, sudden, heavy, mixed, waiting } = SCENES;
const UNHARMED = { kills: 0, parked: 0, twice: 0 };

/** docs/operate/sizing.md: without a check, a kill parks the tasks in the node's 100 slots, and a few more. */
const PARKED_PER_KILL_MAX = 110;

/** Returns how many tasks are done. */
function expectLimitedHarm(scene: Play, killsMax: number): number {
  const { kills, parked, done, twice } = play(scene);
  expect(twice).toBe(0);
  expect(kills).toBeLessThanOrEqual(killsMax);
  expect(parked).toBeLessThanOrEqual(scene.hasCheck ? 0 : PARKED_PER_KILL_MAX * kills * (scene.nodes ?? 3));
  return done;
}

function expectNoCrashLoop(scene: Play): void {
  expect(expectLimitedHarm(scene, 1)).toBeGreaterThan(0);
}

describe.each([
  ["one node", { nodes: 1, seconds: 40, tasks: 700 }],
  ["three nodes for three minutes [long]", { nodes: 3, seconds: 180 }],
])("%s", (_, size) => {
  const scenes = [pdf, size.nodes === 1 ? { ...sudden, cheapTasks: 400 } : sudden, heavy];

  test("pdf: an unchanged program has no kill, and parks nothing", () => {
    const played = play({ ...pdf, ...size });
    expect(played).toMatchObject(UNHARMED);
    expect(played.done).toBeGreaterThan(32 * size.nodes);
  });

  test.each(scenes.slice(1))("$name: no node of an unchanged program dies twice", (scene) => {
    expectNoCrashLoop({ ...scene, ...size, seconds: Math.max(80, size.seconds) });
  });

  test.each(scenes)("$name: with yieldTurn, no node dies and nothing is parked", (scene) => {
    const played = play({ ...scene, ...size, yields: true });
    expect(played).toMatchObject(UNHARMED);
    expect(played.done).toBeGreaterThan(25 * size.nodes);
  });

  test("mixed: with yieldTurn, cancels and a second topic get through", () => {
    const played = play({ ...mixed, ...size, ...(size.nodes === 1 && { seconds: 15 }), yields: true });
    expect(played).toMatchObject(UNHARMED);
    expect(median(played.cancelsMs)).toBeLessThan(4_000);
    expect(median(played.emptyTasksMs)).toBeLessThan(1_000);
  });
});

test("500 handlers that only wait 10 s lose less than 7 s to slow start", () => {
  const { done, workedMs } = play({ ...waiting, seconds: 60 });
  expect(done).toBe(500);
  expect(workedMs).toBeWithin(20_000, 27_000);
});

test.each<[string, Partial<Play>]>([
  ["wait for longer than the plateau, and have a check", { waitMs: [9_000, 11_000], hasCheck: true }],
  ["mostly hit a cache", { hitRate: 0.8, tasks: 9_000 }],
  ["mostly end after 100 ms", { hitRate: 0.9, hitMs: 100, tasks: 12_000 }],
])("no node dies twice of handlers that %s [long]", (_, change) => {
  expectNoCrashLoop({ ...pdf, ...change, seconds: 180 });
});

test.each<[number, string, Partial<Play>]>([
  [4, "wait for 15 s", { waitMs: [15_000, 16_000] }],
  [4, "wait for 25 s", { waitMs: [25_000, 27_000] }],
  [2, "mostly end after 500 ms, and else compute for a second", { hitRate: 0.8, hitMs: 500, computeMs: 1_000 }],
  [4, "wait for 15 s, beside a topic with one slot", { waitMs: [15_000, 16_000], singleSlotMs: 5_000 }],
  [1, "compute for a second, beside a topic with one slot", { computeMs: 1_000, singleSlotMs: 5_000 }],
])("in 25 minutes, a node dies at most %d times of handlers that %s [long]", (killsMax, _, change) => {
  const done = expectLimitedHarm({ ...pdf, ...change, nodes: 1, tasks: 5_000, seconds: 1_500 }, killsMax);
  expect(done).toBeGreaterThan(change.singleSlotMs === undefined ? 1_000 : 200);
});

test.each([8, 14])("a topic with one slot does not hide the stalls when the damping ends, seed %d [long]", (seed) => {
  expectNoCrashLoop({ ...pdf, computeMs: 1_000, singleSlotMs: 5_000, nodes: 1, tasks: 5_000, seconds: 900, seed });
});

test.each([
  [5_000, ""],
  [200, " [long]"],
  [50_000, " [long]"],
])("a topic with one slot and runs of %d ms does not hide the overload of another%s", (singleSlotMs) => {
  expect(play({ ...pdf, singleSlotMs, nodes: 1, seconds: 120 })).toMatchObject(UNHARMED);
});

test("handlers that yield before each of 100 pages all end within their time limit [long]", () => {
  const scene = { ...heavy, waitMs: [20, 20], tasks: 150, pages: 100, nodes: 1, seconds: 180, yields: true } as const;
  expect(play(scene)).toMatchObject({ ...UNHARMED, done: 150 });
});

test("onFailed can yield its turn", () => {
  const marked: string[] = [];
  const execute = (): Promise<never> => Promise.reject(new FailedForGood("no such template"));
  const onFailed = ({ id }: { id: string }, { yieldTurn }: TaskContext): Promise<void> =>
    yieldTurn().then(() => void marked.push(id));
  inDefaultCell(
    { definitions: [{ topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", execute, onFailed }] },
    (cell) => {
      cell.produce(0, "a", 1);
      cell.until(() => marked.length > 0, 30_000);
    },
  );
  expect(marked).toEqual(["a"]);
});
