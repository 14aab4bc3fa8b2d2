/** R23d, counted at the receiver: what an outage costs if the handler has its effect before it fails. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { batched } from "../../../../src/tasks/batches/batched.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, readLetters } from "./default-cell.ts";
import { ERRORS, type Outage, playOutage } from "./outage.ts";
import { Tally } from "./tally.ts";

beforeAll(loadKeyHash);

const CALLBACK: Outage = {
  topic: "plain",
  broken: "one key",
  failure: "refused",
  hasCheck: false,
  actsFirst: true,
  tasks: 2,
};

test("a callback is refused after the charge, with attemptsMax 1: each task is charged twice", () => {
  const cost = playOutage({ ...CALLBACK, broken: "all keys", options: { attemptsMax: 1 } });
  expect(cost).toMatchObject({ effects: 2, dead: 0, waiting: 0 });
});

test.each<readonly [string, Partial<Outage>]>([
  ["a callback is refused", {}],
  ['the answer comes too late, with "execute"', { failure: "timeout", options: { onUnknown: "execute" } }],
])("%s for five minutes, beside healthy tasks: each task has eight effects [long]", (_, outage) => {
  const cost = playOutage({ ...CALLBACK, outageMs: 300_000, recoveryMs: 200_000, ...outage });
  expect(cost).toMatchObject({ effects: 8, dead: 0, waiting: 0 });
});

test.each([
  ["refused", "park"],
  ["timeout", "execute"],
] as const)("tasks have a stretched wait (%s, %s): a reschedule to now runs them", (failure, onUnknown) => {
  const tally = new Tally();
  let isDown = true;
  const execute = (task: { id: string }): void => {
    tally.addEffects([task], { isConfirmed: !isDown });
    if (isDown) throw ERRORS[failure]();
  };
  const definitions = [{ topic: FIRST_TOPIC, onUnknown, attemptsMax: 2, execute }];
  inDefaultCell({ definitions, hasOperator: true }, (cell) => {
    const ids = ["first", "second"];
    for (const id of ids) cell.produce(0, id, 1, { key: "acme" });
    cell.advance(70_000);
    isDown = false;
    expect(act(cell, "a", { action: "reschedule", ids, runAt: "now" })().outcomes).toEqual({ rescheduled: 2 });
    expect(tally.finish(cell, 2, cell.now, 10_000)).toMatchObject({ effects: 4, dead: 0, waiting: 0 });
  });
});

test('a batch returns an error for each task, under "drop": the circuit breaker saves the backlog', () => {
  const execute = batched(async (tasks) => {
    await Bun.sleep(20);
    return Promise.allSettled(tasks.map(async () => ERRORS.refused()));
  });
  inDefaultCell({ definitions: [{ topic: FIRST_TOPIC, onUnknown: "drop", execute }] }, (cell) => {
    for (let i = 0; i < 1_000; i++) cell.produce(0, `order-${i}`, i);
    cell.advance(10_000);
    expect(readLetters(cell, "parked").length).toBeWithin(20, 100);
  });
});
