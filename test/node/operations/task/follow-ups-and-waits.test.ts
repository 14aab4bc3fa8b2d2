import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Overview } from "../../../../src/admin/api/overview.ts";
import type { TaskStory } from "../../../../src/admin/api/task-story.ts";
import { FailedForGood, NothingHappened, type TaskContext } from "../../../../src/index.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import { tickId } from "../../../../src/tasks/records/tick.ts";
import { FOLLOW_UPS_MAX } from "../../../../src/admin/task-state/follow-up-states.ts";
import { followUpsText, statusWord } from "../../../../src/admin/text/story-events.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

const PATIENCE_MS = 120_000;

const HOUR_MS = 3_600_000;
/** A payload lists the follow-ups that its task sends. */
type Send = readonly [topic: string, id: string, sends?: readonly Send[]];

async function execute({ id, payload }: { id: string; payload: unknown }, context: TaskContext): Promise<void> {
  if (id === "bounced") throw new FailedForGood("no such mailbox");
  const sends = (payload as readonly Send[]).map(([topic, id, own = []]) =>
    context.send(topic, own, { id, ...(id === "reminder" && { runAt: new Date(Date.now() + HOUR_MS) }) }),
  );
  await Promise.all(sends);
}

let cell: EmbeddedCell;
let node: RunningNode;

const vouch = (...argv: string[]) => runHere([...argv, "--data-dir", cell.path, "--timeout-ms", "60000"]);
const order = (id: string, sends: readonly Send[] = [], timestampMs = Date.now(), headers = {}): Promise<void> =>
  cell.produce("orders", [{ value: JSON.stringify(sends), timestampMs, headers: { "task-id": id, ...headers } }]);

async function storyOf(id: string, isTold: (story: TaskStory) => boolean, asked = node): Promise<TaskStory> {
  let story!: TaskStory;
  const ask = async (): Promise<boolean> =>
    isTold((story = (await (await fetch(`http://${asked.httpAddress}/task/story?id=${id}`)).json()) as TaskStory));
  await waitUntil(`the story of ${id}`, ask, PATIENCE_MS / 2, 100).catch((error: unknown) => {
    throw new Error(`${String(error)}: ${JSON.stringify([story.text, story.followUpStates, story.waits])}`);
  });
  return story;
}

const hasStarted = ({ state, waits }: TaskStory): boolean => state === "executed" && waits?.[0]?.hasStarted === true;

beforeAll(async () => {
  cell = await EmbeddedCell.open();
  for (const topic of ["orders", "mails", "audit"]) await cell.produce(topic, []);
  node = await cell.start(tasksOf({ execute }, { topic: "mails", execute }), {
    httpListen: LOCAL,
    startAt: "earliest",
  });
});
afterAll(() => cell[Symbol.asyncDispose]());

test("a story has what became of each follow-up and of theirs, and a circle ends", async () => {
  const invoice: Send = [
    "orders",
    "invoice",
    [
      ["mails", "bounced"],
      ["orders", "order-1"],
    ],
  ];
  await order("order-1", [invoice, ["mails", "reminder"], ["audit", "line"]]);
  const expected = ["1 invoice executed", "1 line unknown", "1 reminder delayed", "2 bounced dead"];
  const story = await storyOf("order-1", ({ followUpStates }) =>
    Bun.deepEquals(followUpStates!.map((each) => `${each.depth} ${each.id} ${statusWord(each)}`).sort(), expected),
  );
  expect(followUpsText(story)).toStartWith("1 dead, ");
});

test("of thousands of follow-ups a bounded number is looked up, and the story says so", async () => {
  const mails = (name: string, length: number, sends: (id: string) => Send[] = () => []): Send[] =>
    Array.from({ length }, (_, i) => ["mails", `${name}-${i}`, sends(`${name}-${i}`)]);
  await order(
    "campaign",
    mails("segment", 2_000, (id) => (/-\d$/.test(id) ? mails(id, 5) : [])),
  );
  const story = await storyOf(
    "campaign",
    ({ followUpStates = [] }) =>
      followUpStates.filter(({ outcome }) => outcome === "executed").length === FOLLOW_UPS_MAX,
  );
  expect(story.followUpStates!.filter(({ depth }) => depth === 1)).toHaveLength(20);
  expect(followUpsText(story)).toBe("60 executed, more not looked up");
});

test("a wait counts from when the task was sent, or from when it was due", async () => {
  const nowMs = Date.now();
  await order("late", [], nowMs - 2 * HOUR_MS);
  await order("overdue", [], nowMs - 2 * HOUR_MS, { "run-at": String(nowMs - HOUR_MS) });
  const hours = async (id: string): Promise<unknown> =>
    (await storyOf(id, hasStarted)).waits!.map(({ since, ms }) => [since, Math.round(ms / HOUR_MS)]);
  expect([await hours("late"), await hours("overdue")]).toEqual([[["sent", 2]], [["due", 1]]]);

  await order("moved", [], nowMs - 2 * HOUR_MS, { "run-at": String(nowMs + HOUR_MS) });
  expect((await storyOf("moved", ({ open }) => open.length > 0)).waits).toEqual([]);
  await vouch("reschedule", "orders", "moved", "--now", "--by", "ann");
  expect(await hours("moved")).toEqual([["due", 0]]);
});

test("the wait is that of the send that ran first, also if a duplicate has succeeded in its place", async () => {
  await using own = await EmbeddedCell.open();
  const send = (hoursAgo: number) => ({
    value: "{}",
    timestampMs: Date.now() - hoursAgo * HOUR_MS,
    headers: { "task-id": "twice" },
  });
  await own.produce("orders", [send(2)]);
  let calls = 0;
  const tasks = tasksOf({
    retry: { attempts: 2, delaysMs: [HOUR_MS] },
    execute() {
      if (calls++ === 0) throw new NothingHappened("busy");
    },
  });
  const asked = await own.start(tasks, { httpListen: LOCAL, startAt: "earliest" });
  await storyOf("twice", ({ open }) => open.length > 0, asked);
  await own.produce("orders", [send(1)]);
  const hasBothRows = (story: TaskStory): boolean => story.records.filter(({ end }) => end !== null).length === 2;
  const { waits } = await storyOf("twice", (story) => hasStarted(story) && hasBothRows(story), asked);
  expect(waits!.map(({ ms }) => Math.round(ms / HOUR_MS))).toEqual([2]);
});

test("a tick's wait counts from its time, also if the cell keeps hashes of ids", async () => {
  await using own = await EmbeddedCell.open();
  await own.produce("orders", []);
  const ticked = Promise.withResolvers<number>();
  const tasks = tasksOf({
    schedules: { often: { cron: "* * * * * *" } },
    execute: ({ timestampMs }) => ticked.resolve(timestampMs),
  });
  const hashing = await own.start(tasks, { httpListen: LOCAL, journalIds: "hashed" });
  const { waits } = await storyOf(tickId("often", await ticked.promise), hasStarted, hashing);
  expect(waits).toMatchObject([{ since: "due" }]);
});

test("a task of a paused topic has waited so far", async () => {
  await vouch("pause", "orders", "--why", "a test", "--by", "ann");
  await order("held", [], Date.now() - HOUR_MS);
  const { waits } = await storyOf("held", (story) => story.waits!.length > 0);
  expect(waits).toMatchObject([{ since: "sent", hasStarted: false }]);
  expect(waits![0]!.ms).toBeGreaterThanOrEqual(HOUR_MS);
});

test("the overview has the percentiles of a topic's waits", async () => {
  const { topics } = (await (await fetch(`http://${node.httpAddress}/overview`)).json()) as Overview;
  expect(topics.find(({ topic }) => topic === "orders")!.times).toMatchObject({
    waits: { p99: { fromMs: HOUR_MS, toMs: 6 * HOUR_MS } },
  });
});

test("`vouch task` tells the wait and the follow-ups, also when no node runs", async () => {
  const told =
    /first start: [\d.]+ m?s\n.*follow-ups: 1 dead.*\n {4}follow-up: vouch task bounced --topic mails.*\n {6}dead: /s;
  await waitUntil("the story", async () => told.test((await vouch("task", "order-1")).out), PATIENCE_MS / 2, 200);
  await node.stop();
  const { out } = await vouch("task", "order-1");
  expect(out).toContain("no node runs");
  expect(out).toMatch(told);
});
