/** Runs the recipe "A schedule for each user" of examples/recipes. */
import { afterAll, expect, test } from "bun:test";
import type { DatabaseSync } from "node:sqlite";
import type { TaskDefinition } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { codeOf, withAddresses } from "../../project/docs/effects/modules.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { importIn, temporaryProject } from "../../support/project.ts";
import { serve } from "../../support/serve.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

const MINUTE_MS = 60_000;
const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());

/** Each call has its own database and service. `synced` gets the id of each mailbox that is synced. */
async function loadRecipe() {
  const synced: string[] = [];
  const { url } = stack.use(await serve((request) => Response.json(synced.push(request.url.split("/").at(-2)!))));
  const project = stack.use(await temporaryProject("vouch-user-schedules"));
  const code = withAddresses(codeOf({ file: "examples/recipes/mailboxes.ts", topic: "mailboxes" }), { url });
  const exported = await importIn(project, "mailboxes.ts", code);
  const { database, default: tasks } = exported as {
    database: DatabaseSync;
    default: [TaskDefinition, TaskDefinition];
  };
  return { database, tasks, synced };
}

test("each mailbox is synced at its own interval", async () => {
  const { database, tasks, synced } = await loadRecipe();
  await using cell = await startTestCell(tasks, { timeoutMs: 60_000 });
  // The first run comes within the first minute, and the eighteenth is the last.
  for (const minutes of [5, 7, 60])
    database.prepare("insert into mailboxes values (?, ?, ?)").run(`m${minutes}`, minutes * MINUTE_MS, Date.now());
  await cell.skip(18 * MINUTE_MS);
  await cell.settle();
  expect(synced.toSorted()).toEqual(["m5", "m5", "m5", "m5", "m60", "m7", "m7", "m7"]);
});

test("a run that fails between its sends and its updates syncs no mailbox twice, of more than one chunk", async () => {
  const { database, tasks, synced } = await loadRecipe();
  const ids = Array.from({ length: 1_010 }, (_, at) => `m${at}`);
  for (const id of ids)
    database.prepare("insert into mailboxes values (?, ?, ?)").run(id, 60 * MINUTE_MS, Date.now() - MINUTE_MS);
  database
    .prepare(
      "create trigger broken before update on mailboxes when old.id = 'm990' begin select raise(fail, 'down'); end",
    )
    .run();
  const [clock, mailboxes] = tasks;
  const execute: TaskDefinition["execute"] = async (task, context) => {
    if (context.attempt > 1) database.prepare("drop trigger if exists broken").run();
    return clock.execute(task, context);
  };
  await using cell = await startTestCell([{ ...clock, execute }, mailboxes], { timeoutMs: 60_000 });
  expect(await cell.trigger("mailbox-clock", "due")).toMatchObject({ result: "executed", attempts: 2 });
  await cell.settle();
  expect(synced.toSorted()).toEqual(ids.toSorted());
});

test("after a pause, each mailbox that became due in it is synced once, and keeps its rhythm", async () => {
  const { database, tasks, synced } = await loadRecipe();
  await using cell = await EmbeddedCell.open();
  for (const { topic } of tasks) await cell.produce(topic, []);
  const clock = { ...tasks[0], schedules: { due: { cron: "* * * * * *" } } };
  const { httpAddress } = await cell.start(tasksOf(clock, tasks[1]), { httpListen: LOCAL });
  const act = async (action: object): Promise<number> => {
    const body = JSON.stringify({ ...action, topic: "mailbox-clock", by: "test" });
    const headers = { "content-type": "application/json" };
    return (await fetch(`http://${httpAddress}/actions`, { method: "POST", headers, body })).status;
  };
  expect(await act({ action: "pause", why: "repairs" })).toBe(200);
  // Four become due in different seconds of the pause. The fifth has missed three runs.
  const pausedAt = Date.now();
  const dueAt = [100, 1_100, 2_100, 3_100, -150 * MINUTE_MS].map((ms) => pausedAt + ms);
  const insert = (at: number) =>
    database.prepare("insert into mailboxes values (?, ?, ?)").run(`m${at}`, 60 * MINUTE_MS, dueAt[at]!);
  for (const at of [0, 1, 2, 3]) insert(at);
  await Bun.sleep(4_500);
  insert(4); // not earlier, because a run from before the pause could still have seen it
  expect(synced).toEqual([]);
  expect(await act({ action: "resume" })).toBe(200);
  const overdue = () => database.prepare("select id from mailboxes where next_run_at < ?").all(Date.now());
  await waitUntil("the runs", () => synced.length >= 5 && overdue().length === 0, 60_000);
  expect(synced.toSorted()).toEqual(["m0", "m1", "m2", "m3", "m4"]);
  const next = database.prepare("select next_run_at from mailboxes order by id").all().map(Object.values);
  expect(next.flat()).toEqual(dueAt.map((ms, at) => ms + (at === 4 ? 180 : 60) * MINUTE_MS));
});

alsoInNodejs(import.meta.path, "none");
