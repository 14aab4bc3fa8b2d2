/** An id has several records. `status`, `wait`, `task` and `onFailed` give one answer. */
import { beforeAll, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task, TaskDefinition } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown, Snooze } from "../../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../../src/sdk/client/client.ts";
import type { Action } from "../../../../src/admin/api/actions.ts";
import { throttleForADay } from "../advice/incident.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, ORDERED, readLetters } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

const ID = "order-7";
const HOUR_MS = 3_600_000;
const WEEK_MS = 7 * 24 * HOUR_MS;
const dies = () => Promise.reject(new FailedForGood("sold out"));
const losesAnswer = () => Promise.reject(new OutcomeUnknown("no answer"));
const snoozes = () => Promise.reject(new Snooze(6_000));

class Shop {
  /** The calls of `onFailed`. */
  readonly calls: string[] = [];
  readonly cell: Simulation;
  readonly client: ReturnType<typeof createClient>;
  afterCall = (): unknown => null;

  constructor(cell: Simulation) {
    this.cell = cell;
    this.client = createClient({ node: nodeUrls(cell) });
  }

  /** Sends the id, and gives it time to end. */
  async send({ payload = 1, inMs = 0, id = ID } = {}): Promise<void> {
    await this.client.send(TOPIC, payload, { id, key: "k", ...(inMs > 0 && { runAt: Date.now() + inMs }) });
    await Bun.sleep(10_000);
  }

  async act(action: Action): Promise<void> {
    const body = JSON.stringify({ ...action, topic: TOPIC, by: "ann" });
    const request = { method: "POST", headers: { "content-type": "application/json" }, body };
    expect(await (await fetch(`${nodeUrls(this.cell)[0]}/actions`, request)).text()).toContain('"state":"done"');
    await Bun.sleep(10_000);
  }

  /** The outcome that one poll of a `wait` of 0.6.0 gets. */
  async pollAsOlderClient(): Promise<string | undefined> {
    const body = JSON.stringify({ topic: TOPIC, ids: [ID] });
    const request = { method: "POST", headers: { "content-type": "application/json" }, body };
    const response = await fetch(`${nodeUrls(this.cell)[0]}/tasks/results`, request);
    return JSON.parse(await response.text()).results[0]?.outcome;
  }

  /** What `status`, `task` and `wait` say. */
  async answers(id = ID): Promise<string[]> {
    const { status, task, wait } = this.client;
    const states = [(await status(TOPIC, id)).state, (await task(id)).state];
    const askedAt = performance.now();
    const outcome = (await wait(TOPIC, id, { timeoutMs: 3_000 }).catch(() => null))?.outcome ?? "throws";
    return [...states, performance.now() - askedAt < 2_900 ? outcome : `${outcome} at the timeout`];
  }
}

/** Each id has these `runs`. All later ones succeed. */
type Plan = Partial<TaskDefinition> & { readonly runs: readonly (() => unknown)[]; readonly nodes?: number };

function inShop({ runs, nodes = 3, ...options }: Plan, ...steps: ((shop: Shop) => Promise<unknown>)[]): void {
  const runsLeft = new Map<string, (() => unknown)[]>();
  let shop: Shop;
  const definition = {
    topic: TOPIC,
    onUnknown: "park",
    onError: "retry",
    effectSettleMs: 2_000,
    execute: ({ id }: Task<unknown>) => runsLeft.getOrInsert(id, [...runs]).shift()?.(),
    async onFailed({ outcome, error }, { attempt }) {
      shop.calls.push(`${outcome} ${error.name}${attempt > 1 ? ` at attempt ${attempt}` : ""}`);
      await shop.afterCall();
    },
    ...options,
  } as TaskDefinition;
  inDefaultCell({ definitions: [definition], nodes, hasHttp: true }, (cell) => {
    for (const step of steps) runApplication(cell, () => step((shop ??= new Shop(cell))));
  });
}

const all = (state: string): string[] => [state, state, state];

test.each([
  ["succeeds", () => null, "executed", 0],
  ["succeeds slowly", () => Bun.sleep(8_000), "executed", 0],
  ["snoozes and succeeds", snoozes, "executed", 0],
  ["dies too", dies, "dead", 20],
])("ten ids are sent twice at once, the first run dies, and the second %s", (_, second, state, calls) => {
  inShop({ runs: [dies, second] }, async (shop) => {
    const ids = Array.from({ length: 10 }, (_, n) => `order-${n}`);
    await Promise.all([...ids, ...ids].map((id) => shop.client.send(TOPIC, 1, { id })));
    const results = await Promise.all(ids.map((id) => shop.client.wait(TOPIC, id)));
    expect(results.map(({ outcome }): string => outcome)).toEqual(ids.map(() => state));
    await Bun.sleep(30_000);
    expect(await shop.answers()).toEqual(all(state));
    expect(shop.calls).toEqual(Array(calls).fill("dead FailedForGood"));
  });
});

test("a planned payment outlives the death of another record, although the dedup index has dropped its row", () => {
  inShop({ runs: [...Array(6).fill(snoozes), dies] }, async (shop) => {
    await shop.send();
    await Bun.sleep(10_000);
    await shop.send({ inMs: 50_000 });
    await Bun.sleep(15_000);
    expect(await shop.answers()).toEqual(["delayed", "later", "dead"]);
    expect((await shop.client.wait(TOPIC, ID, { timeoutMs: 500 })).text).toMatch(/another record of its id, .*:1,/);
    expect((await shop.client.wait(TOPIC, ID)).outcome).toBe("executed");
    await Bun.sleep(40_000);
    expect(shop.calls).toEqual([]);
  });
});

test("an older client hears of a death at once while an earlier record is delayed or due, but not after a new send", () => {
  inShop({ runs: [dies], nodes: 1 }, async (shop) => {
    await shop.send({ inMs: 40_000 });
    await shop.send();
    expect(await shop.pollAsOlderClient()).toBe("dead");
    await shop.act({ action: "pause", why: "a repair" });
    await Bun.sleep(20_000);
    expect([(await shop.answers())[2], await shop.pollAsOlderClient()]).toEqual(["dead at the timeout", "dead"]);
    await shop.client.send(TOPIC, 1, { id: ID });
    expect([await shop.pollAsOlderClient(), (await shop.answers())[2]]).toEqual([undefined, "throws at the timeout"]);
  });
});

test("a call goes on waiting for another record when two look-ups fail, minutes apart", () => {
  inShop({ runs: [dies], nodes: 1 }, async (shop) => {
    using search = spyOn(shop.cell.nodes.get("a")!.operator!.decisions, "findStored");
    await shop.send({ inMs: HOUR_MS / 2 });
    await shop.send();
    for (let failures = 0; failures < 2; failures++) {
      search.mockClear().mockResolvedValueOnce({ backlog: null, later: null });
      while (search.mock.calls.length === 0) await Bun.sleep(1_000);
      await Bun.sleep(70_000);
    }
    expect(shop.calls).toEqual([]);
  });
});

test("a call waits for a snoozed record for an hour, and that uses no attempt [long]", () => {
  const expectCallsAfter = (ms: number, calls: string[]) => async (shop: Shop) => {
    await Bun.sleep(ms);
    expect(shop.calls).toEqual(calls);
  };
  inShop(
    { runs: [() => Promise.reject(new Snooze(24 * HOUR_MS)), dies], nodes: 1 },
    (shop) => shop.send().then(() => shop.send()),
    expectCallsAfter(HOUR_MS - 20_000, []),
    expectCallsAfter(20_000, ["dead FailedForGood"]),
  );
});

test('a payment is planned for next week, and "pay now" dies: wait and onFailed say so at once', () => {
  inShop({ runs: [dies] }, async (shop) => {
    await shop.send({ inMs: WEEK_MS });
    await shop.client.send(TOPIC, 1, { id: ID });
    const sentAt = performance.now();
    expect(await shop.client.wait(TOPIC, ID)).toEqual({
      outcome: "dead",
      text: expect.stringMatching(/may still run$/),
    });
    await Bun.sleep(1_000);
    expect([performance.now() - sentAt < 3_000, shop.calls]).toEqual([true, ["dead FailedForGood"]]);
    expect(await shop.answers()).toEqual(["delayed", "later", "dead"]);
    await shop.client.send(TOPIC, 1, { id: ID });
    expect((await shop.client.wait(TOPIC, ID)).outcome).toBe("executed");
  });
});

test("a call waits for the earlier of two planned records, and comes when both are moved to next week", () => {
  inShop({ runs: [dies], nodes: 1 }, async (shop) => {
    for (const inMs of [WEEK_MS, HOUR_MS / 2, 0]) await shop.send({ inMs });
    expect(shop.calls).toEqual([]);
    await shop.client.reschedule(TOPIC, ID, Date.now() + WEEK_MS);
    await Bun.sleep(15_000);
    expect(shop.calls).toEqual(["dead FailedForGood"]);
  });
});

test("after a death, wait and onFailed still wait for a retry that is due next week", () => {
  const isRefused = () => Promise.reject(new NothingHappened("busy"));
  inShop({ runs: [isRefused, dies], nodes: 1, onError: "retry", retry: { delaysMs: [WEEK_MS] } }, async (shop) => {
    await shop.send();
    await shop.send();
    expect([await shop.answers(), shop.calls]).toEqual([["retrying", "later", "dead at the timeout"], []]);
  });
});

test("a call comes when the other record is cancelled", () => {
  inShop({ runs: [dies] }, async (shop) => {
    await shop.send({ inMs: HOUR_MS });
    await shop.send();
    expect(shop.calls).toEqual([]);
    await shop.client.cancel(TOPIC, ID);
    expect(await shop.answers()).toEqual(all("cancelled"));
    await Bun.sleep(15_000);
    expect(shop.calls).toEqual(["dead FailedForGood"]);
  });
});

test.each([4, 7])("the last of %d quick reschedules starts its task, and is not called too late", (count) => {
  inShop({ runs: [], nodes: 1 }, async (shop) => {
    await shop.send({ inMs: 24 * HOUR_MS });
    for (let hours = count - 1; hours >= 0; hours--)
      expect((await shop.client.reschedule(TOPIC, ID, Date.now() + hours * HOUR_MS)).outcome).toBe("rescheduled");
    expect((await shop.client.wait(TOPIC, ID)).outcome).toBe("executed");
  });
});

test("an id is cancelled at once after many quick reschedules", () => {
  inShop({ runs: [] }, async (shop) => {
    await shop.send({ inMs: HOUR_MS });
    for (let hours = 2; hours < 10; hours++) await shop.client.reschedule(TOPIC, ID, Date.now() + hours * HOUR_MS);
    await shop.client.cancel(TOPIC, ID);
    expect(await shop.answers()).toEqual(all("cancelled"));
  });
});

test.each([
  ["without a check", {}],
  ["with a check that cannot tell", { check: () => "unknown" as const }],
])("a parked id that onFailed and its application send again keeps its error, and has one call: %s", (_, options) => {
  inShop({ runs: [losesAnswer], ...options }, async (shop) => {
    shop.afterCall = () => shop.cell.produce(0, ID, 1);
    shop.afterCall();
    await Bun.sleep(19_000);
    for (let n = 0; n < 6; n++) shop.afterCall();
    while (readLetters(shop.cell, "parked").length < 8) await Bun.sleep(1_000);
    await Bun.sleep(40_000);
    expect(shop.calls).toEqual(["parked OutcomeUnknown"]);
    const { open } = await shop.client.task(ID);
    expect(open).toMatchObject([{ error: "OutcomeUnknown: no answer", stack: expect.stringContaining("no answer") }]);
    expect(await (await fetch(`${nodeUrls(shop.cell)[1]}/failed`, {})).text()).toContain("no answer");
    await shop.act({ action: "rerun", all: true, error: "no answer", didNotHappen: true });
    expect(await shop.answers()).toEqual(all("executed"));
  });
});

test("a park after a rerun or a close has its own call and error", () => {
  const timesOut = () => Promise.reject(new OutcomeUnknown("timed out"));
  inShop({ runs: [losesAnswer, losesAnswer, timesOut] }, async (shop) => {
    await shop.send();
    await shop.act({ action: "rerun", ids: [ID], didNotHappen: true });
    await shop.act({ action: "close", ids: [ID], happened: false });
    expect(await shop.answers()).toEqual(all("closed"));
    await shop.send();
    await shop.send();
    expect(shop.calls).toEqual(Array(3).fill("parked OutcomeUnknown"));
    expect((await shop.client.task(ID)).open).toMatchObject([{ error: "OutcomeUnknown: timed out" }]);
  });
});

test("an id that was sent twice and is parked by a crash has one call, also after a restart and a third send", () => {
  const restart = async ({ cell }: Shop): Promise<void> => {
    cell.time.after(0, () => cell.kill("a"));
    cell.time.after(1_000, () => cell.start("a"));
    await Bun.sleep(90_000);
  };
  inShop({ runs: [() => Bun.sleep(20_000)], nodes: 1 }, async (shop) => {
    await Promise.all([shop.send(), shop.send()]);
    await restart(shop);
    expect(shop.calls).toEqual(["parked Error"]);
    await restart(shop);
    await shop.send();
    await Bun.sleep(40_000);
    expect([shop.calls.length, readLetters(shop.cell, "parked").length]).toEqual([1, 3]);
  });
});

test("a conflict gets its call although its id is executed", () => {
  inShop({ runs: [] }, async (shop) => {
    await shop.send();
    await shop.send({ payload: 2 });
    expect([shop.calls, await shop.answers()]).toEqual([["parked Conflict"], all("executed")]);
  });
});

test("a parked id comes with another payload, and is dead when its rerun dies", () => {
  inShop({ runs: [losesAnswer, dies] }, async (shop) => {
    await shop.send();
    await shop.send({ payload: 2 });
    await shop.act({ action: "rerun", ids: [ID], didNotHappen: true });
    expect(await shop.answers()).toEqual(all("dead"));
  });
});

test("a parked id stays parked when a delayed record with another payload has become a conflict", () => {
  inShop({ runs: [losesAnswer] }, async (shop) => {
    await shop.send({ payload: 2, inMs: 30_000 });
    await shop.send();
    await Bun.sleep(20_000);
    expect(await shop.answers()).toEqual(all("parked"));
  });
});

test.each([[[ID, "other", ID]], [["other", ID, ID]]])("an ordered id that was sent twice is cancelled: %j", (ids) => {
  inShop({ runs: [throttleForADay], ...ORDERED, check: findsOnlySuccesses }, async (shop) => {
    for (const id of ids) await shop.send({ id });
    expect((await shop.client.cancel(TOPIC, ID)).outcome).toBe("cancelled");
    expect(await shop.answers()).toEqual(all("cancelled"));
    await Bun.sleep(20_000);
    expect(await shop.answers()).toEqual(all("cancelled"));
  });
});

test("a call waits for a record that no node has read yet", () => {
  const execute = ({ payload }: Task<unknown>) => (payload === 0 ? dies() : Bun.sleep(1_000));
  inShop({ runs: [], nodes: 1, execute, concurrency: 1 }, async (shop) => {
    const { uncommittedSpanMax } = shop.cell.nodes.get("a")!.operator!.node.parts.settings;
    shop.cell.produce(0, ID, 0);
    for (let n = 0; n < uncommittedSpanMax + 5_000; n++) shop.cell.produce(0, `other-${n}`, 1);
    shop.cell.produce(0, ID, 1);
    await Bun.sleep(10_000);
    expect([shop.calls, await shop.answers()]).toEqual([[], ["waiting", "unknown", "throws at the timeout"]]);
  });
});

test("the calls of a mass failure share their searches, and are made after a minute if those fail", () => {
  inShop({ runs: [dies], nodes: 1 }, async (shop) => {
    using search = spyOn(shop.cell.nodes.get("a")!.operator!.decisions, "findStored");
    for (let n = 0; n < 2_000; n++) shop.cell.produce(0, `other-${n}`, 1);
    while (shop.calls.length < 2_000) await Bun.sleep(1_000);
    expect(search.mock.calls.length).toBeLessThan(20);
    search.mockResolvedValue({ backlog: null, later: null });
    await shop.send();
    expect(shop.calls.slice(2_000)).toEqual([]);
    await Bun.sleep(55_000);
    expect(shop.calls.slice(2_000)).toEqual(["dead FailedForGood"]);
  });
});
