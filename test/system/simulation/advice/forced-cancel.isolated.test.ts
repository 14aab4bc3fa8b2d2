/** J16: after `cancel --force`, `--delayed` and `--reruns`, no further attempt starts. */
import { beforeAll, describe, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { NothingHappened, OutcomeUnknown } from "../../../../src/tasks/errors/outcome-errors.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import { readLetters } from "../receivers/default-cell.ts";
import { fail, force, idsOf, NO_CHECK, repair, run, say, send, stateOf, TEN, withBank } from "./bank.ts";
import { DAY_MS } from "./incident.ts";
import { createClient } from "../../../../src/sdk/client/client.ts";
import { nodeUrls, runApplication } from "../http.ts";

beforeAll(loadKeyHash);

describe("ten retries in doubt", () => {
  const cases = [
    ["in a pause", {}, ["checked", "cancelled"]],
    ["while the check is down", {}, ["checked", "cancelled"]],
    ['without a check under "execute"', { ...NO_CHECK, onUnknown: "execute" }, ["parked", "parked"]],
    ["of a batch", { batch: {} }, ["checked", "cancelled"]],
    ["with an order", { order: "key" }, ["checked", "cancelled"]],
    ["with limits per key", { limits: { perKey: { concurrency: 1 } } }, ["checked", "cancelled"]],
  ] as const;

  firstInGate(cases)("%s are stopped by force, and their neighbour runs", (name, options, ends) => {
    withBank(options, (cell, bank) => {
      bank.isCheckDown = name !== "in a pause";
      send(cell, [...TEN, "neighbour"]);
      bank.paid.add("pay-0");
      if (name === "in a pause") run(cell, { action: "pause", why: "an outage" });
      if (name !== "with an order") {
        const { tasks } = run(cell, { action: "cancel", ids: ["neighbour"] });
        expect(tasks).toMatchObject([{ outcome: "too-late", text: expect.stringContaining("--force") }]);
      }
      const stopped = { outcome: "too-late", text: expect.stringContaining("gets no further attempt") } as const;
      expect(force(cell, TEN).tasks).toEqual(TEN.map((id) => ({ id, ...stopped })));
      const state = name === "with an order" ? "in-doubt" : "delayed";
      const listStopped = () => say(cell, "list", TOPIC, "--state", state, "--json").match(/stopped by/g);
      // Each time its check is due again, a delayed task is listed as in doubt for a moment.
      for (let tries = 0; tries < 10 && listStopped()?.length !== 10; tries++) cell.advance(500);
      expect(listStopped()).toHaveLength(10);
      expect(say(cell, "task", "pay-1")).toContain("stopped by");
      expect(say(cell, "task", "pay-1")).not.toContain("attempt 2");
      expect(say(cell, "list", TOPIC, "--key", "pay-1", "--json")).toContain("stopped by");
      expect(repair(cell, bank)).toEqual(["neighbour"]);
      expect(["pay-0", "pay-1"].map((id) => stateOf(cell, id))).toEqual([...ends]);
    });
  });
});

test("force cancels what had no effect, its dry run changes nothing, and an id can be sent again", () => {
  withBank({}, (cell, bank) => {
    send(cell, ["in-doubt", "previewed"]);
    cell.produce(0, "delayed", 1, { delayMs: DAY_MS });
    Object.assign(bank, { error: new NothingHappened("busy"), callMs: 2_000 });
    cell.produce(1, "running", 1);
    cell.advance(500);
    const preview = say(cell, "cancel", TOPIC, "previewed", "--force", "--dry-run");
    expect(preview).toContain("1 would be too late, or cancelled if the check finds no effect");
    expect(preview).toContain("previewed: it would get no further attempt, but may have had its effect");
    expect(force(cell, ["in-doubt", "delayed", "running", "unknown"]).outcomes).toEqual({
      cancelled: 3,
      "not-open": 1,
    });
    cell.produce(0, "in-doubt", 1, { delayMs: 5_000 });
    expect(repair(cell, bank)).toEqual(["in-doubt", "previewed"]);
  });
});

test("while an effect may still arrive, `task` advises no decision, and a client's repeated cancel is no duplicate", () => {
  withBank({ hasHttp: true, effectSettleMs: 30_000, retry: { delaysMs: [DAY_MS] } }, (cell) => {
    send(cell, ["stopped", "other"]);
    expect(say(cell, "task", "other")).toMatch(/may still arrive until \S+ \S+ UTC stop it:/);
    const client = () => createClient({ node: nodeUrls(cell), timeoutMs: 15_000 });
    runApplication(cell, () => client().cancel(TOPIC, "stopped", { force: true }));
    const text = say(cell, "task", "stopped");
    expect(text).toMatch(/^stopped: stopped, with no further attempt.* a repeated cancel at a/);
    expect(text).not.toMatch(/duplicate|--now|vouch cancel|attempt 2/);
    cell.advance(20_000);
    expect(say(cell, "task", "other")).toContain("decide now: vouch reschedule tasks other --now");
  });
});

test("[long] a client stops 1,000 retries within its default time, although their check hangs", () => {
  withBank(
    { hasHttp: true, retry: { delaysMs: [50_000] }, check: () => Bun.sleep(25_000).then(() => "unknown") },
    (cell) => {
      const ids = idsOf("pay", 1_000);
      send(cell, ids);
      cell.advance(25_000);
      const answers = runApplication(cell, () => {
        const client = createClient({ node: nodeUrls(cell) });
        return Promise.all(ids.map((id) => client.cancel(TOPIC, id, { force: true })));
      });
      expect(answers.filter(({ text }) => !text.includes("gets no further attempt"))).toEqual([]);
    },
  );
});

test("a task that waits for its batch to fill is left out of the call", () => {
  withBank({ batch: { waitMs: 20_000 } }, (cell, bank) => {
    send(cell, ["first", "pay", "last"]);
    expect(force(cell, ["pay"]).outcomes).toEqual({ "too-late": 1 });
    expect([repair(cell, bank, 20_000).toSorted(), stateOf(cell, "pay")]).toEqual([["first", "last"], "cancelled"]);
  });
});

test("a scheduled run in doubt is named by --waiting, and stopped by force", () => {
  withBank({}, (cell, bank) => {
    cell.drain("a");
    cell.until(() => !cell.isAlive("a"), 60_000);
    cell.schedules.set("a", { yearly: { cron: "0 0 1 7 *", payload: 1 } });
    cell.start("a");
    cell.advance(15_000);
    bank.isCheckDown = true;
    const { id } = run(cell, { action: "trigger", schedule: "yearly" }).tasks[0]!;
    cell.advance(6_000);
    expect(say(cell, "cancel", TOPIC, "--waiting")).toContain("1 scheduled run is left");
    expect(force(cell, [id]).outcomes).toEqual({ "too-late": 1 });
    expect([repair(cell, bank), stateOf(cell, id)]).toEqual([[], "cancelled"]);
  });
});

test("a payment that has lost its answer waits a week, and a cancel says that it has happened", () => {
  withBank({ retry: { delaysMs: [7 * DAY_MS] } }, (cell, bank) => {
    bank.isCheckDown = true;
    send(cell, ["pay"]);
    bank.paid.add("pay");
    bank.isCheckDown = false;
    for (const flags of [[], ["--force"]])
      expect(say(cell, "cancel", TOPIC, "pay", ...flags)).toMatch(/its effect has happened.*1 too late/);
    say(cell, "reschedule", TOPIC, "pay", "--now");
    expect([repair(cell, bank, 5_000), stateOf(cell, "pay")]).toEqual([[], "checked"]);
  });
});

test.each([
  ["30", 30],
  ["[long] 3,000", 3_000],
])("%s reminders of one key are spared by --waiting, and taken by --delayed", (_, count) => {
  withBank({}, (cell, bank) => {
    for (const id of idsOf("reminder", count)) cell.produce(0, id, 1, { key: "acme", delayMs: 60_000 });
    cell.produce(0, "other", 1, { key: "other", delayMs: 60_000 });
    cell.advance(5_000);
    const cancel = (...flags: string[]): string => say(cell, "cancel", TOPIC, "--waiting", "--key", "acme", ...flags);
    const all = count.toLocaleString("en");
    expect(cancel()).toMatch(new RegExp(`${all} delayed tasks are left.*--delayed`));
    expect(cancel("--delayed", "--dry-run")).toContain(`${all} would be cancelled`);
    expect(cancel("--delayed")).toBe(`${all} cancelled `);
    cell.produce(0, "new", 1, { key: "acme", delayMs: 5_000 });
    expect(repair(cell, bank, 60_000)).toEqual(["new", "other"]);
  });
});

describe("a mistaken rerun", () => {
  const ALL = idsOf("pay", 54);

  firstInGate([
    ["with a check", { onFailed: () => undefined }],
    ["without a check", NO_CHECK],
    ["with an order", { order: "key" }],
    ["in batches, with limits per key", { batch: {}, limits: { perKey: { concurrency: 1 } } }],
  ])("of 54 tasks behind a rate limit is taken back by id and in bulk, %s", (_, options) => {
    withBank(options, (cell, bank) => {
      fail(cell, bank, ALL);
      const [letter] = readLetters(cell, "dead");
      run(cell, { action: "limit", perSecond: 0.01 });
      cell.advance(3_000);
      act(cell, "a", { action: "rerun", all: true });
      cell.advance(4_000);
      const [one, ...rest] = ALL.filter((id) => !bank.paid.has(id));
      expect(rest.length).toBeGreaterThan(50);
      expect(say(cell, "cancel", TOPIC, one!)).toMatch(/--force.*1 too late/);
      expect(force(cell, [one!]).tasks).toMatchObject([
        { outcome: "cancelled", text: expect.stringContaining("dead again") },
      ]);
      expect(say(cell, "cancel", TOPIC, "--waiting")).toMatch(new RegExp(`${rest.length} reruns are left.*--reruns`));
      const preview = say(cell, "cancel", TOPIC, "--reruns", "--dry-run");
      expect(preview).toContain(`${rest.length} would be cancelled`);
      expect(preview.includes("onFailed would be called again")).toBe("onFailed" in options);
      cell.produce(0, "backlog", 1);
      expect(say(cell, "cancel", TOPIC, "--reruns", "--by", "bea")).toBe(`${rest.length} cancelled `);
      const before = bank.starts.length;
      run(cell, { action: "limit", clear: true });
      cell.advance(10_000);
      expect(bank.starts.slice(before)).toEqual(["backlog"]);
      expect(readLetters(cell, "dead").slice(ALL.length)).toEqual([one, ...rest].map(() => letter!));
      expect(say(cell, "task", rest[0]!)).toContain("bea has taken its rerun back");
      expect(run(cell, { action: "rerun", all: true }).outcomes).toEqual({ executed: rest.length + 1 });
    });
  });

  test("with --rate sends nothing that was taken back meanwhile", () => {
    withBank({}, (cell, bank) => {
      fail(cell, bank, TEN);
      const order = run(cell, { action: "rerun", all: true, dryRun: true }).tasks.map(({ id }) => id);
      const rerun = act(cell, "a", { action: "rerun", all: true, rate: 0.2 });
      cell.advance(1_000);
      expect(force(cell, [order[1]!]).outcomes).toEqual({ "too-late": 1 });
      cell.until(() => bank.paid.size === 2, 20_000);
      cell.advance(1_000);
      expect(say(cell, "cancel", TOPIC, "--reruns")).toMatch(/no waiting rerun.*sends no more/);
      expect(rerun()).toMatchObject({
        state: "failed",
        sent: 2,
        text: expect.stringContaining("taken this rerun back"),
      });
      expect([repair(cell, bank, 10_000), [...bank.paid]]).toEqual([[], [order[0]!, order[2]!]]);
    });
  });

  test.each([new NothingHappened("busy"), new OutcomeUnknown("busy")])(
    "that waits a day for its retry is dead again at once (%#)",
    (error) => {
      withBank({ retry: { delaysMs: [DAY_MS] } }, (cell, bank) => {
        fail(cell, bank, TEN);
        bank.error = error;
        expect(run(cell, { action: "rerun", all: true }).outcomes).toEqual({ delayed: 10 });
        expect(force(cell, ["pay-0"]).outcomes).toEqual({ cancelled: 1 });
        expect(say(cell, "cancel", TOPIC, "--reruns", "--key", "pay-1")).toBe("1 cancelled ");
        expect(say(cell, "cancel", TOPIC, "--waiting", "--reruns")).toBe("8 cancelled ");
        expect(repair(cell, bank, 5_000)).toEqual([]);
        expect(run(cell, { action: "rerun", all: true }).outcomes).toEqual({ executed: 10 });
      });
    },
  );

  test("with --did-not-happen is parked again, and is not called cancelled", () => {
    withBank(NO_CHECK, (cell, bank) => {
      send(cell, ["pay"]);
      run(cell, { action: "pause", why: "an outage" });
      run(cell, { action: "rerun", ids: ["pay"], didNotHappen: true });
      expect(force(cell, ["pay"]).outcomes).toEqual({ "too-late": 1 });
      expect([repair(cell, bank, 5_000), stateOf(cell, "pay")]).toEqual([[], "parked"]);
      const [first, second] = readLetters(cell, "parked");
      expect(second).toEqual(first!);
    });
  });

  test("with --did-not-happen stays in doubt although its attempt was refused, so nothing pays it twice", () => {
    withBank(NO_CHECK, (cell, bank) => {
      send(cell, ["pay"]);
      bank.error = new NothingHappened("busy");
      expect(run(cell, { action: "rerun", all: true, didNotHappen: true }).outcomes).toEqual({ delayed: 1 });
      expect(force(cell, ["pay"]).outcomes).toEqual({ "too-late": 1 });
      repair(cell, bank, 3_000);
      expect(run(cell, { action: "rerun", all: true }).outcomes).toEqual({ refused: 1 });
      send(cell, ["pay"]);
      expect([[...bank.paid], stateOf(cell, "pay")]).toEqual([[], "parked"]);
    });
  });

  test("is taken back although the clock of its node is ahead, and the next one runs", () => {
    withBank({ clocksMs: [-2_500, 2_500, 0] }, (cell, bank) => {
      fail(cell, bank, TEN);
      run(cell, { action: "pause", why: "an outage" });
      act(cell, "b", { action: "rerun", all: true })();
      expect(say(cell, "cancel", TOPIC, "--reruns")).toContain("10 cancelled");
      run(cell, { action: "resume" });
      expect(run(cell, { action: "rerun", ids: TEN }).outcomes).toEqual({ executed: 10 });
    });
  });

  test("whose check cannot tell does not start", () => {
    withBank({ check: () => Bun.sleep(2_000).then(() => "unknown") }, (cell, bank) => {
      fail(cell, bank, TEN);
      act(cell, "a", { action: "rerun", all: true });
      cell.advance(1_000);
      expect(force(cell, TEN).outcomes).toEqual({ cancelled: 10 });
      expect(repair(cell, bank, 30_000)).toEqual([]);
    });
  });
});
