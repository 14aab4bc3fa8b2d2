/** Runs the module of examples/import on three nodes with Kafka and ZooKeeper, with the default times. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { createTaskTopics } from "../../support/foreign-client.ts";
import { untilReady } from "../../../bench/harness/vouch-process.ts";
import { sampleFile } from "../../../examples/import/src/sample.ts";
import { Store } from "../../../examples/import/src/store.ts";
import { childEnvironment, freeListeners } from "../../../src/cli/demo/cell.ts";
import { createClient } from "../../../src/sdk/client/index.ts";
import { NEVER_KILLED } from "../../support/cluster-servers.ts";
import { VOUCH } from "../../support/program.ts";
import { startKafka } from "../../support/servers/kafka.ts";
import { temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { startZooKeeper } from "../../support/servers/zookeeper.ts";
import { ROOT } from "./follow-readme.ts";

const ROWS = 20_000;
const ID = "customers";
const WAIT_MS = 240_000;

test("through a kill and a rolling deploy, an import of 20,000 rows reports once, with the right counts", async () => {
  await using folder = await temporaryFolder("vouch-import");
  await using kafka = await startKafka(NEVER_KILLED);
  await using zookeeper = await startZooKeeper({ tickMs: 2_000 });
  await using stack = new AsyncDisposableStack();
  const admin = new Kafka({ brokers: [kafka.brokers], logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  const topics = ["imports", "import-rows", "import-reports"].map((topic) => ({ topic, numPartitions: 6 }));
  await createTaskTopics(admin, topics);
  await admin.disconnect();

  const [path, database] = [join(folder.path, "customers.csv"), join(folder.path, "import.sqlite")];
  await Bun.write(path, sampleFile(ROWS));
  const store = new Store(database);
  const env = childEnvironment({
    IMPORT_DB: database,
    KAFKA_BROKERS: kafka.brokers,
    KAFKA_GROUP_ID: "vouch",
    ZOOKEEPER_CONNECT: zookeeper.address,
    NODE_ENV: "production",
  });
  const nodes = ["n1", "n2", "n3"].map((nodeId) => {
    const { flags, url } = freeListeners();
    // With few slots, the import lasts longer than the deploy.
    const command = [...VOUCH, "run", "examples/import/src/tasks.ts", "--node-id", nodeId, "--concurrency=5", ...flags];
    const start = () => stack.use(Bun.spawn([...command, "--log-level=error"], { cwd: ROOT, env }));
    return { nodeId, url, start, process: start() };
  });
  const restart = async (node: (typeof nodes)[number], signal: NodeJS.Signals) => {
    node.process.kill(signal);
    expect(await node.process.exited).toBe(signal === "SIGKILL" ? 137 : 0);
    node.process = node.start();
    await untilReady(node.url);
  };
  for (const { url } of nodes) await untilReady(url);
  const client = createClient({ node: nodes.map(({ url }) => url) });
  stack.defer(client.close);

  await client.send("imports", { path }, { id: ID });
  await waitUntil("the first row", () => store.counts(ID).succeeded > 0, WAIT_MS);
  // The kill hits the node of the file's task, which usually still sends rows.
  const [file] = (await client.task(ID, { topic: "imports" })).records;
  const runsOn = file?.live?.runsOn || "n1";
  await restart(
    nodes.find(({ nodeId }) => nodeId === runsOn)!,
    "SIGKILL",
  );
  await waitUntil("the first failures", () => store.counts(ID).failed >= 4, WAIT_MS);
  for (const node of nodes) await restart(node, "SIGTERM");
  expect(store.reports(ID)).toEqual([]);

  expect((await client.wait("import-reports", ID, { timeoutMs: WAIT_MS })).outcome).toBe("executed");
  const ids = Array.from({ length: ROWS }, (_, i) => `${ID}:${i + 2}`);
  let states: string[] = [];
  const haveEnded = async () => {
    states = await Promise.all(ids.map(async (id) => (await client.status("import-rows", id)).state));
    return states.every((state) => state === "executed" || state === "dead");
  };
  await waitUntil("an outcome as the status of each row", haveEnded, WAIT_MS, 1_000);
  await stack.disposeAsync();

  expect(store.reports(ID)).toEqual(["19,960 rows were imported, and 40 failed."]);
  const failures = store.firstFailures(ID);
  expect(failures.map(({ line }) => `${ID}:${line}`)).toEqual(ids.filter((_, i) => states[i] === "dead"));
  expect(failures.filter(({ error }) => error.includes("Invalid email"))).toHaveLength(20);
}, 600_000);
