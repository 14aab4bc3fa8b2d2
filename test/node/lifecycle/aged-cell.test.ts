/**
 * A small cell with a past. No read may grow with the part of that past which it does not need: each has a budget of
 * fetched bytes, and each kind of old state is many times larger. `bench aged` has the full size, on Kafka.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import * as errors from "../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../src/sdk/client/client.ts";
import type { FailedPage, FailedReport } from "../../../src/admin/api/failures.ts";
import type { TaskStory } from "../../../src/admin/api/task-story.ts";
import { openCoordinator } from "../../../src/node/lifecycle/backends.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { deadLetterFor, entryFor } from "../operations/failed/support.ts";
import { runHere } from "../../cli/run-here.ts";
import { ageCell, storeProgress } from "../../support/aged-cell/aged-cell.ts";
import { CountedNodes } from "../../support/aged-cell/counted-nodes.ts";
import { executedTask, letter, oldTasksByKind, type Past, reminder } from "../../support/aged-cell/past.ts";
import { defineRecentTopic, RECENT_TASKS, RECENT_TOPIC, runRecentTasks } from "../../support/aged-cell/recent-tasks.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { readJson } from "../../support/typed.ts";

const KB = 1_000;
const TOPICS = ["orders", "mails"];
/** Their tasks are the calls of `onFailed`. */
const CALL_TOPICS = ["mails.dead", "mails.parked"];
/** These have no past. */
const NEW_TOPICS = [
  { ...defineRecentTopic(errors), coalesce: true },
  { topic: "exports", execute, limits: { perKey: { perSecond: 0.001 } } },
];
const INDEXES = TOPICS.length + CALL_TOPICS.length + NEW_TOPICS.length;
/** The journal has 6 MB, the reminders of each topic 3 MB, and the dead letters 6 MB. The oldest ids are forgotten. */
const PAST: Past = {
  topics: TOPICS,
  executed: 30_000,
  reminders: 12_000,
  openLetters: 4,
  closedLetters: 3_000,
  untilMs: Date.now(),
};
const CONFIG = { remember: 10_000, uncommittedSpanMax: 1_000 };
const OPEN_LETTER = letter(PAST, 1_502);
/** It has died before the journal's first row. */
const ANCIENT = { id: "ancient", offset: 7, error: "long ago" };

const stack = new AsyncDisposableStack();
let cell: EmbeddedCell;
let nodes: CountedNodes;
/** What the nodes have fetched of `<topic>.later` at their second start. */
let takeoverBytes: number;

function onFailed(): void {}

function execute({ id }: { readonly id: string }): void {
  if (id.startsWith("dies-")) throw new errors.FailedForGood("the card was declined");
}

const statuses = () => [...nodes.running.values()].map((node) => node.status()!);
const sumOverNodes = (count: (status: ReturnType<typeof statuses>[number]) => number | undefined): number =>
  statuses().reduce((sum, status) => sum + (count(status) ?? 0), 0);
const countDead = (topic: string): number => sumOverNodes(({ openLetters }) => openLetters?.[topic]?.dead);
const fetchJson = <Body>(nodeId: string, path: string): Promise<Body> => readJson(fetch(nodes.urlOf(nodeId) + path));

async function startTwo(): Promise<void> {
  await Promise.all(["a", "b"].map((nodeId) => nodes.start(nodeId)));
  const isSettled = (): boolean => {
    const [one, other] = statuses().map(({ core }) => core.partitions[0]?.generation);
    const waiting = sumOverNodes(({ delayedTasks }) =>
      TOPICS.reduce((sum, topic) => sum + (delayedTasks[topic] ?? 0), 0),
    );
    const hasCompared = sumOverNodes(({ openLetters }) => Object.keys(openLetters).length) === INDEXES;
    return one !== undefined && one === other && waiting === PAST.reminders && hasCompared;
  };
  await waitUntil("an owner for each topic", isSettled, 90_000);
}

async function untilQuiet(): Promise<void> {
  const hasReadJournal = async (nodeId: string): Promise<boolean> =>
    (await nodes.running.get(nodeId)!.task({ id: "nobody", topic: "" }))!.journal.trouble === "";
  for (const nodeId of ["a", "b"]) await waitUntil("the journal's end", () => hasReadJournal(nodeId), 90_000);
  await waitUntil("quiet nodes", async () => (await nodes.bytesDuring(() => Bun.sleep(500))) === 0, 90_000);
}

/** Asks each node until it has a whole story. */
async function* tellStories(id: string): AsyncGenerator<{ readonly story: TaskStory; readonly bytes: number }> {
  for (const nodeId of ["a", "b"]) {
    let story!: TaskStory;
    const ask = async (): Promise<boolean> => {
      story = await fetchJson<TaskStory>(nodeId, `/task/story?id=${id}`);
      return story.troubles?.length === 0 && story.complete;
    };
    const bytes = await nodes.bytesDuring(() => waitUntil("a whole story", ask, 60_000));
    yield { story, bytes };
  }
}

beforeAll(async () => {
  cell = stack.use(await EmbeddedCell.open());
  const tasks = tasksOf(
    ...TOPICS.map((topic) => ({ topic, execute, ...(topic === "mails" && { onFailed }) })),
    ...NEW_TOPICS,
  );
  for (const { topic } of tasks.filter(({ topic }) => !CALL_TOPICS.includes(topic))) await cell.produce(topic, [], 2);
  const first = await cell.start(tasks, CONFIG);
  await waitUntil("all indexes", () => Object.keys(first.status()!.openLetters ?? {}).length === INDEXES);
  await first.stop();

  const log = openEmbeddedTaskLog({ directory: cell.path });
  const coordinator = openCoordinator(cell.config(), (warning) => expect.unreachable(warning));
  stack.defer(async () => {
    await Promise.all([log.close(), coordinator.close()]);
  });
  await log.producer().send("orders.dead", [deadLetterFor(ANCIENT)]);
  await log.producer().send("orders.later", [entryFor({ ...ANCIENT, row: 0, letter: [1, 0, 1] })]);
  const stopped = { log, coordinator, journalTopic: "vouch.journal", ...CONFIG };
  await ageCell(stopped, PAST);
  await storeProgress(stopped, { topics: [...CALL_TOPICS, ...NEW_TOPICS.map(({ topic }) => topic)] });

  // The first owner reads everything, and writes the snapshots.
  const second = await cell.start(tasks, CONFIG);
  const hasSnapshots = (): Promise<boolean> =>
    coordinator.visit(async (visited) => {
      const records = await Promise.all(TOPICS.map((topic) => visited.readTopic(`${topic}@copies`)));
      return records.every((record) => record?.copies?.snapshot !== undefined);
    });
  await waitUntil("a snapshot of each topic", hasSnapshots, 120_000, 100);
  await second.stop();
  nodes = stack.use(new CountedNodes(cell, tasks, CONFIG));
  takeoverBytes = await nodes.bytesDuring(startTwo, ".later");
  await untilQuiet();
});

afterAll(() => stack.disposeAsync());

test("the next owners of the reminders read their snapshots, and not the reminders", () => {
  expect(takeoverBytes).toBeLessThan(1_000 * KB);
});

test("the list of failures fetches neither the reminders nor the closed dead letters", async () => {
  for (const nodeId of ["a", "b"]) {
    let report!: FailedReport;
    let page!: FailedPage;
    const bytes = await nodes.bytesDuring(async () => {
      await waitUntil("a whole report", async () => (report = await fetchJson(nodeId, "/failed")).complete, 60_000);
      page = await fetchJson(nodeId, "/failed/tasks?topic=orders");
    });
    expect(report.groups.map(({ error, count }) => `${count} ${error}`)).toEqual([
      "4 Error: the card was declined",
      "1 Error: long ago",
    ]);
    expect(page.tasks.map(({ id }) => id)).toEqual(["ancient", "dead-0", "dead-751", "dead-1502", "dead-2253"]);
    expect(bytes).toBeLessThan(300 * KB);
  }
});

test.each([
  ["an id that was never sent", "nobody", "unknown", []],
  ["a recent task", executedTask(PAST, PAST.executed - 1).id, "executed", []],
  ["a closed dead letter", letter(PAST, 3_000).id, "closed", []],
  ["a dead task whose id is forgotten", OPEN_LETTER.id, "dead", ["Error: the card was declined"]],
  ["a dead task that is older than the journal", ANCIENT.id, "dead", ["Error: long ago"]],
  ["a reminder that is older than the journal", reminder(PAST, 4_001).id, "later", [""]],
])("the story of %s fetches little, on either node", async (_, id, state, messages) => {
  for await (const { story, bytes } of tellStories(id)) {
    expect([story.state, story.open.map(({ error }) => error)]).toEqual([state, messages]);
    expect(bytes).toBeLessThan(600 * KB);
  }
});

test.each(Object.entries(oldTasksByKind(PAST)))(
  "the story of an old task fetches little: %s",
  async (_, [id, state]) => {
    for await (const { story, bytes } of tellStories(id)) {
      expect(story.state).toBe(state as TaskStory["state"]);
      if (state === "dead") expect(story.open).toMatchObject([{ error: "Error: the card was declined" }]);
      expect(bytes).toBeLessThan(600 * KB);
    }
  },
);

test("the story of a position searches the journal on one node, and tells the others where the row is", async () => {
  const [position] = oldTasksByKind(PAST)["an old position"]!;
  const oneSearch = await nodes.bytesDuring(() => fetchJson("a", `/task?id=${position}`));
  for await (const { story, bytes } of tellStories(position)) {
    expect(story.nodes.map(({ answer }) => answer?.journal.ends.length)).toEqual([1, 1]);
    expect(JSON.stringify(story)).not.toContain("rowsAt");
    expect(bytes).toBeLessThan(1.5 * oneSearch);
  }
  expect((await fetch(`${nodes.urlOf("a")}/task?id=${position}&rowsAt=x`)).status).toBe(400);
});

test("the client and `vouch task` know a task that is older than the journal", async () => {
  const node = nodes.urlOf("b");
  const client = createClient({ node });
  await using _ = { [Symbol.asyncDispose]: () => client.close() };
  const { topic, id } = reminder(PAST, 0);
  expect(await client.task(id, { topic })).toMatchObject({
    state: "later",
    text: expect.stringContaining("waits until"),
  });
  // Long enough for the node to ask the owner about it.
  const reminded = client.wait(topic, id, { timeoutMs: 7_000 }).catch(String);
  expect(await client.wait("orders", ANCIENT.id, { timeoutMs: 60_000 })).toEqual({
    outcome: "dead",
    text: "dead: its record at orders:1:7 waits for an operator",
  });
  expect(await reminded).toContain("no end of the task is known");
  expect((await runHere(["task", ANCIENT.id, "--node", node])).out).toMatch(/^ancient: dead\b.*\ndead: its record at/s);
  expect(JSON.parse((await runHere(["task", id, "--node", node, "--json"])).out).state).toBe("later");
});

describe("tasks of every kind have run, and the nodes have started again", () => {
  let coalescedId: string;

  beforeAll(async () => {
    const node = nodes.urlOf("a");
    const log = stack.adopt(openEmbeddedTaskLog({ directory: cell.path }), (opened) => opened.close());
    const client = stack.adopt(createClient({ node }), (opened) => opened.close());
    const exports = Array.from({ length: 1_100 }, (_, n) => ({
      key: "big",
      value: "1",
      headers: { "task-id": `export-${n}` },
    }));
    await log.producer().send("exports", exports);
    const equal = await Promise.all([1, 2, 3].map(() => client.send(RECENT_TOPIC, {}, { key: "same" })));
    coalescedId = equal.at(-1)!.id;
    const vouch = async (args: readonly string[]): Promise<string> => (await runHere([...args, "--node", node])).out;
    await runRecentTasks({ producer: log.producer(), vouch });
    const hasBacklog = (): boolean => sumOverNodes(({ delayedTasks }) => delayedTasks?.["exports"]) >= 900;
    await waitUntil("the backlog of a key", hasBacklog, 90_000);
    await Promise.all(["a", "b"].map((nodeId) => nodes.stop(nodeId)));
    await startTwo();
    await untilQuiet();
  });

  test.each(Object.entries({ ...RECENT_TASKS, "export-700": "later" }))(
    "the story of %s fetches little",
    async (id, state) => {
      for await (const { story, bytes } of tellStories(id)) {
        expect(story.state).toBe(state as TaskStory["state"]);
        expect(story.timeline.some(({ text }) => text.startsWith("replay:"))).toBe(id === "replayed");
        expect(story.open).toHaveLength(["later", "dead", "parked"].includes(state) ? 1 : 0);
        expect(bytes).toBeLessThan(600 * KB);
      }
    },
  );

  test("the story of a coalesced task fetches little", async () => {
    for await (const { story, bytes } of tellStories(coalescedId)) {
      expect(story.records[0]!.end).toMatchObject({ coalesced: true });
      expect(bytes).toBeLessThan(600 * KB);
    }
  });
});

test("the first close and rerun on a node fetch no reminders but the one that they name", async () => {
  const vouch = async (nodeId: string, ...args: string[]): Promise<string> => {
    const { out, err } = await runHere([...args, "--node", nodes.urlOf(nodeId)]);
    return out + err;
  };
  const bytes = await nodes.bytesDuring(async () => {
    expect(await vouch("a", "close", "orders", "dead-0", "--did-not-happen")).toContain("1 closed");
    expect(await vouch("b", "rerun", "orders", reminder(PAST, 10).id)).toContain(
      "neither dead nor parked, but delayed",
    );
    expect(await vouch("b", "rerun", "orders", "--all", "--dry-run")).toMatch(/\b4 /);
  }, ".later");
  expect(bytes).toBeLessThan(300 * KB);
});

test("a task that dies now is found among many later failures, with its call of onFailed", async () => {
  const value = JSON.stringify("x".repeat(4_000));
  const sent = Array.from({ length: 1_000 }, (_, n) => ({ key: `${n}`, value, headers: { "task-id": `dies-${n}` } }));
  for (const some of [sent.slice(0, 3), sent.slice(3)]) {
    const expected = countDead("mails") + some.length;
    await cell.produce("mails", some, 2);
    await waitUntil("all to be listed", () => countDead("mails") === expected, 90_000);
  }
  const isListed = async () => (await fetchJson<FailedReport>("a", "/failed?topic=mails")).groups[0]?.count === 1_000;
  await waitUntil("the list to follow", isListed, 60_000);
  const areCalled = async () => (await cell.offsets("mails.dead")).every((each) => each.committed === each.logEnd);
  await waitUntil("all calls of onFailed", areCalled, 90_000, 100);
  let story!: TaskStory;
  const ask = async (): Promise<boolean> => {
    story = await fetchJson<TaskStory>("a", "/task/story?id=dies-1");
    return story.troubles?.length === 0;
  };
  const bytes = await nodes.bytesDuring(() => waitUntil("a whole story", ask, 60_000), ".dead");
  expect(story.open).toMatchObject([{ error: "FailedForGood: the card was declined", record: { key: { text: "1" } } }]);
  expect(story.onFailed).toMatchObject([{ topic: "mails.dead", state: "finished" }]);
  expect(bytes).toBeLessThan(150 * KB);
});
