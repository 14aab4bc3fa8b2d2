/**
 * Follows the checklist of docs/operate/deploying.md with the README's module, on three brokers with Kafka's default
 * settings. The module and the commands are read from those pages; only hosts, ports and folders are this machine's.
 */
import { Database } from "bun:sqlite";
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { blocks, ownCommands, section } from "../../../project/docs/markdown.ts";
import { ROOT } from "../../../support/cluster-node.ts";
import { adminOf } from "../../../support/foreign-client.ts";
import { VOUCH } from "../../../support/program.ts";
import { replaceDisk, unregisterBroker } from "../../../support/servers/broker-changes.ts";
import { startKafkaCluster } from "../../../support/servers/kafka.ts";
import { installKafkaTools } from "../../../support/servers/kafka-tools.ts";
import { freePorts, startProcess, temporaryFolder, waitUntil } from "../../../support/servers/processes.ts";

const WAIT_MS = 300_000;
const TASKS = 300;
/** The values of Kafka itself, for all that the test servers change about topics. */
const KAFKA_DEFAULTS = {
  "default.replication.factor": "1",
  "min.insync.replicas": "1",
  "num.partitions": "1",
  "auto.create.topics.enable": "true",
  "offsets.topic.num.partitions": "50",
  "offsets.topic.replication.factor": "3",
  "group.initial.rebalance.delay.ms": "3000",
  "group.min.session.timeout.ms": "6000",
  "broker.session.timeout.ms": "9000",
  "broker.heartbeat.interval.ms": "2000",
};

const page = readFileSync(join(ROOT, "docs/operate/deploying.md"), "utf8");
const commandOf = (name: string, text: string): string[] => ownCommands(text).find(([first]) => first === name)!;

/** Replaces the values of those flags that the command has. */
function withValues(command: readonly string[], values: Readonly<Record<string, string>>): string[] {
  return command.map((word, at) => values[command[at - 1] ?? ""] ?? word);
}

test("a cell that was deployed by the checklist loses and repeats nothing when a broker's disk is replaced", async () => {
  await using cluster = await startKafkaCluster({ brokers: 3, properties: KAFKA_DEFAULTS });
  await using folder = await temporaryFolder("vouch-checklist");
  await using stack = new AsyncDisposableStack();
  const cwd = folder.path;
  const module = blocks(readFileSync(join(ROOT, "README.md"), "utf8"), "ts")[0]!;
  await Bun.write(join(cwd, "payments.ts"), module);
  for (const secret of ["cell-secret", "admin-token"]) await Bun.write(join(cwd, secret), crypto.randomUUID());
  // The nodes share the module's stand-in for a provider. In this mode, a check can read it while a handler writes.
  using bank = new Database(join(cwd, "bank.sqlite"));
  bank.run("pragma journal_mode = wal; pragma busy_timeout = 10000; create table paid (ref text, cents integer)");
  const paid = (): number[] => (bank.query("select cents from paid order by cents").values() as number[][]).flat();

  const ports = await freePorts(6);
  const brokers = { "--kafka-brokers": cluster.brokers };
  const nodeCommand = (number: number): string[] =>
    withValues(commandOf("run", page), {
      ...brokers,
      "--node-id": `n${number}`,
      "--data-dir": join(cwd, `data-${number}`),
      "--advertise-host": "127.0.0.1",
      "--peer-listen": `127.0.0.1:${ports[number]}`,
      "--http-listen": `127.0.0.1:${ports[3 + number]}`,
    });
  const startNode = (number: number) =>
    stack.use(startProcess(`n${number}`, [...VOUCH, ...nodeCommand(number)], { cwd }));
  const isReady = (number: number): Promise<boolean> =>
    fetch(`http://127.0.0.1:${ports[3 + number]}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    );
  const vouch = async (argv: readonly string[], input = ""): Promise<void> => {
    const { exitCode, stdout, stderr } = await Bun.$`${VOUCH} ${argv} < ${new Response(input)}`
      .cwd(cwd)
      .quiet()
      .nothrow();
    expect(exitCode, stdout.toString() + stderr.toString()).toBe(0);
  };
  const doctor = () => vouch(["doctor", ...nodeCommand(0).slice(1), "--timeout-ms", "60000"]);
  const send = (from: number, count: number): Promise<void> => {
    const tasks = Array.from({ length: count }, (_, at) => ({
      id: `p${from + at}`,
      key: `k${at}`,
      value: { cents: from + at },
    }));
    return vouch(["produce", "payments", "--kafka-brokers", cluster.brokers], JSON.stringify(tasks));
  };
  const hasPaid = (count: number) => waitUntil(`${count} payments`, () => paid().length >= count, WAIT_MS, 500);

  await vouch(withValues(commandOf("produce", section(page, "Checklist")), brokers));
  await doctor();
  const nodes = [0, 1, 2].map(startNode);
  for (const number of [0, 1, 2]) await waitUntil(`n${number} is ready`, () => isReady(number), WAIT_MS, 500);
  await send(0, TASKS);
  await hasPaid(TASKS);

  // While the topic is paused, these tasks exist only in Kafka.
  const operator = ["--node", `127.0.0.1:${ports[3]}`, "--admin-token-file", "admin-token", "--timeout-ms", "120000"];
  await vouch(["pause", "payments", "--why", "a backlog", ...operator]);
  await send(TASKS, TASKS);
  for (const node of nodes) node.kill("SIGTERM");
  await Promise.all(nodes.map(({ exited }) => exited));
  expect(paid()).toHaveLength(TASKS);

  const describeTopics = async () => {
    await using admin = await adminOf({ kafka: { brokers: survivor.brokers } });
    return (await admin.fetchTopicMetadata()).topics;
  };
  let survivor = cluster.servers[0]!;
  const topics = await describeTopics();
  expect(topics.filter(({ name }) => !name.startsWith("__"))).toHaveLength(6);
  expect(new Set(topics.flatMap(({ partitions }) => partitions.map(({ replicas }) => replicas.length)))).toEqual(
    new Set([3]),
  );
  // The worst disk to lose is that of the journal's leader. It also leads a third of the tasks' partitions.
  const { leader } = topics.find(({ name }) => name.endsWith(".journal"))!.partitions[0]!;
  const broken = cluster.servers.find(({ nodeId }) => nodeId === leader)!;
  survivor = cluster.servers.find((server) => server !== broken)!;
  await broken.kill("SIGKILL");
  replaceDisk(broken);
  await broken.restart();

  const restarted = [0, 1, 2].map(startNode);
  for (const number of [0, 1, 2]) await waitUntil(`n${number} is ready`, () => isReady(number), WAIT_MS, 500);
  await send(0, TASKS); // duplicates, which only the journal can recognise
  await send(2 * TASKS, TASKS);
  await vouch(["resume", "payments", ...operator]);
  await hasPaid(3 * TASKS);
  await doctor();
  for (const node of restarted) node.kill("SIGTERM");
  await Promise.all(restarted.map(({ exited }) => exited));
  expect(paid()).toEqual(Array.from({ length: 3 * TASKS }, (_, cents) => cents));

  // The cluster shrinks to two brokers, and the module gets a new queue.
  await broken.kill("SIGTERM");
  await unregisterBroker(broken, survivor);
  await Bun.write(
    join(cwd, "payments.ts"),
    module.replace('topic: "payments",', 'topic: "refunds", initialPartitions: 1,'),
  );
  const refused = startNode(0);
  expect(await refused.exited).toBe(3);
  const commands = [...new Set(refused.output().match(/kafka-topics\.sh [\w .=-]+/g))];
  expect(commands).toHaveLength(4);
  expect((await describeTopics()).filter(({ name }) => name.startsWith("refunds"))).toEqual([]);
  await installKafkaTools(cwd);
  for (const command of commands)
    await Bun.$`bash -c ${`./${command.replace("BROKER", survivor.brokers)}`}`.cwd(cwd).quiet();
  for (const number of [0, 1]) startNode(number);
  await waitUntil("n0 is ready", () => isReady(0), WAIT_MS, 500);
}, 1_500_000);
