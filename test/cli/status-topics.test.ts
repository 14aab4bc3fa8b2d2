import { expect, test } from "bun:test";
import type { OutgoingRecord } from "../../src/backends/task-log/task-log.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../support/embedded-cell.ts";
import { waitUntil } from "../support/servers/processes.ts";
import { runHere } from "./run-here.ts";

function task(value: string, headers: Record<string, string> = {}): OutgoingRecord {
  return { key: null, value: Buffer.from(value), headers };
}

test("status shows each topic's tasks and only with --details the epoch and the 24 partitions", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("imports", [], 6);
  await cell.produce("mails", [task("{"), task("{")], 6);
  await cell.produce("orders", [], 6);
  await cell.produce("reminders", [task("{}", { "run-at": String(Date.now() + 86_400_000) })], 6);
  const tasks = tasksOf({}, { topic: "imports" }, { topic: "mails" }, { topic: "reminders" });
  const node = await cell.start(tasks, { httpListen: LOCAL });
  const whom = ["--node", `http://${node.httpAddress}`, "--timeout-ms", "30000"];
  expect(await runHere(["pause", "imports", "--why", "a test", ...whom])).toMatchObject({ code: 0 });
  await cell.produce("imports", [task("{}"), task("{}"), task("{}")], 6);
  const isCounted = (): boolean => {
    const { openLetters, delayedTasks, topicStatus, retrying } = node.status()!;
    if (retrying.filter(({ count }) => count === 0).length < 4) return false;
    const counts = [Object.keys(openLetters).length, openLetters["mails"]?.dead, delayedTasks?.["reminders"]];
    return Bun.deepEquals([...counts, ...topicStatus.map(({ backlog }) => backlog)], [4, 2, 1, 3, 0, 0, 0]);
  };
  await waitUntil("the counts", isCounted, 60_000);

  const { out } = await runHere(["status", ...whom]);
  expect(out.split("\n\n")[1]!.trimEnd().split("\n")).toEqual([
    "topic      left  running  retrying  delayed  dead  parked  state",
    "imports       3        0         0        0     0       0  paused",
    "mails         0        0         0        0     2       0",
    "orders        0        0         0        0     0       0",
    "reminders     0        0         0        1     0       0",
  ]);
  expect(out).toStartWith(`imports is paused by `);
  expect(out).toContain(`\n  To go on: vouch resume imports ${whom.join(" ")}\n`);
  expect(out.match(/a test/g)).toHaveLength(1);
  expect(out).not.toMatch(/epoch|^\w+\/\d/m);
  const details = (await runHere(["status", "--details", ...whom])).out;
  expect(details).toContain("epoch");
  expect(details.match(/^\w+\/\d/gm)).toHaveLength(24);
});
