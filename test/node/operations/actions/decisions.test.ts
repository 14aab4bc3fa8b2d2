/** Rerun, close and cancel on a whole node, through its HTTP port. */
import { expect, test } from "bun:test";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import { FailedForGood, OutcomeUnknown } from "../../../../src/definitions.ts";
import type { Action, ActionProgress } from "../../../../src/admin/api/actions.ts";
import type { FailedReport } from "../../../../src/admin/api/failures.ts";
import { buildRequeuedRecord } from "../../unresolved/support.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { until } from "../../../support/until.ts";

const idsOf = (name: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${name}-${i}`);

/** Until `repair` is called, tasks named "unsure-…" are parked, and all others die. */
async function failingCell(ids: readonly string[], config: Partial<NodeConfig> = {}) {
  const cell = await EmbeddedCell.open();
  const records = ids.map((id) => ({ value: JSON.stringify(id), headers: { "task-id": id } }));
  await cell.produce("orders", records, 2);
  const ran: string[] = [];
  const started: string[] = [];
  let isRepaired = false;
  const execute = ({ id }: { readonly id: string }): void => {
    started.push(id);
    if (isRepaired && !id.includes("hopeless")) return void ran.push(id);
    throw id.startsWith("unsure")
      ? new OutcomeUnknown("no answer")
      : new FailedForGood(`${id.split("-")[0]}, no. ${id}`);
  };
  const tasks = tasksOf({ execute, effectSettleMs: 0, retry: { attempts: 5, delaysMs: [200] } });
  const node = await cell.start(tasks, { httpListen: LOCAL, doubtIntervalMs: 50, ...config });
  const url = `http://${node.httpAddress}`;
  const report = async () => (await (await fetch(`${url}/failed`)).json()) as FailedReport;
  const open = async (): Promise<number> => (await report()).groups.reduce((sum, { count }) => sum + count, 0);
  const post = (action: Action & { dryRun?: boolean }, signal: AbortSignal | null = null): Promise<Response> => {
    const body = JSON.stringify({ topic: "orders", by: "ann", ...action });
    return fetch(`${url}/actions`, { method: "POST", headers: { "content-type": "application/json" }, body, signal });
  };
  const lastOf = async (answer: Response): Promise<ActionProgress> =>
    JSON.parse((await answer.text()).trim().split("\n").at(-1)!);
  await until(async () => (await Bun.sleep(100), (await open()) === ids.length));
  return {
    cell,
    node,
    ran,
    started,
    report,
    open,
    post,
    lastOf,
    act: async (action: Action & { dryRun?: boolean }) => lastOf(await post(action)),
    repair: () => void (isRepaired = true),
    [Symbol.asyncDispose]: () => cell[Symbol.asyncDispose](),
  };
}

const outcomesOf = ({ tasks }: ActionProgress) => Object.fromEntries(tasks.map(({ id, outcome }) => [id, outcome]));

test("two reruns at once run each task once, refuse what may have run, and /failed agrees at once", async () => {
  const dead = idsOf("card", 30);
  await using cell = await failingCell([...dead, "unsure-1", "hopeless-1"]);
  cell.repair();
  const asOf = Math.max(...(await cell.report()).groups.map((group) => group.asOf));
  const dry = await cell.act({ action: "rerun", all: true, dryRun: true });
  expect(dry).toMatchObject({ state: "done", total: 32, sent: 0, outcomes: { pending: 31, refused: 1 } });
  expect(dry.tasks[0]).toMatchObject({ id: "unsure-1", text: expect.stringContaining("--did-not-happen") });

  const both = await Promise.all([1, 2].map(() => cell.act({ action: "rerun", all: true, asOf })));
  const sumOf = (outcome: "executed" | "failed") => both.reduce((sum, each) => sum + (each.outcomes[outcome] ?? 0), 0);
  expect([sumOf("executed"), sumOf("failed"), ...both.map(({ state }) => state)]).toEqual([30, 1, "done", "done"]);
  expect(cell.ran.toSorted()).toEqual(dead.toSorted());
  expect((await cell.report()).groups.filter(({ error }) => error.includes("card"))).toEqual([]);

  await until(async () => (await Bun.sleep(100), (await cell.open()) === 2));
  const again = await cell.act({ action: "rerun", ids: ["hopeless-1"], asOf });
  expect([again.sent, outcomesOf(again)]).toEqual([0, { "hopeless-1": "stale" }]);
});

test("a repeated did-not-happen is refused for the run that it began, unless it has that failure's asOf [long]", async () => {
  await using cell = await failingCell(["unsure-hopeless"]);
  const rerun = async (more: { readonly asOf?: number } = {}) => {
    const progress = await cell.act({ action: "rerun", all: true, didNotHappen: true, ...more });
    await until(async () => (await Bun.sleep(100), (await cell.open()) === 1));
    return progress;
  };
  expect((await rerun()).outcomes).toEqual({ failed: 1 });
  const { outcomes, tasks } = await rerun();
  expect([outcomes, cell.started.length]).toEqual([{ refused: 1 }, 2]);
  const asOf = Number(/--as-of (\d+)$/.exec(tasks[0]!.text)![1]);
  expect([(await rerun({ asOf })).outcomes, (await rerun({ asOf })).total]).toEqual([{ failed: 1 }, 0]);
  expect([(await rerun()).outcomes, cell.started.length]).toEqual([{ refused: 1 }, 3]);
});

test("tasks are chosen by their error, closed, and run although they may have run [long]", async () => {
  await using cell = await failingCell([...idsOf("card", 12), ...idsOf("unsure", 3), "bank-1"]);
  cell.repair();
  const chosen = async (error: string) => (await cell.act({ action: "rerun", all: true, error, dryRun: true })).total;
  expect(await Promise.all(["no. card-1", "card, no. <id>", "id", "nothing"].map(chosen))).toEqual([3, 12, 0, 0]);
  const { key: group } = (await cell.report()).groups[0]!;
  const [closed, happened, rerun] = await Promise.all([
    cell.act({ action: "close", all: true, group, happened: false }),
    cell.act({ action: "close", ids: ["unsure-0"], happened: true }),
    cell.act({ action: "rerun", ids: ["unsure-1"], didNotHappen: true }),
  ]);
  expect([closed, happened, rerun].map(({ text }) => text)).toEqual(["12 closed", "1 closed", "1 executed"]);
  expect([cell.ran, await cell.open()]).toEqual([["unsure-1"], 2]);
});

test("a task can be rerun by its id as soon as it has died, and is resolved after it has run [long]", async () => {
  await using cell = await failingCell(["card-1"]);
  await cell.cell.produce("orders", [{ value: "1", headers: { "task-id": "card-2" } }]);
  await until(
    async () => (await cell.cell.offsets("orders")).reduce((sum, each) => sum + (each.committed ?? 0), 0) === 2,
  );
  cell.repair();
  for (const outcome of ["executed", "not-open"] as const)
    expect(outcomesOf(await cell.act({ action: "rerun", ids: ["card-2"] }))).toEqual({ "card-2": outcome });
});

test("a delayed task is cancelled once, and each other id gets its reason [long]", async () => {
  await using cell = await failingCell(["card-1"]);
  const headersOf = (id: string) => ({ "task-id": id, "run-at": String(Date.now() + 86_400_000) });
  await cell.cell.produce("orders", [
    { value: "1", headers: headersOf("soon") },
    { value: "2", headers: headersOf("kept") },
  ]);
  await until(() => cell.node.status()!.waitingTasks["orders.later"] === 2);
  const first = await cell.act({ action: "cancel", ids: ["soon", "soon", "card-1", "nobody"] });
  expect([first.total, outcomesOf(first)]).toEqual([3, { soon: "cancelled", "card-1": "refused", nobody: "not-open" }]);
  expect(outcomesOf(await cell.act({ action: "cancel", ids: ["soon"] }))).toEqual({ soon: "not-open" });
  expect(outcomesOf(await cell.act({ action: "rerun", ids: ["kept"] }))).toEqual({ kept: "refused" });
  await until(() => cell.node.status()!.waitingTasks["orders.later"] === 1);
});

test("a slow rerun stops when its caller disconnects, and reports it when its node stops [long]", async () => {
  await using cell = await failingCell(idsOf("card", 400));
  cell.repair();
  const leave = new AbortController();
  await cell.post({ action: "rerun", all: true, rate: 5 }, leave.signal);
  await until(() => cell.ran.length > 0);
  leave.abort();
  await until(() => cell.cell.logged.some((line) => JSON.stringify(line).includes("rerun in orders")));
  const answer = await cell.post({ action: "rerun", all: true, rate: 5 });
  await cell.node.stop();
  expect(await cell.lastOf(answer)).toMatchObject({
    state: "failed",
    text: expect.stringContaining("this node stops"),
  });
  expect([cell.ran.length < 400, new Set(cell.ran).size]).toEqual([true, cell.ran.length]);
});

test("a rerun in a paused topic is stored, and runs after the resume [long]", async () => {
  await using cell = await failingCell(idsOf("card", 3));
  cell.repair();
  await cell.act({ action: "pause", why: "repairs" });
  expect(await cell.act({ action: "rerun", all: true, rate: 10 })).toMatchObject({ state: "failed", sent: 0 });
  expect(await cell.act({ action: "rerun", ids: ["card-0", "card-1"] })).toMatchObject({ outcomes: { pending: 2 } });
  expect(await cell.act({ action: "close", ids: ["card-2"], happened: true })).toMatchObject({ text: "1 closed" });
  expect(cell.ran).toEqual([]);
  await cell.act({ action: "resume" });
  await until(async () => cell.ran.length === 2 && (await cell.open()) === 0);
});

test("a requeued record that is due and has not started is cancelled [long]", async () => {
  // A due requeued record waits for its original record, so there must be finished records at those positions.
  await using cell = await failingCell(idsOf("card", 4));
  cell.repair();
  await cell.act({ action: "pause", why: "repairs" });
  const due = ["gone", "kept"].map((id, offset) => ({
    ...buildRequeuedRecord(id, offset, Date.now(), 0),
    partition: 1,
  }));
  await cell.cell.produce("orders.later", due);
  expect(outcomesOf(await cell.act({ action: "cancel", ids: ["gone"] }))).toEqual({ gone: "cancelled" });
  await cell.act({ action: "resume" });
  await until(() => cell.ran.length > 0);
  expect(cell.ran).toEqual(["kept"]);
});

test("with hashed ids, tasks with an id, without one and with an invalid one are run or closed [long]", async () => {
  await using cell = await failingCell(["card-1"], { journalIds: "hashed" });
  await cell.cell.produce("orders", [{ value: "1" }, { value: "2", headers: { "task-id": "" } }]);
  await until(async () => (await Bun.sleep(100), (await cell.open()) === 3));
  cell.repair();
  expect(outcomesOf(await cell.act({ action: "rerun", ids: ["card-1"] }))).toEqual({ "card-1": "executed" });
  const { outcomes, text } = await cell.act({ action: "rerun", all: true });
  expect([outcomes, text]).toEqual([{ executed: 1, refused: 1 }, expect.stringContaining("no valid task id")]);
  expect(await cell.act({ action: "close", all: true, happened: false })).toMatchObject({ text: "1 closed" });
  expect([cell.ran.length, await cell.open()]).toEqual([2, 0]);
});
