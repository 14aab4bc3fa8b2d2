/** A cancel waits for the attempt that runs. Two nodes, and each test has its own topic. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown, Snooze } from "../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../src/sdk/client/index.ts";
import type { ActionProgress } from "../../../src/admin/api/actions.ts";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const TOPICS: Readonly<Record<string, Partial<TaskDefinition>>> = {
  snoozes: {},
  "snoozes-again": {},
  "snoozes-in-place": { order: "key" },
  "never-rests": {},
  "never-rests-in-place": { order: "key" },
  fails: { retry: { attempts: 5, delaysMs: [19_000] } },
  succeeds: {},
  dies: {},
  unclear: { onUnknown: "execute" },
  outlasts: {},
};

let cell: EmbeddedCell;
let urls: Record<string, string>;
/** By topic: one entry for each attempt. It ends when the test resolves it, with the error to throw or null. */
const attempts = Object.fromEntries(
  Object.keys(TOPICS).map((topic) => [topic, [] as PromiseWithResolvers<Error | null>[]]),
);

beforeAll(async () => {
  cell = await EmbeddedCell.open();
  const definitions = Object.entries(TOPICS).map(([topic, more]): Partial<TaskDefinition> => ({
    topic,
    handlerTimeoutMs: 300_000,
    async execute() {
      const attempt = Promise.withResolvers<Error | null>();
      attempts[topic]!.push(attempt);
      if (topic === "never-rests") setTimeout(() => attempt.resolve(new Snooze(1)), 700);
      const error = await attempt.promise;
      if (error !== null) throw error;
    },
    ...more,
  }));
  for (const topic of Object.keys(TOPICS)) await cell.produce(topic, [], 1);
  const [a, b] = await cell.startTogether(tasksOf(...definitions), ["a", "b"], { httpListen: LOCAL });
  urls = { a: `http://${a!.httpAddress}`, b: `http://${b!.httpAddress}` };
});

afterAll(async () => {
  for (const { resolve } of Object.values(attempts).flat()) resolve(null);
  await cell[Symbol.asyncDispose]();
});

const clientOf = (node: string, timeoutMs = 90_000) => createClient({ node, timeoutMs });
const attemptBegins = (topic: string, count: number) =>
  waitUntil(`attempt ${count} in ${topic}`, () => attempts[topic]!.length >= count, 90_000);

/** Returns the address of the node that does not run the task. */
async function startTask(topic: string, snoozesBefore = 0): Promise<string> {
  const client = clientOf(urls["a"]!);
  await client.send(topic, 1, { id: "t", key: "k" });
  for (let i = 0; i < snoozesBefore; i++) {
    await attemptBegins(topic, i + 1);
    attempts[topic]![i]!.resolve(new Snooze(10));
  }
  await attemptBegins(topic, snoozesBefore + 1);
  const { records } = await client.task("t", { topic });
  return urls[records.some(({ live }) => live?.runsOn === "a") ? "b" : "a"]!;
}

/** On a busy machine a node can lose its session for a moment. An action then fails before it stores anything. */
async function withSession(act: () => Promise<ActionProgress>): Promise<ActionProgress> {
  for (; ; await Bun.sleep(200)) {
    const last = await act();
    if (!last.text.includes("the coordinator has no live session")) return last;
  }
}

function cancelDuring(topic: string, node: string, end: Error | null): Promise<ActionProgress> {
  return withSession(() => cancel(node, { topic, ids: ["t"] }, () => attempts[topic]!.at(-1)!.resolve(end)));
}

/** Calls `onWait` when the node says that it waits for attempts. */
async function cancel(node: string, tasks: object, onWait: () => void): Promise<ActionProgress> {
  const response = await fetch(`${node}/actions?waitMs=30000`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ action: "cancel", ...tasks, by: "ann" }),
  });
  let text = "";
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    if (text.includes("waiting for the end of attempts")) onWait();
  }
  return JSON.parse(text.trimEnd().split("\n").at(-1)!);
}

test.concurrent.each([
  ["snoozes", 0, new Snooze(60_000)],
  ["snoozes-again", 1, new Snooze(60_000)],
  ["snoozes-in-place", 0, new Snooze(60_000)],
  ["fails", 0, new NothingHappened("not sent")],
])("a task whose attempt %s is cancelled from another node", async (topic, snoozesBefore, end) => {
  const last = await cancelDuring(topic, await startTask(topic, snoozesBefore), end);
  expect([last.total, last.outcomes]).toEqual([1, { cancelled: 1 }]);
  expect(attempts[topic]).toHaveLength(snoozesBefore + 1);
});

test.concurrent("the client cancels a task whose attempts follow each other without a pause", async () => {
  const client = clientOf(await startTask("never-rests"));
  expect((await client.cancel("never-rests", "t")).outcome).toBe("cancelled");
});

test.concurrent("an ordered task is cancelled although its next attempt has begun at each look", async () => {
  const topic = "never-rests-in-place";
  const node = await startTask(topic);
  // The cancel waits by now, and the snooze is over long before it looks again.
  let hasSnoozed = false;
  const snoozeOnce = (): void => {
    if (hasSnoozed) return;
    hasSnoozed = true;
    attempts[topic]!.at(-1)!.resolve(new Snooze(1));
  };
  const polls = setInterval(() => hasSnoozed && attempts[topic]!.at(-1)!.resolve(new Snooze(1)), 1_500);
  try {
    const last = await withSession(() => cancel(node, { topic, ids: ["t"] }, snoozeOnce));
    expect(last.outcomes).toEqual({ cancelled: 1 });
  } finally {
    clearInterval(polls);
  }
});

test.concurrent.each([
  ["succeeds", null, "it has ended, and will not run again"],
  ["dies", new FailedForGood("no such account"), "it is dead or parked, and runs again only if it is rerun"],
])("the cancel of a task whose attempt %s is too late", async (topic, end, text) => {
  const { tasks } = await cancelDuring(topic, await startTask(topic), end);
  expect(tasks).toEqual([{ id: "t", outcome: "too-late", text }]);
});

test.concurrent(
  "after an attempt that may have had its effect, the cancel is too late and onUnknown decides",
  async () => {
    const { tasks } = await cancelDuring("unclear", await startTask("unclear"), new OutcomeUnknown("no answer"));
    expect(tasks).toMatchObject([
      { outcome: "too-late", mayStillRun: true, text: expect.stringContaining("may run again") },
    ]);
    await attemptBegins("unclear", 2);
  },
);

test.concurrent(
  "an attempt that outlasts the call makes it too late, and the task keeps its next attempt [long]",
  async () => {
    const node = await startTask("outlasts");
    const argv = ["cancel", "outlasts", "t", "--dry-run", "--json", "--node", node];
    const dryRun = await withSession(async () => JSON.parse((await runHere(argv)).out));
    expect(dryRun.tasks).toMatchObject([{ outcome: "too-late", isRunning: true }]);
    expect(await clientOf(node, 5_000).cancel("outlasts", "t")).toEqual({
      outcome: "too-late",
      text: "an attempt still runs, and the task may run again if that one fails or snoozes; `vouch abort` stops it; `vouch cancel --force` stops its further attempts",
    });
    attempts["outlasts"]![0]!.resolve(new Snooze(10));
    await attemptBegins("outlasts", 2);
  },
);

test("a task whose partition has moved during its attempt is cancelled when that attempt fails", async () => {
  await using moving = await EmbeddedCell.open();
  const ends: PromiseWithResolvers<void>[] = [];
  const tasks = tasksOf({
    retry: { attempts: 5, delaysMs: [19_000] },
    handlerTimeoutMs: 300_000,
    execute: () => ends[ends.push(Promise.withResolvers()) - 1]!.promise,
  });
  const ids = ["t0", "t1", "t2", "t3"];
  const records = ids.map((id, partition) => ({ partition, value: "1", headers: { "task-id": id } }));
  await moving.produce("orders", [], ids.length);
  const [first] = await moving.startTogether(tasks, ["a", "b"], { httpListen: LOCAL });
  await moving.produce("orders", records, ids.length);
  await waitUntil("all attempts", () => ends.length === ids.length, 90_000);
  const joined = await moving.start(tasks, { nodeId: "c", singleNode: false, httpListen: LOCAL });
  await waitUntil("a moved task", () => joined.status()!.core.doubtful > 0, 90_000);

  const onWait = (): void => ends.forEach(({ reject }) => reject(new NothingHappened("not sent")));
  const last = await withSession(() => cancel(`http://${first!.httpAddress}`, { topic: "orders", ids }, onWait));

  expect(last.outcomes).toEqual({ cancelled: ids.length });
  expect(ends).toHaveLength(ids.length);
});
