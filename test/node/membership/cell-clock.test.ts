import { expect, test } from "bun:test";
import { CellClock } from "../../../src/node/membership/cell-clock.ts";

const START_MS = Date.parse("2026-12-23T21:00:00Z");
const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

/** Nodes whose wall clocks have these errors. The first one leads, so the others have a link only to it. */
class Clocks {
  now = 0;
  readonly errorsMs: Record<string, number>;
  readonly #clocks = new Map<string, CellClock>();

  constructor(errorsMs: Readonly<Record<string, number>>, minInSync = 2) {
    this.errorsMs = { ...errorsMs };
    for (const nodeId of Object.keys(errorsMs)) {
      const wallMs = (): number => START_MS + this.now + this.errorsMs[nodeId]!;
      this.#clocks.set(nodeId, new CellClock({ nodeId, minInSync, wallMs, now: () => this.now }));
    }
  }

  of(node: string): CellClock {
    return this.#clocks.get(node)!;
  }

  ask(asker: string, peer: string, { thereMs = 0, backMs = 0 } = {}): void {
    const askedAt = this.now;
    this.now += thereMs;
    const readings = this.of(peer).readings();
    this.now += backMs;
    this.of(asker).recordResponse(peer, readings, askedAt);
  }

  exchange([leader = "", ...members] = Object.keys(this.errorsMs)): this {
    for (const member of members) this.ask(leader, member);
    for (const member of members) this.ask(member, leader);
    return this;
  }

  /** The cell's time on this node, minus the true time. */
  errorOf(node: string): number {
    return this.of(node).nowMs() - START_MS - this.now;
  }

  alarmsOf(node: string): string[] {
    return [...this.of(node).poll().keys()];
  }
}

test.each([
  ["the leader of three is ahead", { a: HOUR, b: 0, c: 0 }, "a"],
  ["a member of three is ahead", { a: 0, b: 0, c: 5_000 }, "c"],
  ["the leader of three is days behind", { a: -3 * DAY, b: 0, c: 0 }, "a"],
  ["a member of three is days behind", { a: 0, b: -3 * DAY, c: 0 }, "b"],
  ["the leader of two is ahead", { a: HOUR, b: 0 }, "a"],
  ["the member of two is ahead", { a: 0, b: HOUR }, "b"],
])("R23c: if %s, every node has the true time and names that node", (_, errorsMs, wrong) => {
  const clocks = new Clocks(errorsMs).exchange();
  for (const node of Object.keys(errorsMs)) {
    expect(clocks.errorOf(node)).toBe(0);
    expect(clocks.alarmsOf(node)).toEqual([wrong]);
  }
});

test("R23c: of two clocks the earlier one counts, and both nodes know how far the other one is ahead", () => {
  const clocks = new Clocks({ a: -HOUR, b: 0 }).exchange();
  for (const node of ["a", "b"]) {
    expect(clocks.errorOf(node)).toBe(-HOUR);
    expect(clocks.of(node).leadMs()).toBe(HOUR);
    expect([...clocks.of(node).poll().values()]).toEqual([
      "the clock of b is 60 min ahead of the clock of a. Delayed tasks follow the clock of a. Set the clock that is wrong",
    ]);
  }
});

test("clocks that differ by up to three seconds count as equal", () => {
  const clocks = new Clocks({ a: 0, b: 3_000 }).exchange();
  expect([clocks.errorOf("a"), clocks.errorOf("b")]).toEqual([0, 3_000]);
  expect([...clocks.alarmsOf("a"), ...clocks.alarmsOf("b")]).toEqual([]);
  expect(clocks.of("a").leadMs()).toBe(0);
});

test("a slow response neither raises the alarm nor ends it", () => {
  for (const slow of [{ thereMs: 20_000 }, { backMs: 20_000 }]) {
    const equal = new Clocks({ a: 0, b: 0 });
    equal.ask("a", "b", slow);
    expect([equal.errorOf("a"), equal.alarmsOf("a")]).toEqual([0, []]);
    const ahead = new Clocks({ a: 10_000, b: 0 }).exchange();
    ahead.ask("a", "b", slow);
    expect([ahead.errorOf("a"), ahead.alarmsOf("a")]).toEqual([0, ["a"]]);
  }
});

test("a clock that jumps ahead is outvoted before the next exchange, and the alarm ends when it is set back", () => {
  const clocks = new Clocks({ a: 0, b: 0 }).exchange();
  clocks.errorsMs["a"] = HOUR;
  expect([clocks.errorOf("a"), clocks.alarmsOf("a")]).toEqual([0, ["a"]]);
  expect(clocks.exchange().alarmsOf("b")).toEqual(["a"]);
  clocks.errorsMs["a"] = 0;
  clocks.exchange();
  expect([...clocks.alarmsOf("a"), ...clocks.alarmsOf("b")]).toEqual([]);
});

test("a node that is ahead and left alone keeps the cell's time: for ten minutes, or for good if it cannot work alone", () => {
  for (const [minInSync, errorMs] of [
    [1, HOUR],
    [2, 0],
  ] as const) {
    const clocks = new Clocks({ a: HOUR, b: 0 }, minInSync).exchange();
    clocks.now += 9 * MINUTE;
    expect([clocks.alarmsOf("a"), clocks.errorOf("a")]).toEqual([["a"], 0]);
    clocks.now += 2 * MINUTE;
    clocks.of("a").poll();
    expect(clocks.errorOf("a")).toBe(errorMs);
  }
});

test("a wrong clock that comes back under another name has one vote", () => {
  const clocks = new Clocks({ a: 0, b: HOUR, c: HOUR }).exchange(["a", "b"]);
  clocks.now += MINUTE;
  clocks.exchange(["a", "c"]);
  for (const node of ["a", "c"]) expect([clocks.errorOf(node), clocks.alarmsOf(node)]).toEqual([0, ["c"]]);
});

test("R23c: a clock that was ahead is no alarm after its node has left, but may still have started tasks", () => {
  const clocks = new Clocks({ a: 0, b: 0, c: HOUR }).exchange();
  clocks.now += MINUTE;
  clocks.exchange(["a", "b"]);
  expect([clocks.alarmsOf("b"), clocks.of("b").leadMs()]).toEqual([[], HOUR]);
  clocks.now += 10 * MINUTE;
  clocks.exchange(["a", "b"]);
  expect([clocks.alarmsOf("b"), clocks.of("b").leadMs()]).toEqual([[], 0]);
});
