/** Follows the README of examples/nest in a copy, with the tarball. Other libraries of an application join it there. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { buildExecutable } from "../../../scripts/build.ts";
import type { Fault } from "../docs/effects/faults.ts";
import { timesIn, WITH_NEST } from "../docs/effects/modules.ts";
import { expectEachEffectOnce } from "../docs/effects/trial.ts";
import { example } from "../docs/guides/examples.ts";
import { blocks } from "../docs/markdown.ts";
import { startKafka } from "../../support/servers/kafka.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { freePort, startProcess, temporaryFolder } from "../../support/servers/processes.ts";

setDefaultTimeout(600_000);

const ROOT = join(import.meta.dir, "../../..");
const LIBRARIES = "esbuild@0.28.2 pino@10.4.0 typeorm@1.1.4";
const readme = await Bun.file(join(ROOT, "examples/nest/README.md")).text();
const [install, start, send, stop] = blocks(readme, "sh");
const stack = new AsyncDisposableStack();
let project = "";
let database = "";

beforeAll(async () => {
  const { path } = stack.use(await temporaryFolder("vouch-nest"));
  project = join(path, "examples/nest");
  cpSync(join(ROOT, "examples/nest"), project, { recursive: true, filter: (file) => !/nest\/node_modules/.test(file) });
  await shell(
    install!.replace("../..", ROOT).replace("--no-save", `--no-save --prefer-offline --no-audit ${LIBRARIES}`),
  );
  await buildExecutable(join(path, "dist/vouch"));
  database = await startPostgres(stack);
});
afterAll(() => stack.disposeAsync());

async function shell(script: string, variables: Record<string, string> = {}): Promise<string> {
  const env = { PATH: process.env["PATH"]!, VOUCH_PEER_LISTEN: "127.0.0.1:0", VOUCH_HTTP_LISTEN: "off", ...variables };
  const whole = `trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\nrm -rf data\n${script}`;
  await using child = startProcess("bash", ["bash", "-ec", whole], { cwd: project, env });
  expect(await child.exited, child.output()).toBe(0);
  return child.output();
}

test.each([
  ["in its worker", "node dist/worker.js"],
  ["under `vouch run`", "node_modules/.bin/vouch run dist/tasks.js"],
  ["under the executable", "../../dist/vouch run src/tasks.ts"],
])("the example books each deposit once %s", async (_, worker) => {
  await using sql = new Bun.SQL(database);
  await sql`DROP TABLE IF EXISTS accounts, vouch_tasks`;
  const PORT = String(await freePort());
  const address = `127.0.0.1:${await freePort()}`;
  const script = [start!.replace("node dist/worker.js", worker), `{ ${send}\n} > answers`, stop]
    .join("\n")
    .replaceAll("7610", PORT);
  const log = await shell(script, {
    DATABASE_URL: database,
    PORT,
    VOUCH_HTTP_LISTEN: address,
    VOUCH_NODE: `http://${address}`,
  });
  expect((await Bun.file(join(project, "answers")).text()).trim(), log).toBe(blocks(readme, "text")[0]!.trim());
  expect(await sql`SELECT reference FROM vouch_tasks ORDER BY 1`.values()).toEqual([["deposits/d1"], ["deposits/d2"]]);
  expect(log).toContain('"message":"now stopped"');
  expect(log).not.toMatch(/error/i);
});

test("the example and the manual's module have each effect once through a second send, a rerun and a crash", async () => {
  await using sql = new Bun.SQL(database);
  await sql`DROP TABLE IF EXISTS accounts, vouch_tasks`;
  const count = async (fault: Fault) => timesIn((await sql`SELECT sum(cents) FROM accounts`)[0].sum, fault);
  await shell("mkdir trial && cp tsconfig.json trial");
  await expectEachEffectOnce(join(project, "trial"), {
    ...WITH_NEST,
    example: { ...WITH_NEST.example, database, count },
  });
});

test("entities of TypeORM that refer to each other fail with advice, and load from dist", async () => {
  for (const [own, other] of [
    ["User", "Team"],
    ["Team", "User"],
  ])
    await Bun.write(
      join(project, `src/${own}.ts`),
      `import { Entity, OneToOne } from "typeorm"; import { ${other} } from "./${other}";
       @Entity() export class ${own} { @OneToOne(() => ${other}) other!: ${other} }
       export default { topic: "t", onUnknown: "park", onError: "retry", execute() {}, setup() { throw new Error("loaded"); } };`,
    );
  const run = (module: string): string => `! node_modules/.bin/vouch run ${module} --single-node --data-dir data`;
  expect(await shell(run("src/User.ts"))).toContain("the compiled module in dist/");
  expect(await shell(`npm run build\n${run("dist/User.js")}`)).toContain("failed: loaded");
});

test("the manual's logger gives pino the details of the node and of a handler", async () => {
  await Bun.write(
    join(project, "logged.mjs"),
    `${example("application", "pino")}
     import { startNode } from "vouch";
     import { createClient } from "vouch/client";
     const options = { nodeId: "n1", singleNode: true, dataDir: "data", peerListen: "127.0.0.1:0", httpListen: "127.0.0.1:0" };
     const execute = (_, { log }) => (log.warn("booked", { cents: 5 }), node.stop());
     const node = await startNode({ ...options, logger }, { topic: "t", onUnknown: "park", onError: "retry", execute });
     await createClient({ node: node.httpAddress }).send("t", 1);
     await node.ended;`,
  );
  const lines = Bun.JSONL.parse(await shell("node_modules/vouch/bin/bun logged.mjs"));
  expect(lines).toContainEqual(expect.objectContaining({ level: 40, msg: "booked", cents: 5, node: "n1", attempt: 1 }));
});

test("the client sends from an ESM bundle of esbuild, to a node and to Kafka", async () => {
  await using kafka = await startKafka();
  await using far = await temporaryFolder("vouch-bundle");
  const address = `127.0.0.1:${await freePort()}`;
  await Bun.write(
    join(project, "idle.mjs"),
    'export default { topic: "t", onUnknown: "park", onError: "retry", execute() {} };',
  );
  await Bun.write(
    join(project, "sender.mjs"),
    `import { createClient } from "vouch/client";
     for (const [id, value] of Object.entries({ node: "${address}", kafkaBrokers: "${kafka.brokers}" })) {
       const client = createClient({ [id]: value });
       console.log("sent to", (await client.send("t", 1, { id })).id);
       await client.send("lost", 1).catch((error) => console.log(error.message));
       await client.close();
     }`,
  );
  const log = await shell(`export PATH=node_modules/.bin:$PATH
    vouch run idle.mjs --single-node --data-dir data --http-listen ${address} &
    vouch produce t --count 1 --kafka-brokers ${kafka.brokers}
    esbuild sender.mjs --bundle --minify --platform=node --format=esm --outfile=${far.path}/sender.mjs
    node ${far.path}/sender.mjs
    kill %1; wait`);
  expect(log).toMatch(/sent to node[^]*sent to kafkaBrokers[^]*vouch produce lost --count 0/);
});
