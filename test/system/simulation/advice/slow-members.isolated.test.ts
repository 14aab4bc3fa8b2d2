/** Every grant waits for the slowest member. The overview names that member, and never a healthy one. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { overviewOf, startFlow } from "./busy-cell.ts";

beforeAll(loadKeyHash);

interface Scene {
  readonly cell: Simulation;
  readonly leader: string;
  readonly member: string;
  readonly other: string;
}

const DEFINITION = { topic: TOPIC, onUnknown: "park", onError: "retry", execute: () => Bun.sleep(50) };
const SLOWLY = "slowly, which delays the tasks of all nodes";

function atWork(nodes: number, perSecond: number, use: (scene: Scene) => void): void {
  inDefaultCell({ definitions: [DEFINITION], nodes, partitions: nodes, hasHttp: true }, (cell) => {
    if (perSecond > 0) startFlow(cell, perSecond, (i) => cell.produce(i % nodes, `task-${i}`, 1));
    cell.advance(1_000);
    const leader = cell.names.find((name) => cell.nodes.get(name)!.core!.leader !== null)!;
    const [member, other] = cell.names.filter((name) => name !== leader);
    use({ cell, leader, member: member!, other: other! });
  });
}

function delay(cell: Simulation, node: string, roundTripMs: number): void {
  // Each further piece of a write would add to the delay.
  Object.assign(cell.network.settings, { splitChance: 0, partialWriteChance: 0 });
  for (const peer of cell.names) if (peer !== node) cell.network.slow(node, peer, roundTripMs / 2);
}

/** Lets the time pass, and returns the different problems that speak of slowness. */
function blamed({ cell, other }: Scene, seconds: number): string[] {
  const texts = Array.from({ length: seconds / 2 }, () => {
    cell.advance(2_000);
    return overviewOf(cell, other).problems.map(({ text }) => text);
  });
  return [...new Set(texts.flat())].filter((text) => text.includes("slow"));
}

function freeze(cell: Simulation, node: string, ms: number): void {
  cell.stop(node);
  cell.advance(ms);
  cell.continue(node);
}

test("each of twelve nodes names the one that answers 500 ms late, after 8 s [long]", () => {
  atWork(12, 300, ({ cell, member }) => {
    delay(cell, member, 500);
    cell.advance(8_000);
    for (const node of cell.names) expect(overviewOf(cell, node).sentence).toBe(`${member} answers ${SLOWLY}`);
    expect(overviewOf(cell).problems[0]!.detail).toMatch(/ answers the leader after 5\d\d ms/);
  });
});

test("two slow members are both named [long]", () => {
  atWork(5, 5, ({ cell, member, other }) => {
    for (const node of [member, other]) delay(cell, node, 500);
    cell.advance(10_000);
    expect(overviewOf(cell).sentence).toBe(`${member} and ${other} answer ${SLOWLY}`);
  });
});

test("a member whose event loop keeps blocking is named", () => {
  atWork(3, 20, ({ cell, member }) => {
    for (let i = 0; i < 16; i++) {
      freeze(cell, member, 500);
      cell.advance(100);
    }
    expect(overviewOf(cell).sentence).toBe(`${member} answers ${SLOWLY}`);
  });
});

test.each<[string, (scene: Scene) => void]>([
  ["recovers", ({ cell }) => cell.network.healAll()],
  ["is stopped", ({ cell, member }) => cell.drain(member)],
])("the leader is not blamed for a slow member, also after that member %s [long]", (_, repair) => {
  atWork(3, 5, (scene) => {
    delay(scene.cell, scene.member, 1_000);
    scene.cell.advance(10_000);
    expect(blamed(scene, 20)).toEqual([`${scene.member} answers ${SLOWLY}`]);
    repair(scene);
    scene.cell.advance(10_000);
    expect(blamed(scene, 90)).toEqual([]);
  });
});

test.each<[string, (scene: Scene) => readonly string[]]>([
  ["leader", ({ leader }) => [leader]],
  ["network [long]", ({ cell }) => cell.names],
])("no member is blamed for a slow %s", (_, slowNodes) => {
  atWork(4, 10, (scene) => {
    for (const node of slowNodes(scene)) delay(scene.cell, node, 700);
    expect(blamed(scene, 30)).toEqual(["The leader's answers are slow"]);
  });
});

test("no member is blamed for one pause, or for its restart [long]", () => {
  atWork(3, 5, (scene) => {
    const { cell, member, leader } = scene;
    freeze(cell, member, 900);
    const texts = blamed(scene, 10);
    for (const node of [member, leader]) {
      cell.drain(node);
      texts.push(...blamed(scene, 10));
      cell.start(node);
      texts.push(...blamed(scene, 10));
    }
    expect(texts.join()).not.toContain(SLOWLY);
  });
});

test("an idle cell names nobody, because no task waits", () => {
  atWork(3, 0, (scene) => {
    delay(scene.cell, scene.member, 500);
    expect(blamed(scene, 30)).toEqual([]);
  });
});
