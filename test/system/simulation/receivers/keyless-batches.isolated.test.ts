/** R23d: one receiver asks for an hour's pause in a batched topic whose tasks have no keys. */
import { beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { batched } from "../../../../src/tasks/batches/batched.ts";
import { NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, PARTITIONS } from "./default-cell.ts";
import { ERRORS } from "./outage.ts";

beforeAll(loadKeyHash);
setDefaultTimeout(300_000);

const HEALTHY = 0;
const BUSY = 1;

/**
 * In each second, `countBusy` tasks come for the busy receiver, and then three for healthy ones. Returns the second in
 * which each healthy task has had its effect, or Infinity.
 */
function play(seconds: number, countBusy: (second: number) => number): number[] {
  const doneIn = new Map<string, number>();
  let second = 0;
  const execute = batched<number>(async (tasks) => {
    await Bun.sleep(20);
    if (tasks.some(({ payload }) => payload === BUSY)) throw new NothingHappened("busy", { cause: ERRORS[429]() });
    for (const { id } of tasks) doneIn.set(id, second);
  });
  return inDefaultCell({ definitions: [{ topic: FIRST_TOPIC, onUnknown: "execute", execute }] }, (cell) => {
    for (let i = 0; i < 30; i++) cell.produce(i % PARTITIONS, `earlier-${i}`, HEALTHY);
    cell.advance(2_000);
    const healthy: string[] = [];
    for (; second < seconds; second++) {
      for (let i = 0; i < countBusy(second); i++) cell.produce(i % PARTITIONS, `busy-${second}-${i}`, BUSY);
      cell.advance(500);
      for (let i = 0; i < 3; i++) {
        const id = `healthy-${healthy.length}`;
        cell.produce(healthy.length % PARTITIONS, id, HEALTHY);
        healthy.push(id);
      }
      cell.advance(500);
    }
    return healthy.map((id) => doneIn.get(id) ?? Infinity);
  });
}

test("after the first pause, refused tasks that trickle in take no healthy ones with them", () => {
  const doneIn = play(30, (second) => (second % 3 === 0 ? 1 : 0));
  expect(doneIn.slice(3 * 12)).not.toContain(Infinity);
});

test("the second probe finds a healthy task that came just after 300 refused ones", () => {
  const doneIn = play(12, (second) => (second === 0 ? 300 : 0));
  expect(Math.min(...doneIn)).toBeLessThanOrEqual(10);
});
