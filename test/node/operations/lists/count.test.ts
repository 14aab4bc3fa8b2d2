import { afterAll, beforeAll, expect, test } from "bun:test";
import { Database } from "bun:sqlite";
import { join } from "node:path";
import { ExitCode } from "../../../../src/util/exit-code.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { Billing, countIn, recordsOf, totals, vouch } from "./billing.ts";

const ODD = 'a%20+&=#?/.*"<b>é😀 ';
const gate = Promise.withResolvers<void>();
const end = Promise.withResolvers<void>();
let cell: EmbeddedCell;
let billing: Billing;
let nodes: RunningNode[];

const tasksIn = async (...argv: string[]) => (await countIn(cell, ...argv)).topics[0]!.tasks;

/** Rows are written a moment after their tasks have ended. */
async function eventually(read: () => Promise<unknown>, expected: unknown): Promise<void> {
  await waitUntil("the totals", async () => Bun.deepEquals(await read(), expected), 60_000, 100).catch(() => {});
  expect(await read()).toEqual(expected);
}

beforeAll(async () => {
  cell = await EmbeddedCell.open();
  billing = new Billing(cell, 120, 60);
  nodes = await billing.start(
    { topic: "mails" },
    { topic: "videos", concurrency: 1, handlerTimeoutMs: 600_000, execute: () => gate.promise },
    { topic: "exports", handlerTimeoutMs: 600_000, execute: ({ id }) => (id === "slow" ? end.promise : undefined) },
  );
  await cell.produce("mails", recordsOf(["jan-0", "jan-7", `${ODD}1`, `${ODD}2`, "a 1"]));
  await cell.produce("invoices", recordsOf(["feb-1"]));
  await billing.send();
  await billing.settle();
});

afterAll(async () => {
  gate.resolve();
  end.resolve();
  await cell[Symbol.asyncDispose]();
});

test("after retries, duplicates, reruns, replays, closes and cancels, the totals are the receiver's", async () => {
  expect([billing.booked.size, billing.repeats]).toEqual([106, 2]);
  await eventually(() => tasksIn("invoices", "--prefix", "jan-"), billing.expected().tasks);
  expect(await countIn(cell, "invoices", "--prefix", "jan-")).toMatchObject({
    code: ExitCode.done,
    topics: [billing.expected()],
    complete: true,
    troubles: [],
  });
});

test("the count gives each id the state that client.status gives it", async () => {
  const response = await fetch(`http://${nodes[0]!.httpAddress}/tasks/status`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ topic: "invoices", ids: billing.ids }),
  });
  const { statuses } = (await response.json()) as { statuses: { state: string }[] };
  const byState = [...Map.groupBy(statuses, ({ state }) => state)].map(([state, { length }]) => [state, length]);
  expect(await tasksIn("invoices", "--prefix", "jan-")).toEqual(totals(Object.fromEntries(byState)));
});

test("without a topic, each topic has its own totals, and the text says how far the count has looked", async () => {
  const { out, err } = await vouch(cell, "list", "--prefix", "jan-7", "--count");
  expect(out).toBe(
    "invoices: 11 tasks\n  7  executed\n  1  delayed\n  1  retrying\n  1  dead\n  1  cancelled\n" +
      "mails: 1 task\n  1  executed\n",
  );
  expect(err).toMatch(/^searched the unfinished tasks, and the whole journal, back to .{23} UTC\n$/);
});

test("a prefix with odd characters is taken literally", async () => {
  expect(await tasksIn("mails", "--prefix", ODD)).toEqual(totals({ executed: 2 }));
  expect(await vouch(cell, "list", "mails", "--prefix", ".*", "--count")).toMatchObject({
    code: ExitCode.done,
    out: 'no task matches the prefix ".*"\n',
  });
});

test.each([
  ["jan-\r", '"jan-\\r"'],
  ["\ufeffjan-\u00a0 ", '"\\ufeffjan-\\u00a0 "'],
])("if the pasted text %j finds nothing, the answer shows it as %s", async (pasted, shown) => {
  expect((await vouch(cell, "list", "--prefix", pasted, "--count")).out).toBe(`no task matches the prefix ${shown}\n`);
  expect((await vouch(cell, "list", "--prefix", pasted)).err).toEndWith(`found with the prefix ${shown}\n`);
  expect((await vouch(cell, "list", "--key", pasted)).err).toContain(`found with the key ${shown}\n`);
});

test("running, waiting and cancelled tasks of a backlog count once, also those without an id", async () => {
  const videos = Array.from({ length: 60 }, (_, i) => `video-${i}`);
  const withoutId = [0, 1, 0].map((partition) => ({ partition, value: "{}" }));
  await cell.produce("videos", [...recordsOf([...videos, "video-9", "video-9"]), ...withoutId]);
  await eventually(() => tasksIn("videos"), totals({ running: 2, waiting: 61 }));
  expect((await vouch(cell, "cancel", "videos", "video-59")).code).toBe(ExitCode.done);
  await eventually(() => tasksIn("videos"), totals({ running: 2, waiting: 60, cancelled: 1 }));
  gate.resolve();
  const isDone = async (): Promise<boolean> => {
    const { total, executed } = await tasksIn("videos");
    expect(total).toBe(63);
    return executed === 62;
  };
  while (!(await isDone()));
});

test.each(["--state=finished", "--limit=5", "--key=k", "--records-max=5"])("%s is refused beside it", async (flag) => {
  const { code, err } = await vouch(cell, "list", "--count", flag);
  expect([code, err]).toEqual([ExitCode.usage, expect.stringContaining(`${flag.split("=")[0]}: expected only`)]);
});

test("--since is refused without it", async () => {
  expect(await vouch(cell, "list", "--since=1h")).toMatchObject({
    code: ExitCode.usage,
    err: expect.stringContaining("only with --count"),
  });
});

test.each(["topic=mails", "topic=mail&prefix=", "prefix=&since=soon", "prefix=&since=2999-01-01"])(
  "%s is refused with what was expected",
  async (query) => {
    const response = await fetch(`http://${nodes[0]!.httpAddress}/list/count?${query}`);
    expect([response.status, await response.text()]).toEqual([400, expect.stringMatching(/expected .*, got /)]);
  },
);

test("a burst of counts is refused beyond two, and the next count is served", async () => {
  const ask = async (): Promise<number> => {
    const response = await fetch(`http://${nodes[0]!.httpAddress}/list/count?prefix=`);
    await response.json();
    return response.status;
  };
  expect(new Set(await Promise.all(Array.from({ length: 20 }, ask)))).toEqual(new Set([200, 429]));
  expect(await ask()).toBe(200);
});

async function expectIncomplete(trouble: RegExp, ...argv: string[]): Promise<void> {
  const { code, out, err } = await vouch(cell, "list", ...argv, "--count");
  expect({ code, out, err }).toEqual({
    code: ExitCode.partly,
    out: expect.stringMatching(/: at least \d+ tasks?\n|the count is incomplete/),
    err: expect.stringMatching(trouble),
  });
}

test("an id that is too long to be stored makes a count by prefix incomplete", async () => {
  await cell.produce("mails", recordsOf([`jan-${"x".repeat(300)}`]));
  await expectIncomplete(/stored as hashes/, "mails", "--prefix", "jan-");
  expect(await countIn(cell, "mails")).toMatchObject({ complete: true, topics: [{ tasks: { total: 6 } }] });
});

test("a journal that has lost its beginning makes the count incomplete", async () => {
  // The embedded log has no retention of its own.
  using log = new Database(join(cell.path, "task-log.sqlite"));
  log.run("PRAGMA busy_timeout = 5000");
  log.run(
    `UPDATE partitions SET log_start = 1 WHERE topic_id = (SELECT topic_id FROM topics WHERE topic = 'vouch.journal')`,
  );
  await expectIncomplete(/tasks that ended before .{23} UTC are missing: the journal's retention/, "invoices");
  await expectIncomplete(/the journal's retention/, "invoices", "--since", "1d");
});

test("--since makes it complete again, and leaves out what has ended before, also if it is not committed", async () => {
  await cell.produce(
    "exports",
    recordsOf(["slow", "early-1", "early-2"]).map((each) => ({ ...each, partition: 0 })),
  );
  await eventually(() => tasksIn("exports"), totals({ running: 1, executed: 2 }));
  await Bun.sleep(2);
  const since = ["--since", new Date().toISOString()];
  await cell.produce("exports", recordsOf(["late-1", "late-2", "late-3"]));
  await eventually(() => tasksIn("exports", ...since), totals({ running: 1, executed: 3 }));
  expect(await countIn(cell, "exports", ...since)).toMatchObject({ code: ExitCode.done, complete: true, troubles: [] });
});

test("a node that cannot be asked makes the count incomplete", async () => {
  await cell.start(tasksOf({ topic: "mails" }), { nodeId: "c", singleNode: false, httpListen: null });
  const isNamed = async () => (await countIn(cell, "mails")).troubles.join().includes("node c");
  await waitUntil("the notice", isNamed, 60_000, 100);
  await expectIncomplete(/the tasks of node c are missing/, "mails");
});

test("with hashed ids, a count by prefix is incomplete, and the whole topic has each id once", async () => {
  await using hashed = await EmbeddedCell.open();
  const options = { httpListen: LOCAL, startAt: "earliest" } as const;
  await hashed.produce("orders", recordsOf(["jan-1", "jan-2"]), 2);
  const readable = await hashed.start(tasksOf(), options);
  const tasks = async () => {
    const { complete, topics } = await countIn(hashed, "orders");
    return complete && topics[0]!.tasks;
  };
  await eventually(tasks, totals({ executed: 2 }));
  await readable.stop();
  await hashed.produce("orders", recordsOf(["jan-2", "jan-3"]));
  await hashed.start(tasksOf(), { ...options, journalIds: "hashed" });
  await eventually(tasks, totals({ executed: 3 }));
  expect(await countIn(hashed, "orders", "--prefix", "jan-")).toMatchObject({
    code: ExitCode.partly,
    complete: false,
    troubles: [expect.stringContaining("--journal-ids hashed")],
  });
});
