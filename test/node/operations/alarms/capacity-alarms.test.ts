import { expect, test } from "bun:test";
import { openEmbeddedTaskLog } from "../../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { TopicHandlers } from "../../../../src/node/topics/cell-topics.ts";
import { CapacityAlarms } from "../../../../src/node/operations/alarms/capacity-alarms.ts";
import type { TaskLog } from "../../../../src/backends/task-log/task-log.ts";
import { EmbeddedCell } from "../../../support/embedded-cell.ts";

const ONE = ["a/1"];
const TWO = ["a/1", "b/1"];

function watching(log: Pick<TaskLog, "admin" | "journal">, minInSync = 2) {
  const warnings: string[] = [];
  const shortages = new CapacityAlarms({
    settings: { minInSync, leaseMs: 3_000, dedupEpoch: 0 },
    taskLog: log,
    groupId: "vouch",
    log: (_, message) => void warnings.push(message),
  });
  const look = (nodes: readonly string[], now: number, topics: readonly TopicHandlers[] = []): string[] =>
    shortages.poll(nodes, topics, now).map(({ message }) => message);
  return { shortages, look, warnings };
}

function noBroker(): never {
  throw new Error("no broker answers");
}

const NO_LOG = { admin: noBroker, journal: noBroker };

function unhandled(topic: string): TopicHandlers {
  return { topic, laterTopic: `${topic}.later`, isHandled: false } as TopicHandlers;
}

test("a first node raises the alarm after 30 s alone, and a node that is left alone after 3 s", () => {
  const { look } = watching(NO_LOG);
  expect([0, 29_999].flatMap((now) => look(ONE, now))).toEqual([]);
  expect(look(ONE, 30_000)).toEqual([
    "too few nodes: only 1 runs, and --min-in-sync is 2, so no task starts. Start 1 more, or restart this one with --single-node",
  ]);
  expect(look(TWO, 31_000)).toEqual([]);
  expect(look(ONE, 33_999)).toEqual([]);
  expect(look(ONE, 34_000)).toHaveLength(1);
});

test("two nodes of a cell that needs four are advised to lower --min-in-sync", () => {
  const { look } = watching(NO_LOG, 4);
  look(TWO, 0);
  expect(look(TWO, 30_000)[0]).toEndWith("Start 2 more, or restart all with --min-in-sync 2");
});

test("a topic without a handler is an alarm only with unfinished records, and is not named once it is deleted", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("idle", []);
  await cell.produce("mails", [{ value: "1" }]);
  const records = [0, 0, 0, 1].map((partition) => ({ value: "1", partition }));
  await cell.produce("mails.later", records, 2);
  const log = openEmbeddedTaskLog({ directory: cell.path });
  const { look, shortages } = watching(log);
  const topics = ["deleted", "idle", "mails"].map(unhandled);
  look(TWO, 0, topics);
  while (look(TWO, 30_000, topics).length === 0) await Bun.sleep(5);
  expect(look(TWO, 30_000, topics)).toEqual([
    expect.stringContaining("no node has a handler for topic mails, which has 2 unfinished records. "),
  ]);
  expect(shortages.unhandledTopics).toEqual(["idle", "mails"]);
  expect(look(TWO, 30_500, [{ ...unhandled("mails"), isHandled: true }])).toEqual([]);
  await log.close();
});

test("a topic whose records cannot be counted is named all the same, with one warning", async () => {
  const { look, shortages, warnings } = watching(NO_LOG);
  for (const now of [0, 30_000, 40_000, 50_000]) {
    look(TWO, now, [unhandled("mails")]);
    await Bun.sleep(1);
  }
  expect(shortages.unhandledTopics).toEqual(["mails"]);
  expect(warnings).toEqual(["the records of mails, which has no handler, cannot be counted: no broker answers"]);
});
