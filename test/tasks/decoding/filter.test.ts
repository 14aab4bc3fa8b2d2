/** The definition's `filter` (J15), in the core and on whole nodes. */
import { expect, test } from "bun:test";
import { z } from "zod";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { GrantPhase, ClaimVerdict } from "../../../src/core/protocol/messages.ts";
import { defineTasks, OutcomeUnknown } from "../../../src/definitions.ts";
import type { ActionProgress } from "../../../src/admin/api/actions.ts";
import { mergeTask } from "../../../src/admin/task-state/task-merge.ts";
import { BatchHasher } from "../../../src/node/hashing/batch-hasher.ts";
import type { OutgoingRecord } from "../../../src/backends/task-log/task-log.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { OneMember } from "../../core/one-member.ts";
import { record } from "../../node/handlers/support.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";
import { committed, errorsIn, readDeadLetters } from "../loading/support.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";

const OPTIONS = { doubtIntervalMs: 50, checkBackoffMs: 10 };
const SINCE = "InvalidRecord: it became a task earlier, and filter now returns false for it";

const isPaid: TaskDefinition["filter"] = ({ headers }) => String(headers["type"]) === "paid";

function event(type: string, id: string, headers = {}): OutgoingRecord {
  return { key: id, value: JSON.stringify(type), headers: { type, ...headers } };
}

function asked(wasTask: boolean, verdict: ClaimVerdict): OneMember {
  const member = new OneMember().own();
  member.fetched(0, [0], 1, { filtered: new Map([[0, wasTask]]), ids: wasTask ? ["o-1"] : [] });
  member.claim();
  member.answerClaim(ClaimVerdict.doubtful);
  member.tick(5);
  member.answerDoubts(verdict);
  member.tick(200);
  return member;
}

test.each([
  [false, ClaimVerdict.granted],
  [false, ClaimVerdict.adopted],
  [true, ClaimVerdict.granted],
  [true, ClaimVerdict.conflict],
])(
  "J15: a filtered record (taken for a task: %p, verdict %p) is committed after a row without an id",
  (wasTask, verdict) => {
    const member = asked(wasTask, verdict);
    expect(member.last("write-rows").rows).toMatchObject([{ ends: Uint8Array.of(JournalOutcome.filtered), ids: [] }]);
    const reported = member.all("send").flatMap(({ message }) => (message.kind === "report" ? message.finished : []));
    expect(reported.map(({ phase }) => phase)).toEqual([GrantPhase.recorded]);
    member.commitAll();
    expect(member.core.member.state.partitions.get(0)!.committable).toBe(1);
    expect([...member.all("execute"), ...member.all("check"), ...member.all("no-run")]).toEqual([]);
  },
);

test("J15: a filtered record that was a task and may have run stays in doubt", () => {
  const member = asked(true, ClaimVerdict.adopted);
  expect([member.core.member.state.doubtCount, member.core.ctx.noRuns.filtered]).toEqual([1, 0]);
});

test("J15: only a record that never was a task loses its id; the others get a refusal", async () => {
  const { filter, taskId } = tasksOf({ taskId: "key", filter: ({ value }) => JSON.parse(String(value)) })[0]!;
  const hasher = new BatchHasher(await loadKeyHash(7), 0, [{ name: "orders", generation: 0, filter, taskId }]);
  const letter = { "vouch-task-id": Buffer.from("o-1"), "vouch-origin": Buffer.from("orders:0:0") };
  const records = [
    record(0, "true"),
    record(1, "false"),
    record(2, "false"),
    record(3, "false", { headers: letter }),
    record(4, "false", { laterHeaders: letter }),
    record(5, "0"),
  ];
  const { ids, filtered } = hasher.hash(0, 0, records, (offset) => offset === 2);
  expect(ids).toEqual(["k0", null, "k2", "o-1", "o-1", "k5"]);
  expect(Object.fromEntries(filtered!)).toEqual({ 1: false, 2: true });
  const since = expect.stringContaining("filter now returns false");
  const wrong = "filter returned a value of type number, expected true or false";
  expect(records.map(({ refusal }) => refusal)).toEqual([undefined, undefined, since, since, since, wrong]);
});

test("the filter sees a delayed task with its original offset", () => {
  const { filter } = tasksOf({ filter: ({ offset }) => offset >= 100 })[0]!;
  expect(filter!(record(0, "1", { origin: { partition: 0, offset: 100 } }))).toBe(true);
});

test("an async filter is refused at the start", () => {
  expect(() => tasksOf({ filter: (async () => true) as never })).toThrow(
    "filter: expected a function that returns true",
  );
});

test.concurrent("J15: skipped records need no id, use up none, and leave no line in the log", async () => {
  await using cell = await EmbeddedCell.open();
  const others = Array.from({ length: 5_000 }, () => event("created", "o-1"));
  await cell.produce("orders", [{ value: null }, ...others, event("paid", "o-1"), event("shipped", "o-1")]);
  const [ran, idsRead] = [[] as unknown[], [] as unknown[]];
  const taskId: TaskDefinition["taskId"] = ({ key, offset }) => (idsRead.push(offset), key);
  const node = await cell.start(tasksOf({ filter: isPaid, taskId, execute: ({ payload }) => void ran.push(payload) }));
  await committed(cell, "orders", 5_003);
  expect([ran, idsRead]).toEqual([["paid"], [5_001]]);
  expect(node.status()!.core).toMatchObject({ tasksDropped: { filtered: 5_002 }, counters: { dead: 0, parked: 0 } });
  expect(cell.logged.filter(({ message }) => /passed by|filter/.test(message!))).toEqual([]);
  const reportOf = async (id: string) => {
    await until(async () => (await node.task({ id, topic: "" }))!.journal.ends.length > 0, { everyMs: 25 });
    const answer = await node.task({ id, topic: "" });
    return mergeTask({ id, topic: "" }, [{ nodeId: "a", url: "", error: "", answer }], null);
  };
  expect(await reportOf("orders:0:0")).toMatchObject({
    state: "passed-by",
    text: expect.stringContaining("the definition's filter on a returned false for its record, so it is no task"),
  });
  expect((await reportOf("o-1")).state).toBe("executed");
});

test.concurrent(
  "J15: without an answer of the filter a record is dead, and its rerun asks the filter again [long]",
  async () => {
    await using cell = await EmbeddedCell.open();
    const wrong: Record<string, () => unknown> = {
      throws: () => JSON.parse("{"),
      forgets: () => undefined,
      promises: () => Promise.reject(new Error("late")),
    };
    await cell.produce("orders", [event("paid", "throws"), event("created", "forgets"), event("paid", "promises")]);
    const ran: string[] = [];
    let filter: typeof isPaid = ({ key }) => wrong[String(key)]!() as boolean;
    const tasks = tasksOf({
      taskId: "key",
      filter: (record) => filter!(record),
      execute: ({ id }) => void ran.push(id),
    });
    const node = await cell.start(tasks, { ...OPTIONS, httpListen: LOCAL });
    await committed(cell, "orders", 3);
    expect(await errorsIn(cell, "orders.dead")).toEqual([
      "InvalidRecord: filter returned a promise, expected true or false",
      "InvalidRecord: filter returned undefined, expected true or false",
      expect.stringContaining("InvalidRecord: filter threw: JSON"),
    ]);
    filter = isPaid;
    const url = `http://${node.httpAddress}`;
    await until(
      async () => (await (await fetch(`${url}/failed/tasks?topic=orders`)).text()).split('"asOf"').length > 3,
      { everyMs: 25 },
    );
    const body = JSON.stringify({ action: "rerun", topic: "orders", by: "ann", ids: Object.keys(wrong) });
    const answer = await fetch(`${url}/actions`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body,
    });
    const { outcomes } = JSON.parse((await answer.text()).trim().split("\n").at(-1)!) as ActionProgress;
    expect([outcomes, ran.toSorted()]).toEqual([{ executed: 2, failed: 1 }, ["promises", "throws"]]);
    expect(await errorsIn(cell, "orders.dead")).toContain(SINCE);
  },
);

test.concurrent("J15: a narrower filter makes a delayed task dead when it is due [long]", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [event("created", "o-1")]);
  let [runs, filter] = [0, (() => true) as typeof isPaid];
  const execute = (): void => {
    [runs, filter] = [runs + 1, isPaid];
    throw new Error("not now");
  };
  const tasks = tasksOf({
    taskId: "key",
    filter: (record) => filter!(record),
    execute,
    retry: { attempts: 5, delaysMs: [20] },
  });
  await cell.start(tasks, { ...OPTIONS, retryInPlaceMs: 1 });
  await until(async () => (await readDeadLetters(cell, "orders.dead")).length > 0, { everyMs: 25 });
  expect([await errorsIn(cell, "orders.dead"), runs]).toEqual([[SINCE], 1]);
});

test.concurrent(
  "J15: when a node with a narrower filter takes over, a task in doubt is parked with its id [long]",
  async () => {
    await using cell = await EmbeddedCell.open();
    const waiting = Array.from({ length: 20 }, (_, i) =>
      event("created", `later-${i}`, { "run-at": String(Date.now() + 600_000) }),
    );
    await cell.produce("orders", [event("created", "o-1"), ...waiting]);
    await cell.produce("other", []);
    let runs = 0;
    const execute = (): void => {
      runs++;
      throw new OutcomeUnknown("no answer");
    };
    const common = { taskId: "key", execute, effectSettleMs: 0, retry: { attempts: 5, delaysMs: [1] } } as const;
    const options = { ...OPTIONS, singleNode: false, retryInPlaceMs: 3_600_000 };
    const before = tasksOf({ ...common, check: () => Promise.reject(new Error("down")) });
    // The third node has no handler for the topic. It keeps the cell alive.
    const [old] = await Promise.all([
      cell.start(before, options),
      cell.start(tasksOf({ topic: "other" }), { ...options, nodeId: "c" }),
    ]);
    await until(() => runs === 1);
    const next = await cell.start(tasksOf({ ...common, filter: isPaid, check: findsOnlySuccesses }), {
      ...options,
      nodeId: "b",
    });
    await until(() => next.status()!.groupJoined);
    await old.stop();
    await committed(cell, "orders", 21);
    // The task may wait for its next check in `orders.later`. Then the commit does not wait for its dead letter.
    await until(async () => (await readDeadLetters(cell, "orders.parked")).length > 0, { everyMs: 25 });
    expect(await readDeadLetters(cell, "orders.parked")).toMatchObject([
      { headers: { "vouch-task-id": "o-1", "vouch-reason": "unknown", "vouch-error": SINCE } },
    ]);
    expect([await errorsIn(cell, "orders.dead"), runs, next.status()!.core.tasksDropped.filtered]).toEqual([[], 1, 20]);
  },
);

test.concurrent("the test cell runs filter and schema in the test's process [long]", async () => {
  const ran: Date[] = [];
  const tasks = defineTasks({
    topic: "orders",
    filter: isPaid,
    schema: z.coerce.date(),
    onUnknown: "park",
    onError: "retry",
    execute: ({ payload }) => void ran.push(payload),
  });
  await using cell = await startTestCell(tasks, { timeoutMs: 60_000 });
  const run = (type: string, payload: string) => cell.run("orders", payload, { headers: { type } });
  expect(
    await Promise.all([run("created", "no date"), run("paid", "no date"), run("paid", "2027-01-31")]),
  ).toMatchObject([
    { result: "passed-by" },
    { result: "dead", error: { message: expect.stringContaining("does not fit the schema: payload: ") } },
    { result: "executed" },
  ]);
  expect(ran).toEqual([new Date("2027-01-31")]);
});
