/** Ids with several records. The search by key, the list of finished tasks and `vouch task` tell the same of each. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { listCancellable } from "../../../../src/admin/api/named-tasks.ts";
import type { ListPage } from "../../../../src/admin/api/task-list.ts";
import { type FoundTask, mergePages, type SearchPage } from "../../../../src/admin/api/task-search.ts";
import type { TaskStory } from "../../../../src/admin/api/task-story.ts";
import { statusWord } from "../../../../src/admin/text/story-events.ts";
import { FailedForGood, NothingHappened } from "../../../../src/index.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

interface Payout {
  readonly cents: number;
  /** This many attempts fail. */
  readonly fails?: number;
  readonly dies?: true;
}

const TOMORROW = { "run-at": String(Date.now() + 86_400_000) };
const paid: string[] = [];
const execute = ({ id, payload }: { id: string; payload: unknown }, { attempt }: { attempt: number }): void => {
  const { cents, fails = 0, dies } = payload as Payout;
  if (attempt <= fails) throw new NothingHappened("the bank is closed");
  if (dies) throw new FailedForGood("no such account");
  paid.push(`${id} ${cents}`);
};

let cell: EmbeddedCell;
let node: RunningNode;
let lastSearch: Promise<unknown> = Promise.resolve();
let sentMs = Date.now() - 60_000;

beforeAll(async () => {
  cell = await EmbeddedCell.open();
  for (const topic of ["payouts", "refunds"]) await cell.produce(topic, []);
  const tasks = tasksOf(
    { topic: "payouts", execute, retry: { attempts: 5, delaysMs: [1_100] } },
    { topic: "refunds", execute, retry: { attempts: 5, delaysMs: [3_600_000] } },
  );
  node = await cell.start(tasks, { httpListen: LOCAL, startAt: "earliest", retryInPlaceMs: 1_000 });
  for (const id of ["first", "second", "third", "fourth"]) await send(id, { cents: 1 });
});
afterAll(() => cell[Symbol.asyncDispose]());

const vouch = async (...argv: string[]): Promise<string> =>
  (await runHere([...argv, "--data-dir", cell.path, "--timeout-ms", "60000"])).out;
const ask = async <Answer>(path: string, body?: object): Promise<Answer> => {
  const post = body && { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  return (await fetch(`http://${node.httpAddress}${path}`, post)).json() as Promise<Answer>;
};
const centsIn = (text = ""): string => /"cents":(\d+)/.exec(text)?.[1] ?? "not known";

/** The key is the id. */
function send(id: string, payout: Payout, headers = {}, topic = "payouts"): Promise<void> {
  const record = { partition: 0, key: id, value: JSON.stringify(payout), timestampMs: sentMs++ };
  return cell.produce(topic, [{ ...record, headers: { "task-id": id, ...headers } }]);
}

/** A node serves only a few searches at once. */
function search(key: string): Promise<SearchPage> {
  const readOn = async (before: SearchPage | null): Promise<SearchPage> => {
    const page = await ask<SearchPage>("/tasks/search", { key, from: before?.next ?? "", previews: true });
    const all = mergePages(before, page);
    return all.next === null ? all : readOn(all);
  };
  return (lastSearch = lastSearch.then(() => readOn(null)));
}

/** Waits until the search has these rows, which are given in the order of their sends. */
async function found(key: string, ...expected: string[]): Promise<FoundTask[]> {
  let tasks: FoundTask[] = [];
  const rows = (): string[] =>
    tasks.map((task) => `${centsIn(task.preview?.text)} ${statusWord(task)}${task.failure ? ", open" : ""}`);
  const isSo = async (): Promise<boolean> => {
    tasks = (await search(key)).tasks.toReversed();
    return Bun.deepEquals(rows(), expected);
  };
  await waitUntil("the rows", isSo, 40_000, 100).catch(() => undefined);
  expect(rows()).toEqual(expected);
  return tasks;
}

/** The first word of `vouch task`, and the payload below it. */
async function told(id: string): Promise<string> {
  const out = await vouch("task", id);
  return `${centsIn(out)} ${/: (\w+)/.exec(out)![1]}`;
}

async function finished(prefix: string): Promise<string[]> {
  const { tasks } = await ask<ListPage>(`/list?state=finished&previews=true&prefix=${prefix}`);
  return tasks.toReversed().map(({ key, preview, outcome }) => `${key?.text} ${centsIn(preview?.text)} ${outcome}`);
}

test.concurrent("a task dies with 100 cents, is sent again with 200, fails once, and succeeds", async () => {
  await send("corrected", { cents: 100, dies: true });
  await found("corrected", "100 dead, open");
  await send("corrected", { cents: 200, fails: 1 });
  const [dead, executed] = await found("corrected", "100 dead", "200 executed");
  expect([dead!.failure, executed!.statusFrom]).toEqual([null, expect.stringMatching(/^payouts\.later:/)]);
  expect([await told("corrected"), await told(dead!.place)]).toEqual(["200 executed", "100 dead"]);
  expect(await finished("corrected")).toEqual(["corrected 100 dead", "corrected 200 executed"]);
  expect(paid).toContain("corrected 200");
});

test.concurrent("of an id that is delayed with 100 and with 200 cents, one is executed and one is parked", async () => {
  await send("twice", { cents: 100 }, { "run-at": String(Date.now() + 2_000) });
  await send("twice", { cents: 200 }, TOMORROW);
  const [, conflict] = await found("twice", "100 executed", "200 parked, open");
  expect([await told("twice"), await told(conflict!.place)]).toEqual(["100 executed", "200 parked"]);
  expect((await vouch("list", "--key", "twice")).match(/^\w+/gm)).toEqual(["parked", "executed"]);
  await vouch("close", "payouts", "twice", "--did-not-happen", "--by", "ann");
  await found("twice", "100 executed", "200 closed");
  expect(await finished("twice")).toEqual(["twice 100 executed", "twice 200 parked", "twice 200 closed"]);
  expect(paid).toContain("twice 100");
});

test.concurrent("of an id with more rows than the index keeps, each conflict is parked", async () => {
  await send("many", { cents: 100 }, { "run-at": String(Date.now() + 2_000) });
  for (const cents of [200, 300, 400]) await send("many", { cents }, TOMORROW);
  await found("many", "100 executed", "200 parked, open", "300 parked, open", "400 parked, open");
});

test.concurrent("a conflict whose row its own close has pushed out of the index is closed", async () => {
  await send("few", { cents: 100, fails: 1 }, { "run-at": String(Date.now() + 2_000) });
  await send("few", { cents: 200 }, TOMORROW);
  await found("few", "100 executed", "200 parked, open");
  await vouch("close", "payouts", "few", "--did-not-happen", "--by", "ann");
  await found("few", "100 executed", "200 closed");
  expect(await finished("few")).toEqual(["few 100 executed", "few 200 parked", "few 200 closed"]);
});

test.concurrent("a delayed task that was sent twice has two rows, and a cancel on its page takes both", async () => {
  for (const cents of [100, 100, 300]) await send("retried", { cents }, TOMORROW);
  const places = (await found("retried", "100 delayed", "100 delayed", "300 delayed")).map(({ place }) => place);
  const story = (): Promise<TaskStory> => ask("/task/story?id=retried");
  await waitUntil("the entries", async () => (await story()).open.length === 3, 40_000, 100);
  const only = listCancellable(await story(), "payouts", "retried", places[0]).map(({ origin }) => ({ origin }));
  expect(only.map(({ origin }) => origin).toSorted()).toEqual(places.slice(0, 2).toSorted());
  const body = JSON.stringify({ action: "cancel", topic: "payouts", ids: ["retried"], only, by: "ann" });
  const headers = { "content-type": "application/json" };
  const lines = await (await fetch(`http://${node.httpAddress}/actions`, { method: "POST", headers, body })).text();
  expect(JSON.parse(lines.trim().split("\n").at(-1)!)).toMatchObject({ outcomes: { cancelled: 2 }, notSelected: 1 });
  await found("retried", "100 cancelled", "100 cancelled", "300 delayed");
  expect(await told("retried")).toBe("300 delayed");
  expect(await finished("retried")).toEqual(["retried 100 cancelled", "retried 100 cancelled"]);
});

test.concurrent("a promoted task is executed once, and its urgent record is marked", async () => {
  await send("promoted", { cents: 100 }, TOMORROW);
  await found("promoted", "100 delayed");
  await send("promoted", { cents: 100 }, { "run-first": "true" });
  const rows = await found("promoted", "100 duplicate", "100 executed");
  expect(rows.map(({ isUrgent }) => isUrgent)).toEqual([undefined, true]);
});

test.concurrent("a dead task whose id is the position of an executed one is dead", async () => {
  await found("fourth", "1 executed");
  await send("payouts:0:3", { cents: 100, dies: true });
  await found("payouts:0:3", "100 dead, open");
  expect([await told("payouts:0:3"), await told("payouts:0:2")]).toEqual(["100 dead", "1 executed"]);
  await vouch("close", "payouts", "payouts:0:3", "--happened", "--by", "ann");
  await found("payouts:0:3", "100 closed");
  expect(await finished("payouts:0:3")).toEqual(["payouts:0:3 100 dead", "payouts:0:3 100 closed"]);
});

test.concurrent(
  "a task that dies beside a retrying one keeps its own payload, and the retry has its error",
  async () => {
    await send("both", { cents: 100, fails: 1 }, {}, "refunds");
    await found("both", "100 retrying");
    await send("both", { cents: 200, dies: true }, {}, "refunds");
    const [retrying] = await found("both", "100 retrying", "200 dead, open");
    expect(retrying!.text).toMatch(/^waits for attempt 2 of 5, next on .*, after NothingHappened: the bank is closed$/);
    expect(await told("both")).toBe("100 retrying");
  },
);

test.concurrent("of an id that is cancelled and sent again six times, only the last record is delayed", async () => {
  for (let cents = 1; cents <= 7; cents++) {
    if (cents > 1) await vouch("cancel", "refunds", "often", "--by", "ann");
    await send("often", { cents }, TOMORROW, "refunds");
    const isListed = async (): Promise<boolean> =>
      (await ask<TaskStory>("/task/story?id=often")).open.some(
        ({ record }) => centsIn(record?.value?.text) === `${cents}`,
      );
    await waitUntil("the entry", isListed, 40_000, 50);
  }
  const unfinished = (await search("often")).tasks.filter(({ state }) => state !== "finished" && state !== "unknown");
  expect(unfinished).toMatchObject([{ state: "delayed", preview: { text: '{"cents":7}' } }]);
  expect(await told("often")).toBe("7 delayed");
});

test("the journal alone tells the sends apart, as after a compaction or while no node runs", async () => {
  await node.stop();
  const lines = [await told("corrected"), await told("twice"), await told("payouts:0:3")];
  expect(lines).toEqual(["200 executed", "100 executed", "100 closed"]);
});
