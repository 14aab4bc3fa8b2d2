import { expect, test } from "bun:test";
import type { TopicList } from "../../../src/backends/coordinator/coordinator.ts";
import { decodeTopicList, encodeRecord, INITIAL_TOPIC_LIST } from "../../../src/backends/coordinator/records.ts";
import { ScheduleManager } from "../../../src/node/schedules/schedule-manager.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { tasksOf } from "../../support/embedded-cell.ts";

test("a tick that cannot be sent raises an alarm with the cause, and holds up no other topic", async () => {
  const folder = await temporaryFolder("vouch-schedules");
  const taskLog = openEmbeddedTaskLog({ directory: folder.path });
  await using stack = new AsyncDisposableStack();
  stack.defer(() => folder.remove());
  stack.defer(() => taskLog.close());
  await taskLog.admin().createTopic("mails.later", 2);
  let [list, nowMs]: [TopicList, number] = [INITIAL_TOPIC_LIST, Date.parse("2027-01-01T02:59:59Z")];
  const schedules = { nightly: { cron: "0 3 * * *" } };
  const manager = new ScheduleManager({
    coordinator: { changeTopicList: async (change) => (list = decodeTopicList(encodeRecord(change(list)))!) },
    taskLog,
    tasks: tasksOf({ schedules }, { topic: "mails", schedules }),
    incarnation: "a/1",
    group: "vouch",
    dedupEpoch: 0,
    registered: () => ["a/1"],
    leads: () => true,
    isMember: () => true,
    isOpen: () => true,
    journalEnd: () => 7,
    now: () => nowMs,
    cellMs: () => nowMs,
    log() {},
  });
  stack.defer(() => manager.close());
  const unsent = (): string => list.schedules!.flatMap(({ topic, sending }) => (sending ? topic : [])).join();
  manager.take(list);
  nowMs += 1_000;
  await waitUntil("one tick is sent", () => unsent() === "orders", 60_000);
  expect(manager.problems.size).toBe(0);

  const waitFor = (what: string, isTrue: () => boolean): Promise<unknown> =>
    waitUntil(what, () => (nowMs += 10_000) > 0 && isTrue(), 60_000);
  await waitFor("the alarm", () => manager.problems.size > 0);
  expect([...manager.problems.values()]).toEqual([
    expect.stringMatching(/^the schedule nightly of orders could not send its tick for .*orders\.later does not exist/),
  ]);
  expect(manager.statusOf("orders")).toMatchObject([{ next: { id: "nightly:2027-01-01T03:00:00Z" } }]);

  await taskLog.admin().createTopic("orders.later", 2);
  await waitFor("the end of the alarm", () => unsent() === "" && manager.problems.size === 0);
  nowMs -= 86_400_000;
  expect(manager.problems.get("orders/nightly")).toContain(" has no ticks until 2027-01-01 03:00:00.000 UTC");
});

test("a node does not remove a schedule that it lacks for time without a leader, in which no other node could take it over", async () => {
  const record = { topic: "orders", name: "nightly", cron: "0 3 * * *", timeZone: "UTC", content: "", throughMs: 1 };
  let list: TopicList = { ...INITIAL_TOPIC_LIST, schedules: [{ ...record, node: "gone/1" }] };
  let [nowMs, isMember, looks] = [0, false, 0];
  const manager = new ScheduleManager({
    coordinator: { changeTopicList: async (change) => (list = change(list)) },
    taskLog: { producer: () => expect.unreachable() },
    tasks: tasksOf(),
    incarnation: "a/1",
    group: "vouch",
    dedupEpoch: 0,
    registered: () => (looks++, ["a/1", "b/1"]),
    leads: () => true,
    isMember: () => isMember,
    isOpen: () => true,
    journalEnd: () => 7,
    now: () => nowMs,
    cellMs: () => nowMs,
    log() {},
  });
  await using _ = { [Symbol.asyncDispose]: () => manager.close() };
  const turnAt = (ms: number): Promise<unknown> => {
    [nowMs, looks] = [ms, 0];
    return waitUntil("a turn", () => looks > 0, 60_000);
  };
  manager.take(list);
  await turnAt(60_000);
  isMember = true;
  await turnAt(61_000);
  expect(list.schedules).toHaveLength(1);
  await turnAt(76_000);
  expect(list.schedules).toEqual([]);
});

test("skipped ticks are counted, three in a row raise an alarm, and the alarm ends with the unfinished tick", async () => {
  const lastMs = Date.parse("2027-01-01T03:00:00Z");
  const open = "nightly:2027-01-01T03:00:00Z";
  const definition = { topic: "orders", name: "nightly", cron: "0 3 * * *", timeZone: "UTC", content: "" };
  let list: TopicList = { ...INITIAL_TOPIC_LIST, schedules: [{ ...definition, node: "", throughMs: lastMs, lastMs }] };
  let [nowMs, isFinished] = [lastMs, false];
  const createManager = (incarnation: string): ScheduleManager => {
    const manager = new ScheduleManager({
      coordinator: { changeTopicList: async (change) => (list = decodeTopicList(encodeRecord(change(list)))!) },
      taskLog: { producer: () => expect.unreachable() },
      tasks: tasksOf({ schedules: { nightly: { cron: "0 3 * * *", overlap: "skip" } } }),
      incarnation,
      group: "vouch",
      dedupEpoch: 0,
      registered: () => [incarnation],
      leads: () => true,
      isMember: () => true,
      isOpen: () => true,
      journalEnd: () => 7,
      now: () => nowMs,
      cellMs: () => nowMs,
      log() {},
    });
    manager.attach(async (_, ids) => (isFinished ? null : ids[0]!));
    manager.take(list);
    return manager;
  };
  let manager = createManager("a/1");
  await using _ = { [Symbol.asyncDispose]: () => manager.close() };
  const status = () => manager.statusOf("orders")[0]!;
  const skip = async (count: number): Promise<void> => {
    nowMs += 86_400_000;
    await waitUntil(`${count} skipped ticks`, () => status().blocked?.skipped === count, 60_000);
  };
  await skip(1);
  await skip(2);
  expect([status(), manager.blocked.size]).toMatchObject([{ blocked: { by: open }, skippedTotal: 2 }, 0]);

  await manager.close();
  manager = createManager("a/2");
  await skip(3);
  expect(status().skippedTotal).toBe(1);
  expect([...manager.blocked.values()]).toEqual([
    `the schedule nightly of orders has skipped 3 ticks in a row, because ${open} is unfinished`,
  ]);
  isFinished = true;
  await waitUntil("the end of the alarm", () => (nowMs += 1_000) > 0 && manager.blocked.size === 0, 60_000);
  expect(status()).not.toHaveProperty("blocked");
});
