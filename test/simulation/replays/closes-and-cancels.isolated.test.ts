/** A close or a forced cancel also holds for the task's replays (J16, J17). */
import { beforeAll, describe, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { countNotAsAsked } from "../../../src/cli/operate/act/outcome-text.ts";
import { FailedForGood, OutcomeUnknown, Snooze } from "../../../src/definitions.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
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

test("a cancel does not hold for a new send of the id, nor for a rerun that came after it", () => {
  inShop({}, async (shop) => {
    Object.assign(shop, { before: () => Bun.sleep(10_000).then(decline) });
    await shop.send(["sent again", "rerun"]);
    await shop.act({ action: "cancel", ids: ["sent again", "rerun"], force: true });
    expect(await shop.failed()).toEqual(["2 dead"]);
    shop.before = () => {};
    const period = await shop.badDeploy(async () => {
      await shop.send(["sent again"]);
      await shop.act({ action: "rerun", ids: ["rerun"] });
    });
    expect((await shop.replay(period)).outcomes).toEqual({ executed: 2 });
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
