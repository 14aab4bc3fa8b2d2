import { expect, test } from "bun:test";
import type { AlarmCode } from "../../../../src/core/protocol/effects.ts";
import { toPartitionId } from "../../../../src/core/protocol/identity.ts";
import { ALARM_NAMES, type RaisedAlarm } from "../../../../src/admin/api/alarms.ts";
import { cellText } from "../../../../src/admin/text/status-text.ts";
import type { CoreStatus } from "../../../../src/admin/api/core-status.ts";
import { Alarms, type Condition, toConditions } from "../../../../src/node/operations/alarms/alarms.ts";
import { NodeMetrics } from "../../../../src/node/operations/metrics/metrics.ts";
import { CoreAlarms, EVENT_SHOWN_MS } from "../../../../src/node/operations/alarms/core-alarms.ts";
import { coreStatus, nodeStatus, vitals } from "../../../admin/api/node-fixture.ts";

function logged(conditions: () => readonly Condition[]): { alarms: Alarms; lines: unknown[] } {
  const lines: unknown[] = [];
  return { alarms: new Alarms((...line) => void lines.push(line), conditions), lines };
}

test("every alarm is a series from the start, and is 1 until its last cause is gone", async () => {
  let conditions: Condition[] = [];
  const ofJournal: RaisedAlarm[] = [];
  const alarms = new Alarms(
    () => undefined,
    () => conditions,
    () => ofJournal,
  );
  const metrics = new NodeMetrics({ ...vitals(), alarms });
  const series = async (value: number): Promise<unknown[]> =>
    [...metrics.scrape(null).matchAll(new RegExp(`^vouch_alarm{alarm="(.+)"} ${value}$`, "gm"))].map(
      (match) => match[1],
    );
  expect(await series(0)).toEqual([...ALARM_NAMES]);
  ofJournal.push({ alarm: "journal", subject: "", message: "the journal takes no rows" });
  for (const subject of ["mails", "orders"])
    conditions.push({ alarm: "topic-fails", subject, message: "fails", over: () => "works" });
  expect(await series(1)).toEqual(["journal", "topic-fails"]);
  ofJournal.pop();
  conditions.pop();
  expect(await series(1)).toEqual(["topic-fails"]);
  conditions = [];
  expect(await series(0)).toEqual([...ALARM_NAMES]);
});

test("an alarm whose message changes is logged once when it begins, and once when it ends", () => {
  const messages = new Map<string, string>();
  const { alarms, lines } = logged(() => toConditions("no-handler", messages, (topic) => `${topic} is fine`));
  for (const message of ["1 record", "2 records"]) {
    messages.set("mails", message);
    alarms.logChanges();
  }
  expect(alarms.raised).toEqual([{ alarm: "no-handler", subject: "mails", message: "2 records" }]);
  messages.clear();
  for (let times = 0; times < 2; times++) alarms.logChanges();
  expect(lines).toEqual([
    ["error", "1 record", { alarm: "no-handler" }],
    ["info", "mails is fine", { alarm: "no-handler", over: true }],
  ]);
});

test("each new alarm of the core is logged once, with its partition", () => {
  const ofCore = new CoreAlarms();
  const { alarms, lines } = logged(() => [...ofCore.conditions]);
  for (const message of ["first", "second"]) {
    ofCore.note({ type: "alarm", code: "foreign-commit", partitionId: toPartitionId(0, 2), message }, "payments/2", 0);
    for (let times = 0; times < 2; times++) alarms.logChanges();
  }
  const fields = { alarm: "foreign-commit", partition: "payments/2" };
  expect(lines).toEqual([
    ["error", "first", fields],
    ["error", "second", fields],
  ]);
});

const healthy = coreStatus();
const stopped = coreStatus({ partitions: [{ ...healthy.partitions[0]!, stopped: "the log was cut" }] });
const lacking = coreStatus({ leaderStatus: { ...healthy.leaderStatus!, lacksRows: true } });

test.each<[AlarmCode, string, CoreStatus, number]>([
  ["truncated", "its partition is stopped", stopped, 2 * EVENT_SHOWN_MS],
  ["journal", "the leader lacks rows", lacking, 2 * EVENT_SHOWN_MS],
  ["journal", "the node's own commits wait for lost rows", coreStatus({ lacksRows: true }), 2 * EVENT_SHOWN_MS],
  ["foreign-commit", "it is less than ten minutes old", healthy, EVENT_SHOWN_MS - 1],
])("the core's alarm %s is raised while %s", (code, _, status, lastsMs) => {
  const ofCore = new CoreAlarms();
  const { alarms } = logged(() => [...ofCore.conditions]);
  ofCore.note({ type: "alarm", code, partitionId: toPartitionId(0, 2), message: "why" }, "payments/2", 0);
  ofCore.poll(() => status, lastsMs);
  expect(alarms.raised).toEqual([{ alarm: code, subject: "payments/2", message: "why" }]);
  ofCore.poll(() => healthy, lastsMs + 1);
  expect(alarms.raised).toEqual([]);
});

test("status shows a stopped partition once, and ten alarms of one name", () => {
  const raised: RaisedAlarm[] = [];
  raised.push({ alarm: "truncated", subject: "payments/2", message: "payments/2 stopped: the log was cut" });
  for (let at = 0; at < 12; at++) raised.push({ alarm: "offsets-lost", subject: `payments/${at}`, message: "gone" });
  const status = nodeStatus({ raised, core: stopped });
  const text = cellText({ leader: null, members: [{ nodeId: "n1", url: "", status, error: "" }] });
  expect(text.match(/the log was cut/g)).toHaveLength(1);
  expect(text.match(/n1: gone/g)).toHaveLength(10);
  expect(text).toContain("n1: and 2 more alarms offsets-lost");
});

test("out-of-range is raised for ten minutes if its partition goes on behind the deleted offsets", () => {
  const ofCore = new CoreAlarms();
  const partitionId = toPartitionId(0, 2);
  ofCore.note({ type: "alarm", code: "out-of-range", partitionId, message: "why", isEvent: true }, "payments/2", 0);
  ofCore.poll(() => healthy, EVENT_SHOWN_MS - 1);
  expect([...ofCore.conditions]).toHaveLength(1);
  ofCore.poll(() => healthy, EVENT_SHOWN_MS);
  expect([...ofCore.conditions]).toEqual([]);
});
