/** Lives that chance seldom draws. Each is judged like a drawn one, and must also get a certain answer. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { live } from "./live.ts";
import { judge } from "./oracle.ts";
import type { Life, Setting } from "./plans.ts";

beforeAll(loadKeyHash);

const PLAIN: Setting = { nodes: 1, hasCheck: true, keys: "plain", retries: "quick", incidents: [] };

function expectLife(setting: Partial<Setting>, life: Life, answer: string): void {
  const { facts, log } = live({ ...PLAIN, ...setting }, [life])[0]!;
  expect(judge(facts), log.join("\n")).toEqual([]);
  expect(log.join("\n")).toContain(answer);
}

test("a rerun waits in a pause, and the id is sent again: a cancel says that the rerun will run", () => {
  const life: Life = { steps: ["send", "wait", "rerun", "send", "cancel"], runs: ["fails for good"] };
  expectLife({ incidents: ["calm", "pause"] }, life, "too-late: a rerun of it is stored");
});

test("a rerun has snoozed: a cancel ends it", () => {
  const life: Life = {
    steps: ["send", "wait", "rerun", "wait a moment", "cancel"],
    runs: ["fails for good", "snoozes"],
  };
  expectLife({}, life, "cancelled: it will not run");
});

test("the attempt that a cancel waits for dies: the answer names the id's other record", () => {
  const life: Life = { steps: ["send twice", "wait a moment", "cancel"], runs: ["fails slowly for good", "snoozes"] };
  expectLife({}, life, "another record with this id: it was left alone");
});

test("an id in doubt is cancelled and sent again: a second cancel promises nothing for the new record", () => {
  const life: Life = {
    steps: [
      "check is silent",
      "send",
      "wait a moment",
      "cancel waiting",
      "send for later",
      "wait a moment",
      "postpone",
    ],
    runs: ["gets a 429"],
  };
  expectLife({}, life, "another record with this id: ");
});

test.each<readonly [string, Life["steps"]]>([
  ["comes after a close with happened", ["send", "wait", "wait", "close", "send another payload"]],
  ["was delayed before", ["send another payload for later", "send", "wait", "wait", "check works", "wait", "wait"]],
])("a payment is made and parked, and another payload %s: that is a conflict", (_, steps) => {
  expectLife({}, { steps: ["check cannot tell", ...steps], runs: ["pays and loses the answer"] }, "reason: conflict");
});

test("a payment in doubt is rescheduled, and another payload comes: that is a conflict", () => {
  const life: Life = {
    steps: ["send", "wait", "postpone", "wait a moment", "send another payload"],
    runs: ["is refused", "is refused", "pays and loses the answer"],
  };
  expectLife({ retries: "slow" }, life, "reason: conflict");
});

test("20 ids have two payloads that are due together, and the first is paid and parked: each second is a conflict", () => {
  const life: Life = {
    steps: ["check cannot tell", "send another payload for later", "send for later", "run now", "wait", "wait"],
    runs: ["pays and loses the answer"],
  };
  const payments = live(PLAIN, Array<Life>(20).fill(life));
  expect(payments.flatMap(({ facts }) => judge(facts))).toEqual([]);
});

test("a task in doubt dies, and its repaired payload is delayed and rescheduled: that one runs", () => {
  const life: Life = {
    steps: ["send another payload", "wait", "wait", "wait", "send for later", "postpone", "postpone", "run now"],
    runs: ["gets a 429", "fails for good"],
  };
  expectLife({}, life, '"effect","send":2');
});

test("rows of conflicts push the death of a rerun out of the index: the id is dead, and no longer parked", () => {
  const life: Life = {
    steps: [
      "check cannot tell",
      "send another payload for later",
      "postpone",
      "postpone",
      "run now",
      "wait",
      "wait",
      "send twice",
      "check works",
      "wait",
      "rerun",
      "wait",
      "close",
    ],
    runs: ["loses the request", "fails for good", "fails for good"],
  };
  expectLife({}, life, '"status":"dead"');
});

test("a rerun snoozes and dies, and the close of a conflict evicts the row of that death: the id is still dead", () => {
  const park = ["check cannot tell", "send", "wait", "wait", "wait"] as const;
  const life: Life = {
    steps: [...park, "send another payload", "wait", "check works", "rerun", ...Array(6).fill("wait"), "close"],
    runs: ["loses the request", "snoozes", "snoozes", "fails for good"],
  };
  expectLife({}, life, '"status":"dead","wait":"dead","task":"dead"');
});

test("a replay is stored just after a crash, and has no row yet: a cancel says that it may run", () => {
  const life: Life = { steps: ["send", "wait", "wait", "wait", "send for later", "replay again", "cancel"], runs: [] };
  const setting = { hasCheck: false, keys: "ordered", incidents: ["pause", "kill", "pause"] } as const;
  expectLife(setting, life, "its replay may run");
});
