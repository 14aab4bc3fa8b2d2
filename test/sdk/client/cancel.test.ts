/** Cancels, reschedules and triggers, through the client and the command line. Each test has its own topic. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { NothingHappened, OutcomeUnknown, Snooze } from "../../../src/tasks/errors/outcome-errors.ts";
import { type Client, createClient } from "../../../src/sdk/client/index.ts";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { openEmbeddedCoordinator } from "../../../src/backends/coordinator/embedded/embedded-coordinator.ts";

const HOUR_MS = 3_600_000;
const SPAN = 1_024;
const NEVER = { yearly: { cron: "0 0 29 2 *" } };
const TOPICS: Readonly<Record<string, Partial<TaskDefinition>>> = {
  paused: {},
  ordered: { order: "key" },
  limited: { limits: { concurrency: 1 } },
  keyed: { limits: { perKey: { concurrency: 1 } } },
  retried: { order: "key", retry: { attempts: 5, delaysMs: [19_000] } },
  deep: {},
  bulk: { schedules: NEVER, retry: { attempts: 5, delaysMs: [HOUR_MS] } },
  tenants: { limits: { perKey: { concurrency: 1 } } },
  moved: {},
  doubtful: {
    onUnknown: "execute",
    retry: { attempts: 3, delaysMs: [HOUR_MS] },
    effectSettleMs: 0,
  },
  dying: { retry: { attempts: 1, delaysMs: [] } },
  many: {},
  plain: {},
  snoozing: { retry: { attempts: 1, delaysMs: [] } },
  crowded: {},
  reminders: {},
  drained: {},
  ticks: { schedules: NEVER },
  triggered: { schedules: { brisk: { cron: "* * * * * *", overlap: "skip" } } },
  skipping: { schedules: { often: { cron: "* * * * * *", overlap: "skip", payload: "hold" } } },
};

let cell: EmbeddedCell;
let node: string;
let client: Client;
const ran = Object.fromEntries(Object.keys(TOPICS).map((topic) => [topic, [] as string[]]));
const gates = Object.fromEntries(Object.keys(TOPICS).map((topic) => [topic, Promise.withResolvers<void>()]));

beforeAll(async () => {
  cell = await EmbeddedCell.open();
  const definitions = Object.entries(TOPICS).map(([topic, more]): Partial<TaskDefinition> => ({
    topic,
    handlerTimeoutMs: 300_000,
    async execute({ id, payload }) {
      const isFirst = !ran[topic]!.includes(id);
      ran[topic]!.push(id);
      if (payload === "hold") await gates[topic]!.promise;
      if (payload === "fail" && isFirst) throw new Error("out of paper");
      if (topic === "triggered" && id === ran[topic]!.find((each) => each.includes("."))) await gates[topic]!.promise;
      if (topic === "doubtful") throw isFirst ? new OutcomeUnknown("timed out") : new NothingHappened("refused");
      if (topic === "snoozing") throw new Snooze(HOUR_MS);
    },
    ...more,
  }));
  for (const topic of Object.keys(TOPICS)) await cell.produce(topic, [], topic === "deep" ? 2 : 1);
  node = `http://${(await cell.start(tasksOf(...definitions), { httpListen: LOCAL, uncommittedSpanMax: SPAN })).httpAddress}`;
  client = createClient({ node, timeoutMs: 90_000 });
});

afterAll(async () => {
  for (const { resolve } of Object.values(gates)) resolve();
  await cell[Symbol.asyncDispose]();
});

const vouch = (...argv: string[]) => runHere([...argv, "--node", node]);
const act = async (...argv: string[]) => JSON.parse((await vouch(...argv, "--json")).out);
const pause = (topic: string) => vouch("pause", topic, "--why", "a wrong import");
const cancel = async (topic: string, id: string) => (await client.cancel(topic, id)).outcome;
/** Does not wait for an attempt that runs. */
const tryToCancel = async (topic: string, id: string) => {
  const body = JSON.stringify({ action: "cancel", topic, ids: [id], by: "ann" });
  const headers = { "content-type": "application/json" };
  const lines = await (await fetch(`${node}/actions?waitMs=0`, { method: "POST", headers, body })).text();
  return JSON.parse(lines.trimEnd().split("\n").at(-1)!).tasks[0].outcome;
};
const hasRun = (topic: string, id: string) => waitUntil(`a run of ${id}`, () => ran[topic]!.includes(id), 90_000);
const becomes = (topic: string, id: string, state: string) =>
  waitUntil(`${id} is ${state}`, async () => (await client.task(id, { topic })).state === state, 60_000, 200).catch(
    async (cause) => {
      throw new Error((await vouch("task", id, "--topic", topic)).out, { cause });
    },
  );
const many = (count: number, more = {}) => Array.from({ length: count }, () => ({ value: "1", partition: 0, ...more }));
const named = (id: string, more = {}) => many(1, { headers: { "task-id": id }, ...more });

test.concurrent("a task of a paused topic is cancelled with its row, and its id is free again", async () => {
  await pause("paused");
  await client.sendMany(
    "paused",
    ["a", "b", "b", "c"].map((id) => ({ id, payload: 1 })),
  );
  expect([await cancel("paused", "b"), await cancel("paused", "b")]).toEqual(["cancelled", "cancelled"]);
  await becomes("paused", "b", "cancelled");
  await client.send("paused", 2, { id: "b" });
  await vouch("resume", "paused");
  await becomes("paused", "b", "executed");
  await hasRun("paused", "c");
  expect([ran["paused"]!.toSorted(), await cancel("paused", "b")]).toEqual([["a", "b", "c"], "too-late"]);
});

test.concurrent.each(["ordered", "limited", "keyed"])(
  "in the topic %s, only the task that runs is too late",
  async (topic) => {
    await client.sendMany(
      topic,
      ["a", "b", "c"].map((id) => ({ id, key: "k", payload: "hold" })),
    );
    await hasRun(topic, "a");
    expect(await Promise.all([tryToCancel(topic, "a"), cancel(topic, "b")])).toEqual(["too-late", "cancelled"]);
    gates[topic]!.resolve();
    await hasRun(topic, "c");
    expect(ran[topic]).toEqual(["a", "c"]);
  },
);

test.concurrent("a retry that waits in place is cancelled, also by the id of its position", async () => {
  await cell.produce("retried", [{ key: "k", value: '"fail"' }]);
  await waitUntil(
    "the failure",
    async () => (await client.task("retried:0:0")).records[0]?.live?.attempts === 1,
    90_000,
    200,
  );
  expect(await cancel("retried", ran["retried"]![0]!)).toBe("cancelled");
  await becomes("retried", "retried:0:0", "cancelled");
});

test.concurrent("a task that no node has read is cancelled, and its corrected form is no conflict", async () => {
  await cell.produce(
    "deep",
    [...named("first", { value: '"hold"' }), ...many(2 * SPAN), ...named("wrong"), ...named("first")],
    2,
  );
  await hasRun("deep", "first");
  expect([await cancel("deep", "wrong"), await tryToCancel("deep", "first")]).toEqual(["cancelled", "too-late"]);
  await cell.produce("deep", named("wrong", { value: "2", partition: 1 }), 2);
  await becomes("deep", "wrong", "executed");
  gates["deep"]!.resolve();
  const ends = async () => (await client.task("wrong")).records.flatMap(({ end }) => end?.end ?? []).toSorted();
  await waitUntil("both rows", async () => (await ends()).length === 2, 90_000, 200);
  expect(await ends()).toEqual(["cancelled", "executed"]);
});

test("a cancel takes the delayed record of an id, and the one in the middle of 320,000 [long]", async () => {
  await using large = await EmbeddedCell.open();
  await large.produce("orders", []);
  const url = `http://${(await large.start(tasksOf(), { httpListen: LOCAL })).httpAddress}`;
  const own = createClient({ node: url, timeoutMs: 90_000 });
  const says = async (...argv: string[]) => (await runHere([...argv, "--node", url])).out;
  const send = () => own.send("orders", 1, { id: "undo", runAt: Date.now() + HOUR_MS });
  await send();
  await waitUntil("its move", async () => (await own.task("undo")).state === "later", 90_000, 200);
  await says("pause", "orders", "--why", "a backlog");
  for (let i = 0; i < 8; i++) await large.produce("orders", many(40_000)).then(() => (i === 0 ? send() : undefined));
  expect(await says("cancel", "orders", "undo")).toEndWith("2 cancelled\n");
  expect(await says("task", "undo")).toStartWith("undo: cancelled");
  await send();
  expect(await says("task", "undo")).toStartWith(
    "undo: waiting for a node to read it.\n\nsent again: no node has read its record at orders:0:320002",
  );
  expect(await own.cancel("orders", "undo")).toMatchObject({ outcome: "cancelled" });
  await says("resume", "orders");
  await waitUntil("the end", async () => (await large.offsets("orders"))[0]!.committed === 320_003, 300_000, 500);
  const rows = async () => (await own.task("undo")).records.filter(({ state }) => state === "cancelled").length;
  await waitUntil("the rows", async () => (await rows()) === 3, 10_000, 200);
  expect((await own.task("undo")).open).toEqual([]);
}, 400_000);

test.concurrent("--waiting names the delayed tasks that it leaves, and the command that cancels them", async () => {
  const waiting = async (...argv: string[]) => (await act("cancel", "reminders", "--waiting", ...argv)).text;
  const runAt = Date.now() + HOUR_MS;
  await client.send("reminders", 1, { id: "moved", key: "acme", runAt });
  await client.send("reminders", 1, { id: "other", key: "globex", runAt });
  await becomes("reminders", "moved", "later");
  await pause("reminders");
  await client.send("reminders", 1, { id: "unread", key: "acme", runAt });
  const advice = "2 delayed tasks are left, because run-at lies ahead: moved, unread. Add --delayed";
  for (const flags of [["--dry-run"], []])
    expect(await waiting("--key", "acme", ...flags)).toStartWith(`no waiting task of reminders matches; ${advice}`);
  expect(await waiting("--key", "nobody")).toBe("no waiting task of reminders matches");
  await client.send("reminders", 1, { id: "now" });
  expect(await waiting()).toMatch(/^1 cancelled; .*3 delayed tasks are left/);
  expect((await act("cancel", "reminders", "moved", "unread")).outcomes).toEqual({ cancelled: 2 });
  await waitUntil("no advice", async () => !(await waiting("--key", "acme")).includes("delayed"), 60_000, 200);
});

test.concurrent("--waiting takes unread tasks and retries, and leaves ticks, future tasks and later ones", async () => {
  await client.send("bulk", "fail", { id: "retry" });
  await becomes("bulk", "retry", "later");
  await pause("bulk");
  const tick = (await act("trigger", "bulk", "yearly")).tasks[0].id;
  await client.send("bulk", 1, { id: "future", runAt: Date.now() + HOUR_MS });
  await cell.produce("bulk", many(2 * SPAN));
  expect((await act("cancel", "bulk", "--waiting", "--dry-run")).outcomes).toEqual({ pending: 2 * SPAN + 1 });
  expect((await act("cancel", "bulk", "--waiting")).outcomes).toEqual({ cancelled: 2 * SPAN + 1 });
  await client.send("bulk", 1, { id: "after" });
  expect((await act("reschedule", "bulk", "future", "--now")).outcomes).toEqual({ rescheduled: 1 });
  await vouch("resume", "bulk");
  for (const id of ["after", "future", tick]) await hasRun("bulk", id);
  expect(ran["bulk"]).toHaveLength(4);
  for (const id of ["retry", `bulk:0:${2 * SPAN}`]) await becomes("bulk", id, "cancelled");
});

test.concurrent(
  "--key takes the backlog of one key, also what has moved to the topic for later tasks [long]",
  async () => {
    const count = 1.5 * SPAN;
    await cell.produce("tenants", [
      ...many(count, { key: "big", value: '"hold"' }),
      ...named("small", { key: "small" }),
    ]);
    const moved = async () => (await cell.offsets("tenants.later"))[0]!.logEnd > 100;
    await waitUntil("moves", moved, 90_000);
    const { outcomes, text } = await act("cancel", "tenants", "--waiting", "--key", "big");
    expect(outcomes, text).toEqual({ cancelled: count - 1, "too-late": 1 });
    gates["tenants"]!.resolve();
    await client.send("tenants", 1, { id: "next", key: "big" });
    for (const id of ["small", "next"]) await hasRun("tenants", id);
    expect(ran["tenants"]).toHaveLength(3);
  },
);

test.concurrent('under "execute", a retry in doubt is rescheduled, and keeps its doubt and its attempts', async () => {
  const events = async () => (await client.task("unsure")).timeline.map(({ text }) => text);
  await client.send("doubtful", 1, { id: "unsure" });
  for (const moves of [1, 2]) {
    const hasMoved = async () => (await events()).filter((text) => text.startsWith("later, after")).length === moves;
    await waitUntil("the task waits in doubt", hasMoved, 90_000, 100);
    expect((await act("reschedule", "doubtful", "unsure", "--now")).outcomes).toEqual({ rescheduled: 1 });
  }
  await waitUntil(
    "the task is dead",
    async () => (await events()).some((text) => text.startsWith("dead")),
    90_000,
    100,
  );
  expect(ran["doubtful"]).toHaveLength(3);
  expect((await events()).find((text) => text.startsWith("dead"))).toContain("nobody knows whether");
});

test.concurrent(
  "a task is rescheduled many times, also by two at once, and runs once at its last time [long]",
  async () => {
    const move = async (id: string, inMs: number) => (await client.reschedule("moved", id, Date.now() + inMs)).outcome;
    for (const id of ["kept", "dropped"]) await client.send("moved", 1, { id, runAt: Date.now() + HOUR_MS });
    const outcomes = await Promise.all([
      move("kept", 2 * HOUR_MS),
      move("kept", 3 * HOUR_MS),
      move("dropped", HOUR_MS),
    ]);
    expect(outcomes).toEqual(["rescheduled", "rescheduled", "rescheduled"]);
    expect([await cancel("moved", "dropped"), await move("dropped", 0)]).toEqual(["cancelled", "too-late"]);
    const dueAtMs = Date.now() + 500;
    expect(await move("kept", 500)).toBe("rescheduled");
    await becomes("moved", "kept", "executed");
    expect([Date.now() >= dueAtMs, ran["moved"], await move("kept", HOUR_MS)]).toEqual([true, ["kept"], "too-late"]);
    await waitUntil("no copy", async () => (await client.task("kept")).open.length === 0, 90_000, 200);
  },
);

test.concurrent(
  "a rescheduled task that dies is rerun, although a cancel of all waiting tasks covers its position",
  async () => {
    await client.send("dying", "fail", { id: "d", runAt: Date.now() + HOUR_MS });
    await client.reschedule("dying", "d", new Date());
    await waitUntil(
      "its letter",
      async () => (await client.task("d")).open.some(({ kind }) => kind === "dead"),
      90_000,
      200,
    );
    await vouch("cancel", "dying", "--waiting");
    expect((await act("rerun", "dying", "d")).outcomes).toEqual({ executed: 1 });
  },
);

test.concurrent("a rerun that snoozes is not reported as failed", async () => {
  await client.send("snoozing", "fail", { id: "s" });
  const isDead = async () => (await client.task("s")).open.some(({ kind }) => kind === "dead");
  await waitUntil("its letter", isDead, 90_000, 200);
  expect((await act("rerun", "snoozing", "s")).tasks).toEqual([
    { id: "s", outcome: "delayed", text: "it waits for its next attempt, after a snooze or a failure" },
  ]);
});

test.concurrent("200 cancels at once share their requests [long]", async () => {
  let requests = 0;
  using counter = Bun.serve({
    hostname: LOCAL.host,
    port: 0,
    idleTimeout: 0,
    async fetch(request) {
      requests++;
      return fetch(`${node}/actions`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: await request.text(),
      });
    },
  });
  const sent = await client.sendMany("many", Array(200).fill({ payload: 1, runAt: Date.now() + HOUR_MS }));
  const counted = createClient({ node: counter.url, timeoutMs: 90_000 });
  const answers = await Promise.all(sent.map(({ id }) => counted.cancel("many", id)));
  expect(new Set(answers.map(({ outcome }) => outcome))).toEqual(new Set(["cancelled"]));
  expect(requests).toBeLessThan(50);
});

test.concurrent('overlap "skip" leaves out ticks while one runs, and goes on after it', async () => {
  const skipped = () => cell.logged.filter((line) => JSON.stringify(line).includes("skips often:")).length;
  await waitUntil("two ticks that are left out", () => skipped() >= 2 && ran["skipping"]!.length > 0, 90_000);
  expect(ran["skipping"]).toHaveLength(1);
  const metrics = async () => (await fetch(`${node}/metrics`)).text();
  await waitUntil("the alarm", async () => (await metrics()).includes('alarm="ticks-skipped"} 1'), 90_000, 200);
  expect(await metrics()).toMatch(/vouch_ticks_skipped_total{topic="skipping",schedule="often"} [1-9]/);
  const status = (await vouch("status")).out.replaceAll(/\s+/g, " ");
  expect(status).toMatch(new RegExp(`it has skipped \\d+ ticks, because ${ran["skipping"]![0]} is unfinished`));
  gates["skipping"]!.resolve();
  await waitUntil("the next tick", () => ran["skipping"]!.length > 1, 90_000);
});

test.concurrent('overlap "skip" waits for a triggered tick, although a later one has ended', async () => {
  const trigger = async (): Promise<string> => (await act("trigger", "triggered", "brisk")).tasks[0].id;
  await waitUntil("a tick", () => ran["triggered"]!.length > 0, 90_000);
  await hasRun("triggered", await trigger());
  await becomes("triggered", await trigger(), "executed");
  const since = `brisk:${new Date().toISOString()}`;
  const hasTicked = () => ran["triggered"]!.some((id) => id.slice(0, -1) > since);
  await Bun.sleep(2_500);
  expect(hasTicked()).toBe(false);
  gates["triggered"]!.resolve();
  await waitUntil("the next tick", hasTicked, 90_000);
});

test("at 10 per second, ticks start before 5,000 delayed tasks that were due earlier [long]", async () => {
  await using crowded = await EmbeddedCell.open();
  const started: boolean[] = [];
  const headers = { "run-at": String(Date.now() + 15_000), "vouch-cancellable": "true" };
  await crowded.produce("orders", many(5_000, { headers }));
  await crowded.start(
    tasksOf({
      limits: { perSecond: 10 },
      schedules: { often: { cron: "*/2 * * * * *" } },
      execute: ({ id }) => void started.push(id.startsWith("often")),
    }),
  );
  await waitUntil("20 s of starts", () => started.length >= 200, 110_000);
  expect(started.slice(-100).filter(Boolean).length).toBeGreaterThanOrEqual(4);
});

test.concurrent("a tick that waits is cancelled or rescheduled by its id", async () => {
  await pause("ticks");
  const trigger = async (): Promise<string> => (await act("trigger", "ticks", "yearly")).tasks[0].id;
  const [dropped, moved, kept] = [await trigger(), await trigger(), await trigger()];
  expect(await cancel("ticks", dropped)).toBe("cancelled");
  expect(await client.reschedule("ticks", moved, Date.now() + HOUR_MS)).toMatchObject({ outcome: "rescheduled" });
  await vouch("resume", "ticks");
  await becomes("ticks", kept, "executed");
  expect(ran["ticks"]).toEqual([kept]);
});

// Runs alone: beside the concurrent tests, a busy machine can take until the task is due.
test("a plain producer's task that is due in less than 30 s is rescheduled if it has vouch-cancellable", async () => {
  await cell.produce(
    "plain",
    many(1, { headers: { "task-id": "p", "run-at": String(Date.now() + 25_000), "vouch-cancellable": "true" } }),
  );
  expect(await client.reschedule("plain", "p", Date.now() + HOUR_MS)).toMatchObject({ outcome: "rescheduled" });
  expect(ran["plain"]).toEqual([]);
});

test.each([
  ["expected task ids or --waiting, got neither", ["cancel", "bulk"]],
  ["expected task ids or --waiting, got both", ["cancel", "bulk", "a", "--waiting"]],
  ["expected --key only with --waiting", ["cancel", "bulk", "a", "--key", "k"]],
  ["--key", ["cancel", "bulk", "--waiting", "--key", ""]],
  ["expected --run-at or --now, got neither", ["reschedule", "bulk", "a"]],
  ["--run-at: expected now, a span such as 15m, or a time", ["reschedule", "bulk", "a", "--run-at", "01/02/2031"]],
  ['expected a schedule of bulk (this node has yearly), got "daily"', ["trigger", "bulk", "daily"]],
])("a wrong command is refused: %s", async (message, argv) => {
  const { code, err } = await vouch(...argv);
  expect([code === 0, err]).toEqual([false, expect.stringContaining(message)]);
});

test("when the stored cancel markers reach their limit, those of ended tasks of any topic make room", async () => {
  await Promise.all(["crowded", "drained"].map(pause));
  for (const topic of ["crowded", "drained"]) await cell.produce(topic, [...named("a"), ...named("b"), ...named("c")]);
  await act("cancel", "drained", "--waiting");
  await waitUntil("the commit", async () => (await cell.offsets("drained"))[0]!.committed === 3, 60_000);
  const coordinator = openEmbeddedCoordinator({ directory: cell.path, cell: "default", sessionMs: 60_000 });
  // The task beyond the read-ahead stays unread, so its cancel marker must be kept.
  await cell.produce("drained", [...many(2 * SPAN), ...many(1, { key: "far" })]);
  await coordinator.visit((records) =>
    records.changePauses(({ marks = [], ...record }) => {
      const { below: _below, ...old } = { ...marks.at(-1)!, atMs: Date.now() - HOUR_MS };
      const ended = Array.from({ length: 3_000 }, (_none, i) => ({
        ...old,
        id: `ended ${i}`,
        ...(i % 2 === 0 ? { below: [3] } : { places: [[0, 0] as const] }),
      }));
      const needed = [
        { ...old, id: "needed ends", below: [2 * SPAN + 4], key: "far" },
        { ...old, id: "needed place", places: [[0, 2 * SPAN] as const] },
      ];
      return { ...record, marks: [...marks, ...ended, ...needed] };
    }),
  );
  expect((await act("cancel", "crowded", "b")).text).toBe("1 cancelled");
  const { marks = [] } = (await coordinator.visit((records) => records.readPauses()))!;
  expect(marks.map(({ id }) => id).filter((id) => id.includes(" "))).toEqual(["needed ends", "needed place"]);
});

test("a reason with half a character is refused", async () => {
  await expect(client.cancel("paused", "pay-1", { why: "half of \ud83d" })).rejects.toThrow("why");
});
