/** R23c: no task moves before its time while a node of 0.11.0 could fetch it. */
import { afterEach, beforeEach, expect, jest, test } from "bun:test";
import type { MemberInfo } from "../../../src/backends/coordinator/coordinator.ts";
import { MOVE_AHEAD_MS } from "../../../src/core/member/retries/waiting.ts";
import { EarlyMoves, type EarlyMovesOptions } from "../../../src/node/delay/early-moves.ts";
import { PROTOCOL_REVISION } from "../../../src/node/peers/wire/limits.ts";

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

const NEW = { nodeId: "new", bootId: "1", protocolRevision: PROTOCOL_REVISION } as MemberInfo;
const OLD = { nodeId: "old", bootId: "1", protocolRevision: 17 } as MemberInfo;

class Cell {
  inSync = ["new/1"];
  isConnected = true;
  #now = 0;
  readonly moves = new EarlyMoves({
    coordinator: { readInSync: async () => ({ value: { incarnations: this.inSync } }) },
    isConnected: () => this.isConnected,
    now: () => this.#now,
  } as unknown as EarlyMovesOptions);

  async register(...members: MemberInfo[]): Promise<void> {
    this.moves.takeMembers(members);
    await this.advance(0);
  }

  async advance(ms: number): Promise<void> {
    this.#now += ms;
    jest.advanceTimersByTime(ms);
    for (let turn = 0; turn < 5; turn++) await Promise.resolve();
  }
}

test("an old node that registers ends the early moves, and gets no link until the moved tasks are due", async () => {
  const cell = new Cell();
  await cell.register(NEW);
  expect(cell.moves.areAllowed).toBe(true);
  await cell.register(NEW, OLD);
  await cell.advance(MOVE_AHEAD_MS);
  expect([cell.moves.areAllowed, cell.moves.whyRefused(NEW)]).toEqual([false, null]);
  expect(cell.moves.whyRefused(OLD)).toContain("older release");
  await cell.advance(MOVE_AHEAD_MS);
  expect([cell.moves.areAllowed, cell.moves.whyRefused(OLD)]).toEqual([false, null]);
});

test("an old node without a registration counts while it is in the in-sync set, and keeps its links", async () => {
  const cell = new Cell();
  cell.inSync = ["new/1", "old/1"];
  await cell.register(NEW);
  await cell.advance(1_000);
  expect(cell.moves.areAllowed).toBe(false);
  await cell.register(NEW, OLD);
  expect(cell.moves.whyRefused(OLD)).toBeNull();
  await cell.register(NEW);
  cell.inSync = ["new/1"];
  await cell.advance(1_000);
  expect(cell.moves.areAllowed).toBe(true);
});

test("nothing moves early if an old node registers during the read of the set, or without a coordinator", async () => {
  const cell = new Cell();
  cell.moves.takeMembers([NEW]);
  await cell.register(NEW, OLD);
  expect(cell.moves.areAllowed).toBe(false);
  await cell.register(NEW);
  cell.isConnected = false;
  expect(cell.moves.areAllowed).toBe(false);
});
