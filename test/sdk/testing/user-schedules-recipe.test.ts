/** Runs the recipe "A schedule for each user" of examples/recipes. */
import type { SQL } from "bun";
import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import type { TaskDefinition } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { runHere } from "../../cli/run-here.ts";
import { codeOf, ROOT } from "../../project/docs/effects/modules.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { temporaryFolder, waitUntil } from "../../support/servers/processes.ts";

const MINUTE_MS = 60_000;
const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());

/** Each call has its own database and service. `synced` gets the id of each mailbox that is synced. */
async function loadRecipe() {
  const synced: string[] = [];
  const fetch = ({ url }: Request) => Response.json(synced.push(url.split("/").at(-2)!));
  const service = stack.use(Bun.serve({ hostname: LOCAL.host, port: 0, fetch }));
  const path = join(stack.use(await temporaryFolder("vouch-user-schedules")).path, "mailboxes.ts");
  const source = codeOf({ file: "examples/recipes/mailboxes.ts", topic: "mailboxes" })
    .replace('from "vouch"', `from "${ROOT}/src/definitions.ts"`)
    .replace("process.env.DATABASE_URL", '"sqlite://:memory:"')
    .replace("process.env.MAIL_URL", `"${service.url.origin}"`);
  await Bun.write(path, source);
  const { sql, default: tasks } = (await import(path)) as { sql: SQL; default: [TaskDefinition, TaskDefinition] };
  return { sql, tasks, synced };
}

test("each mailbox is synced at its own interval", async () => {
  const { sql, tasks, synced } = await loadRecipe();
  await using cell = await startTestCell(tasks, { timeoutMs: 60_000 });
  // The first run comes within the first minute, and the eighteenth is the last.
  for (const minutes of [5, 7, 60])
    await sql`insert into mailboxes values (${`m${minutes}`}, ${minutes * MINUTE_MS}, ${Date.now()})`;
  await cell.skip(18 * MINUTE_MS);
  await cell.settle();
  expect(synced.toSorted()).toEqual(["m5", "m5", "m5", "m5", "m60", "m7", "m7", "m7"]);
});

test("a run that fails between its sends and its updates syncs no mailbox twice, of more than one chunk", async () => {
  const { sql, tasks, synced } = await loadRecipe();
  const ids = Array.from({ length: 1_010 }, (_, at) => `m${at}`);
  for (const id of ids) await sql`insert into mailboxes values (${id}, ${60 * MINUTE_MS}, ${Date.now() - MINUTE_MS})`;
  await sql`create trigger broken before update on mailboxes when old.id = 'm990' begin select raise(fail, 'down'); end`;
  const [clock, mailboxes] = tasks;
  const execute: TaskDefinition["execute"] = async (task, context) => {
    if (context.attempt > 1) await sql`drop trigger if exists broken`;
    return clock.execute(task, context);
  };
  await using cell = await startTestCell([{ ...clock, execute }, mailboxes], { timeoutMs: 60_000 });
  expect(await cell.trigger("mailbox-clock", "due")).toMatchObject({ result: "executed", attempts: 2 });
  await cell.settle();
  expect(synced.toSorted()).toEqual(ids.toSorted());
});

test("after a pause, each mailbox that became due in it is synced once, and keeps its rhythm", async () => {
  const { sql, tasks, synced } = await loadRecipe();
  await using cell = await EmbeddedCell.open();
  for (const { topic } of tasks) await cell.produce(topic, []);
  const clock = { ...tasks[0], schedules: { due: { cron: "* * * * * *" } } };
  const { httpAddress } = await cell.start(tasksOf(clock, tasks[1]), { httpListen: LOCAL });
  const act = async (...words: string[]) => (await runHere([...words, "--node", `http://${httpAddress}`])).code;
  expect(await act("pause", "mailbox-clock", "--why", "repairs")).toBe(0);
  // Four become due in different seconds of the pause. The fifth has missed three runs.
  const pausedAt = Date.now();
  const dueAt = [100, 1_100, 2_100, 3_100, -150 * MINUTE_MS].map((ms) => pausedAt + ms);
  const insert = (at: number) => sql`insert into mailboxes values (${`m${at}`}, ${60 * MINUTE_MS}, ${dueAt[at]})`;
  for (const at of [0, 1, 2, 3]) await insert(at);
  await Bun.sleep(4_500);
  await insert(4); // not earlier, because a run from before the pause could still have seen it
  expect(synced).toEqual([]);
  expect(await act("resume", "mailbox-clock")).toBe(0);
  const overdue = () => sql`select id from mailboxes where next_run_at < ${Date.now()}`;
  await waitUntil("the runs", async () => synced.length >= 5 && (await overdue()).length === 0, 60_000);
  expect(synced.toSorted()).toEqual(["m0", "m1", "m2", "m3", "m4"]);
  const next = await sql`select next_run_at from mailboxes order by id`.values();
  expect(next.flat()).toEqual(dueAt.map((ms, at) => ms + (at === 4 ? 180 : 60) * MINUTE_MS));
});
