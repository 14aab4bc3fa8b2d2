import { expect, test } from "bun:test";
import { Alarms } from "../../src/ops/alarms.ts";
import { FailingTopics } from "../../src/runtime/failing-topics.ts";

test("a topic whose tasks all fail is an alarm with the last error, until a task succeeds", () => {
  const lines: [level: string, message: string, fields: object][] = [];
  const alarms = new Alarms((...line) => void lines.push(line));
  const failing = new FailingTopics(alarms);
  failing.begins("payments", { name: "Error", message: "connect ECONNREFUSED" });
  const [alarm] = alarms.raised.map(({ message }) => message);
  expect(alarm).toStartWith('all tasks of payments fail, the last one with "connect ECONNREFUSED". ');
  failing.isOver("payments");
  expect(alarms.raised).toEqual([]);
  expect(lines).toEqual([
    ["error", alarm!, { alarm: "topic-fails" }],
    ["info", "a task of payments has succeeded again", { alarm: "topic-fails", over: true }],
  ]);
});
