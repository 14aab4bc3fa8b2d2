/** Tasks that wait long: for their next attempt, or until the time in their header. */
import { expect, test } from "bun:test";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { LaterTopic } from "../../../src/node/delay/later-topic.ts";
import type { DirectTopic } from "../../../src/backends/task-log/task-log.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { expectFasterThan } from "../../support/speed.ts";
import { until } from "../../support/until.ts";

const numbered = (count: number) => Array.from({ length: count }, (_, index) => ({ value: `${index}` }));

async function committed(cell: EmbeddedCell): Promise<number> {
  return (await cell.offsets("orders")).reduce((sum, { committed: position }) => sum + (position ?? 0), 0);
}

interface Seen {
  readonly place: string;
  readonly id: string;
  readonly attempt: number;
  readonly key: string | undefined;
  readonly at: number;
}

function recorder(fails: (offset: number, attempt: number) => boolean): {
  readonly seen: Seen[];
  readonly execute: TaskDefinition["execute"];
} {
  const seen: Seen[] = [];
  const execute: TaskDefinition["execute"] = ({ partition, offset, id, key }, { attempt }) => {
    seen.push({ place: `${partition}:${offset}`, id, attempt, key: key?.toString(), at: Date.now() });
    if (fails(offset, attempt)) throw new Error("not yet");
  };
  return { seen, execute };
}

test("a task whose next attempt is far away holds up no commit, and keeps its attempts, its id and its key", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ key: "first", value: "0" }, ...numbered(19)]);
  const { seen, execute } = recorder((offset, attempt) => offset === 0 && attempt < 3);
  const patience = { retry: { attempts: 5, delaysMs: [1_000] } };
  // The second attempt does not end before the commit. So a commit that waits for the task never comes.
  const commit = Promise.withResolvers<void>();
  const held: TaskDefinition["execute"] = (task, context) =>
    context.attempt === 1 ? execute(task, context) : commit.promise.then(() => execute(task, context));
  const node = await cell.start(tasksOf({ execute: held, ...patience }), {
    retryInPlaceMs: 100,
    drainTimeoutMs: 20_000,
  });
  await until(async () => (await committed(cell)) === 20);
  expect(seen).toHaveLength(20);
  commit.resolve();
  await until(() => seen.length === 22);
  const ofFirst = seen.filter(({ place }) => place === "0:0");
  expect(ofFirst.map(({ attempt }) => attempt)).toEqual([1, 2, 3]);
  expect(new Set(ofFirst.map(({ id, key }) => `${id} ${key}`)).size).toBe(1);
  expect(ofFirst[1]!.at - ofFirst[0]!.at).toBeGreaterThanOrEqual(490);
  await node.stop();
  expect(await node.ended).toMatchObject({ clean: true, error: null });
});

test("a task with a time in its header runs at that time, also if all nodes were stopped meanwhile", async () => {
  await using cell = await EmbeddedCell.open();
  const beganMs = Date.now();
  const at = beganMs + 2_500;
  const headers = { "run-at": new Date(at).toISOString(), "task-id": "reminder-7" };
  await cell.produce("orders", [{ value: "0", headers }, ...numbered(5)]);
  const { seen, execute } = recorder(() => false);
  const first = await cell.start(tasksOf({ execute }), { retryInPlaceMs: 100 });
  await until(async () => (await committed(cell)) === 6);
  await first.stop();
  expectFasterThan(Date.now() - beganMs, at - beganMs); // on a slower machine the first node may run the task
  await cell.start(tasksOf({ execute }), { nodeId: "b", retryInPlaceMs: 100 });
  await until(() => seen.length === 6);
  const reminder = seen.find(({ id }) => id === "reminder-7");
  expect(reminder).toMatchObject({ place: "0:0", attempt: 1 });
  expect(reminder!.at).toBeGreaterThanOrEqual(at);
  await Bun.sleep(1_500); // time for a second run, which would be a bug
  expect(seen).toHaveLength(6);
});

test("a time that nobody can read makes the task a dead letter that says what was expected", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "0", headers: { "run-at": "tomorrow" } }]);
  const { seen, execute } = recorder(() => false);
  await cell.start(tasksOf({ execute }));
  await until(async () => (await committed(cell)) === 1);
  expect(seen).toEqual([]);
  const log = openEmbeddedTaskLog({ directory: cell.path });
  const { records } = await log.journal("orders.dead").read(0, 0);
  expect(new TextDecoder().decode(records[0]!.headers["vouch-error"])).toContain(
    'the header run-at is "tomorrow", expected a time like ',
  );
  await log.close();
});

test("while the topic for later tasks cannot be read, an alarm says so", async () => {
  const lines: string[] = [];
  const topic: DirectTopic = {
    append: () => Promise.reject(new Error("not used")),
    read: () => Promise.reject(new Error("no leader")),
    ends: async () => ({ logStart: 0, logEnd: 0 }),
    close: async () => undefined,
  };
  const producer = { send: async () => undefined, close: async () => undefined };
  const log = (level: string, message: string): void => void lines.push(`${level} ${message}`);
  const later = new LaterTopic({
    name: "orders.later",
    duePartitions: 1,
    group: "vouch",
    topic,
    producer,
    nowMs: () => Date.now(),
    log,
  });
  later.own({ generation: 1, topicId: undefined, committed: 0, commit: async () => ({ outcome: "committed" }) });
  await until(() => later.lastError !== "");
  await later.close();
  expect(lines).toEqual(["error tasks that are due in orders.later must wait: no leader"]);
});
