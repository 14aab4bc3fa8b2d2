/** What a replay must not repeat or cause: a payment, a follow-up or a refund (J17). */
import { beforeAll, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FailedForGood, OutcomeUnknown, Snooze } from "../../../../src/definitions.ts";
import { buildStoryEvents } from "../../../../src/admin/text/story-events.ts";
import { TaskStates } from "../../../../src/node/operations/task-status/task-states.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { JOURNAL } from "../task-log/kafka.ts";
import { idsOf, inShop, now, textsOf, type Shop } from "./shop.ts";
import { hashedTaskId } from "../../../../src/tasks/records/task-id.ts";

beforeAll(loadKeyHash);

const FORGETFUL = { remember: 100 };

test.each(["readable", "hashed"] as const)(
  "a replay repeats no follow-up that the cell has forgotten, and sends those that were missed: %s ids",
  (journalIds) => {
    inShop({ config: { ...FORGETFUL, journalIds } }, async (shop) => {
      shop.after = async ({ id, offset, partition }, { send }) => {
        await send(NEW_TOPIC, 1);
        await send(NEW_TOPIC, 1, { id: `own-${partition}-${offset}` });
        if (!shop.isBroken) await send(NEW_TOPIC, id.length, { name: "missed in the bad deploy" });
      };
      const since = now();
      await shop.send([...idsOf("good", 4), null]);
      const { until } = await shop.badDeploy(() => shop.send([...idsOf("bad", 4), null]));
      await shop.forget();
      expect((await shop.replay({ since, until })).outcomes).toEqual({ executed: 5, checked: 5 });
      await shop.send([]);
      expect([shop.receipts.length, new Set(shop.receipts).size]).toEqual([30, 30]);
    });
  },
);

test.each([
  ["is delayed", "is retried", "readable"],
  ["waits in a pause", "is retried", "readable"],
  ["is delayed", "is checked", "hashed"],
  ["is delayed", "is replayed twice with --again", "readable"],
  ["waits in a pause", "is replayed twice with --again", "hashed"],
] as const)("a follow-up that %s stays cancelled when its parent %s: %s ids", (waits, repeat, journalIds) => {
  const retry = { attempts: 3, delaysMs: [20_000] };
  let isCheckDown = repeat === "is checked";
  const definition = (shop: Shop) => ({
    retry,
    check: (...call: Parameters<Shop["check"]>) =>
      isCheckDown ? Promise.reject(new Error("down")) : shop.check(...call),
  });
  inShop({ nodes: 2, config: { journalIds }, definition }, async (shop) => {
    const sent: Record<"cancelled" | "kept", string[]> = { cancelled: [], kept: [] };
    const options = waits === "is delayed" ? { runAt: Date.now() + 40_000 } : {};
    shop[repeat === "is retried" ? "before" : "after"] = async (_, { send }) => {
      for (const name of ["cancelled", "kept"] as const)
        sent[name].push((await send(NEW_TOPIC, 1, { name, ...options })).id);
      if (sent.kept.length === 1 && !repeat.includes("again")) throw new Error("the line broke");
    };
    if (waits === "waits in a pause") await shop.act({ action: "pause", why: "a test" }, NEW_TOPIC);
    await shop.send(["pay"]);
    expect(await shop.cancel(sent.cancelled, {}, NEW_TOPIC)).toEqual(["cancelled"]);
    expect(sent.kept).toHaveLength(1);
    isCheckDown = false;
    if (repeat.includes("again"))
      for (const id of ["pay", "pay~vouch-again-1"]) await shop.replay({ ids: [id], again: true });
    await Bun.sleep(35_000);
    await shop.act({ action: "resume" }, NEW_TOPIC);
    await Bun.sleep(15_000);
    expect(sent.kept.length).toBeGreaterThan(1);
    const stored = (id: string): string => (journalIds === "hashed" ? hashedTaskId(id) : id);
    expect(shop.receipts.toSorted()).toEqual([...new Set(sent.kept)].map(stored).toSorted());
  });
});

test.each(["loses its node", "dies, and is sent again", "snoozes in its partition"] as const)(
  "a follow-up that no node has fetched stays cancelled when its parent %s",
  (repeat) => {
    const definition = () => (repeat === "snoozes in its partition" ? { order: "key" } : {});
    inShop({ definition, world: { spanMax: 64 } }, async (shop) => {
      const sent: string[] = [];
      shop.before = async (_, { send }) => {
        sent.push((await send(NEW_TOPIC, 1, { key: "k" })).id);
        if (sent.length > 1) return;
        if (repeat === "loses its node") await Bun.sleep(20_000);
        throw repeat === "snoozes in its partition" ? new Snooze(15_000) : new FailedForGood("no account");
      };
      await shop.act({ action: "pause", why: "a test" }, NEW_TOPIC);
      for (let i = 0; i < 20; i++) await shop.client.sendMany(NEW_TOPIC, Array(50).fill({ payload: 0, key: "k" }));
      await shop.send(["pay"], { key: "k" });
      expect(await shop.cancel(sent, {}, NEW_TOPIC)).toEqual(["cancelled"]);
      if (repeat === "dies, and is sent again") await shop.send(["pay"], { key: "k" });
      if (repeat === "loses its node") {
        shop.cell.kill(shop.cell.names[0]!);
        shop.cell.start(shop.cell.names[0]!);
      }
      while (sent.length < 2) await Bun.sleep(1_000);
      await shop.act({ action: "resume" }, NEW_TOPIC);
      await Bun.sleep(15_000);
      expect([shop.paid, shop.receipts]).toEqual([["pay"], []]);
    });
  },
);

test("the checks of a replay search for no cancel of follow-ups that have succeeded", () => {
  inShop({}, async (shop) => {
    let sends = 0;
    shop.after = (_, { send }) => send(NEW_TOPIC, 1).then(() => sends++);
    const ids = idsOf("pay", 20);
    await shop.send(ids);
    using find = spyOn(TaskStates.prototype, "find");
    await shop.replay({ ids });
    expect([sends, shop.receipts.length]).toEqual([40, 20]);
    expect(find.mock.calls.filter(([topic]) => topic === NEW_TOPIC)).toEqual([]);
  });
});

test("a node refuses a fifth replay of a period at once, but no replay by id, and each task is paid once", () => {
  inShop({ nodes: 1 }, async (shop) => {
    const ids = idsOf("pay", 10);
    const period = await shop.badDeploy(() => shop.send(ids));
    shop.before = () => Bun.sleep(3_000);
    const four = Array.from({ length: 4 }, () => shop.replay(period));
    await Bun.sleep(500);
    const refusal = await shop.replay(period).catch(String);
    expect(refusal).toContain(`expected at most 4 replays of a period in ${FIRST_TOPIC} at once`);
    const ends = await Promise.all([...four, shop.replay({ ids: ["pay-0"] })]);
    ends.push(await shop.replay(period));
    expect([ends.map(({ state }) => state), shop.paid]).toEqual([Array(6).fill("done"), ids]);
  });
});

test("a replay does not revive a follow-up that was cancelled", () => {
  inShop({}, async (shop) => {
    shop.after = (_, { send }) => send(NEW_TOPIC, 1, { id: "reminder", runAt: Date.now() + 60_000 });
    await shop.send(["good"]);
    expect((await shop.client.cancel(NEW_TOPIC, "reminder")).outcome).toBe("cancelled");
    expect((await shop.replay({ ids: ["good"] })).outcomes).toEqual({ checked: 1 });
    await Bun.sleep(90_000);
    expect(shop.receipts).toEqual([]);
  });
});

test.each([
  ["remembers them, the new one is sent", false, 31],
  ["has forgotten them, none is sent, and the answer says so", true, 30],
])("a task has more follow-ups than its row lists: if the cell %s", (_, forgets, receipts) => {
  inShop({ config: FORGETFUL }, async (shop) => {
    shop.after = (_task, { send }) =>
      Promise.all(idsOf("part", shop.isBroken ? 30 : 31).map((name) => send(NEW_TOPIC, 1, { name })));
    await shop.badDeploy(() => shop.send(["many"]));
    if (forgets) await shop.forget();
    const { outcomes, text } = await shop.replay({ ids: ["many"] });
    await shop.send([]);
    expect([outcomes, text.includes("may lack follow-ups")]).toEqual([{ executed: 1 }, forgets]);
    expect([shop.receipts.length, new Set(shop.receipts).size]).toEqual([receipts, receipts]);
  });
});

test.each([
  ["snoozed", null],
  ["died", null],
  ["died", "pay"],
  ["crashed", "pay"],
])("a run has sent its follow-up and %s before the bad deploy: the replay of %p does not repeat it", (how, id) => {
  inShop({ config: FORGETFUL }, async (shop) => {
    shop.before = async (_, { send }) => {
      if (shop.isBroken) return;
      const isFirst = shop.receipts.length === 0;
      await send(NEW_TOPIC, 1);
      if (isFirst && how === "crashed") await new Promise(() => {});
      if (isFirst) throw how === "died" ? new FailedForGood("no") : new Snooze(30_000);
    };
    await shop.send([id]);
    const period = await shop.badDeploy(async () => {
      if (how === "crashed") {
        shop.cell.kill("a");
        shop.cell.start("a");
      }
      await Bun.sleep(how === "crashed" ? 90_000 : 30_000);
      if (how === "died") await shop.act({ action: "rerun", all: true });
    });
    await shop.forget();
    expect((await shop.replay(period)).outcomes).toEqual({ executed: 1 });
    await shop.send([]);
    expect(shop.receipts).toHaveLength(1);
  });
});

test("a row of 0.8.0 that has lost its note without a mark lets no forgotten follow-up run again", () => {
  inShop({ config: FORGETFUL }, async (shop) => {
    shop.after = (_, { send }) => send(NEW_TOPIC, 1);
    await shop.send(["good"]);
    // Readers ignore a key that they do not know.
    for (const { value } of shop.cell.kafka.brokers.topics.partition(JOURNAL, 0)!.records)
      for (const key of ["revision", "notes"]) {
        const at = Buffer.from(value!).indexOf(key);
        if (at >= 0) value![at] = "_".charCodeAt(0);
      }
    await shop.forget();
    const { outcomes, text } = await shop.replay({ ids: ["good"] });
    await shop.send([]);
    expect([outcomes, shop.receipts.length]).toEqual([{ checked: 1 }, 1]);
    expect(text).toContain("may lack follow-ups");
  });
});

test("a topic outside the cell gets no follow-up again that a full note has left out", () => {
  inShop({}, async (shop) => {
    const { topics } = shop.cell.kafka.brokers;
    topics.create("outside", 1);
    shop.after = async (_, { send }) => {
      await Promise.all(idsOf("part", 20).map((name) => send(NEW_TOPIC, 1, { name })));
      await send("outside", 1);
    };
    await shop.send(["good"]);
    await shop.badDeploy(() => shop.send(["bad"]));
    expect((await shop.replay({ ids: ["good", "bad"] })).outcomes).toEqual({ checked: 1, executed: 1 });
    expect(topics.partition("outside", 0)!.end).toBe(2);
  });
});

test.each([
  ["wrongly, its handler sends one", false, 1],
  ["rightly, its check sends none", true, 0],
])("a task with a follow-up outside the cell was closed as happened: if %s", (_, hasHappened, sent) => {
  inShop({}, async (shop) => {
    const { topics } = shop.cell.kafka.brokers;
    topics.create("outside", 1);
    shop[hasHappened ? "after" : "before"] = () => Promise.reject(new OutcomeUnknown("no answer"));
    shop.cannotTell = true;
    await shop.send(["pay"]);
    await Bun.sleep(20_000);
    await shop.act({ action: "close", ids: ["pay"], happened: true });
    Object.assign(shop, { cannotTell: false, before() {}, after: (_task, { send }) => send("outside", 1) });
    await shop.replay({ ids: ["pay"] });
    expect([shop.paid, topics.partition("outside", 0)!.end]).toEqual([["pay"], sent]);
  });
});

test("--again has a second effect with new follow-ups, once, however late and wide its repeat is", () => {
  inShop({ config: FORGETFUL }, async (shop) => {
    shop.after = (_, { send }) => shop.payments.length > shop.receipts.length && send(NEW_TOPIC, 1);
    const since = now();
    await shop.send(["mail"]);
    const period = { since, until: now(), again: true };
    expect((await shop.replay(period)).outcomes).toEqual({ executed: 1 });
    await shop.send([]);
    const upToNow = { ...period, until: now() };
    expect((await shop.replay(upToNow)).outcomes).toEqual({ checked: 1 });
    await shop.forget();
    expect(await shop.replay(upToNow)).toMatchObject({ sent: 0, outcomes: { checked: 1 } });
    expect(textsOf(await shop.replay({ ...upToNow, since: period.until }))).toEqual({
      "mail~vouch-again-1": expect.stringMatching(/^refused: it is a replay itself/),
    });
    expect(shop.payments.map(({ id, reference }) => `${id} ${reference}`)).toEqual([
      `mail ${FIRST_TOPIC}/mail`,
      `mail ${FIRST_TOPIC}/mail~vouch-again-1`,
    ]);
    expect(new Set(shop.receipts).size).toBe(2);
    expect((await shop.replay({ ids: ["mail~vouch-again-1"] })).outcomes).toEqual({ checked: 1 });
    expect((await shop.replay({ ids: ["mail~vouch-again-1"], again: true })).outcomes).toEqual({ executed: 1 });
  });
});

test("after --again has made up for a payment, a plain replay of the period does not pay it once more", () => {
  inShop({}, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(["mended", "other"]));
    await shop.replay({ ids: ["mended"], again: true });
    expect(textsOf(await shop.replay(period))["mended"]).toMatch(/^checked: it was replayed before.*~vouch-again-1$/);
    expect(shop.paid).toEqual(["mended", "other"]);
  });
});

test.each(["park", "execute", "drop"])("if the check cannot tell, a replay is parked: onUnknown %s", (onUnknown) => {
  inShop({ definition: () => ({ onUnknown }) }, async (shop) => {
    await shop.send(["good"]);
    shop.cannotTell = true;
    for (const sent of [1, 0])
      expect(await shop.replay({ ids: ["good"] })).toMatchObject({ sent, outcomes: { failed: 1 } });
    expect([shop.paid, await shop.failed(), shop.refunds]).toEqual([["good"], ["1 parked"], []]);
  });
});

test("a check that stays down lets no replay run, also among many of one limited key under onUnknown execute", () => {
  const definition = () => ({
    onUnknown: "execute",
    limits: { perKey: { concurrency: 1 } },
    check: () => Bun.sleep(200).then(() => Promise.reject(new Error("down"))),
  });
  inShop({ definition, config: { retryInPlaceMs: 1_000 } }, async (shop) => {
    const since = now();
    await shop.send(idsOf("good", 30), { key: "ann" });
    await shop.replay({ since, until: now() });
    // Other tasks succeed, so this is no outage.
    for (const id of idsOf("other", 60)) await shop.send([id], { key: "bob" });
    expect([shop.payments.length, await shop.failed()]).toEqual([30 + 60, ["30 parked"]]);
  });
});

test("a replay that dies is listed, causes no refund, and can be rerun", () => {
  inShop({}, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(["pay"]));
    shop.before = () => Promise.reject(new FailedForGood("no such account"));
    for (let i = 0; i < 2; i++)
      expect(textsOf(await shop.replay(period))["pay"]).toMatch(/^failed: .*vouch task 'pay~vouch-replay-1'/);
    expect([await shop.failed(), shop.refunds]).toEqual([["1 dead"], []]);
    shop.before = () => {};
    expect((await shop.act({ action: "rerun", all: true })).outcomes).toEqual({ executed: 1 });
    expect([shop.payments.map(({ reference }) => reference), await shop.failed()]).toEqual([
      [`${FIRST_TOPIC}/pay`],
      [],
    ]);
  });
});

test.each([
  ["wait in a pause", {}],
  ["wait in a pause, without doubt", { didNotHappen: true }],
  ["have snoozed", {}],
])("replays that %s are taken back: none runs or is refunded, and they can be asked for again", (how, more) => {
  inShop({}, async (shop) => {
    const period = { ...(await shop.badDeploy(() => shop.send(idsOf("pay", 5)))), ...more };
    if (how === "have snoozed") shop.before = () => Promise.reject(new Snooze(30_000));
    else await shop.act({ action: "pause", why: "a mistake" });
    expect((await shop.replay(period)).sent).toBe(5);
    await shop.send([]);
    shop.before = () => {};
    const { outcomes } = await shop.act({ action: "cancel-waiting", reruns: "only" });
    await shop.act({ action: "resume" });
    await Bun.sleep(40_000);
    expect([outcomes, shop.paid, shop.refunds, await shop.failed()]).toEqual([{ cancelled: 5 }, [], [], []]);
    expect((await shop.client.status(FIRST_TOPIC, "pay-0")).state).toBe("executed");
    expect([(await shop.replay(period)).outcomes, shop.paid]).toEqual([{ executed: 5 }, idsOf("pay", 5)]);
  });
});

test.each(["id", "period"])("in a pause, a replay by %s blocks an --again before it has a row", (how) => {
  inShop({ nodes: 3 }, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(["pay"]));
    const selection = how === "id" ? { ids: ["pay"] } : period;
    await shop.act({ action: "pause", why: "a test" });
    // Without a leader, the first replay gets no row. The requests go to a random node, until one is alive.
    const [, ...others] = shop.cell.names;
    for (const name of others) shop.cell.kill(name);
    const replay = (request: typeof selection): Promise<{ outcomes: object }> =>
      shop.replay(request).catch(() => Bun.sleep(1).then(() => replay(request)));
    expect((await replay(selection)).outcomes).toEqual({ pending: 1 });
    expect((await replay({ ...selection, again: true } as typeof selection)).outcomes).toEqual({ refused: 1 });
    for (const name of others) shop.cell.start(name);
    await Bun.sleep(30_000);
    await shop.act({ action: "resume" });
    await Bun.sleep(15_000);
    expect(shop.paid).toEqual(["pay"]);
  });
});

test("a plain cancel or a rerun of the first id says that it does not reach the replay", () => {
  inShop({ config: { journalIds: "hashed" } }, async (shop) => {
    await shop.badDeploy(() => shop.send(["pay"]));
    await shop.act({ action: "pause", why: "a test" });
    await shop.replay({ ids: ["pay"] });
    await shop.send([]);
    const cancel = async () => textsOf(await shop.act({ action: "cancel", ids: ["pay"] }))["pay"];
    expect(await cancel()).toContain("but its replay may run");
    shop.before = () => Promise.reject(new FailedForGood("no such account"));
    await shop.act({ action: "resume" });
    expect(await shop.failed()).toEqual(["1 dead"]);
    expect(await cancel()).not.toContain("replay");
    expect(textsOf(await shop.act({ action: "rerun", ids: ["pay"] }))["pay"]).toContain("its replay has failed");
  });
});

test("the story of a task shows its replays, with who and why", () => {
  inShop({}, async (shop) => {
    await shop.badDeploy(() => shop.send(["pay", null]));
    for (const id of ["pay", `${FIRST_TOPIC}:1:0`]) {
      await shop.replay({ ids: [id], why: "ticket 7" });
      await shop.replay({ ids: [id], again: true });
      const { state, timeline } = await shop.client.task(id);
      expect([state, ...timeline.slice(1).map(({ text }) => text)]).toEqual([
        "executed",
        expect.stringMatching(/^replay: ann \("ticket 7"\) asks to run it again as \S+~vouch-replay-1$/),
        expect.stringMatching(/^replay: executed by a/),
        expect.stringMatching(/^replay: ann asks to run it again as \S+~vouch-again-1, for a second effect$/),
        expect.stringMatching(/^replay: executed by a/),
      ]);
    }
  });
});

test("the story of a forgotten task names its replay, and that of the replay suspects no crash", () => {
  inShop({ config: FORGETFUL }, async (shop) => {
    await shop.badDeploy(() => shop.send(["pay"]));
    await shop.forget();
    await shop.replay({ ids: ["pay"] });
    expect((await shop.client.task("pay")).text).toContain("remembers its replay, but no longer its first run");
    const texts = buildStoryEvents(await shop.client.task("pay~vouch-replay-1")).map(({ text }) => text);
    expect(texts.filter((text) => /^(check|in doubt):/.test(text))).toEqual([expect.stringMatching(/^check:/)]);
  });
});

test("a replay that pays and loses the answer is not said to have done nothing", () => {
  inShop({}, async (shop) => {
    await shop.send(["pay"]);
    let calls = 0;
    shop.after = () => {
      if (calls++ === 0) throw new OutcomeUnknown("no answer");
    };
    const { tasks } = await shop.replay({ ids: ["pay"], again: true });
    expect(shop.paid).toEqual(["pay", "pay"]);
    expect(tasks).toEqual([
      { id: "pay", outcome: "checked", text: "its effect has happened, before or in this replay" },
    ]);
  });
});
