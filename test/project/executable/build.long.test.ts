/** `vouch build`. Each build of machine code takes most of a minute, so the tests share one where they can. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { CompressionCodecs, Kafka, logLevel, Partitioners } from "kafkajs";
import { compressed } from "../../backends/task-log/kafka/fetch-bytes.ts";
import { examplesOf } from "../../cli/help/shell.ts";
import { nodeFlags } from "../../support/cluster-node.ts";
import { TEST_TIMING } from "../../support/cluster-servers.ts";
import { BARE_ENVIRONMENT } from "../../support/environment.ts";
import { startKafka } from "../../support/servers/kafka.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { freePorts, startProcess, temporaryFolder, waitUntil } from "../../support/servers/processes.ts";

setDefaultTimeout(600_000);

const PROJECT = join(import.meta.dir, "../../..");
const PACKAGES = ["zod@4.7.4", "pg@8.23.1", "stripe@23.4.0"];
const BUILD_SECRET = "sk_test_only_for_the_build";
const WAIT_MS = 60_000;
const CODECS = { gzip: 1, snappy: 2, lz4: 3, zstd: 4 } as const;
const IDLE = 'export default { topic: "t", onUnknown: "park", onError: "retry", execute() {} };';

const PAYMENTS = `
  import pg from "pg";
  import Stripe from "stripe";
  import { defineTasks, VouchError } from "vouch";
  import { SendError } from "vouch/client";
  import { z } from "zod";

  const { STRIPE_PORT: port, DATABASE_URL: connectionString } = process.env;
  const stripe = new Stripe(process.env.STRIPE_KEY, { host: "127.0.0.1", port, protocol: "http", telemetry: false });
  const pool = new pg.Pool({ connectionString });
  class Declined extends Error {}
  await Promise.resolve();

  export default defineTasks({
    topic: process.env.TOPIC ?? "payments",
    initialPartitions: 1,
    schema: z.object({ cents: z.number().int() }),
    onUnknown: "park",
    onError: "unknown",
    setup: () => pool.query("create table if not exists paid (id text)"),
    async execute({ id, payload }) {
      if (id === "waits") await (console.log("waiting"), new Promise(() => {}));
      if (id === "blocks") for (;;);
      const charge = await stripe.charges.create({ amount: payload.cents, currency: "eur" }, { idempotencyKey: id });
      await pool.query("insert into paid values ($1)", [id]);
      console.log("paid", id, charge.id, process.env.NODE_ENV, Declined.name, SendError.prototype instanceof VouchError);
    },
  });
`;

const stack = new AsyncDisposableStack();
let [top, project, brokers, databaseUrl] = ["", "", "", ""];

beforeAll(async () => {
  top = stack.use(await temporaryFolder("vouch-build")).path;
  project = folderWith({ "package.json": '{ "type": "module", "private": true }', "tasks.ts": PAYMENTS });
  await Bun.$`npm install --silent --prefer-offline --no-audit --no-fund ${PACKAGES}`.cwd(project);
  symlinkSync(PROJECT, join(project, "node_modules/vouch"));
  brokers = stack.use(await startKafka()).brokers;
  databaseUrl = await startPostgres(stack);
});
afterAll(() => stack.disposeAsync());

function folderWith(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(top, "folder-"));
  for (const [name, text] of Object.entries({ "node_modules/.keep": "", ...files })) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

async function shell(commandLine: string, cwd: string): Promise<{ code: number; output: string }> {
  const env = { ...BARE_ENVIRONMENT, PATH: `${join(PROJECT, "bin")}:${process.env["PATH"]}`, STRIPE_KEY: BUILD_SECRET };
  const { exitCode, stdout } = await Bun.$`sh -c ${`${commandLine} 2>&1`}`.cwd(cwd).env(env).nothrow().quiet();
  return { code: exitCode, output: stdout.toString() };
}

/** A broker takes only a frame whose header says that its blocks are independent. This one has one block. */
function lz4ForKafka(bytes: Buffer): Buffer {
  const frame = compressed(bytes, "lz4");
  frame[4]! |= 0x20;
  frame[6] = Bun.hash.xxHash32(frame.subarray(4, 6)) >> 8;
  return frame;
}

async function send(topic: string, ids: readonly string[]): Promise<void> {
  const kafka = new Kafka({ brokers: [brokers], logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  for (const id of ids) {
    const codec = id as keyof typeof CODECS;
    const compress = ({ buffer }: { buffer: Buffer }): Buffer =>
      codec === "lz4" ? lz4ForKafka(buffer) : compressed(buffer, codec);
    if (codec in CODECS) CompressionCodecs[CODECS[codec]] = () => ({ compress });
    const messages = [{ value: `{"cents":500}${" ".repeat(1_000)}`, headers: { "task-id": id } }];
    await producer.send({ topic, compression: CODECS[codec] ?? 0, messages });
  }
  await producer.disconnect();
}

describe.each([
  ["machine code", 0],
  ["the JIT", 1],
])("a module with zod, pg and Stripe's SDK, built for %s as the help shows", (kind, example) => {
  let alone = "";
  let output = "";
  beforeAll(async () => {
    const built = await shell((await examplesOf("build"))[example]!, project);
    expect(built).toMatchObject({ code: 0, output: expect.stringContaining("worker: runs payments; ") });
    ({ output } = built);
    alone = mkdtempSync(join(top, "alone-"));
    renameSync(join(project, "worker"), join(alone, "worker"));
  });

  async function startWorker(name: string, stripePort = 0) {
    const topic = `${name}-${example}`;
    const options = { ...TEST_TIMING, kafkaBrokers: [brokers], kafkaGroupId: topic, cell: topic, singleNode: true };
    const flags = nodeFlags(top, topic, { ...options, startAt: "earliest" }, (await freePorts(2)) as [number, number]);
    const env = { TOPIC: topic, DATABASE_URL: databaseUrl, STRIPE_KEY: "sk_run", STRIPE_PORT: `${stripePort}` };
    const node = startProcess(topic, ["./worker", "run", ...flags], { cwd: alone, env: { ...env, NODE_ENV: "stage" } });
    const isReady = async (): Promise<boolean> =>
      (await fetch(`http://${flags.at(-1)}/readyz`).catch(() => null))?.ok === true;
    await waitUntil(() => node.output(), isReady, WAIT_MS, 100);
    return Object.assign(node, { topic });
  }

  test("has no warning, xxhash.wasm's among them, and no variable of the build", () => {
    expect(output).not.toContain("warning");
    expect(readFileSync(join(alone, "worker")).includes(BUILD_SECRET)).toBe(false);
  });

  test("pays each task once, alone in its folder, from Kafka's batches of each codec", async () => {
    const calls: string[] = [];
    using stripe = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        const { "idempotency-key": id, authorization } = request.headers.toJSON();
        calls.push(`${id} ${authorization} ${await request.text()}`);
        return Response.json({ id: "ch_1" });
      },
    });
    await using node = await startWorker("payments", stripe.port);
    const ids = [...Object.keys(CODECS), "last"];
    await send(node.topic, ["gzip", ...ids]);
    for (const id of ids) await node.waitForOutput(RegExp(`paid ${id} ch_1 stage Declined true`), WAIT_MS);
    node.kill("SIGTERM");
    expect(await node.exited).toBe(0);
    expect(calls.toSorted()).toEqual(ids.map((id) => `${id} Bearer sk_run amount=500&currency=eur`).toSorted());
  });

  // build.servers.test.ts freezes machine code.
  if (kind === "the JIT")
    test("R12: the kill timer ends it while it is frozen in a handler", async () => {
      await using node = await startWorker("frozen");
      await send(node.topic, ["waits"]);
      await node.waitForOutput(/^waiting$/m, WAIT_MS);
      node.kill("SIGSTOP");
      await waitUntil("the end of the frozen node", () => !node.alive(), 20_000);
      expect(await node.exited).toBe(-1);
      expect(node.output()).not.toContain("vouch watchdog");
    });

  test("R12: the watchdog's thread ends it while a handler blocks", async () => {
    await using node = await startWorker("blocked");
    await send(node.topic, ["blocks"]);
    expect(await node.exited).toBe(-1);
    expect(node.output()).toContain("vouch watchdog");
  });

  test.each([
    ["run tasks.ts", "this executable was built with tasks.ts"],
    ["dev --inspect", "takes no debugger"],
    ["rehearse", 'use "vouch rehearse"'],
    ["build --outfile other", "no sources to build from"],
  ])("refuses the command %s", async (command, text) => {
    expect(await shell(`./worker ${command}`, alone)).toEqual({ code: 2, output: expect.stringContaining(text) });
  });

  test("says that it does not load .env", async () => {
    const doctor = `${join(alone, "worker")} doctor --data-dir data --single-node`;
    const folder = folderWith({ ".env": "A=1" });
    expect(await shell(doctor, folder)).toEqual({ code: 0, output: expect.stringContaining("does not load .env") });
    expect((await shell(`${doctor} --env-file .env`, folder)).output).not.toContain("does not load");
  });
});

test.each([
  [
    "a package that replaces a built-in method",
    {
      "node_modules/patcher/index.js": "(0, eval)('\"use strict\"; Array.prototype.at = Array.prototype.at.bind([])');",
      "tasks.ts": `import "patcher"; ${IDLE}`,
    },
    /does not load in the executable.*read-only.*patcher.*--no-aot/s,
  ],
  [
    "a type error",
    {
      "tsconfig.json": '{ "compilerOptions": { "strict": true, "lib": ["ESNext"] } }',
      "tasks.ts": `export const port: number = "1"; ${IDLE}`,
    },
    /cannot be compiled.*tasks\.ts:1: TS2322.*--no-aot/s,
  ],
])("%s is named, and only --no-aot builds it", async (_, files, text) => {
  const folder = folderWith(files);
  const build = "vouch build tasks.ts --outfile worker";
  expect(await shell(build, folder)).toEqual({ code: 1, output: expect.stringMatching(text) });
  expect(existsSync(join(folder, "worker"))).toBe(false);
  expect(await shell(`${build} --no-aot`, folder)).toMatchObject({ code: 0 });
});

test("a file beside the module gets a warning, although it is found on this machine", async () => {
  const folder = folderWith({
    "mail.html": "",
    "tasks.ts": `require("node:fs").readFileSync(__dirname + "/mail.html"); ${IDLE}`,
  });
  expect(await shell("vouch build tasks.ts --outfile worker --no-aot", folder)).toEqual({
    code: 0,
    output: expect.stringContaining("warning: tasks.ts:1 uses __dirname"),
  });
});

test("without a module, the executable is a node for --post", async () => {
  const folder = folderWith({});
  expect((await shell("vouch build --outfile worker --no-aot", folder)).output).toContain("a node for --post");
  const post = "--post http://127.0.0.1:1/ --topic t --on-unknown park --data-dir data --single-node";
  expect(await shell(`./worker doctor ${post}`, folder)).toMatchObject({ code: 0 });
  expect((await shell("./worker run tasks.ts", folder)).output).toContain("was built for --post");
});
