/** The name `vouch` exists once in a Kafka, so these tests have their own, and follow its cell through its life. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "bun:test";
import { openKafkaTaskLog } from "../../../src/backends/task-log/kafka/index.ts";
import { startNode, type StartNodeOptions } from "../../../src/index.ts";
import { runHere } from "../../cli/run-here.ts";
import { startServers } from "../../support/cluster-servers.ts";
import { LOCAL } from "../../support/embedded-cell.ts";
import { deleteTopic } from "../../support/foreign-client.ts";
import { temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { vouch } from "../../support/vouch-command.ts";

const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());
const servers = await startServers();
const [kafka, zookeeper] = [stack.use(servers.kafka), stack.use(servers.zookeeper)];
const folder = stack.adopt(await temporaryFolder("vouch-name"), (made) => made.remove());
const log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "test", onWarning() {} });
stack.defer(() => log.close());
const admin = log.admin();

const BROKERS = ["--kafka-brokers", kafka.brokers];
const PORTS = ["--peer-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0"];
const DOCTOR = ["doctor", "--timeout-ms", "60000", ...BROKERS];
const FIRST_WORDS = "a cell that has run without a name must write --kafka-group-id vouch, because";
const IN_CODE = 'a cell that has run without a name must write kafkaGroupId: "vouch", because';

const paid: string[] = [];
const quiet = (): void => undefined;
const POLICY = { topic: "payments", onUnknown: "park", onError: "unknown" } as const;
const payments = { ...POLICY, execute: ({ id }: { id: string }) => void paid.push(id) };

function start(more: StartNodeOptions, tasks: object = payments) {
  const own = { singleNode: true, startAt: "earliest", peerListen: LOCAL, httpListen: null } as const;
  const logger = { info: quiet, warn: quiet, error: quiet };
  return startNode({ ...own, logger, kafkaBrokers: [kafka.brokers], ...more }, tasks as typeof payments);
}

function moduleOf(name: string, policy: object): string {
  const path = join(folder.path, name);
  writeFileSync(path, `export default { ...${JSON.stringify(policy)}, execute() {} };`);
  return path;
}

async function pay(id: string): Promise<void> {
  await log.producer().send("payments", [{ key: null, value: Buffer.from("{}"), headers: { "task-id": id } }]);
  await waitUntil(`the payment ${id}`, () => paid.includes(id), 120_000);
}

const violationsIn = (err: string): string[] => err.match(/(?<=^ {2}- ).*/gm) ?? [];
const containing = (...texts: string[]): string[] => texts.map((text) => expect.stringContaining(text));

test("a new cell without a name is refused by run, startNode and doctor, and leaves no trace", async () => {
  await admin.createTopic("payments", 1);
  const module = moduleOf("good.mjs", POLICY);
  const run = await vouch(["run", module, ...BROKERS, ...PORTS, "--zookeeper", zookeeper.address]);
  const [violation] = violationsIn(run.err);
  expect([run.code, violation]).toEqual([2, expect.stringMatching(new RegExp(`^${FIRST_WORDS}`))]);
  await expect(start({})).rejects.toMatchObject({ violations: containing(IN_CODE) });
  const doctor = await runHere([...DOCTOR, module, "--zookeeper", zookeeper.address]);
  expect([doctor.code, doctor.out]).toEqual([1, expect.stringContaining(`PROBLEM      ${violation}`)]);
  expect(doctor.out).not.toContain("has started before");
  const script = await runHere([...DOCTOR, module, "--print"]);
  expect([script.code, script.out, violationsIn(script.err)]).toEqual([2, "", [violation!]]);
  for (const topic of ["vouch.journal", "vouch.cell"]) expect(await admin.describeTopic(topic)).toBeNull();
});

test("run, startNode and doctor list the violations of the options, the name and the definition at once", async () => {
  const policy = { topic: "payments", onUnknown: "park", order: "key", retryBackoffMs: 5 };
  const argv = [moduleOf("bad.mjs", policy), ...BROKERS, "--attempts-max", "3", "--http-listen", "0.0.0.0:0"];
  const environment = { VOUCH_OUTAGE_MAX_MS: "0" };
  const ofDefinition = containing("retryBackoffMs", "order", "onError");

  const run = await runHere(["run", ...argv], environment);
  expect([run.code, violationsIn(run.err).length]).toEqual([2, 7]);
  const ofOptions = containing("--attempts-max", "VOUCH_OUTAGE_MAX_MS", "expected --admin-token-file", FIRST_WORDS);
  expect(violationsIn(run.err)).toEqual(expect.arrayContaining([...ofOptions, ...ofDefinition]));
  const doctor = await runHere(["doctor", ...argv], environment);
  expect([doctor.code, violationsIn(doctor.err)]).toEqual([2, violationsIn(run.err)]);

  const options = { attemptsMax: 3, httpListen: { host: "0.0.0.0", port: 0 }, environment };
  const { violations } = await start(options, { ...policy, execute: quiet }).catch((error) => error);
  expect(violations).toHaveLength(7);
  const inCode = containing("attemptsMax", "VOUCH_OUTAGE_MAX_MS", "expected adminTokenFile", IN_CODE);
  expect(violations).toEqual(expect.arrayContaining([...inCode, ...ofDefinition]));
});

test("a cell that has run as vouch needs no name, for its journal or for its commits alone", async () => {
  {
    await using _named = await start({ kafkaGroupId: "vouch" });
    await pay("first");
  }
  expect(await admin.describeTopic("vouch.cell")).not.toBeNull(); // brokers alone mean the Kafka coordinator
  {
    await using _unnamed = await start({});
    await pay("second");
  }
  expect(paid).toEqual(["first", "second"]);
  const refused = await runHere(["run", moduleOf("good.mjs", POLICY), ...BROKERS, "--attempts-max", "3"]);
  expect(violationsIn(refused.err)).toEqual(containing("--attempts-max"));

  await deleteTopic({ servers, topic: "vouch.journal" });
  expect((await runHere(DOCTOR)).out).toContain("the cell has run as vouch, and keeps that name");
});

test("a node that meets a ZooKeeper cell without --zookeeper asks for that first, and runs nothing", async () => {
  const cell = { kafkaGroupId: "kept", cell: "kept" };
  const tasks = { ...payments, execute: ({ id }: { id: string }) => void paid.push(`kept ${id}`) };
  const question = "is ZOOKEEPER_CONNECT (--zookeeper) missing? ";
  {
    await using _node = await start({ ...cell, zookeeper: zookeeper.address }, tasks);
    await waitUntil("both payments", () => paid.length === 4, 120_000);
  }
  await expect(start(cell, tasks)).rejects.toMatchObject({ violations: containing(question) });
  const { out } = await runHere([...DOCTOR, "--kafka-group-id", "kept", "--cell", "kept"]);
  expect(/(?<=^PROBLEM +)\S.*/m.exec(out)?.[0]).toStartWith(question);
  await using _again = await start({ ...cell, zookeeper: zookeeper.address }, tasks);
  expect(paid).toHaveLength(4);
});
