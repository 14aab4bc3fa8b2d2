import { expect, test } from "bun:test";
import type { TaskStory } from "../../../../src/admin/api/task-story.ts";
import { NothingHappened, type TaskContext, Snooze } from "../../../../src/index.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

test("the story of a dead, a running and a delayed task comes whole from any node", async () => {
  await using cell = await EmbeddedCell.open({ isDev: true });
  const dueAt = new Date(Date.now() + 3_600_000).toISOString();
  await cell.produce("orders", []);
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  const tasks = tasksOf({
    retry: { attempts: 1, delaysMs: [] },
    handlerTimeoutMs: 90_000,
    execute: ({ payload }) => (payload === "fail" ? Promise.reject(new Error("no such account")) : released),
  });
  const options = { minInSync: 2, heartbeatMs: 100, kafkaHeartbeatMs: 100, httpListen: LOCAL };
  const nodes = await cell.startTogether(tasks, ["a", "b"], options);
  using _ = { [Symbol.dispose]: release };
  await cell.produce("orders", [
    { value: '"fail"', headers: { "task-id": "dies" } },
    { value: "0", headers: { "task-id": "waits", "run-at": dueAt } },
    { value: '"run"', headers: { "task-id": "runs" } },
  ]);
  const story = async (node: number, id: string, isTold: (story: TaskStory) => boolean, headers = {}) => {
    for (; ; await Bun.sleep(100)) {
      const response = await fetch(`http://${nodes[node]!.httpAddress}/task/story?id=${id}`, { headers });
      const told = (await response.json()) as TaskStory;
      if (told.complete && isTold(told)) return told;
    }
  };
  const isOpen = ({ open, records }: TaskStory): boolean => open.length > 0 && records.every(({ live }) => !live);

  for (const [node, id] of [
    [0, "dies"],
    [1, "orders:0:0"],
  ] as const) {
    const { timeline, open, nodes: asked } = await story(node, id, (told) => isOpen(told) && told.state === "dead");
    expect(asked.map(({ nodeId }) => nodeId)).toEqual(["a", "b"]);
    expect(timeline).toMatchObject([{ kind: "failed", text: expect.stringMatching(/^dead after 1 failed attempt/) }]);
    expect(open).toMatchObject([
      { id: "dies", error: "Error: no such account", record: { value: { text: '"fail"' } } },
    ]);
  }
  expect((await story(0, "dies", isOpen, { host: "vouch.example" })).open).toMatchObject([{ record: null }]);

  const { timeline } = await story(0, "waits", (told) => isOpen(told) && told.state === "later");
  expect(timeline).toMatchObject([{ kind: "waiting" }, { kind: "waiting", text: "due" }]);
  expect(Math.abs(Date.parse(timeline[1]!.at!) - Date.parse(dueAt))).toBeLessThan(60_000);

  const running = await story(1, "runs", (told) => told.timeline.at(-1)?.kind === "running");
  expect(running.timeline.at(-1)!.text).toMatch(/^[ab] runs it \(attempt 1\)/);
});

async function storyAt(node: { httpAddress: string }, id: string, isTold: (story: TaskStory) => boolean, headers = {}) {
  for (; ; await Bun.sleep(50)) {
    const response = await fetch(`http://${node.httpAddress}/task/story?id=${encodeURIComponent(id)}`, { headers });
    const told = (await response.json()) as TaskStory;
    if (told.complete && told.troubles!.length === 0 && isTold(told)) return told;
  }
}

const isExecuted = ({ state }: TaskStory): boolean => state === "executed";

const signups = () =>
  tasksOf(
    {
      async execute(_, { send }: TaskContext) {
        await send("mails", "welcome", { key: "ines" });
        await send("mails", "tips", { name: "tips" });
        await send("mails", "terms", { id: "terms: for ines" });
      },
    },
    {
      topic: "mails",
      retry: { attempts: 5, delaysMs: [5] },
      effectSettleMs: 0,
      check: findsOnlySuccesses,
      execute({ payload, headers }, { attempt }) {
        expect(Object.keys(headers)).toEqual(["task-id"]);
        if (payload === "welcome" && attempt === 1) throw new NothingHappened("ines is greylisted\u001b[2J");
        if (payload === "welcome" && attempt === 2) throw new TypeError("no answer");
      },
    },
  );

test("a story has the record, the runs and checks, the duplicates and the relatives, also when no node runs", async () => {
  await using cell = await EmbeddedCell.open({ isDev: true });
  const signup = { value: "7", headers: { "task-id": "user-7" } };
  await cell.produce("orders", [signup, signup]);
  await cell.produce("mails", []);
  const node = await cell.start(signups(), { httpListen: LOCAL });

  const parent = await storyAt(node, "user-7", (told) => isExecuted(told) && told.records[1]?.state === "duplicate");
  expect(parent.sent).toMatchObject([{ place: "orders:0:0", parent: null }, { place: "orders:0:1" }]);
  const mails = await Promise.all(parent.followUps!.map(({ id }) => storyAt(node, id, isExecuted)));
  expect(mails.map(({ sent }) => sent![0]!.parent)).toEqual(Array(3).fill({ topic: "orders", id: "user-7" }));
  const { id, sent, runs } = mails[0]!;
  expect(sent).toMatchObject([{ record: { key: { text: "ines" }, value: { text: '"welcome"' } } }]);
  expect(runs!.map(({ kind, attempt, node: on, result, error }) => [kind, attempt, on, result, error])).toEqual([
    ["run", 1, "a", "failed", "NothingHappened: ines is greylisted\u001b[2J"],
    ["run", 2, "a", "unknown", "TypeError: no answer"],
    ["check", 0, "a", "not-executed", ""],
    ["run", 3, "a", "executed", ""],
  ]);
  expect(mails[1]!.nodes[0]!.answer).not.toHaveProperty("details");
  expect((await storyAt(node, id, isExecuted, { host: "vouch.example" })).sent).toMatchObject([{ record: null }]);

  const live = await runHere(["task", id, "--data-dir", cell.path, "--timeout-ms", "60000"]);
  await node.stop();
  for (const { out } of [live, await runHere(["task", id, "--data-dir", cell.path])]) {
    expect(out).toMatch(
      /key ines.*"welcome".*attempt 1: failed.*\\u001b.*attempt 2.*check: .*attempt 3.*sent by: .*user-7/s,
    );
  }
});

test("a story outlasts moves to .later and a restart; with hashed ids, it has no message and no id [long]", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "7", headers: { "task-id": "ines" } }]);
  await cell.produce("mails", []);
  const options = { httpListen: LOCAL, journalIds: "hashed", retryInPlaceMs: 1 } as const;
  const first = await cell.start(signups(), options);
  const { followUps } = await storyAt(first, "ines", isExecuted);
  await storyAt(first, followUps![0]!.id, isExecuted);
  await first.stop();
  const node = await cell.start(signups(), options);
  const { runs, sent, records } = await storyAt(node, followUps![0]!.id, isExecuted);
  expect(records.length).toBeGreaterThan(1);
  expect(runs!.map(({ error }) => error).filter(Boolean)).toEqual(["NothingHappened", "TypeError"]);
  expect(JSON.stringify([followUps, sent![0]!.parent])).not.toContain("ines");
  expect((await storyAt(node, sent![0]!.parent!.id, isExecuted)).followUps).toEqual(followUps);
});

test("a task that no node has read is found in the backlog, and one that waits for a retry has its error", async () => {
  await using cell = await EmbeddedCell.open();
  const records = Array.from({ length: 3_000 }, (_, i) => ({
    key: "k",
    value: `${i}`,
    headers: { "task-id": `t${i}` },
  }));
  await cell.produce("orders", records);
  const execute = () => Promise.reject(new NothingHappened("busy"));
  const tasks = tasksOf({ order: "key", retry: { attempts: 5, delaysMs: [60_000] }, execute });
  const node = await cell.start(tasks, { httpListen: LOCAL, uncommittedSpanMax: 100 });
  const failed = await storyAt(node, "t0", ({ runs }) => runs!.length > 0);
  expect([failed.state, failed.runs![0]!.error]).toEqual(["in-flight", "NothingHappened: busy"]);
  expect(await storyAt(node, "t2999", ({ sent }) => sent!.length > 0)).toMatchObject({
    text: "waiting: no node has read its record at orders:0:2999 yet",
    sent: [{ isUnread: true, record: { value: { text: "2999" } } }],
  });
});

test("a story gives the one reason for a move, however often the task has moved before", async () => {
  await using cell = await EmbeddedCell.open();
  const HOUR_MS = 3_600_000;
  const soon = (): Error => new Snooze(0);
  const long = (): Error => new Snooze(HOUR_MS);
  const bug = (): Error => new NothingHappened("a bug");
  const busy = (): Error => new NothingHappened("busy", { retryAfterMs: HOUR_MS });
  const refused = (): Error => Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
  const throws: Record<string, (() => Error)[]> = {
    second: [soon, long],
    recovered: [bug, soon, long],
    ordered: [bug, long],
    // More runs than a note keeps. The last one moves the task, and the others fail in place.
    worn: [...Array(45).fill(bug), long],
    failing: [soon, bug],
    busy: [soon, refused, busy],
  };
  const more = { ordered: { order: "key" }, failing: { retry: { attempts: 100, delaysMs: [HOUR_MS] } } } as const;
  const tasks = Object.entries(throws).map(([topic, errors]) => ({
    topic,
    retry: { attempts: 100, delaysMs: [1] },
    ...more[topic as keyof typeof more],
    execute: () => Promise.reject(errors.shift()!()),
  }));
  for (const { topic } of tasks) await cell.produce(topic, [{ key: "k", value: "1", headers: { "task-id": topic } }]);
  const node = await cell.start(tasksOf(...tasks), { httpListen: LOCAL });
  const isWaiting = ({ open, records: [first] }: TaskStory): boolean =>
    first?.state === "later" &&
    Date.parse(open.at(-1)?.dueAt ?? "") > Date.now() + 60_000 &&
    first.end?.moved !== undefined &&
    Date.parse(first.end.moved.dueAt!) > Date.now() + 60_000;

  for (const id of ["second", "recovered", "worn"]) {
    const { text, open, timeline } = await storyAt(node, id, isWaiting);
    expect(text).toMatch(/ago\): later: snoozed until [\d :.-]+ UTC by its handler on a; it was moved to \w+\.later/);
    expect(open.at(-1)!.error).toBe("");
    expect(timeline.at(-2)!.kind).toBe("waiting");
  }
  expect((await storyAt(node, "failing", isWaiting)).text).toMatch(/later, after 1 failed attempt: .* UTC$/);
  expect((await storyAt(node, "busy", isWaiting)).text).toMatch(/later, after 2 failed attempts: .* UTC$/);
  const ordered = await storyAt(node, "ordered", ({ records }) => (records[0]?.live?.withinMs ?? 0) > 60_000);
  expect(ordered.text).toMatch(/it is snoozed until [\d :.-]+ UTC/);
  const history = await runHere(["history", "second", "--node", `http://${node.httpAddress}`]);
  expect(history.out.match(/snoozed until/g)).toHaveLength(2);
});
