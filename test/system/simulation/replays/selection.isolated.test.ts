/** Which tasks a replay finds, and what their handlers get (J17). */
import { beforeAll, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { Successes } from "../../../../src/node/operations/actions/replay/successes.ts";
import { batched, FailedForGood, OutcomeUnknown, Snooze, type Task } from "../../../../src/definitions.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { JOURNAL } from "../task-log/kafka.ts";
import { ORDERED } from "../receivers/default-cell.ts";
import { idsOf, inShop, textsOf } from "./shop.ts";

beforeAll(loadKeyHash);

const ID_FORMS = ["readable", "hashed"] as const;
const factsOf = ({ id, reference, partition, offset, timestampMs, payload, key, headers }: Task<number>) =>
  JSON.stringify([id, reference, partition, offset, timestampMs, payload, String(key), Object.keys(headers)]);

test.each(ID_FORMS)("a replay gets the task of the first run, whatever its id is: %s", (journalIds) => {
  inShop({ config: { journalIds } }, async (shop) => {
    const first: string[] = [];
    shop.before = (task) => shop.isBroken && first.push(factsOf(task));
    const period = await shop.badDeploy(async () => {
      await shop.send(["plain", "x".repeat(256), "y".repeat(300), "a", "a~replay", null, null]);
      await shop.send(["delayed", null], { delayMs: 60_000, key: "ann" });
      await Bun.sleep(65_000);
    });
    expect((await shop.replay(period)).outcomes).toEqual({ executed: 9 });
    expect(shop.payments.map(factsOf).sort()).toEqual(first.sort());
    expect(await shop.replay(period)).toMatchObject({ sent: 0, outcomes: { checked: 9 } });
    await shop.send(["plain", "delayed"]);
    expect([shop.payments.length, await shop.failed()]).toEqual([9, []]);
  });
});

test.each(ID_FORMS)("tasks are named by id or position, and a replay by its own id: %s", (journalIds) => {
  inShop({ config: { journalIds } }, async (shop) => {
    await shop.badDeploy(async () => {
      await shop.send(["twice", null, "by-position"]);
      await shop.replay({ ids: ["twice"] });
    });
    const ids = ["twice", `${FIRST_TOPIC}:1:0`, `${FIRST_TOPIC}:2:0`, "nobody"];
    expect(textsOf(await shop.replay({ ids }))).toEqual({
      twice: expect.stringMatching(/^checked: it was replayed before.*~vouch-replay-1$/),
      [ids[1]!]: expect.stringMatching(/^executed/),
      [ids[2]!]: expect.stringMatching(/^executed/),
      nobody: expect.stringMatching(/^refused: the journal has no success/),
    });
    expect((await shop.replay({ ids: ["twice~vouch-replay-1"] })).outcomes).toEqual({ executed: 1 });
    expect(textsOf(await shop.replay({ ids: ["twice"] }))["twice"]).toEndWith("~vouch-replay-2");
    expect((await shop.replay({ ids: ["twice~vouch-replay-2"] })).outcomes).toEqual({ checked: 1 });
    expect(shop.payments.map(({ partition }) => partition).sort((a, b) => a - b)).toEqual([0, 1, 2]);
  });
});

test.each([
  ["inside", 4_000_000],
  ["outside", 100],
])("%s the dedup window, a task that has waited or was rerun gets the payload that succeeded", (_, remember) => {
  inShop({ config: { remember } }, async (shop) => {
    const snoozes = new Set(["snoozed"]);
    shop.before = ({ id, payload }) => {
      if (snoozes.delete(id)) throw new Snooze(60_000);
      if (!shop.isBroken || payload === 999) throw id === "closed" ? new OutcomeUnknown("") : new FailedForGood("no");
    };
    shop.cannotTell = true;
    await shop.send(["corrected", "stays dead"], { payload: 999 });
    await shop.send(["rerun", "closed", "snoozed"]);
    await shop.send(["corrected", "moved up"], { delayMs: 3_600_000 });
    await Bun.sleep(20_000);
    shop.cannotTell = false;
    const period = await shop.badDeploy(async () => {
      await shop.act({ action: "rerun", ids: ["rerun"] });
      await shop.act({ action: "close", ids: ["closed"], happened: true });
      await shop.act({ action: "reschedule", ids: ["corrected", "moved up"], runAt: "now" });
      await Bun.sleep(40_000);
    });
    await shop.forget();
    shop.before = () => {};
    expect((await shop.replay({ ids: ["snoozed"] })).outcomes).toEqual({ executed: 1 });
    expect((await shop.replay(period)).outcomes).toEqual({ executed: 3, checked: 1 });
    expect((await shop.replay({ ids: ["closed"] })).outcomes).toEqual({ executed: 1 });
    expect(shop.paid).toEqual(["closed", "corrected", "moved up", "rerun", "snoozed"]);
    expect(shop.payments.map(({ payload }) => payload)).toEqual([100, 100, 100, 100, 100]);
  });
});

test("a batched handler gets its replays in batches", () => {
  const sizes: number[] = [];
  inShop(
    {
      definition: (shop) => ({
        execute: batched<number>(
          (tasks) => {
            if (shop.isBroken) return;
            sizes.push(tasks.length);
            shop.payments.push(...tasks);
          },
          { size: 10, waitMs: 200 },
        ),
      }),
    },
    async (shop) => {
      const period = await shop.badDeploy(() => shop.send(idsOf("row", 40)));
      expect((await shop.replay(period)).outcomes).toEqual({ executed: 40 });
      expect([shop.paid, Math.max(...sizes) > 1]).toEqual([idsOf("row", 40).sort(), true]);
    },
  );
});

test("two operators replay the tasks of ordered keys on three nodes: each runs once, in order, and both succeed", () => {
  inShop({ nodes: 3, definition: () => ORDERED }, async (shop) => {
    const period = await shop.badDeploy(async () => {
      for (const key of ["ann", "bob"]) await shop.send(idsOf(key, 20), { key });
    });
    shop.before = () => Bun.sleep(Math.random() * 50);
    const both = await Promise.all([shop.replay(period), shop.replay({ ...period, rate: 30 })]);
    expect(both.map(({ outcomes: { executed = 0, checked = 0 } }) => executed + checked)).toEqual([40, 40]);
    for (const key of ["ann", "bob"])
      expect(shop.payments.map(({ id }) => id).filter((id) => id.startsWith(key))).toEqual(idsOf(key, 20));
  });
});

test("without a check, a replay needs the operator's word, and runs although an older task is unfinished", () => {
  inShop({ definition: () => ({ check: undefined, handlerTimeoutMs: 600_000 }) }, async (shop) => {
    shop.before = ({ id }) => id === "slow" && Bun.sleep(300_000);
    const period = await shop.badDeploy(() => shop.send(["slow", ...idsOf("pay", 10)], { key: "one partition" }));
    expect(await shop.replay(period).catch(String)).toContain("no check");
    expect((await shop.replay({ ...period, didNotHappen: true })).outcomes).toEqual({ executed: 10 });
    expect(shop.paid).toEqual(idsOf("pay", 10));
  });
});

test("a task whose record is gone is named, also by the dry run", () => {
  inShop({}, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(idsOf("pay", 8)));
    shop.cell.kafka.raiseLogStart(0, 1);
    const gone = expect.stringMatching(/^refused: its record is gone/);
    const dry = await shop.replay({ ...period, dryRun: true });
    expect([dry.outcomes, textsOf(dry)["pay-0"], shop.paid]).toEqual([{ pending: 7, refused: 1 }, gone, []]);
    expect(dry.text).toContain("8 tasks found");
    const real = await shop.replay(period);
    expect([real.outcomes, textsOf(real)["pay-0"]]).toEqual([{ executed: 7, refused: 1 }, gone]);
  });
});

test("a period that begins before what the retention has left of the journal is refused", () => {
  inShop({}, async (shop) => {
    const period = await shop.badDeploy(async () => {
      await shop.send(["old"]);
      const journal = shop.cell.kafka.brokers.topics.partition(JOURNAL, 0)!;
      const { end } = journal;
      await shop.send(["new"]);
      journal.raiseStart(end);
    });
    const text = await shop.replay(period).then(() => "", String);
    expect(shop.paid).toEqual([]);
    const since = /expected a time from (\S+) on, where the journal begins/.exec(text)![1]!;
    expect((await shop.replay({ ...period, since })).state).toBe("done");
  });
});

test("tasks whose rows expire after the command has counted them are not passed over in silence", () => {
  inShop({}, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(idsOf("pay", 3)));
    const journal = shop.cell.kafka.brokers.topics.partition(JOURNAL, 0)!;
    using spy = spyOn(Successes.prototype, "inPeriod").mockImplementation(async function* (searched) {
      spy.mockRestore();
      yield* this.inPeriod(searched);
      journal.raiseStart(journal.end);
    });
    expect(await shop.replay(period)).toMatchObject({ total: 3, outcomes: { refused: 3 } });
  });
});

test("the check is not asked before a late effect of the first run has had its time", () => {
  inShop({ definition: () => ({ effectSettleMs: 60_000 }) }, async (shop) => {
    shop.before = (task) => shop.isBroken && setTimeout(() => shop.payments.push(task), 50_000);
    await shop.badDeploy(() => shop.send(["slow to show"]));
    expect((await shop.replay({ ids: ["slow to show"] })).outcomes).toEqual({ checked: 1 });
  });
});

test("a producer that uses the id or the header of a replay takes no task's place", () => {
  inShop({}, async (shop) => {
    await shop.badDeploy(() => shop.send(["a"]));
    const forged = JSON.stringify({ id: "a", offset: 0 });
    shop.cell.append(0, { key: null, value: "1", headers: { "task-id": "a~vouch-replay-1", "vouch-replay": forged } });
    await shop.send([]);
    expect(shop.paid).toEqual(["a~vouch-replay-1"]);
    expect(textsOf(await shop.replay({ ids: ["a"] }))["a"]).toStartWith("refused: another task has the id");
  });
});
