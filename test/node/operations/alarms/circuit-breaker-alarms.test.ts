import { expect, test } from "bun:test";
import { Alarms } from "../../../../src/node/operations/alarms/alarms.ts";
import { CircuitBreakerAlarms } from "../../../../src/node/operations/alarms/circuit-breaker-alarms.ts";

test("a topic whose tasks all fail is an alarm with the last error, until a task succeeds", () => {
  const lines: [level: string, message: string, fields: object][] = [];
  const alarms = new Alarms(
    (...line) => void lines.push(line),
    () => failing.conditions,
  );
  const failing = new CircuitBreakerAlarms();
  failing.begin("payments", { name: "Error", message: "connect ECONNREFUSED" });
  alarms.logChanges();
  const [alarm] = failing.conditions.map(({ message }) => message);
  expect(alarm).toStartWith('all tasks of payments fail, the last one with "connect ECONNREFUSED". ');
  failing.end("payments");
  alarms.logChanges();
  expect(failing.conditions).toEqual([]);
  expect(lines).toEqual([
    ["error", alarm!, { alarm: "topic-fails" }],
    ["info", "a task of payments has succeeded again", { alarm: "topic-fails", over: true }],
  ]);
});

test("the alarm is raised only while the node has a partition", () => {
  const failing = new CircuitBreakerAlarms();
  const raisedWith = (...owned: string[]): string[] => {
    failing.poll(() => new Set(owned));
    return failing.conditions.map(({ subject }) => subject);
  };
  failing.begin("payments", null);
  failing.begin("mails", null);
  expect(raisedWith("mails")).toEqual(["mails"]);
  expect(raisedWith("payments")).toEqual(["payments"]);
});

test("the alarm has two sentences, and says so if failures with an unknown outcome end their tasks", () => {
  const failing = new CircuitBreakerAlarms();
  failing.begin("checked", null);
  failing.begin("unchecked", null, "park");
  expect(failing.conditions.map(({ message }) => message)).toEqual([
    "all tasks of checked fail. This node slows the topic until one succeeds",
    "all tasks of unchecked fail. This node slows the topic until one succeeds, and parks each task that may have had an effect",
  ]);
});
