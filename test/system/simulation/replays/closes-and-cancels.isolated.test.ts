/** A close or a forced cancel also holds for the task's replays (J16, J17). */
import { beforeAll, describe, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { JournalRows } from "../../../../src/node/operations/actions/replay/journal-rows.ts";
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import { countNotAsAsked } from "../../../../src/cli/operate/act/outcome-text.ts";
import { FailedForGood, OutcomeUnknown, Snooze } from "../../../../src/definitions.ts";
import { createClient } from "../../../../src/sdk/client/client.ts";
import { nodeUrls } from "../http.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { SimulatedProducer } from "../task-log/producer.ts";
import { idsOf, inShop, now, type Replay, type Shop, type ShopPlan, textsOf } from "./shop.ts";

beforeAll(loadKeyHash);

const LEAVES = { force: true, closeDead: true, why: "has left" };
const decline = () => Promise.reject(new FailedForGood("declined"));
const loseAnswer = () => Promise.reject(new OutcomeUnknown("no answer"));

/** The plan of the shop, what a replay needs there, and whether the cell forgets the ids before it. */
const SHOPS: [string, ShopPlan, Replay, boolean][] = [
  ["with a check", {}, {}, false],
  ["without a check", { definition: () => ({ check: undefined }) }, { didNotHappen: true }, false],
  ["with hashed ids that the cell forgets", { config: { journalIds: "hashed", remember: 100 } }, {}, true],
];

async function park(shop: Shop, ids: string[]): Promise<void> {
  Object.assign(shop, { before: loseAnswer, cannotTell: true });
  await shop.send(ids);
  await Bun.sleep(20_000);
  Object.assign(shop, { before() {}, cannotTell: false });
}

describe.each(SHOPS)("%s", (_, plan, word, forgets) => {
  const rerunAll = (shop: Shop) => shop.act({ action: "rerun", all: true, didNotHappen: word.didNotHappen === true });

  test("a period leaves out the tasks that were paid by hand, counts them, and says that their ids replay them", () => {
    inShop(plan, async (shop) => {
      const since = now();
      shop.before = decline;
      await shop.send(idsOf("by-hand", 20));
      shop.before = () => {};
      await shop.act({ action: "close", ids: idsOf("by-hand", 20), happened: true });
      const { until } = await shop.badDeploy(() => shop.send(["unpaid"]));
      if (forgets) await shop.forget();
      for (const dryRun of [true, false]) {
        const answer = await shop.replay({ since, until, dryRun, ...word });
        expect([answer.total, countNotAsAsked(answer)]).toEqual([1, 0]);
        expect(answer.text).toContain(
          "20 tasks are left out as closed by hand (name the id of such a task to replay it)",
        );
      }
      expect((await shop.replay({ since, until, again: true, dryRun: true })).total).toBe(1);
      expect(shop.paid).toEqual(["unpaid"]);
      expect((await shop.replay({ ids: ["by-hand-7"], ...word })).outcomes).toEqual({ executed: 1 });
    });
  });

  test.each([true, false])("no period brings back a replay that has died and was closed: happened %p", (happened) => {
    inShop(plan, async (shop) => {
      const period = { ...(await shop.badDeploy(() => shop.send(["pay"]))), ...word };
      shop.before = decline;
      await shop.replay(period);
      shop.before = () => {};
      await shop.failed();
      await shop.act({ action: "close", all: true, happened });
      const upToNow = { ...period, until: now() };
      if (forgets) await shop.forget();
      for (const each of [period, upToNow])
        expect((await shop.replay(each)).text).toStartWith("1 task is left out as closed by hand");
      expect(shop.paid).toEqual([]);
    });
  });

  test("a forced cancel with closeDead closes the dead replays of its tasks", () => {
    inShop(plan, async (shop) => {
      const period = { ...(await shop.badDeploy(() => shop.send(idsOf("pay", 11)))), ...word };
      shop.before = decline;
      await shop.replay(period);
      shop.before = () => {};
      expect(await shop.failed()).toEqual(["11 dead"]);
      if (forgets) await shop.forget();
      const { outcome, text } = await shop.client.cancel(FIRST_TOPIC, "pay-0", LEAVES);
      expect(outcome).toBe("too-late");
      expect(text).toMatch(/its replay \S+~vouch-replay-1: it had no effect, and its dead letter is closed/);
      expect(text).not.toContain("its effect has happened");
      expect(await shop.cancel(idsOf("pay", 10), LEAVES)).toEqual(["too-late"]);
      await rerunAll(shop);
      expect((await shop.replay(period)).text).toContain("10 tasks are left out");
      expect([shop.paid, await shop.failed(), shop.refunds]).toEqual([["pay-10"], [], []]);
    });
  });

  test.each(["wait in a pause", "have snoozed"])("a forced cancel takes back replays that %s", (how) => {
    inShop(plan, async (shop) => {
      const period = { ...(await shop.badDeploy(() => shop.send(idsOf("pay", 5)))), ...word };
      if (how === "have snoozed") shop.before = () => Promise.reject(new Snooze(60_000));
      else await shop.act({ action: "pause", why: "a test" });
      await shop.replay(period);
      await Bun.sleep(4_000);
      shop.before = () => {};
      if (forgets && how === "have snoozed") await shop.forget();
      expect(await shop.cancel(idsOf("pay", 4), { force: true })).toEqual(["too-late"]);
      await shop.act({ action: "resume" });
      await Bun.sleep(70_000);
      expect((await shop.replay(period)).text).toContain("4 tasks are left out as cancelled with --force");
      expect([shop.paid, await shop.failed()]).toEqual([["pay-4"], []]);
    });
  });

  test("a period leaves out a task that was cancelled with force during or after its run, and its id replays it", () => {
    inShop(plan, async (shop) => {
      const period = await shop.badDeploy(async () => {
        shop.before = ({ payload }) => payload === 1 && Bun.sleep(20_000);
        await shop.send(["during"], { payload: 1 });
        await shop.send(["after", "plain cancel"]);
        await shop.act({ action: "cancel", ids: ["during", "after"], force: true });
        await shop.act({ action: "cancel", ids: ["plain cancel"] });
        await Bun.sleep(20_000);
      });
      if (forgets) await shop.forget();
      const answer = await shop.replay({ ...period, ...word });
      expect([shop.paid, countNotAsAsked(answer)]).toEqual([["plain cancel"], 0]);
      expect(answer.text).toContain("2 tasks are left out as cancelled with --force");
      expect((await shop.replay({ ids: ["after"], ...word })).outcomes).toEqual({ executed: 1 });
    });
  });

  test("closeDead marks a parked task: a rerun by selection leaves it out, and one by id runs it", () => {
    inShop(plan, async (shop) => {
      await park(shop, idsOf("pay", 11));
      expect(await shop.cancel(idsOf("pay", 10), LEAVES)).toEqual(["too-late"]);
      const atOnce = await rerunAll(shop);
      expect([atOnce.outcomes, countNotAsAsked(atOnce)]).toEqual([{ executed: 1 }, 0]);
      expect(atOnce.text).toContain("10 tasks are left out as cancelled");
      expect(await shop.failed()).toEqual(["10 parked, 10 cancelled"]);
      const { state, open } = await shop.client.task("pay-0");
      expect([state, open[0]!.cancelled?.why, open[0]!.error]).toEqual([
        "parked",
        "has left",
        "OutcomeUnknown: no answer",
      ]);

      if (forgets) await shop.forget();
      shop.cell.kill("a");
      shop.cell.start("a");
      await Bun.sleep(60_000);
      expect((await shop.client.task("pay-0")).records[0]!.end!.end).toBe("parked");
      expect((await rerunAll(shop)).text).toStartWith("10 tasks are left out as cancelled");
      await shop.act({ action: "rerun", ids: ["pay-3"], didNotHappen: word.didNotHappen === true });
      await shop.act({ action: "close", ids: ["pay-4"], happened: false });
      expect([shop.paid, await shop.failed()]).toEqual([["pay-10", "pay-3"], ["8 parked, 8 cancelled"]]);
    });
  });

  test("closeDead also marks a task that is parked only after the answer, even if a plain force came first", () => {
    inShop(plan, async (shop) => {
      Object.assign(shop, { before: () => Bun.sleep(30_000).then(loseAnswer), cannotTell: true });
      await shop.send(["leaves", "only stopped"]);
      await shop.act({ action: "cancel", ids: ["leaves", "only stopped"], force: true });
      await shop.act({ action: "cancel", ids: ["leaves"], ...LEAVES });
      await Bun.sleep(60_000);
      Object.assign(shop, { before() {}, cannotTell: false });
      expect(await shop.failed()).toEqual(["2 parked, 1 cancelled"]);
      await rerunAll(shop);
      expect(shop.paid).toEqual(["only stopped"]);
    });
  });
});

test.each(["readable", "hashed"] as const)(
  "a forced cancel finds 4 forgotten %s ids, and no period pays them",
  (journalIds) => {
    inShop({ config: { journalIds, remember: 100 } }, async (shop) => {
      const byHand = idsOf("by-hand", 4);
      const period = await shop.badDeploy(() => shop.send([...byHand, "unpaid"]));
      await shop.forget();
      expect((await shop.client.status(FIRST_TOPIC, "by-hand-0")).state).toBe("unknown");
      for (const _ of ["first", "repeated"]) {
        const texts = textsOf(await shop.act({ action: "cancel", ids: [...byHand, "typo"], force: true }));
        for (const id of byHand) expect(texts[id]).toBe("not-open: it has ended; a replay of its period leaves it out");
        expect(texts["typo"]).toEndWith("the cell remembers no other");
      }
      expect((await shop.replay(period)).text).toContain("4 tasks are left out as cancelled with --force");
      expect(shop.paid).toEqual(["unpaid"]);
      expect((await shop.replay({ ids: ["by-hand-2"] })).outcomes).toEqual({ executed: 1 });
    });
  },
);

test("closeDead marks the parked replay of its task, and without closeDead a rerun runs a failed replay", () => {
  inShop({}, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(["leaves", "only stopped"]));
    shop.cannotTell = true;
    await shop.replay(period);
    shop.cannotTell = false;
    await shop.cancel(["leaves"], LEAVES);
    await shop.cancel(["only stopped"], { force: true });
    expect(await shop.failed()).toEqual(["2 parked, 1 cancelled"]);
    await shop.act({ action: "rerun", all: true });
    expect([shop.paid, await shop.failed()]).toEqual([["only stopped"], ["1 parked, 1 cancelled"]]);
  });
});

test.each(["a period", "ids"])("a forced cancel stops a slow replay of %s that has not come to its task", (which) => {
  inShop({ nodes: 3 }, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(idsOf("pay", 30), { key: "ann" }));
    const answer = shop.replay({ ...(which === "ids" ? { ids: idsOf("pay", 30) } : period), rate: 1 });
    while (shop.paid.length === 0) await Bun.sleep(500);
    await shop.cancel(["pay-25"], { force: true });
    expect(textsOf(await answer)["pay-25"]).toBe("stale: it was cancelled since the command began");
    expect([shop.paid.length, shop.paid.includes("pay-25")]).toEqual([29, false]);
  });
});

test.each([0, 3])(
  "a cancel holds neither for a new send nor for a later rerun, with %d snoozes around it",
  (snoozes) => {
    inShop({}, async (shop) => {
      const ids = ["sent again", "rerun"];
      const snoozeFirst = (then: () => unknown) => {
        const left = new Map(ids.map((id) => [id, snoozes]));
        shop.before = ({ id }) =>
          left.set(id, left.get(id)! - 1).get(id)! >= 0 ? Promise.reject(new Snooze(40_000)) : then();
      };
      const since = now();
      snoozeFirst(() => Bun.sleep(15_000).then(decline));
      await shop.send(ids);
      await Bun.sleep(snoozes * 40_500);
      await shop.act({ action: "cancel", ids, force: true });
      await Bun.sleep(10_000);
      expect(await shop.failed()).toEqual(["2 dead"]);
      snoozeFirst(() => {});
      const { until } = await shop.badDeploy(async () => {
        await shop.send(["sent again"]);
        await shop.act({ action: "rerun", ids: ["rerun"] });
        await Bun.sleep(snoozes * 42_000);
      });
      expect((await shop.replay({ since, until })).outcomes).toEqual({ executed: 2 });
    });
  },
);

test("a forced cancel holds for a rerun that is running, and for a task without an id that has succeeded", () => {
  inShop({}, async (shop) => {
    shop.before = decline;
    await shop.send(["rerun"]);
    const period = await shop.badDeploy(async () => {
      shop.before = ({ id }) => id === "rerun" && Bun.sleep(20_000);
      await shop.send([null]);
      const rerun = shop.act({ action: "rerun", ids: ["rerun"] });
      await Bun.sleep(3_000);
      await shop.act({ action: "cancel", ids: ["rerun"], ...LEAVES });
      await rerun;
    });
    for (let i = 0; i < 2; i++)
      expect(await shop.client.cancel(FIRST_TOPIC, `${FIRST_TOPIC}:1:0`, LEAVES)).toEqual({
        outcome: "too-late",
        text: "it has ended; a replay of its period leaves it out",
      });
    expect((await shop.replay(period)).text).toStartWith("2 tasks are left out as cancelled");
    expect((await shop.client.task(`${FIRST_TOPIC}:1:0`)).state).toBe("executed");
  });
});

test("a forced cancel answers only when its row is written, also while a node has lost Kafka", () => {
  inShop({ nodes: 3 }, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(idsOf("pay", 5)));
    const [owner] = shop.cell.names;
    shop.cell.setReach(owner!, "log", false);
    const client = createClient({ node: nodeUrls(shop.cell)[1]! });
    const cancels = Promise.allSettled(idsOf("pay", 5).map((id) => client.cancel(FIRST_TOPIC, id, { force: true })));
    const answered = (await cancels).filter(({ status }) => status === "fulfilled").length;
    const body = JSON.stringify({ action: "replay", topic: FIRST_TOPIC, by: "ann", ...period });
    const headers = { "content-type": "application/json" };
    await (await fetch(`${nodeUrls(shop.cell)[1]}/actions`, { method: "POST", headers, body })).text();
    shop.cell.setReach(owner!, "log", true);
    await Bun.sleep(30_000);
    expect([answered, shop.paid]).toEqual([5, []]);
  });
});

test("a replay whose write is under way during a forced cancel does not start, and can be asked for again", () => {
  inShop({}, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(["pay"]));
    using slowWrite = spyOn(SimulatedProducer.prototype, "send").mockImplementation(async function (...given) {
      slowWrite.mockRestore();
      await shop.act({ action: "cancel", ids: ["pay"], force: true });
      return this.send(...given);
    });
    expect(textsOf(await shop.replay(period))).toEqual({ pay: "stale: it was cancelled since the command began" });
    expect(shop.paid).toEqual([]);
    expect((await shop.replay({ ids: ["pay"] })).outcomes).toEqual({ executed: 1 });
  });
});

test("a period finds a forced cancel that comes while it searches the journal for cancels", () => {
  inShop({}, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(["pay"]));
    const scan = Reflect.get(JournalRows.prototype, "scan");
    using slowSearch = spyOn(JournalRows.prototype, "scan").mockImplementation(async function* (range, search, way) {
      yield* scan.call(this, range, search, way);
      if (!search.outcomes?.includes(JournalOutcome.tooLate)) return;
      slowSearch.mockRestore();
      await shop.act({ action: "cancel", ids: ["pay"], force: true });
    });
    expect([(await shop.replay(period)).outcomes, shop.paid]).toEqual([{ stale: 1 }, []]);
  });
});

describe("a replay of a period that follows another one", () => {
  // The dedup index forgets the tasks, so only the search of the journal can find their cancels.
  const plan = { nodes: 1, config: { remember: 100 } };
  const listLeftOut = async (shop: Shop, period: Replay, ids: string[]): Promise<string[]> => {
    const { tasks } = await shop.replay({ ...period, dryRun: true });
    return ids.filter((id) => !tasks.some((task) => task.id === id));
  };

  test("searches only the new part of the journal for cancels, and knows the old ones", () => {
    inShop(plan, async (shop) => {
      const period = await shop.badDeploy(() => shop.send(idsOf("pay", 3)));
      await shop.cancel(["pay-0"], LEAVES);
      await shop.forget();
      expect(await listLeftOut(shop, period, idsOf("pay", 3))).toEqual(["pay-0"]);
      const { journalEnd } = shop.cell;
      await shop.cancel(["pay-1"], LEAVES);
      await shop.forget();
      using scan = spyOn(JournalRows.prototype, "scan");
      await shop.replay(period);
      const [range] = scan.mock.calls.find(([, search]) => search.outcomes?.includes(JournalOutcome.stale))!;
      expect(range.from).toBeWithin(journalEnd - 2, journalEnd + 1);
      expect(shop.paid).toEqual(["pay-2"]);
    });
  });

  test("finds the cancels from before the other's period", () => {
    inShop(plan, async (shop) => {
      const early = await shop.badDeploy(() => shop.send(idsOf("early", 2)));
      await shop.cancel(["early-0"], LEAVES);
      await shop.forget();
      await Bun.sleep(600_000);
      await shop.replay(await shop.badDeploy(() => shop.send(["late"])));
      await shop.replay(early);
      expect(shop.paid).toEqual(["early-1", "late"]);
    });
  });

  test("finds a cancel that has taken the offset of a record which the journal has lost", () => {
    inShop(plan, async (shop) => {
      const period = await shop.badDeploy(() => shop.send(idsOf("pay", 2)));
      const kept = shop.cell.journalEnd;
      for (const id of idsOf("other", 20)) await shop.send([id]);
      expect(await listLeftOut(shop, period, idsOf("pay", 2))).toEqual([]);
      const { journalEnd } = shop.cell;
      shop.cell.kafka.loseJournalEnd(journalEnd - kept);
      await shop.cancel(["pay-0"], LEAVES);
      await Bun.sleep(15_000);
      await shop.forget();
      await shop.replay(period);
      expect(shop.paid.filter((id) => id.startsWith("pay"))).toEqual(["pay-1"]);
    });
  });
});

test.each([
  ["searchBack", true],
  ["ofAllReplays", false],
])("a replay stops if the journal loses its end after %s, and a cancel takes a lost offset", (step, hasDryRun) => {
  inShop({ nodes: 1 }, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(idsOf("pay", 2)));
    const kept = shop.cell.journalEnd;
    for (const id of idsOf("other", 20)) await shop.send([id]);
    if (hasDryRun) await shop.replay({ ...period, dryRun: true });
    using slowStep = spyOn(JournalRows.prototype, step).mockImplementation(async function (...given) {
      slowStep.mockRestore();
      const result = await this[step](...given);
      shop.cell.kafka.loseJournalEnd(shop.cell.journalEnd - kept);
      await shop.cancel(["pay-0"], LEAVES);
      await Bun.sleep(15_000);
      return result;
    });
    expect((await shop.replay(period)).text).toMatch(/^the journal has lost records meanwhile.*safe to repeat/);
    await shop.replay(period);
    expect(shop.paid.filter((id) => id.startsWith("pay"))).toEqual(["pay-1"]);
  });
});

test("a mark does not make a failure newer than an operator has seen it", () => {
  inShop({}, async (shop) => {
    await park(shop, idsOf("pay", 3));
    const asOf = Math.max(
      ...(await Promise.all(idsOf("pay", 3).map(async (id) => (await shop.client.task(id)).open[0]!.asOf))),
    );
    await shop.cancel(["pay-0", "pay-1"], LEAVES);
    expect(await shop.failed()).toEqual(["3 parked, 2 cancelled"]);
    expect((await shop.act({ action: "close", ids: ["pay-0"], asOf, happened: false })).outcomes).toEqual({
      closed: 1,
    });
    expect((await shop.act({ action: "close", all: true, asOf, happened: false })).outcomes).toEqual({ closed: 2 });
  });
});

test("a dry run of a forced cancel names the replay, and holds nothing", () => {
  inShop({}, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(["dead", "untouched"]));
    shop.before = decline;
    await shop.replay({ ids: ["dead"] });
    shop.before = () => {};
    const answer = await shop.act({ action: "cancel", ids: ["dead", "untouched"], ...LEAVES, dryRun: true });
    expect(textsOf(answer)["dead"]).toEndWith("dead~vouch-replay-1: its dead letter would be closed");
    await shop.replay(period);
    expect(await shop.failed()).toEqual(["1 dead"]);
    await shop.act({ action: "rerun", all: true });
    expect(shop.paid).toEqual(["dead", "untouched"]);
  });
});

test.each(["readable", "hashed"] as const)(
  "parked replays block --again until they are closed: %s ids",
  (journalIds) => {
    inShop({ config: { journalIds } }, async (shop) => {
      const period = await shop.badDeploy(() => shop.send(idsOf("pay", 20)));
      shop.cannotTell = true;
      await shop.replay(period);
      shop.cannotTell = false;
      const blocked = await shop.replay({ ...period, again: true });
      expect(blocked.outcomes).toEqual({ refused: 20 });
      expect(blocked.text).toMatch(
        /~vouch-replay-1 has failed: end that one first, with `vouch rerun`, or with `vouch close/,
      );
      expect(await shop.failed()).toEqual(["20 parked"]);
      await shop.act({ action: "close", all: true, happened: false });
      expect((await shop.replay({ ...period, again: true })).outcomes).toEqual({ executed: 20 });
      await shop.act({ action: "rerun", all: true });
      expect(shop.paid).toEqual(idsOf("pay", 20).sort());
    });
  },
);

test("a replay that waits blocks every other, also if it is the replay of a replay", () => {
  inShop({}, async (shop) => {
    await shop.badDeploy(async () => {
      await shop.send(["first", "second"]);
      await shop.replay({ ids: ["second"] });
    });
    shop.before = () => Promise.reject(new Snooze(60_000));
    await shop.replay({ ids: ["first", "second~vouch-replay-1"] });
    shop.before = () => {};
    expect(textsOf(await shop.replay({ ids: ["first", "second"], again: true }))).toEqual({
      first: expect.stringMatching(/^refused: its earlier replay first~vouch-replay-1 has not ended: wait for it/),
      second: expect.stringMatching(/^refused: its earlier replay second~vouch-replay-2 has not ended/),
    });
    await Bun.sleep(70_000);
    expect(shop.paid).toEqual(["first", "second"]);
  });
});

test("a slow replay does not send a task that --again has paid meanwhile", () => {
  inShop({}, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(idsOf("pay", 20), { key: "ann" }));
    const slow = shop.replay({ ...period, rate: 1 });
    while (shop.paid.length === 0) await Bun.sleep(500);
    await shop.replay({ ids: ["pay-15"], again: true });
    await slow;
    expect(shop.paid).toEqual(idsOf("pay", 20).sort());
  });
});

test.each(SHOPS.slice(0, 2))("%s, closed and cancelled tasks stay so when the group's offsets are lost", (_, plan) => {
  const definition = (shop: Shop) => ({ ...plan.definition?.(shop), handlerTimeoutMs: 90_000 });
  inShop({ definition }, async (shop) => {
    const snoozes = new Set(["died later"]);
    shop.before = ({ id }) => {
      if (snoozes.delete(id)) throw new Snooze(40_000);
      return id === "slow" ? Bun.sleep(85_000) : id === "parked" ? loseAnswer() : decline();
    };
    shop.cannotTell = true;
    await shop.send(["slow", "closed", "died later", "parked", "left"], { key: "one partition" });
    await shop.send(["reminder"], { key: "one partition", delayMs: 120_000 });
    await Bun.sleep(50_000);
    const closed = await shop.act({ action: "close", ids: ["closed", "died later", "parked"], happened: false });
    expect([closed.outcomes, await shop.cancel(["left", "reminder"], LEAVES)]).toEqual([{ closed: 3 }, ["cancelled"]]);

    shop.cell.kill("a");
    shop.cell.kafka.loseOffsets();
    Object.assign(shop, { before() {}, cannotTell: false });
    shop.cell.start("a");
    await Bun.sleep(130_000);
    expect([...shop.paid, ...(await shop.failed())]).toEqual([plan.definition ? "1 parked" : "slow"]);
    await shop.send(["closed"]);
    expect(shop.paid).toContain("closed");
  });
});
