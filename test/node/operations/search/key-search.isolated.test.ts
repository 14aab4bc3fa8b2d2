import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { ExitCode } from "../../../../src/util/exit-code.ts";
import type { FailedPage } from "../../../../src/admin/api/failures.ts";
import type { ListPage } from "../../../../src/admin/api/task-list.ts";
import type { FoundTask, SearchPage } from "../../../../src/admin/api/task-search.ts";
import { FailedForGood, OutcomeUnknown } from "../../../../src/index.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import { BackwardScan } from "../../../../src/node/operations/search/backward-scan.ts";
import type { OutgoingRecord } from "../../../../src/backends/task-log/task-log.ts";
import { keyText } from "../../../../src/admin/text/key-text.ts";
import { statusWord } from "../../../../src/admin/text/story-events.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

const PATIENCE_MS = 120_000;

const INES = "ines@example.org";
const STRANGER = { host: "vouch.example" };
const ODD_KEYS = {
  binary: Uint8Array.of(255, 0, 1),
  empty: "",
  escapes: "<b>\u001b[2J\n\u202e",
  quoted: '"quoted"',
  long: "ü".repeat(20_000),
};

const gate = Promise.withResolvers<void>();
let isFixed = false;
const tasks = tasksOf(
  {
    topic: "mails",
    execute({ id }) {
      if (id === "bounced" || (id === "rerun" && !isFixed)) throw new FailedForGood("no such mailbox");
      if (id === "unclear") throw new OutcomeUnknown("no answer");
    },
  },
  { topic: "videos", limits: { concurrency: 1 }, handlerTimeoutMs: 600_000, execute: () => gate.promise },
);

let cell: EmbeddedCell;
let nodes: RunningNode[];
let requests = 0;
let sentMs = Date.now() - 60_000;

function record(id: string, key: OutgoingRecord["key"], partition = 0, headers = {}): OutgoingRecord {
  return { partition, key: key ?? null, value: "{}", timestampMs: sentMs++, headers: { "task-id": id, ...headers } };
}

/** Each request goes to another node than the one before. */
const url = (path: string): string => `http://${nodes[requests++ % nodes.length]!.httpAddress}${path}`;
const post = (body: object, headers = {}): Promise<Response> =>
  fetch(url("/tasks/search"), {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(body),
  });
const get = async <Page>(path: string, headers = {}): Promise<Page> =>
  (await fetch(url(path), { headers })).json() as Promise<Page>;
const vouch = (...argv: string[]) => runHere([...argv, "--data-dir", cell.path, "--timeout-ms", "60000"]);

async function search(key: string, limit = 50): Promise<FoundTask[]> {
  const found: FoundTask[] = [];
  for (let from: string | null = ""; from !== null;) {
    const page = (await (await post({ key, from, limit })).json()) as SearchPage;
    found.push(...page.tasks);
    from = page.next;
  }
  return found;
}

const statesOf = (found: readonly FoundTask[]): string[] => found.map((task) => `${task.id} ${statusWord(task)}`);

async function untilStates(key: string, expected: readonly string[]): Promise<void> {
  let states: string[] = [];
  const isSo = async (): Promise<boolean> => Bun.deepEquals((states = statesOf(await search(key))), expected);
  await waitUntil("the states", isSo, PATIENCE_MS / 2, 200).catch(() => undefined);
  expect(states).toEqual([...expected]);
}

const STATES = [
  "last-video waiting",
  "second-video waiting",
  "video running",
  "welcome duplicate",
  "reminder delayed",
  "unclear parked",
  "bounced dead",
  "welcome executed",
];

beforeAll(async () => {
  cell = await EmbeddedCell.open({ isDev: true });
  for (const topic of ["mails", "videos"]) await cell.produce(topic, [], 3);
  nodes = await cell.startTogether(tasks, ["a", "b"], {
    httpListen: LOCAL,
    startAt: "earliest",
    recordBytesMax: 1 << 22,
  });
  // The records of the key are in all partitions, as if each came from another partitioner.
  await cell.produce("mails", [
    record("welcome", INES, 2),
    record("bounced", INES, 0),
    ...Array.from({ length: 300 }, (_, i) => record(`other-${i}`, i % 2 === 0 ? `${INES}.uk` : null, 0)),
    record("unclear", INES, 1),
    record("reminder", INES, 0, { "run-at": String(Date.now() + 86_400_000) }),
    record("welcome", INES, 2),
    ...Object.entries(ODD_KEYS).map(([id, key]) => record(`odd-${id}`, key, 1)),
  ]);
  // The node fetches only a part of these, and a search must take smaller steps among them.
  const large = { value: JSON.stringify("x".repeat(100_000)) };
  await cell.produce("videos", [
    record("video", INES),
    record("second-video", INES),
    ...Array.from({ length: 100 }, (_, i) => ({ ...record(`large-${i}`, "other"), ...large })),
    record("last-video", INES),
  ]);
  await untilStates(INES, STATES);
});

afterAll(async () => {
  gate.resolve();
  await cell[Symbol.asyncDispose]();
});

test("pages of one task, from changing nodes, have each task of the key once, the newest first", async () => {
  expect(statesOf(await search(INES, 1))).toEqual(STATES);
});

test("a slow first page ends with its first task, and the command goes on from there", async () => {
  const { prototype } = BackwardScan;
  const read = Reflect.get(prototype, "read");
  async function readSlowly(this: typeof prototype, ...position: Parameters<typeof read>): Promise<void> {
    await Bun.sleep(110);
    return read.apply(this, position);
  }
  using reads = spyOn(prototype, "read");
  reads.mockImplementationOnce(readSlowly);
  const first = (await (await post({ key: INES })).json()) as SearchPage;
  expect([first.tasks.length, first.next]).toEqual([1, expect.any(String)]);
  expect(first.searched).not.toContain("all that");

  reads.mockImplementationOnce(readSlowly);
  expect((await vouch("list", "mails", "--key", INES)).err).toMatch(/5 tasks in \d+ records; searched all that Kafka/);
});

test("the command lists a key's tasks with what became of each, and says how far back it has looked", async () => {
  const { code, out, err } = await vouch("list", "mails", "--key", INES);
  expect(out.split("\n").map((line) => line.replace(/ .{23} UTC /, ""))).toEqual([
    expect.stringMatching(/^duplicate +mails +welcome +duplicate: mails:2:0 was executed/),
    expect.stringMatching(/^delayed +mails +reminder +waits for its time, \d{4}-/),
    expect.stringMatching(/^parked +mails +unclear +parked by [ab]/),
    expect.stringMatching(/^dead +mails +bounced +dead: its handler/),
    expect.stringMatching(/^executed +mails +welcome +executed by [ab]/),
    "",
  ]);
  // A slow search prints lines of progress before its last one.
  expect([code, err]).toEqual([
    ExitCode.done,
    expect.stringMatching(
      /^(\d tasks? in .*\n)*5 tasks in \d+ records; searched all that Kafka still has, back to .* UTC\n$/,
    ),
  ]);
  expect((await vouch("list", "--key", INES, "--limit", "2")).err).toMatch(
    /^(\d tasks? in .*\n)*2 tasks .* back to .* UTC; to look further, raise --limit\n$/,
  );
  const running = await vouch("list", "--key", INES, "--state", "running", "--json");
  expect(JSON.parse(running.out)).toMatchObject({ id: "video", place: "videos:0:0", state: "running" });
});

test("the command tries again if the node is busy with other searches", async () => {
  let searches = 0;
  using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      if (request.method === "GET") return fetch(url(new URL(request.url).pathname));
      if (searches++ === 0) return new Response(null, { status: 429, headers: { "retry-after": "1" } });
      return Response.json(await (await post((await request.json()) as object)).json());
    },
  });
  const { code, err } = await runHere([
    "list",
    "mails",
    "--key",
    INES,
    "--node",
    proxy.url.origin,
    "--timeout-ms",
    "60000",
  ]);
  expect([code, err]).toEqual([ExitCode.done, expect.stringMatching(/^5 tasks/)]);
});

test("a dead task that is run again has the state of its rerun", async () => {
  await cell.produce("mails", [record("rerun", "jo")]);
  await untilStates("jo", ["rerun dead"]);
  isFixed = true;
  await waitUntil(
    "the rerun",
    async () => {
      await vouch("rerun", "mails", "rerun", "--by", "ann");
      return statesOf(await search("jo")).join() === "rerun executed";
    },
    PATIENCE_MS / 2,
    500,
  );
});

test("a key that is binary, empty, long or has escapes is listed as text, and is found as it is shown", async () => {
  let listed: ListPage["tasks"] = [];
  const haveKeys = async (): Promise<boolean> => {
    listed = (await get<ListPage>("/list?state=finished&prefix=odd-")).tasks;
    return listed.filter(({ key }) => key).length === Object.keys(ODD_KEYS).length;
  };
  await waitUntil("the keys", haveKeys, PATIENCE_MS / 2, 200);
  const shown = Object.fromEntries(listed.map(({ id, key }) => [id, keyText(key!)]));
  expect(shown).toEqual({
    "odd-binary": "/wAB (base64)",
    "odd-empty": '""',
    "odd-escapes": String.raw`"<b>\u001b[2J\n\u202e"`,
    "odd-quoted": String.raw`"\"quoted\""`,
    "odd-long": `${"ü".repeat(128)}…`,
  });
  for (const [id, typed] of Object.entries({ ...shown, "odd-long": ODD_KEYS.long }))
    expect(statesOf(await search(typed))).toEqual([`${id} executed`]);
  expect((await vouch("list", "mails", "--key", "")).out).toMatch(/^executed .* odd-empty .*\n$/);
  expect((await vouch("list", "mails", "--state", "finished", "--prefix", "odd-")).out).not.toMatch(
    /[^\n\P{Cc}]|\u202e/u,
  );
});

test.each(["running", "waiting", "delayed", "finished&prefix=bounced", "failed"])(
  "the list of %s tasks has keys only for a caller who may see payloads",
  async (list) => {
    const path = list === "failed" ? "/failed/tasks?topic=mails" : `/list?limit=1&state=${list}`;
    const hasKey = async (): Promise<boolean> => (await get<Partial<FailedPage>>(path)).tasks?.[0]?.key?.text === INES;
    await waitUntil("the key", hasKey, PATIENCE_MS / 2, 200);
    const { tasks } = await get<FailedPage>(`${path}&previews=true`, STRANGER);
    expect(tasks[0]).not.toHaveProperty("preview");
    expect(JSON.stringify(await get(path, STRANGER))).not.toContain(INES);
  },
);

test("a caller who may not see payloads cannot search by key", async () => {
  expect((await post({ key: INES }, STRANGER)).status).toBe(403);
});

test.each([{ key: 7 }, { topic: "mail" }, { limit: 0 }, { from: "x" }, { from: "mails/vouch.journal/0.9.9.9" }])(
  "%j is refused with what was expected",
  async (fields) => {
    const response = await post({ key: INES, ...fields });
    expect([response.status, await response.text()]).toEqual([400, expect.stringMatching(/expected .*, got /)]);
  },
);
