/** R23i: the retries of one key meet an outage on nodes that have not seen their first attempts. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { DEFAULT_RETRY, inDefaultCell, PARTITIONS } from "./default-cell.ts";
import { ERRORS } from "./outage.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

const SLOTS = 10;

/** Counts the requests that each node has open at once. */
class Receiver {
  mostAtOnce = 0;
  readonly #open = new Map<unknown, number>();

  async request({ time: { current: node } }: Simulation, ms: number): Promise<void> {
    this.#open.set(node, (this.#open.get(node) ?? 0) + 1);
    this.mostAtOnce = Math.max(this.mostAtOnce, this.#open.get(node)!);
    await Bun.sleep(ms);
    this.#open.set(node, this.#open.get(node)! - 1);
  }
}

function inCell(own: object, nodes: number, use: (cell: Simulation) => void): void {
  const definitions = [{ topic: TOPIC, onUnknown: "park", check: findsOnlySuccesses, effectSettleMs: 2_000, ...own }];
  const prepare = (cell: Simulation) => cell.names.forEach((name) => cell.configure(name, { concurrency: SLOTS }));
  inDefaultCell({ definitions, nodes, prepare, hasHttp: true }, use);
}

// After 200 s of refusals, all tasks wait for five minutes, and no node hears of the key meanwhile.
for (const [refusedMs, othersAtMs, handlerTimeoutMs, how] of [
  [90_000, 150_000, 60_000, ""],
  [90_000, 150_000, 29_900, ", also by handlerTimeoutMs"],
  [200_000, 450_000, 60_000, ""],
] as const)
  test(`a key whose 200 tasks are refused for ${refusedMs} ms, and then time out, takes half the slots${how} [long]`, () => {
    const receiver = new Receiver();
    let simulation: Simulation;
    let isRefusing = true;
    let othersDone = 0;
    const execute = async ({ id }: Task<unknown>, { attempt }: { attempt: number }): Promise<unknown> => {
      if (id.startsWith("other") && attempt > 2) return othersDone++;
      if (id.startsWith("other") || isRefusing) throw ERRORS.refused();
      await receiver.request(simulation, 30_000);
      throw ERRORS.timeout();
    };
    inCell({ execute, retry: DEFAULT_RETRY, handlerTimeoutMs }, 3, (cell) => {
      simulation = cell;
      for (let n = 0; n < 200; n++) cell.produce(0, `down-${n}`, 1, { key: "down" });
      cell.advance(refusedMs);
      isRefusing = false;
      cell.advance(othersAtMs - refusedMs);
      for (let n = 0; n < 12; n++) cell.produce(n % PARTITIONS, `other-${n}`, 1, { key: `other-${n}` });
      cell.advance(20_000);
      expect({ othersDone, slots: receiver.mostAtOnce }).toEqual({ othersDone: 12, slots: SLOTS / 2 });
      cell.advance(120_000);
      const overview = runApplication(cell, async () => (await fetch(`${nodeUrls(cell)[0]}/overview`, {})).text());
      expect([...new Set(overview.match(/Look at the (check|service)/g))]).toEqual(["Look at the service"]);
      expect(receiver.mostAtOnce).toBe(SLOTS / 2);
    });
  });

test("three hopeless tasks that have failed over 20 times together do not throttle their key", () => {
  const receiver = new Receiver();
  let simulation: Simulation;
  let failures = 0;
  const execute = ({ id }: Task<unknown>): Promise<void> => {
    if (id.startsWith("good")) return receiver.request(simulation, 5_000);
    failures++;
    throw ERRORS.refused();
  };
  inCell({ execute, retry: { attempts: 30, delaysMs: [1_000] } }, 1, (cell) => {
    simulation = cell;
    for (let n = 0; n < 3; n++) cell.produce(0, `hopeless-${n}`, 1, { key: "ann" });
    expect(cell.until(() => failures >= 45, 120_000)).toBe(true);
    for (let n = 0; n < SLOTS; n++) cell.produce(0, `good-${n}`, 1, { key: "ann" });
    cell.advance(4_000);
    expect(receiver.mostAtOnce).toBe(SLOTS);
  });
});
