import { afterAll, beforeAll, expect, test } from "bun:test";
import { runCli } from "../../../../src/cli/cli.ts";
import { ExitCode } from "../../../../src/util/exit-code.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown } from "../../../../src/index.ts";
import {
  type ListedTask,
  type ListPage,
  listPages,
  type ListRequest,
  type ListState,
} from "../../../../src/admin/api/task-list.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import type { OutgoingRecord } from "../../../../src/backends/task-log/task-log.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

const PATIENCE_MS = 120_000;

const HOUR_MS = 3_600_000;
const PARTITIONS = 2;
const gate = Promise.withResolvers<void>();
const tasks = tasksOf(
  {
    topic: "mails",
    retry: { attempts: 5, delaysMs: [HOUR_MS] },
    execute({ id }) {
      if (id === "bounced") throw new FailedForGood("no such mailbox");
      if (id === "retried") throw new NothingHappened("the mailbox is full");
    },
  },
  {
    topic: "payments",
    checkTimeoutMs: 600_000,
    execute: () => Promise.reject(new OutcomeUnknown("no answer")),
    check: () => gate.promise.then(() => "executed" as const),
  },
  { topic: "videos", concurrency: 1, handlerTimeoutMs: 600_000, execute: () => gate.promise },
);
const CONFIG = { singleNode: false, httpListen: LOCAL, startAt: "earliest", recordBytesMax: 1 << 22 } as const;

const named = (name: string, length: number): string[] => Array.from({ length }, (_, i) => `${name}-${i}`);
const SENT = named("sent", 40);
const REMINDERS = named("reminder", 60);
const VIDEOS = named("video", 200);
const LARGE = JSON.stringify("x".repeat(100_000));
const hoursOf = (id: string): number => 24 + ((REMINDERS.indexOf(id) * 7) % REMINDERS.length);

function recordsOf(ids: readonly string[], value = "{}", more?: (id: string) => object): OutgoingRecord[] {
  return ids.map((id, i) => ({ partition: i % PARTITIONS, value, headers: { "task-id": id, ...more?.(id) } }));
}

let cell: EmbeddedCell;
let nodes: RunningNode[];
let asked = 0;

/** Each request goes to another node than the one before. */
const get = (query: string): Promise<Response> =>
  fetch(`http://${nodes[asked++ % nodes.length]!.httpAddress}/list?${query}`);

async function pagesOf(topic: string, state: ListState, { prefix = "", limit = 1_000 }: Partial<ListRequest> = {}) {
  const ask = async (query: string): Promise<ListPage> =>
    (await get(`limit=${limit}&${query}`)).json() as Promise<ListPage>;
  return Array.fromAsync(listPages({ topic, state, prefix, from: "", limit: Infinity }, ask));
}

async function listed(...question: Parameters<typeof pagesOf>): Promise<ListedTask[]> {
  return (await pagesOf(...question)).flatMap((page) => page.tasks);
}

const idsOf = (some: readonly ListedTask[]): string[] => some.map(({ id }) => id);

async function command(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  let out = "";
  let err = "";
  const code = await runCli({
    argv: ["list", ...argv, "--data-dir", cell.path, "--timeout-ms", "60000"],
    environment: {},
    live: false,
    out: (text) => void (out += text),
    stream: async (text) => void (out += text),
    err: (text) => void (err += text),
  } as Parameters<typeof runCli>[0]);
  return { code, out, err };
}

beforeAll(async () => {
  cell = await EmbeddedCell.open();
  for (const topic of ["mails", "payments", "videos"]) await cell.produce(topic, [], PARTITIONS);
  nodes = await Promise.all(["a", "b"].map((nodeId) => cell.start(tasks, { ...CONFIG, nodeId })));
  const until = (what: string, holds: () => boolean | Promise<boolean>) => waitUntil(what, holds, PATIENCE_MS, 200);
  await until("partitions on both nodes", () => nodes.every((node) => node.status()!.core.partitions.length > 0));
  const later = recordsOf(REMINDERS, LARGE, (id) => ({ "run-at": String(Date.now() + hoursOf(id) * HOUR_MS) }));
  await cell.produce("mails", [...recordsOf([...SENT, "bounced", "retried"]), ...later]);
  await until("the delayed tasks", async () => (await listed("mails", "delayed")).length === 61);
  await until("the finished tasks", async () => (await listed("mails", "finished")).length === 41);
  await cell.produce("payments", recordsOf(["unclear"]));
  await until("the doubt", async () => (await listed("payments", "in-doubt")).length === 1);
  await cell.produce("videos", recordsOf(VIDEOS, LARGE));
  await until("the running tasks", async () => (await listed("videos", "running")).length === 2);
  await until("the waiting tasks", async () => (await listed("videos", "waiting")).length === VIDEOS.length - 2);
});

afterAll(async () => {
  gate.resolve();
  await cell[Symbol.asyncDispose]();
});

test("running tasks of all nodes are listed with their node", async () => {
  const running = await listed("", "running", { limit: 1 });
  expect(idsOf(running)).toEqual(["video-0", "video-1"]);
  expect(running.map(({ text }) => text).sort()).toEqual(["runs on a", "runs on b"]);
});

test("each waiting task is on one page with its reason, also if no node has fetched it", async () => {
  const waiting = await listed("videos", "waiting", { limit: 17 });
  expect(idsOf(waiting).sort()).toEqual(VIDEOS.slice(2).sort());
  expect(waiting[0]!.text).toContain("a free handler of its topic");
  expect(waiting.at(-1)!.text).toBe("waits for the tasks before it in its partition");
});

test("delayed tasks come in the order of their due times, and a retry names its error", async () => {
  const [retry, ...others] = await listed("mails", "delayed", { limit: 7 });
  expect(retry).toMatchObject({ id: "retried", attempts: 1, text: expect.stringContaining("the mailbox is full") });
  expect(idsOf(others)).toEqual(REMINDERS.toSorted((a, b) => hoursOf(a) - hoursOf(b)));
});

test("a task whose run ended with an unknown outcome is in doubt, and in no other list", async () => {
  const { code, out } = await command("--prefix", "uncl", "--json");
  expect([code, JSON.parse(out)]).toMatchObject([
    ExitCode.done,
    { state: "in-doubt", topic: "payments", id: "unclear" },
  ]);
});

test("pages that end inside a journal record have each finished task once", async () => {
  const finished = await listed("mails", "finished", { limit: 3 });
  expect(idsOf(finished).sort()).toEqual(["bounced", ...SENT].sort());
  expect(finished.find(({ id }) => id === "bounced")!.outcome).toBe("dead");
  expect(await listed("videos", "finished")).toEqual([]);
});

test.each([
  ["videos", "waiting", "video-19", VIDEOS],
  ["mails", "delayed", "reminder-5", REMINDERS],
] as const)(
  "a search of large %s that are %s takes several pages, and says how far it is",
  async (topic, state, prefix, all) => {
    const pages = await pagesOf(topic, state, { prefix });
    expect(idsOf(pages.flatMap((page) => page.tasks)).sort()).toEqual(all.filter((id) => id.startsWith(prefix)).sort());
    expect(pages[0]!.searched).toStartWith("up to ");
    expect(pages.at(-1)).toMatchObject({ searched: `all ${state} tasks`, troubles: [] });
  },
);

test("the command stops at its limit, and says how far back it has looked", async () => {
  const { out, err } = await command("mails", "--state", "finished", "--prefix", "sent-3", "--limit", "2");
  expect(out).toMatch(/^(finished {2}.{23} UTC {2}mails {2}sent-3\d? {2}executed by .*\n){2}$/);
  expect(err).toMatch(/finished: 2 tasks; searched back to .{23} UTC; for more, raise --limit\n$/);
});

test.each(["state=asleep", "state=waiting&topic=mail", "state=waiting&from=x", "state=delayed&limit=0"])(
  "%s is refused with what was expected",
  async (query) => {
    const response = await get(query);
    expect([response.status, await response.text()]).toEqual([400, expect.stringMatching(/expected .*, got /)]);
  },
);

test("only a delayed task that has moved to .later can be rescheduled", async () => {
  await cell.produce(
    "mails",
    recordsOf(["soon"], "{}", () => ({ "run-at": String(Date.now() + 29_000) })),
  );
  let delayed: ListedTask[] = [];
  const isListed = async () => idsOf((delayed = await listed("mails", "delayed"))).includes("soon");
  await waitUntil("the short delay", isListed, PATIENCE_MS, 100);
  expect(idsOf(delayed.filter(({ canReschedule }) => !canReschedule))).toEqual(["soon"]);
});

test("a node that cannot be asked is named, and the command ends with `partly`", async () => {
  await cell.start(tasks, { ...CONFIG, nodeId: "c", httpListen: null });
  let answer = { code: 0, err: "" };
  await waitUntil(
    "the notice",
    async () => (answer = await command("--state", "running")).err.includes("node c"),
    PATIENCE_MS,
    200,
  );
  expect(answer.err).toContain("the tasks of node c are missing: this node has no HTTP port");
  expect(answer.code).toBe(ExitCode.partly);
});
