/** R23i: a provider fails for a while, and a definition that says as little as it may loses no task. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { DEFAULT_RETRY, inDefaultCell, PARTITIONS } from "./default-cell.ts";
import { Tally } from "./tally.ts";

beforeAll(loadKeyHash);

/** The longest delay with its jitter, and some time for the attempts. */
const RECOVERY_MS = 420_000;

class Provider {
  readonly tally = new Tally();
  readonly booked: string[] = [];
  isDown = true;

  readonly execute = async (task: Task<unknown>): Promise<void> => {
    this.tally.requests++;
    await Bun.sleep(20);
    if (this.isDown) throw new Error("HTTP 500", { cause: new Response(null, { status: 500 }) });
    this.tally.addEffects([task], { isConfirmed: true });
    this.booked.push(task.id);
  };

  define(more: object = {}): object[] {
    return [{ topic: FIRST_TOPIC, onUnknown: "park", execute: this.execute, check: this.tally.check, ...more }];
  }
}

test("two minutes of 500s kill none of 200 payments with a check [long]", () => {
  const provider = new Provider();
  inDefaultCell({ definitions: provider.define() }, (cell) => {
    for (let i = 0; i < 200; i++) {
      cell.produce(i % PARTITIONS, `pay-${i}`, i);
      cell.advance(600);
    }
    expect(provider.tally.requests).toBeGreaterThan(200);
    provider.isDown = false;
    const cost = provider.tally.finish(cell, 200, cell.now, RECOVERY_MS);
    expect(cost).toMatchObject({ dead: 0, parked: 0, waiting: 0, effects: 1 });
  });
});

test("20 s of errors in an ordered topic kill no deposit, and its withdrawal waits for it", () => {
  const provider = new Provider();
  inDefaultCell({ definitions: provider.define({ order: "key", retry: DEFAULT_RETRY }) }, (cell) => {
    for (const id of ["deposit", "withdrawal"]) cell.produce(0, id, 1, { key: "account-7" });
    cell.advance(20_000);
    expect(provider.tally.requests).toBeGreaterThan(0);
    provider.isDown = false;
    expect(provider.tally.finish(cell, 2, cell.now, RECOVERY_MS)).toMatchObject({ dead: 0, parked: 0, waiting: 0 });
    expect(provider.booked).toEqual(["deposit", "withdrawal"]);
  });
});
