/**
 * The task modules of the last release's manual, on today's nodes. They meet the trial of that release
 * (`test/project/docs/effects`), because today's has other services around it. Needs the history of the repository.
 */
import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { mkdirSync, readdirSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { $ } from "bun";
import type { TaskEnd } from "../../../src/admin/api/task-end.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type * as Modules from "../../project/docs/effects/modules.ts";
import type * as Trial from "../../project/docs/effects/trial.ts";
import { checkOut } from "../../support/check-out.ts";
import { VOUCH } from "../../support/program.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { startProcess, temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { LAST_RELEASE, TODAY } from "./cell.ts";

setDefaultTimeout(900_000);

const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());
const { path: folder } = stack.use(await temporaryFolder("vouch-manual"));

/** Returns the folder of the last release, whose tests start today's nodes, or else its own. */
async function releaseWith(nodes: "today" | "own"): Promise<string> {
  const program = await checkOut(LAST_RELEASE, join(folder, nodes));
  const command = nodes === "today" ? VOUCH : [process.execPath, program];
  await Bun.write(join(program, "../test/support/program.ts"), `export const VOUCH = ${JSON.stringify(command)};`);
  return dirname(program);
}

const [withTodaysNodes, withOwnNodes] = [await releaseWith("today"), await releaseWith("own")];

function importEffects<Exports>(root: string, file: string): Promise<Exports> {
  return import(join(root, "test/project/docs/effects", file));
}

function newProject(): string {
  const project = join(folder, crypto.randomUUID());
  mkdirSync(project);
  symlinkSync(join(TODAY, "node_modules"), join(project, "node_modules"));
  return project;
}

/** Expects each effect once. Returns the tasks that an operator had to look at. */
async function runTrial(root: string): Promise<string[]> {
  const { WITHOUT_SERVERS } = await importEffects<typeof Modules>(root, "modules.ts");
  const { expectEachEffectOnce } = await importEffects<typeof Trial>(root, "trial.ts");
  const project = newProject();
  await expectEachEffectOnce(project, WITHOUT_SERVERS);
  const rows = await $`${VOUCH} history --outcome dead,parked --json --data-dir data`.cwd(project).text();
  return (Bun.JSONL.parse(rows) as TaskEnd[]).map(({ topic, taskId, outcome }) => `${topic}: ${taskId} is ${outcome}`);
}

test("the modules without a server have each effect once, and leave no further task to an operator", async () => {
  const failedBefore = await runTrial(withOwnNodes);
  expect(failedBefore).toContain("mail: killed-after is parked");
  expect((await runTrial(withTodaysNodes)).filter((task) => !failedBefore.includes(task))).toEqual([]);
});

test.each([
  ["PostgreSQL", "test/sdk/postgres/outbox/recipes.servers.test.ts"],
  ["NestJS", "test/project/examples/nest.long.test.ts"],
])("the modules with %s have each effect once", async (_, file) => {
  const title = "effect once through a second send, a rerun and a crash";
  const { stderr } = await $`${process.execPath} test ./${file} -t ${title}`.cwd(withTodaysNodes).nothrow().quiet();
  expect(stderr.toString()).toMatch(/^ 1 pass\n(.*\n)? 0 fail$/m);
});

/** These modules show another feature, and their handlers only leave a mark: a line of output, or a file. */
test.each([
  ["docs/operate/changes.md", ["test.orders", "test.mails"], "a mail about task-1"],
  ["docs/operate/monitoring.md", ["payments"], "charged"],
  ["docs/tasks/outbox.md", ["mails"], "a mail about order 7"],
  ["docs/tasks/schedules.md", ["reports"], "the report up to"],
])("the module of %s leaves its mark once", async (page, topics, mark) => {
  await using resources = new AsyncDisposableStack();
  const project = newProject();
  const { modulesIn } = await importEffects<typeof Modules>(withTodaysNodes, "modules.ts");
  await Bun.write(join(project, "tasks.ts"), modulesIn(page)[0]!);
  const env = { STAGE: "test", OTEL_SDK_DISABLED: "true", DATABASE_URL: "" };
  if (page.includes("monitoring")) await $`npm install --prefix ${folder} @opentelemetry/sdk-node@0.303.0`.quiet();
  if (page.includes("outbox")) {
    env.DATABASE_URL = await startPostgres(resources);
    await using sql = new Bun.SQL(env.DATABASE_URL);
    await sql.unsafe((await import(join(withOwnNodes, "src/sdk/postgres/index.ts"))).OUTBOX_SQL);
  }
  const log = resources.adopt(openEmbeddedTaskLog({ directory: join(project, "data") }), (each) => each.close());
  for (const topic of topics) await log.admin().createTopic(topic, 1);
  await log.producer().send(topics[0]!, [{ value: '{"order":7}', headers: { "task-id": "task-1" } }]);
  const argv = ["run", "tasks.ts", "--single-node", "--data-dir", "data"];
  const ports = ["--peer-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0"];
  await using node = startProcess("node", [...VOUCH, ...argv, ...ports], { cwd: project, env });
  const countMarks = (): number => [node.output(), ...readdirSync(project)].join().split(mark).length - 1;
  await waitUntil(
    () => node.output(),
    () => countMarks() > 0,
    90_000,
  );
  node.kill("SIGTERM");
  expect([await node.exited, countMarks()], node.output()).toEqual([0, 1]);
});
