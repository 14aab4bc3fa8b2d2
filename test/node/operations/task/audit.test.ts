/** What an auditor must see of a task: a second run, what `onFailed` has sent, and each payment once. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { positionText } from "../../../../src/admin/api/task-end.ts";
import type { TaskStory } from "../../../../src/admin/api/task-story.ts";
import { FailedForGood, OutcomeUnknown, Snooze } from "../../../../src/index.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

let feeRuns = 0;
const started = new Set<string>();
const tasks = tasksOf(
  {
    topic: "payouts",
    onError: "unknown",
    retry: { attempts: 30, delaysMs: [10] },
    execute({ id }) {
      if (started.has(id)) return;
      started.add(id);
      throw id === "unclear" ? new OutcomeUnknown("no answer") : new FailedForGood("the account is closed");
    },
    async onFailed({ id, outcome }, { send }) {
      if (outcome === "dead") await send("credits", id);
    },
  },
  {
    topic: "credits",
    onUnknown: "execute",
    handlerTimeoutMs: 200,
    async execute({ id }, { signal }) {
      if (id !== "aborted" || started.has(id)) return;
      started.add(id);
      await new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason as Error)));
    },
  },
  {
    topic: "fees",
    onUnknown: "execute",
    retry: { attempts: 30, delaysMs: [10] },
    execute() {
      if (++feeRuns === 1) throw new OutcomeUnknown("no answer");
      throw new Snooze(1);
    },
    check: () => (feeRuns === 1 ? "unknown" : "executed"),
  },
);

let cell: EmbeddedCell;
let node: RunningNode;

const vouch = (...argv: string[]) => runHere([...argv, "--data-dir", cell.path, "--timeout-ms", "60000"]);
const send = (topic: string, ...ids: string[]): Promise<void> =>
  cell.produce(
    topic,
    ids.map((id) => ({ key: id, value: "{}", headers: { "task-id": id } })),
  );

async function storyOf(id: string, isTold: (story: TaskStory) => boolean): Promise<TaskStory> {
  let story!: TaskStory;
  const ask = async (): Promise<boolean> => isTold((story = JSON.parse((await vouch("task", id, "--json")).out)));
  await waitUntil(`the story of ${id}`, ask, 60_000, 100);
  return story;
}

beforeAll(async () => {
  cell = await EmbeddedCell.open();
  await send("payouts", "credited", "resent", "unclear", "unclear");
  await send("credits", "plain", "aborted");
  await send("fees", "moved");
  node = await cell.start(tasks, { httpListen: LOCAL, startAt: "earliest", effectSettleMs: 0, checkBackoffMs: 10 });
});
afterAll(() => cell[Symbol.asyncDispose]());

test("the story, the log and the history say that a task which was aborted and ran again may have run before", async () => {
  const { text } = await storyOf("aborted", ({ state }) => state === "executed");
  expect(text).toContain("an earlier run may have happened");
  const lines = cell.logged.filter(({ message }) =>
    message!.includes("credits although an earlier run may have happened"),
  );
  expect(lines).toMatchObject([{ level: "warn", taskIds: ["aborted"] }]);
  const rows = (await vouch("history", "credits", "--json")).out
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  expect(rows.filter((row) => row.reranAfterUnknown)).toMatchObject([{ taskId: "aborted" }]);
});

test("the mark goes with a task through .later, although its check then ends it", async () => {
  const { records } = await storyOf("moved", ({ state }) => state === "checked");
  expect(records[0]!.end).toMatchObject({ reranAfterUnknown: true });
  expect(positionText(records[0]!)).toStartWith("fees.later:");
});

test("a history of executed tasks names the other outcomes that had an effect", async () => {
  expect((await vouch("history", "--outcome", "executed")).err).toContain("--outcome executed,checked,closed");
  expect((await vouch("history", "--outcome", "executed,checked,closed")).err).toBe("");
});

test("an id that died, was sent again and succeeded has a line for each send, and only one is executed", async () => {
  await storyOf("resent", ({ state }) => state === "dead");
  await send("payouts", "resent");
  await storyOf("resent", ({ state }) => state === "executed");
  const { out, err } = await vouch("list", "payouts", "--key", "resent");
  expect([out, err]).toEqual([
    expect.stringMatching(/^executed .*\ndead .*; resolved since\n$/),
    expect.stringMatching(/^2 tasks /),
  ]);
  expect((await vouch("list", "payouts", "--key", "resent", "--json")).out.trim().split("\n")).toHaveLength(2);
});

test("a parked id that was sent twice keeps its failed attempt", async () => {
  const { open } = await storyOf("unclear", (story) => story.open.some(({ origin }) => origin === "payouts:0:3"));
  expect(open).toMatchObject([{ attempts: 1, attemptsMax: 30 }]);
});

test("a dry run warns of onFailed, and a close does not", async () => {
  await storyOf("credited", ({ open }) => open.length > 0);
  expect((await vouch("rerun", "payouts", "credited", "--dry-run")).out).toContain("onFailed");
  expect((await vouch("close", "payouts", "credited", "--happened", "--dry-run")).out).not.toContain("onFailed");
});

test("a story has the credit of onFailed, which links back; also after a rerun, and without a node", async () => {
  const { onFailed } = await storyOf("credited", (story) => story.onFailed?.[1]?.outcome === "executed");
  expect(onFailed).toMatchObject([
    { topic: "payouts.dead", depth: 1 },
    { topic: "credits", depth: 2 },
  ]);
  const expectLinks = async (): Promise<void> => {
    expect((await vouch("task", "credited")).out).toContain("onFailed: 1 finished; follow-ups: 1 executed");
    expect((await vouch("task", onFailed![1]!.id)).out).toMatch(/sent by onFailed of: .* task credited /);
  };
  expect((await vouch("rerun", "payouts", "credited")).out).toContain("1 executed");
  await expectLinks();
  await node.stop();
  await expectLinks();
});
