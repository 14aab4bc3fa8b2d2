import { afterAll, beforeAll, expect, test } from "bun:test";
import { findFailureCalls } from "../../../../src/node/operations/task/failure-calls.ts";
import type { TaskEnd } from "../../../../src/admin/api/task-end.ts";
import { DeadLetterHeader } from "../../../../src/tasks/records/dead-letter.ts";
import { openEmbeddedTaskLog } from "../../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { TaskLog } from "../../../../src/backends/task-log/task-log.ts";
import { temporaryFolder, type TemporaryFolder } from "../../../support/servers/processes.ts";
import { partialFake } from "../../../support/typed.ts";

const BEGIN_MS = Date.UTC(2026, 11, 1);
let folder: TemporaryFolder;
let log: TaskLog;

beforeAll(async () => {
  folder = await temporaryFolder("vouch-calls");
  log = openEmbeddedTaskLog({ directory: folder.path });
  await log.admin().createTopic("payouts.dead", 2);
  const letters = Array.from({ length: 4_000 }, (_, i) => ({
    partition: i % 2,
    value: "{}",
    headers: {
      [DeadLetterHeader.taskId]: `pay-${i}`,
      [DeadLetterHeader.origin]: `payouts:0:${i}`,
      [DeadLetterHeader.group]: i === 9 ? "another" : "vouch",
      ...(i !== 11 && { [DeadLetterHeader.onFailed]: String(BEGIN_MS + 1_000 * i) }),
    },
  }));
  await log.producer().send("payouts.dead", letters);
});
afterAll(async () => {
  await log.close();
  await folder.remove();
});

function find(
  offset: number,
  { skewMs = 0, taskId = `pay-${offset}`, callEnd = "executed" as TaskEnd["end"] } = {},
): ReturnType<typeof findFailureCalls> {
  const at = new Date(BEGIN_MS + 1_000 * offset + skewMs).toISOString();
  const row = { topic: "payouts", partition: 0, offset, taskId, at, end: "dead", letterTopic: "payouts.dead" } as const;
  return findFailureCalls([partialFake<TaskEnd>(row)], {
    group: "vouch",
    topics: ["payouts", "payouts.dead"],
    logOf: (name) => ({ name, topic: log.journal(name) }),
    partitionsOf: async () => 2,
    lookUp: async () => ({ status: { state: "finished", text: "" }, row: partialFake<TaskEnd>({ end: callEnd }) }),
  });
}

test.each([
  [0, 0],
  [1_777, 0],
  [3_999, 0],
  [2_000, 600_000],
  [2_001, -600_000],
])("the call of failure %d is found, with a row whose clock is off by %d ms", async (offset, skewMs) => {
  const id = `payouts.dead:${offset % 2}:${Math.floor(offset / 2)}`;
  expect(await find(offset, { skewMs })).toMatchObject({ calls: [{ id }], troubles: [] });
});

test("the dead letter of another cell or task is no call, and the story says that one may be missing", async () => {
  for (const found of [await find(9), await find(10, { taskId: "other" })])
    expect(found).toEqual({ calls: [], troubles: [expect.stringContaining("may be missing")] });
});

test("if the node of a call died before its row, the story says that follow-ups may be missing", async () => {
  expect((await find(7, { callEnd: "executedElsewhere" })).troubles).toEqual([expect.stringContaining("follow-ups")]);
});

test("a dead letter that expects no call, and that the cell has skipped, is no call", async () => {
  expect(await find(11, { callEnd: "filtered" })).toEqual({ calls: [], troubles: [] });
});
