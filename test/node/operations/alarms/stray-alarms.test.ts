import { expect, test } from "bun:test";
import { wrap } from "../../../../src/admin/text/layout.ts";
import type { JournalStray } from "../../../../src/core/protocol/runs.ts";
import { Alarms } from "../../../../src/node/operations/alarms/alarms.ts";
import { EVENT_SHOWN_MS } from "../../../../src/node/operations/alarms/core-alarms.ts";
import { strayConditions } from "../../../../src/node/operations/alarms/stray-alarms.ts";
import { TEXT_LENGTH_MAX } from "../../../../src/util/log.ts";

const AT_MS = Date.parse("2027-01-31T14:00:05Z");
const UNTRACED = { node: "n1", atMs: AT_MS, error: "Error: 402" };

function messageFor(count: number, hasCheck: boolean, isFailureCall = false): string {
  const strays = Array.from({ length: count }, (_, n): JournalStray => ({
    ...UNTRACED,
    run: {
      task: ["payments", 0, n],
      taskId: `order-${n}`,
      attempt: 1,
      beganAtMs: AT_MS + n,
      hasSucceeded: true,
      hasCheck,
      isFailureCall,
    },
  }));
  return strayConditions(strays, () => false, AT_MS)[0]!.message;
}

test("many tasks with a check are replayed by their period", () => {
  expect(messageFor(1_000, true)).toEndWith("`vouch replay payments --since 2027-01-31T14:00:00.000Z --until now`");
});

test("tasks without a check are replayed only by id, and those that do not fit into a log line are counted", () => {
  const message = messageFor(1_000, false);
  const named = message.match(/order-\d+/g)!.length;
  expect(message).toContain(`The logs name ${1_000 - named} more`);
  expect(message).toEndWith(`order-${named - 1} --did-not-happen\``);
  expect(message.length).toBeLessThan(TEXT_LENGTH_MAX);
});

test("calls of onFailed get no command", () => {
  expect(messageFor(2, false, true)).toEndWith("cannot be replayed. They begin with order-0, order-1");
});

test("a terminal gets the command on one line", () => {
  expect(wrap(messageFor(100, false))).toMatch(/`vouch replay payments order-0 .* order-99 --did-not-happen`/);
});

test("a rejection of no known task raises the alarm, and offers no replay", () => {
  const [{ subject, message }] = strayConditions([UNTRACED], () => false, AT_MS) as [
    ReturnType<typeof strayConditions>[number],
  ];
  expect(subject).toBe("");
  expect(message).toMatch(/^nobody awaited 1 rejected promise of unknown tasks.*402"$/);
});

test("an error each second is logged as an alarm at once, and then every five minutes with the new count", () => {
  const strays: JournalStray[] = [];
  const lines: string[] = [];
  let nowMs = AT_MS;
  const alarms = new Alarms(
    (_, message) => void lines.push(message),
    () => strayConditions(strays, () => false, nowMs),
  );
  for (; nowMs < AT_MS + EVENT_SHOWN_MS; nowMs += 1_000) {
    if (strays.length < 100) strays.push({ ...UNTRACED, atMs: nowMs });
    alarms.logChanges();
  }
  expect(lines.map((line) => /\d+/.exec(line)![0])).toEqual(["1", "100", "100"]);
});
