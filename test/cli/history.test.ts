import { afterEach, expect, test } from "bun:test";
import {
  FIRST_PAGE,
  type HistoryPage,
  type HistoryQuery,
  parseHistoryPath,
  type PauseEntry,
} from "../../src/admin/api/history.ts";
import { toDisplayOutcome, type TaskEnd } from "../../src/admin/api/task-end.ts";
import { fromNodes, HistoryReader } from "../../src/cli/operate/history-reader.ts";
import { hashedTaskId } from "../../src/tasks/records/task-id.ts";
import { runHere } from "./run-here.ts";
import { expectFasterThan } from "../support/speed.ts";

const closing: (() => unknown)[] = [];
afterEach(() => {
  for (const close of closing.splice(0)) close();
});

const NOW = Date.now();
const MINUTE = 60_000;

function ended(offset: number, more: Partial<TaskEnd> = {}): TaskEnd {
  const end = more.end ?? "executed";
  return {
    topic: "payments",
    partition: 0,
    offset,
    taskId: null,
    outcome: toDisplayOutcome(end),
    end,
    node: "n1",
    at: new Date(NOW - 30 * MINUTE + offset * MINUTE).toISOString(),
    attempts: 1,
    tookMs: 5,
    first: null,
    letterTopic: "",
    ...more,
  };
}

/** Starts an HTTP server that answers like a node, with two tasks per page. Returns its address. */
function serve(
  tasks: readonly TaskEnd[],
  asked: HistoryQuery[] = [],
  failsAt = Infinity,
  pauses: readonly PauseEntry[] = [],
): string {
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: (request) => {
      const question = parseHistoryPath(new URL(request.url).searchParams, 0);
      if (typeof question === "string") return Response.json({ error: question }, { status: 400 });
      asked.push(question);
      const { from } = question.page;
      if (from >= failsAt) return Response.json({ error: "no broker answers" }, { status: 500 });
      const found = tasks.filter(({ at }) => Date.parse(at) >= question.sinceMs);
      const next = from + 2 < found.length ? { from: from + 2, skip: 0 } : null;
      const page: HistoryPage = { topics: ["emails", "payments"], tasks: found.slice(from, from + 2), pauses, next };
      return Response.json(page);
    },
  });
  closing.push(() => server.stop(true));
  return `http://127.0.0.1:${server.port}`;
}

const history = (node: string, ...argv: string[]) => runHere(["history", "--node", node, ...argv]);

test("a pause is one line among the tasks, also if the journal has it twice, and is in the JSON only on request", async () => {
  const at = new Date(NOW - 29.5 * MINUTE).toISOString();
  const pause = { topic: "payments", action: "pause", by: "ann", why: "bank\ndown", at, number: 1 } as const;
  const node = serve([ended(0), ended(1), ended(2)], [], Infinity, [pause]);
  const lines = async (...argv: string[]) => (await history(node, ...argv)).out.trimEnd().split("\n");
  const text = await lines();
  expect([text.length, text[1]!.slice(29)]).toEqual([4, "payments  paused by ann: bank\\ndown"]);
  expect((await lines("--json")).map((line) => JSON.parse(line).offset)).toEqual([0, 1, 2]);
  expect(JSON.parse((await lines("--json", "--pauses"))[1]!)).toEqual(pause);
});

test("tasks are listed oldest first, with one line or one JSON object for each", async () => {
  const tasks = [0, 1, 2, 3, 4].map((offset) => ended(offset));
  const asked: HistoryQuery[] = [];
  const node = serve(tasks, asked);
  const text = await history(node, "payments", "--since", "2h", "--until", "5m", "--outcome", "dead,executed");
  expect(text).toMatchObject({ code: 0, err: expect.stringMatching(/^a task has also had its effect .*\n$/) });
  expect(text.out.split("\n").map((line) => line.slice(29))).toEqual([
    ...tasks.map(({ offset }) => `payments:0:${offset}  executed by n1 in 5 ms`),
    "",
  ]);
  expect(asked).toHaveLength(3);
  expect(asked[0]).toMatchObject({ topic: "payments", outcomes: ["executed", "dead"] });
  expect(asked[0]!.untilMs - asked[0]!.sinceMs).toBe(115 * MINUTE);
  const json = await history(node, "--json");
  expect(
    json.out
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line)),
  ).toEqual(tasks);
});

test("a task with several rows is listed once, with its details if there are any", async () => {
  const elsewhere = { end: "executedElsewhere", node: "n2" } as const;
  const node = serve([
    ended(0),
    ended(0, elsewhere),
    ended(1, elsewhere),
    ended(1),
    ended(2),
    ended(2),
    ended(3, elsewhere),
    ended(4, elsewhere),
    ended(5),
    ended(6),
    ended(4),
  ]);
  const { out } = await history(node, "--json");
  const lines = out
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as TaskEnd);
  expect(lines.map(({ offset, end }) => `${offset} ${end}`)).toEqual([
    "0 executed",
    "1 executed",
    "2 executed",
    "3 executedElsewhere",
    "4 executed",
    "5 executed",
    "6 executed",
  ]);
});

test("--limit counts a task once if its row without details comes first", async () => {
  const tasks = [ended(0), ended(1), ended(2, { end: "executedElsewhere" }), ended(2)];
  const reader = new HistoryReader(async () => ({ topics: [], tasks, next: null }));
  const question = { topic: "", outcomes: [], sinceMs: 0, untilMs: NOW, page: FIRST_PAGE };
  expect(await reader.newest(question, 2)).toEqual([ended(1), ended(2)]);
});

test.each([
  ["cancelling", "cancelled"],
  ["cancelling", "rescheduled"],
  ["decided", "dead"],
  ["decided", "dismissed"],
] as const)(
  "the request %s does not hide its result %s, and a repeated row is listed once",
  async (request, result) => {
    const rows = [ended(0, { end: request }), ended(0, { end: result })];
    const reader = new HistoryReader(async () => ({ topics: [], tasks: [...rows, ...rows], next: null }));
    const { value } = await reader.read({ topic: "", outcomes: [], sinceMs: 0, untilMs: NOW, page: FIRST_PAGE }).next();
    expect(value).toEqual(rows);
  },
);

test("a row whose details never come holds back a bounded number of tasks", async () => {
  let pages = 0;
  const reader = new HistoryReader(async ({ page: { from } }) => {
    pages++;
    const tasks = Array.from({ length: 1_000 }, (_, i) => ended(from + i, i === 0 ? { end: "executedElsewhere" } : {}));
    return { topics: [], tasks, next: { from: from + 1_000, skip: 0 } };
  });
  const { value } = await reader.read({ topic: "", outcomes: [], sinceMs: 0, untilMs: NOW, page: FIRST_PAGE }).next();
  expect([pages, value.length, value[0].end]).toEqual([20, 20_000, "executedElsewhere"]);
});

/** Exports so many tasks. Each page also repeats the row of the task that ended 99,000 tasks before. */
async function exportOf(count: number): Promise<{ readonly lines: number; readonly cpuMs: number }> {
  const reader = new HistoryReader(async ({ page: { from } }) => {
    const tasks = Array.from({ length: 1_000 }, (_, i) => ended(from + i));
    const next = from + 1_000 < count ? { from: from + 1_000, skip: 0 } : null;
    return { topics: [], tasks: [...tasks, ended(Math.max(0, from - 99_000))], next };
  });
  const before = process.cpuUsage();
  let lines = 0;
  for await (const page of reader.read({ topic: "", outcomes: [], sinceMs: 0, untilMs: NOW, page: FIRST_PAGE }))
    lines += page.length;
  return { lines, cpuMs: process.cpuUsage(before).user / 1_000 };
}

test("a long export lists each task once, and a row of it costs about as much as one of a short export", async () => {
  const short = await exportOf(90_000);
  const long = await exportOf(360_000);
  expect([short.lines, long.lines]).toEqual([90_000, 360_000]);
  expectFasterThan(long.cpuMs / long.lines, (4 * short.cpuMs) / short.lines);
});

test("wrong arguments are refused with what was expected", async () => {
  const node = serve([]);
  const { code, err } = await history(
    node,
    "--since",
    "1 month",
    "--until",
    "2026-13-01",
    "--outcome",
    "ded",
    "--limit",
    "0",
  );
  expect(code).toBe(2);
  expect(err).toContain(
    '--since: expected 90s, 15m, 1h or 7d, or a time such as 2026-12-23T21:40 (UTC), got "1 month"',
  );
  expect(err).toContain("--until: expected 90s");
  expect(err).toContain(
    '--outcome: expected some of executed,checked,closed,cancelled,parked,unclear,dropped,dead,duplicate,later,passed-by,decided, got "ded"',
  );
  expect(err).toContain("--limit: expected a whole number between 1 and 100000");
  expect((await history(node, "--since", "1m", "--until", "1h")).err).toContain("expected a time before --until 1h");
  expect((await runHere(["history"], { VOUCH_HTTP_LISTEN: "off" })).err).toContain("no cell to ask");
});

test("without a task, the output is empty, and the error says what was searched", async () => {
  const node = serve([]);
  const none = await history(node, "payments");
  expect(none).toMatchObject({ code: 0, out: "" });
  expect(none.err).toMatch(/^no such task ended between \S+ \S+ UTC and \S+ \S+ UTC\n$/);
  const wrong = await history(node, "paymnts");
  expect(wrong.code).toBe(2);
  expect(wrong.err).toContain('no topic "paymnts" in this cell (it has emails, payments)');
});

test("if a node fails in the middle, the next one goes on; without another one the list ends with an error", async () => {
  const tasks = [0, 1, 2, 3].map((offset) => ended(offset));
  const reader = new HistoryReader(fromNodes([serve(tasks, [], 2), serve(tasks)], 3_000));
  const question = { topic: "", outcomes: [], sinceMs: 0, untilMs: NOW, page: FIRST_PAGE };
  expect(await reader.newest(question, 10)).toEqual(tasks);

  const { code, out, err } = await history(
    serve(
      [0, 1, 2, 3].map((offset) => ended(offset)),
      [],
      2,
    ),
    "--json",
  );
  expect([code, out.trimEnd().split("\n").length]).toEqual([3, 2]);
  expect(err).toMatch(/^no node returns the history: http\S+: answered 500: no broker answers\n$/);
});

test.each(["0", "-1", "1.5", "ten", ""])("/history refuses newest=%s", (text) => {
  expect(parseHistoryPath(new URLSearchParams({ newest: text }), NOW)).toBe(
    `newest: expected a whole number above 0, got "${text}"`,
  );
});

test("of two nodes that have executed one record, the row that says so is listed", async () => {
  const again = ended(0, { node: "n2", reranAfterUnknown: true });
  for (const rows of [
    [ended(0), again],
    [again, ended(0)],
  ])
    expect(JSON.parse((await history(serve(rows), "--json")).out)).toEqual(again);
});

test.each([
  ["dedup epochs", {}, { dedupEpoch: 1 }],
  ["topic generations", {}, { topicGeneration: 2 }],
  ["task ids", { taskId: "a" }, { taskId: "b" }],
  ["nodes whose handlers returned", {}, { node: "n2" }],
])("two payments at one position are both listed if they have different %s", async (_, first, second) => {
  const rows = [ended(0, first), ended(0, second)];
  const { out } = await history(serve([...rows, ...rows]), "--json");
  expect(Bun.JSONL.parse(out)).toEqual(rows);
});

test.each([
  ["a write that was repeated later", { at: new Date(NOW).toISOString() }],
  ["a row that lacks the id", { end: "executedElsewhere", node: "n2", taskId: null }],
  ["a row with the hashed id", { end: "executedElsewhere", node: "n2", taskId: hashedTaskId("a") }],
] as const)("%s is no second payment", async (_, more) => {
  const first = ended(0, { taskId: "a" });
  const { out } = await history(serve([first, { ...first, ...more }]), "--json");
  expect(Bun.JSONL.parse(out)).toEqual([first]);
});
