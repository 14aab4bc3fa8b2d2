/** J16: what holds after a forced cancel or a rerun that was taken back, and whether the answers' advice works. */
import { beforeAll, describe, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../../src/sdk/client/client.ts";
import { hashedTaskId } from "../../../../src/tasks/records/task-id.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import {
  fail,
  force,
  idsOf,
  NO_CHECK,
  repair,
  restartWithHashedIds,
  run,
  say,
  send,
  stateOf,
  TEN,
  withBank,
} from "./bank.ts";
import { DAY_MS } from "./incident.ts";
import { vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

const THIRTY = idsOf("pay", 30);
const WEEKLY = { retry: { delaysMs: [7 * DAY_MS] } };

describe("ten dead tasks that a slow rerun has not reached are stopped by force", () => {
  const uuids = THIRTY.map((_, i) => `ff000000-0000-4000-8000-${String(i).padStart(12, "0")}`);
  const binary = { taskId: ({ key }: { key: Buffer }) => Buffer.from(key.toString().replaceAll("-", ""), "hex") };

  firstInGate([
    ["with hashed ids", { hashes: "always" }],
    ["with dead letters from before the ids were hashed", { hashes: "later" }],
    ["with such dead letters, named by their hashes", { hashes: "later", name: hashedTaskId }],
    ["with binary ids", { isBinary: true }],
    ["with binary ids that are hashed", { hashes: "always", isBinary: true }],
  ] as [string, { hashes?: string; isBinary?: boolean; name?: (id: string) => string }][])(
    "%s",
    (_, { hashes, isBinary, name = (id: string) => id }) => {
      withBank(isBinary ? binary : {}, (cell, bank) => {
        const ids = isBinary ? uuids : THIRTY;
        if (hashes === "always") restartWithHashedIds(cell);
        fail(cell, bank, ids);
        if (hashes === "later") restartWithHashedIds(cell);
        const rerun = act(cell, "a", { action: "rerun", all: true, rate: 1 });
        cell.advance(1_000);
        expect(force(cell, ids.slice(-10).map(name)).outcomes).toEqual({ "too-late": 10 });
        expect(rerun().outcomes).toEqual({ executed: 20, stale: 10 });
        expect(bank.paid.size).toBe(20);
      });
    },
  );
});

test("reruns of dead letters from before the ids were hashed are taken back while they wait for a retry", () => {
  withBank(WEEKLY, (cell, bank) => {
    fail(cell, bank, TEN);
    restartWithHashedIds(cell);
    bank.error = new NothingHappened("busy");
    expect(run(cell, { action: "rerun", all: true }).outcomes).toEqual({ delayed: 10 });
    expect(force(cell, TEN).outcomes).toEqual({ cancelled: 10 });
    expect(repair(cell, bank, 5_000)).toEqual([]);
  });
});

test("a forced cancel of a dead task says that a later rerun runs it, and that a close prevents this", () => {
  withBank({}, (cell, bank) => {
    fail(cell, bank, ["closed", "open"]);
    for (const id of ["closed", "open"])
      expect(say(cell, "cancel", TOPIC, id, "--force")).toMatch(
        /a later `vouch rerun` does run it.*`vouch close`.*--close-dead/,
      );
    say(cell, "close", TOPIC, "closed", "--did-not-happen");
    run(cell, { action: "rerun", all: true });
    expect([...bank.paid]).toEqual(["open"]);
  });
});

test.each([
  ["now", 0],
  ["yesterday", -DAY_MS],
  ["now by a clock that is ahead", 1_000],
])("ten stopped retries in doubt end when a client reschedules them to %s", (_, aheadMs) => {
  withBank({ ...WEEKLY, hasHttp: true }, (cell, bank) => {
    bank.isCheckDown = true;
    send(cell, TEN);
    force(cell, TEN);
    bank.isCheckDown = false;
    const reschedule = (ms: number): string[] =>
      runApplication(cell, () => {
        const client = createClient({ node: nodeUrls(cell) });
        return Promise.all(TEN.map((id) => client.reschedule(TOPIC, id, Date.now() + ms)));
      }).map(({ outcome }) => outcome);
    expect(reschedule(60_000)).toEqual(TEN.map(() => "too-late"));
    expect(reschedule(aheadMs)).toEqual(TEN.map(() => "rescheduled"));
    expect([repair(cell, bank, 5_000), stateOf(cell, "pay-9")]).toEqual([[], "cancelled"]);
  });
});

test("a reschedule of a stopped task that waits in its topic for its check does not say that it may run again", () => {
  withBank({ order: "key" }, (cell, bank) => {
    bank.isCheckDown = true;
    send(cell, ["pay"]);
    force(cell, ["pay"]);
    expect(say(cell, "reschedule", TOPIC, "pay", "--now")).toContain("it is stopped, and gets no further attempt");
  });
});

describe("reruns of thirty parked tasks", () => {
  const RERUN = { action: "rerun", all: true, didNotHappen: true } as const;

  test("that wait in a pause are taken back, by id and in bulk", () => {
    withBank(NO_CHECK, (cell, bank) => {
      send(cell, [...THIRTY, "single"]);
      run(cell, { action: "pause", why: "a mistake" });
      run(cell, RERUN);
      expect(force(cell, ["single"])).toMatchObject({ outcomes: { "too-late": 1 }, text: "1 taken back" });
      expect(vouch(cell, "cancel", TOPIC, "--reruns")).toEqual({ code: 0, text: "30 taken back\n" });
      expect([repair(cell, bank, 5_000), stateOf(cell, "pay-0")]).toEqual([[], "parked"]);
    });
  });

  test("that have begun, and end in doubt, are too late", () => {
    withBank(NO_CHECK, (cell, bank) => {
      send(cell, THIRTY);
      bank.callMs = 4_000;
      act(cell, "a", RERUN);
      cell.until(() => bank.starts.length > 30, 10_000);
      run(cell, { action: "pause", why: "a mistake" });
      const { outcomes } = run(cell, { action: "cancel-waiting", reruns: "only" });
      expect(outcomes["too-late"]).toBe(bank.starts.length - 30);
    });
  });

  test("end their command without the advice to repeat it", () => {
    withBank(NO_CHECK, (cell, bank) => {
      send(cell, THIRTY);
      bank.error = null;
      let isTakenBack = false;
      const takeBackAfterSeven = (): boolean => {
        if (bank.paid.size === 7 && !isTakenBack) act(cell, "a", { action: "cancel-waiting", reruns: "only" });
        isTakenBack ||= bank.paid.size === 7;
        return false;
      };
      const until = cell.until.bind(cell);
      cell.until = (isDone, ms) => until(() => takeBackAfterSeven() || isDone(), ms);
      const text = say(cell, "rerun", TOPIC, "--all", "--did-not-happen", "--rate", "1");
      expect(text).toMatch(/has taken this rerun back; 7 of 30 were sent.*a repeat would run the tasks/);
      expect(text).not.toContain("safe to repeat");
    });
  });

  test("end their command without that advice also if the pause comes first", () => {
    withBank(NO_CHECK, (cell, bank) => {
      send(cell, THIRTY);
      bank.error = null;
      const rerun = act(cell, "a", { ...RERUN, rate: 1 });
      cell.until(() => bank.paid.size === 7, 20_000);
      run(cell, { action: "pause", why: "a mistake" });
      expect(rerun().text).toMatch(/is paused: resume it first; .*also any that were taken back$/);
    });
  });
});

test("250 forced cancels with long reasons all stop their tasks in doubt [long]", () => {
  withBank(WEEKLY, (cell, bank) => {
    const ids = idsOf("pay", 250);
    bank.isCheckDown = true;
    send(cell, ids);
    cell.advance(60_000);
    run(cell, { action: "pause", why: "an outage" });
    const cancel = (id: string) => {
      const request = { action: "cancel", ids: [id], force: true, why: id.padEnd(1_000, ".") } as const;
      return act(cell, "a", request, 0);
    };
    const answers = [
      ...ids
        .slice(0, 240)
        .map(cancel)
        .map((answer) => answer()),
      ...ids.slice(240).map((id) => cancel(id)()),
    ];
    expect(answers.filter(({ tasks }) => !tasks[0]?.text.includes("no further attempt"))).toEqual([]);
    const starts = bank.starts.length;
    bank.isCheckDown = false;
    run(cell, { action: "resume" });
    expect(say(cell, "reschedule", TOPIC, ...ids, "--now")).toContain(`${ids.length} rescheduled`);
    cell.advance(10_000);
    expect(stateOf(cell, "pay-0")).toBe("cancelled");
    expect(bank.starts).toHaveLength(starts);
  });
});
