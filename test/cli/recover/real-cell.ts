/** A cell on real servers whose single node runs in this process, with the losses that `vouch recover` repairs. */
import { expect } from "bun:test";
import { join } from "node:path";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import type { FencingToken } from "../../../src/tasks/definition/fencing-token.ts";
import { nodeConfig } from "../../../src/config/node-config.ts";
import type { NodeConfig } from "../../../src/config/option-table.ts";
import type { Credentials } from "../../../src/backends/coordinator/zookeeper/connection-port.ts";
import { type RunningNode, runtimeOptions, startWithApps } from "../../../src/node/lifecycle/node.ts";
import { openKafkaTaskLog } from "../../../src/backends/task-log/kafka/index.ts";
import { PartitionReader } from "../../../src/backends/task-log/partition-reader.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { createLogger } from "../../../src/util/log.ts";
import { treeOf, valueOf, withClient } from "../../backends/conformance/zookeeper-client.ts";
import { type ClusterServers, sharedServers, TEST_TIMING } from "../../support/cluster-servers.ts";
import { LOCAL } from "../../support/embedded-cell.ts";
import { adminOf } from "../../support/foreign-client.ts";
import { temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { runHere } from "../run-here.ts";

export type Kind = "zookeeper" | "kafka";
export const KINDS: Kind[] = ["zookeeper", "kafka"];
export type RealCell = Awaited<ReturnType<typeof newCell>>;

const WAIT_MS = 60_000;
/** The command's modules get their definitions from here, because they are closures of the test. */
const DEFINITIONS = ((globalThis as Record<symbol, unknown>)[Symbol.for("vouch.test.recover")] ??= new Map()) as Map<
  string,
  unknown
>;

export interface CellOptions {
  readonly definition?: Partial<TaskDefinition>;
  readonly more?: readonly unknown[];
  readonly node?: Partial<NodeConfig>;
  readonly servers?: ClusterServers;
}

/** The cell has the topics `orders` and `mails`. A task's payload is its name. */
export async function newCell(stack: AsyncDisposableStack, kind: Kind, options: CellOptions = {}) {
  const servers = options.servers ?? (await sharedServers());
  const name = `recover-${crypto.randomUUID().slice(0, 8)}`;
  const [orders, mails] = [`${name}-orders`, `${name}-mails`];
  const log = openKafkaTaskLog({ brokers: [servers.kafka.brokers], clientId: "test", onWarning: () => {} });
  stack.defer(() => log.close());
  const [admin, producer, foreign] = [log.admin(), log.producer(), stack.use(await adminOf(servers))];
  const folder = stack.use(await temporaryFolder("vouch-recover")).path;
  await Promise.all([orders, mails].map((topic) => admin.createTopic(topic, 1)));

  const ran: string[] = [];
  const tokens: FencingToken[] = [];
  const definitions = [orders, mails].map((topic) => ({
    topic,
    onUnknown: "park",
    onError: "retry",
    execute: (({ payload }, { token }) => {
      ran.push(payload as string);
      tokens.push(token);
    }) satisfies TaskDefinition["execute"],
    ...options.definition,
  }));
  const modules = await Promise.all(
    [[definitions[0], ...(options.more ?? [])], [definitions[1]]].map(async (exported, index) => {
      const path = join(folder, `tasks-${index}.ts`);
      DEFINITIONS.set(path, exported);
      await Bun.write(
        path,
        `export default globalThis[Symbol.for("vouch.test.recover")].get(${JSON.stringify(path)});`,
      );
      return path;
    }),
  );
  const place = {
    ...TEST_TIMING,
    cell: name,
    kafkaGroupId: name,
    kafkaBrokers: [servers.kafka.brokers],
    zookeeperRoot: `/${name}`,
    ...(kind === "kafka" ? { coordinator: kind } : { zookeeper: servers.zookeeper.address }),
    ...options.node,
  };
  const configFile = join(folder, "config.json");
  await Bun.write(configFile, JSON.stringify({ ...place, kafkaBrokers: servers.kafka.brokers }));
  const logged: Record<string, string>[] = [];
  const logger = createLogger({
    level: "info",
    plain: false,
    write: (line) => logged.push(JSON.parse(line)),
    now: Date.now,
  });
  const auth = options.node?.zookeeperAuth;
  const credentials: Credentials = { auth: auth === undefined ? null : { scheme: "digest", credentials: auth } };
  const until = (what: string, condition: () => boolean | Promise<boolean>): Promise<void> =>
    waitUntil(what, condition, WAIT_MS, 50).catch((error: unknown) => {
      throw new Error(
        `${String(error)}; ran ${ran.join()}; logged ${logged
          .map(({ message }) => message)
          .slice(-20)
          .join("\n")}`,
      );
    });
  const deleteTopics = async (...topics: string[]): Promise<void> => {
    await foreign.deleteTopics({ topics });
    await until("the deletion", async () => {
      const left = [...(await foreign.listTopics()), ...(await admin.groupCommits(name)).map(({ topic }) => topic)];
      return !topics.some((topic) => left.includes(topic));
    });
  };
  const vouch = (...argv: string[]) => runHere([...argv, "--config", configFile]);
  const ownEnvironment = {
    KAFKA_BROKERS: servers.kafka.brokers,
    KAFKA_GROUP_ID: name,
    VOUCH_CELL: name,
    VOUCH_SESSION_MS: "30000",
    VOUCH_TIMEOUT_MS: "30000",
    ...(kind === "kafka"
      ? { VOUCH_COORDINATOR: kind }
      : {
          ZOOKEEPER_CONNECT: servers.zookeeper.address,
          VOUCH_ZOOKEEPER_ROOT: `/${name}`,
          ...(auth && { ZOOKEEPER_AUTH: auth }),
        }),
  };

  return {
    name,
    orders,
    mails,
    servers,
    log,
    admin,
    folder,
    configFile,
    credentials,
    definitions,
    modules,
    ran,
    tokens,
    logged,
    until,
    deleteTopics,
    vouch,
    recover: (...argv: string[]) => vouch("recover", ...modules, ...argv),
    operate: (...argv: string[]) => runHere(argv, ownEnvironment),
    alarms: (): string[] => logged.flatMap(({ alarm }) => alarm ?? []),
    async start(clockBehindMs = 0, hasHttp = false): Promise<RunningNode> {
      const ports = { peerListen: LOCAL, httpListen: hasHttp ? LOCAL : null };
      const config = nodeConfig({ ...place, nodeId: "n1", singleNode: true, ...ports });
      const tasks = resolveTasks([{ name: "test", exported: [...definitions, ...(options.more ?? [])] }], config);
      const runtime = runtimeOptions(config, tasks, { logger });
      const self = { ...runtime.self, wallMs: () => Date.now() - clockBehindMs };
      return stack.adopt(await startWithApps({ ...runtime, self }), async (node) => {
        await node.stop();
      });
    },
    async stop(node: RunningNode): Promise<void> {
      await node.stop();
      await until("an empty group", async () => (await admin.groupMembers!(name)).clientIds.length === 0);
    },
    /** A task whose name begins with "plain" has no id. Any other has its name as its id. */
    async send(topic: string, names: readonly string[], runAtMs?: number, key?: string): Promise<void> {
      const records = names.map((task) => ({
        key: key ?? null,
        value: JSON.stringify(task),
        headers: {
          ...(!task.startsWith("plain") && { "task-id": task }),
          ...(runAtMs && { "run-at": String(runAtMs) }),
        },
      }));
      await producer.send(topic, records);
    },
    committed: (topics = [orders, mails]): Promise<void> =>
      until("the commits", async () => {
        const offsets = await Promise.all(topics.map((topic) => admin.groupOffsets(name, topic)));
        return offsets.flat().every(({ committed, logEnd }) => committed === logEnd);
      }),
    dueTasksEnded: (count: number): Promise<void> =>
      until("the delayed tasks", async () => {
        const [, ...due] = await admin.groupOffsets(name, `${orders}.later`);
        return due.reduce((sum, { committed }) => sum + (committed ?? 0), 0) >= count;
      }),
    async readValues(topicName: string): Promise<Buffer[]> {
      const topic = stack.adopt(log.journal(topicName), (opened) => opened.close());
      const parts = new PartitionReader({ name: topicName, topic }).readRange(0, (await topic.ends()).logEnd);
      return (await Array.fromAsync(parts, ({ records }) => records.map(({ value }) => Buffer.from(value!)))).flat();
    },
    hasRun: (names: readonly string[]): Promise<void> =>
      until(`the runs of ${names.join()}`, () => names.every((task) => ran.includes(task))),
    async recreate(topic: string, partitions = 1): Promise<void> {
      await deleteTopics(topic);
      await admin.createTopic(topic, partitions);
    },
    async loseRecords(): Promise<void> {
      if (kind === "kafka") return deleteTopics(`${name}.cell`);
      await withClient(
        servers.zookeeper.address,
        async (client) => {
          for (const path of (await treeOf(client, `/${name}/${name}`)).toReversed())
            valueOf(await client.multi([{ type: "remove", path, version: "any" }]));
        },
        credentials,
      );
    },
    /** Without topics, the whole group is deleted. */
    async loseOffsets(...topics: string[]): Promise<void> {
      if (topics.length === 0)
        return until("the group's deletion", () => foreign.deleteGroups([name]).then(Boolean, () => false));
      const lost = (await admin.groupCommits(name)).filter(({ topic }) => topics.includes(topic));
      await admin.replaceCommits!(
        name,
        lost.map((commit) => ({ ...commit, position: -1, metadata: "" })),
      );
    },
  };
}

export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`);
}

export function refused(code: number, text: string | RegExp): object {
  return { code, out: "", err: typeof text === "string" ? expect.stringContaining(text) : expect.stringMatching(text) };
}
