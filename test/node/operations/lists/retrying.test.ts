import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Overview, TopicOverview } from "../../../../src/admin/api/overview.ts";
import type { ListPage } from "../../../../src/admin/api/task-list.ts";
import { NothingHappened, OutcomeUnknown, Snooze } from "../../../../src/index.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import type { OutgoingRecord } from "../../../../src/backends/task-log/task-log.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

const PATIENCE_MS = 120_000;
const HOUR_MS = 3_600_000;
const gate = Promise.withResolvers<void>();
const decline = (): never => {
  throw new NothingHappened("the bank is down");
};
const slowly = { retry: { attempts: 5, delaysMs: [HOUR_MS] } };
const tasks = tasksOf(
  {
    topic: "payments",
    ...slowly,
    execute({ id }) {
      if (id.startsWith("snoozed")) throw new Snooze(HOUR_MS);
      if (id.startsWith("declined")) decline();
    },
  },
  { topic: "ledger", order: "key", ...slowly, execute: decline },
  {
    topic: "refunds",
    checkTimeoutMs: 600_000,
    execute: () => Promise.reject(new OutcomeUnknown("no answer")),
    check: () => gate.promise.then(() => "executed" as const),
  },
);

const named = (name: string, length: number): string[] => Array.from({ length }, (_, i) => `${name}-${i}`);
const DECLINED = named("declined", 12);

/** Their producer has sent them a week ago. */
function recordsOf(ids: readonly string[], headers: object = {}): OutgoingRecord[] {
  const timestampMs = Date.now() - 7 * 24 * HOUR_MS;
  return ids.map((id, i) => ({ partition: i % 2, value: "{}", timestampMs, headers: { "task-id": id, ...headers } }));
}

let cell: EmbeddedCell;
let nodes: RunningNode[];
let sentAtMs: number;

const get = (path: string): Promise<Response> => fetch(`http://${nodes[0]!.httpAddress}${path}`);

async function topicOf(name: string): Promise<TopicOverview> {
  const { topics } = (await (await get("/overview")).json()) as Overview;
  return topics.find(({ topic }) => topic === name)!;
}

async function listed(query: string): Promise<string[]> {
  const page = (await (await get(`/list?${query}`)).json()) as ListPage;
  expect(page.troubles).toEqual([]);
  return page.tasks.map(({ id, isRetrying }) => (isRetrying ? `${id} retrying` : id)).sort();
}

const marked = (ids: readonly string[]): string[] => ids.map((id) => `${id} retrying`).sort();

beforeAll(async () => {
  cell = await EmbeddedCell.open();
  for (const { topic } of tasks) await cell.produce(topic, [], 2);
  nodes = await cell.startTogether(tasks, ["a", "b"], { httpListen: LOCAL, startAt: "earliest" });
  sentAtMs = Date.now();
  await cell.produce("payments", [
    ...recordsOf([...DECLINED, ...named("paid", 5), ...named("snoozed", 3)]),
    ...recordsOf(named("planned", 4), { "run-at": String(Date.now() + HOUR_MS) }),
  ]);
  await cell.produce(
    "ledger",
    recordsOf(["first", "second"]).map((record) => ({ ...record, partition: 0, key: "acme" })),
  );
  await cell.produce("refunds", recordsOf(["unclear"]));
  const isSettled = async (): Promise<boolean> => {
    const [payments, ledger, refunds] = await Promise.all(["payments", "ledger", "refunds"].map(topicOf));
    const haveMoved = payments!.left === 0 && payments!.open?.delayed.count === 19 && payments!.retryingDelayed === 12;
    return haveMoved && payments!.retrying === 12 && ledger!.retrying! > 0 && refunds!.retrying! > 0;
  };
  await waitUntil("the failures", isSettled, PATIENCE_MS, 200);
});

afterAll(async () => {
  gate.resolve();
  await cell[Symbol.asyncDispose]();
});

test("the overview counts failed tasks and those in doubt, but no snoozed, planned or queued ones", async () => {
  expect(await topicOf("payments")).toMatchObject({ left: 0, retrying: 12, retryingDelayed: 12 });
  expect(await topicOf("ledger")).toMatchObject({ left: 2, retrying: 1, retryingDelayed: 0 });
  expect(await topicOf("refunds")).toMatchObject({ left: 1, retrying: 1, retryingDelayed: 0 });
});

test("their age counts from the first failure, and not from the producer's timestamp", async () => {
  for (const { topic } of tasks)
    expect((await topicOf(topic)).retryingOldestMs).toBeWithin(0, Date.now() - sentAtMs + 1_000);
});

test("their list has those of all nodes and states", async () => {
  expect(await listed("state=retrying")).toEqual(marked([...DECLINED, "first", "unclear"]));
  expect(await listed("state=retrying&prefix=declined-1")).toEqual(
    marked(["declined-1", "declined-10", "declined-11"]),
  );
});

test("the list of a state still has them, unless it is asked to leave them out", async () => {
  const others = [...named("planned", 4), ...named("snoozed", 3)];
  expect(await listed("topic=payments&state=delayed")).toEqual([...marked(DECLINED), ...others]);
  expect(await listed("topic=payments&state=delayed&without=retrying")).toEqual(others);
  expect(await listed("topic=ledger&state=waiting&without=retrying")).toEqual(["second"]);
  expect(await (await get("/list?state=delayed&without=dead")).text()).toContain("without: expected retrying, got");
});

test("the age goes on through further attempts, and through the loss of the node that saw the first", async () => {
  await using own = await EmbeddedCell.open();
  await own.produce("orders", recordsOf(["again"]).slice(0, 1));
  const failedAt: number[] = [];
  const failing = tasksOf({
    retry: { attempts: 9, delaysMs: [1_500, HOUR_MS] },
    onError: "unknown",
    execute: () => (failedAt.push(Date.now()), decline()),
  });
  const first = await own.start(failing, { startAt: "earliest" });
  await waitUntil("the second attempt", () => failedAt.length === 2 && first.status()!.delayedTasks?.["orders"] === 1);
  await first.stop();
  const next = await own.start(failing);
  const shares = () => next.status()!.retrying!.filter(({ count }) => count === 1);
  await waitUntil("the count", () => shares().length === 1, PATIENCE_MS);
  expect(shares()[0]!.oldestMs).toBeWithin(failedAt[1]! - failedAt[0]! - 100, Date.now() - failedAt[0]! + 100);
});
