/** An `onFailed` that returns "close", in whole cells. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task, TaskFailure } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown } from "../../../../src/tasks/errors/outcome-errors.ts";
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import { hashedTaskId } from "../../../../src/tasks/records/task-id.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { FIRST_TOPIC as TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { idsOf, inShop, type Shop, type ShopPlan } from "../replays/shop.ts";
import { PARTITIONS } from "./default-cell.ts";

beforeAll(loadKeyHash);

function decline(): never {
  throw new FailedForGood("declined");
}

function loseAnswer(): never {
  throw new OutcomeUnknown("no answer");
}

/** Every task is declined, and every call returns "close", unless the plan or the test says otherwise. */
function inClosingShop(plan: ShopPlan, play: (shop: Shop) => Promise<void>): void {
  const definition = (shop: Shop) => ({
    check: undefined,
    onFailed({ id }: TaskFailure) {
      shop.refunds.push(id);
      return "close";
    },
    ...plan.definition?.(shop),
  });
  inShop({ ...plan, definition }, (shop) => {
    shop.before = decline;
    return play(shop);
  });
}

function idsWithRow({ cell }: Shop, end: number): string[] {
  const rows = cell.rows.filter((row) => row.topic === TOPIC && row.end === end);
  return [...new Set(rows.map(({ taskId }) => taskId))].sort();
}

const closed = (shop: Shop) => idsWithRow(shop, JournalOutcome.dismissed);
const sendInvalid = ({ cell }: Shop, id: string, partition = 0) =>
  cell.append(partition, { key: null, value: "{", headers: { "task-id": id } });

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await Bun.sleep(10);
}

async function killAll({ cell }: Shop): Promise<void> {
  for (const node of cell.names) cell.time.after(0, () => cell.kill(node), cell.processOf(node));
  await Bun.sleep(1_000);
  for (const node of cell.names) cell.time.after(0, () => cell.start(node));
}

test("a closed task stays dead, is not listed, and neither a rerun nor a replay runs it", () =>
  inClosingShop({}, async (shop) => {
    await shop.send(["a"]);
    shop.before = () => {};
    expect(await shop.failed()).toEqual([]);
    expect((await shop.act({ action: "rerun", all: true })).total).toBe(0);
    expect((await shop.act({ action: "rerun", ids: ["a"] })).outcomes).toEqual({ "not-open": 1 });
    expect((await shop.replay({ ids: ["a"], didNotHappen: true })).sent).toBe(0);
    const { state, open, timeline } = await shop.client.task("a", { topic: TOPIC });
    expect([state, open, timeline.at(-1)!.text]).toEqual([
      "dead",
      [],
      "closed by onFailed: its dead letter is resolved, so no rerun runs it",
    ]);
    expect(shop.paid).toEqual([]);
    await shop.send(["a"]);
    expect(shop.paid).toEqual(["a"]);
  }));

test("a task that is closed after many retries is still said to be dead", () =>
  inClosingShop(
    { definition: () => ({ onError: "retry", retry: { attempts: 7, delaysMs: [6_000] } }) },
    async (shop) => {
      shop.before = () => Promise.reject(new NothingHappened("busy"));
      await shop.send(["a"]);
      await until(() => closed(shop).length > 0);
      expect(await shop.failed()).toEqual([]);
      const { client } = shop;
      expect((await client.status(TOPIC, "a")).state).toBe("dead");
      expect((await client.wait(TOPIC, "a", { timeoutMs: 3_000 })).outcome).toBe("dead");
      expect((await client.task("a", { topic: TOPIC })).state).toBe("dead");
    },
  ));

test("a task that dies after a run in doubt stays open, and so does a second record of its id", () =>
  inClosingShop({ definition: () => ({ onUnknown: "execute" }) }, async (shop) => {
    const runs = [loseAnswer];
    shop.before = () => (runs.shift() ?? decline)();
    await shop.send(["a"]);
    await until(() => shop.refunds.length === 1);
    await shop.send(["a"]);
    await until(() => shop.refunds.length === 2);
    expect([await shop.failed(), closed(shop)]).toEqual([["1 dead"], []]);
  }));

test("a record that is parked during the call keeps its doubt, so a third send does not pay", () => {
  const answer = Promise.withResolvers<string>();
  inClosingShop({ definition: () => ({ onFailed: () => answer.promise }) }, async (shop) => {
    await shop.send(["a"]);
    Object.assign(shop, { before() {}, after: loseAnswer });
    await shop.send(["a"]);
    await until(() => idsWithRow(shop, JournalOutcome.parked).length > 0);
    answer.resolve("close");
    await until(() => closed(shop).length > 0);
    expect(await shop.failed()).toEqual(["1 parked"]);
    await shop.send(["a"]);
    expect([await shop.failed(), shop.paid]).toEqual([["1 parked"], ["a"]]);
  });
});

test("a parked task stays listed when its second record is invalid", () =>
  inClosingShop({ definition: ({ check }) => ({ check }) }, async (shop) => {
    Object.assign(shop, { before: loseAnswer, cannotTell: true });
    await shop.send(["a"]);
    await until(() => shop.refunds.length === 1);
    shop.cell.append(0, { key: null, value: "100", headers: { "task-id": "a", "run-at": "soon" } });
    await until(() => shop.refunds.length === 2);
    expect([await shop.failed(), closed(shop)]).toEqual([["1 dead"], []]);
  }));

test("records without an id, with an unusable id, and duplicates are all closed", () =>
  inClosingShop({}, async (shop) => {
    shop.cell.append(0, { key: null, value: "1", headers: { "task-id": "" } });
    sendInvalid(shop, "invalid");
    await shop.send([null, "twice", "twice"]);
    expect([await shop.failed(), shop.refunds.length, closed(shop).length]).toEqual([[], 5, 4]);
  }));

test("a call that comes after the cell has forgotten the task's row closes it", () => {
  let isDown = true;
  const onFailed = () => (isDown ? decline() : "close");
  inClosingShop({ definition: () => ({ onFailed }), config: { remember: 100 } }, async (shop) => {
    await shop.send(["a"]);
    await shop.forget();
    await shop.forget();
    expect(await shop.failed()).toEqual(["1 dead", "1 dead"]);
    isDown = false;
    await shop.act({ action: "rerun", all: true }, `${TOPIC}.dead`);
    expect([await shop.failed(), closed(shop)]).toEqual([[], ["a"]]);
  });
});

test("of a rerun and a close that race, exactly one counts for each task", () => {
  const ids = idsOf("order", 60).sort();
  const start = Promise.withResolvers<void>();
  const onFailed = ({ id }: TaskFailure) =>
    start.promise.then(() => Bun.sleep(15 * ids.indexOf(id))).then(() => "close");
  inClosingShop({ definition: () => ({ onFailed }), nodes: 3 }, async (shop) => {
    await shop.send(ids);
    expect(await shop.failed()).toEqual(["60 dead"]);
    shop.before = () => {};
    start.resolve();
    await Bun.sleep(100);
    await shop.act({ action: "rerun", all: true });
    expect(await shop.failed()).toEqual([]);
    expect([...shop.paid, ...closed(shop)].sort()).toEqual(ids);
    expect(Math.min(shop.paid.length, closed(shop).length)).toBeGreaterThan(0);
  });
});

test("the tasks that die while the journal cannot be written are closed afterwards", () =>
  inClosingShop({}, async (shop) => {
    const { journalTrouble } = shop.cell.kafka.brokers;
    shop.before = () => {
      journalTrouble.failed = 1;
      decline();
    };
    sendInvalid(shop, "invalid");
    await shop.send(["a", "b"]);
    await Bun.sleep(30_000);
    expect(closed(shop)).toEqual([]);
    Object.assign(shop, { before: decline });
    journalTrouble.failed = 0;
    await until(() => closed(shop).length === 3);
    expect(await shop.failed()).toEqual([]);
  }));

test("the letter of a record that ran again after a kill closes nothing", () => {
  const onFailed = ({ reason }: TaskFailure) => (reason === "failed-for-good" ? "close" : undefined);
  const retry = { attempts: 2, delaysMs: [30_000] };
  inClosingShop({ definition: ({ check }) => ({ check, onFailed, onError: "retry", retry }) }, async (shop) => {
    const { journalTrouble } = shop.cell.kafka.brokers;
    shop.before = () => {
      journalTrouble.failed = 1;
      decline();
    };
    shop.cell.produce(0, "a", 1);
    await Bun.sleep(1_000);
    await killAll(shop);
    journalTrouble.failed = 0;
    shop.before = () => Promise.reject(new NothingHappened("an outage"));
    await until(() => idsWithRow(shop, JournalOutcome.dead).length > 0);
    await Bun.sleep(60_000);
    expect([await shop.failed(), closed(shop)]).toEqual([["1 dead"], []]);
  });
});

test("a death behind a slow task is closed while that task still runs", () =>
  inClosingShop({}, async (shop) => {
    shop.before = ({ id }) => (id === "slow" ? Bun.sleep(40_000) : decline());
    for (const id of ["slow", "a"]) shop.cell.produce(0, id, 1);
    await Bun.sleep(15_000);
    expect([closed(shop), shop.refunds, shop.paid]).toEqual([["a"], ["a"], []]);
  }));

firstInGate(["a", null])("a death that a kill puts in doubt is not closed while its check is down; id: %p", (id) => {
  let isDown = true;
  const check = () => (isDown ? Promise.reject(new Error("down")) : "unknown");
  inClosingShop({ definition: () => ({ check }) }, async (shop) => {
    const { coordinator } = shop.cell.kafka.brokers;
    shop.before = (task) => {
      if (task.id === "slow") return Bun.sleep(45_000);
      coordinator.isAway = true; // so no commit shows the death
      return decline();
    };
    for (const each of ["slow", id]) shop.cell.produce(0, each, 1);
    while (idsWithRow(shop, JournalOutcome.failedForGood).length === 0) await Bun.sleep(1);
    await killAll(shop);
    coordinator.isAway = false;
    await Bun.sleep(40_000);
    isDown = false;
    await Bun.sleep(200_000);
    expect([idsWithRow(shop, JournalOutcome.parked).length, closed(shop)]).toEqual([2, []]);
  });
});

test("a cancel does not warn of a dead letter that was closed", () =>
  inClosingShop({}, async (shop) => {
    await shop.send(["a"]);
    await shop.send(["a"], { delayMs: 600_000 });
    expect((await shop.client.cancel(TOPIC, "a")).text).not.toContain("still open");
  }));

test("two topics that share a dead-letter topic and an id close only their own tasks", () => {
  const shared = { deadTopic: `${TOPIC}.dead` };
  const receipts = { ...shared, execute: decline, onFailed() {} };
  inClosingShop({ definition: () => shared, receipts }, async (shop) => {
    await shop.client.send(NEW_TOPIC, 1, { id: "a" });
    await shop.send(["a"]);
    expect([await shop.failed(), closed(shop)]).toEqual([["1 dead"], ["a"]]);
    expect((await shop.client.task("a", { topic: NEW_TOPIC })).open).toHaveLength(1);
  });
});

const LOST = 2;
/** Lets a test compare ids whether or not the cell hashes them. */
const hashed = (ids: readonly string[]) => ids.map(hashedTaskId).sort();

/** Sends `count` tasks that are declined, 20 that lose their answer, and invalid records. Returns all ids. */
async function sendThroughTwoKills(shop: Shop, count: number): Promise<string[]> {
  shop.before = ({ payload }) => (payload === LOST ? loseAnswer() : decline());
  const ids = [...idsOf("lost", 20), ...idsOf("declined", count)];
  const invalid = idsOf("invalid", ids.length / 10);
  const sending = (async () => {
    for (const [index, id] of ids.entries()) {
      shop.cell.produce(index % PARTITIONS, id, id.startsWith("lost") ? LOST : 1);
      if (index % 10 === 0) sendInvalid(shop, invalid[index / 10]!, index % PARTITIONS);
      await Bun.sleep(index === count / 2 ? 30_000 : 5);
    }
  })();
  for (const calls of [count / 4, (3 * count) / 4]) {
    await until(() => shop.refunds.length >= calls);
    await killAll(shop);
  }
  await sending;
  await Bun.sleep(shop.cell.names.length === 1 ? 68_000 : 120_000);
  return [...ids, ...invalid];
}

async function expectOnlyParkedOpen(shop: Shop, ids: readonly string[]): Promise<void> {
  const listed = await shop.failed();
  const parked = idsWithRow(shop, JournalOutcome.parked);
  expect(hashed([...closed(shop), ...parked])).toEqual(hashed(ids));
  expect(hashed(parked)).toEqual(expect.arrayContaining(hashed(idsOf("lost", 20))));
  expect(listed.filter((group) => !group.endsWith("parked"))).toEqual([]);
  expect(listed.reduce((sum, group) => sum + Number.parseInt(group), 0)).toBe(parked.length);
}

test.each([
  ["", 150, "hashed", 1],
  ["[long] ", 1_500, "hashed", 1],
  ["[long] ", 1_500, "readable", 3],
] as const)("%swith two kills and a check, all %d declined tasks are closed (%s ids, %d nodes)", (...given) => {
  const [, count, journalIds, nodes] = given;
  const check = ({ payload }: Task<number>) => (payload === LOST ? "unknown" : "not-executed");
  inClosingShop({ definition: () => ({ check }), config: { journalIds }, nodes }, async (shop) => {
    await expectOnlyParkedOpen(shop, await sendThroughTwoKills(shop, count));
    expect(hashed(closed(shop))).toEqual(expect.arrayContaining(hashed(idsOf("declined", count))));
  });
});

// A kill parks each task that was not committed, also one that had died.
test("[long] with two kills and no check, each of 1,500 tasks is closed or parked, and none is both", () =>
  inClosingShop({ config: { journalIds: "hashed" } }, async (shop) => {
    await expectOnlyParkedOpen(shop, await sendThroughTwoKills(shop, 1_500));
    expect(closed(shop).length).toBeGreaterThan(750);
  }));
