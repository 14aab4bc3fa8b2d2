/** The move between a real ZooKeeper and the Kafka coordinator on the embedded log, which is quick to set up. */
import { expect, test } from "bun:test";
import { moveCell, type MoveOptions } from "../../../src/cli/move/move-cell.ts";
import type { Coordinator, TopicList, TopicRecord } from "../../../src/backends/coordinator/coordinator.ts";
import type { PausesRecord } from "../../../src/backends/coordinator/pauses-record.ts";
import { openKafkaCoordinator, readCell } from "../../../src/backends/coordinator/kafka/kafka-coordinator.ts";
import { cellTopicOf, nodeConfig } from "../../../src/config/node-config.ts";
import { encodeStep } from "../../../src/backends/coordinator/kafka/steps.ts";
import { hasMoveBegun } from "../../../src/backends/coordinator/kafka/begun-move.ts";
import { refuseLostCell } from "../../../src/node/start-guards/lost-cell.ts";
import {
  exportFromZooKeeper,
  openZooKeeperCoordinator,
} from "../../../src/backends/coordinator/zookeeper/zookeeper-coordinator.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { TaskLog } from "../../../src/backends/task-log/task-log.ts";
import { memberInfo } from "../../backends/conformance/coordinator-spec.ts";
import { valueOf, withClient } from "../../backends/conformance/zookeeper-client.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { serversDyingAfter } from "../../support/dying-command.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

const SESSION_MS = 30_000;
const EPOCH = 8;
const IN_SYNC = { epoch: EPOCH, incarnations: ["n1/a", "n2/b"], evicted: ["n3/c"], keepsEndsOf: EPOCH - 1 };
const PAUSE = { topic: "imports", action: "pause", by: "Zoë", why: 'the "bank"\nmoves', atMs: 1, number: 1 } as const;
const PAUSES: PausesRecord = {
  topics: [PAUSE],
  unwritten: [["command/0", PAUSE]],
  confirmed: [["n1/a", 1]],
  marks: [{ id: "m", topic: "imports", by: "Zoë", atMs: 2, since: 3, dedupEpoch: 0, generation: 1, below: [4, 5] }],
};
const SCHEDULE = { topic: "imports", name: "daily", cron: "0 0 * * *", timeZone: "UTC", content: "", node: "n1/a" };
const LIST: TopicList = { topics: [], known: [["n1/a", 1]], schedules: [{ ...SCHEDULE, throughMs: 6, lastMs: 5 }] };
const FIRST: TopicRecord = { generation: 1, dedupEpoch: 0, startAt: "earliest" };
const TOPICS = new Map<string, TopicRecord>([
  ["#journal", { ...FIRST, closedAtMs: 7 }],
  ["imports", { ...FIRST, generation: 2, startAt: "latest", startOffsets: [1, 2] }],
  [
    "imports@copies",
    { ...FIRST, copies: { end: 2, first: 1, waiting: 1, checkedBelow: 0, checkedTo: 0, listedTo: 0 } },
  ],
]);

/** A stopped cell in ZooKeeper that has every kind of record. */
async function stoppedCell(stack: AsyncDisposableStack, partitions = 2) {
  const cell = `move-${crypto.randomUUID()}`;
  const { address } = (await sharedServers()).zookeeper;
  const directory = stack.use(await temporaryFolder("vouch-move")).path;
  const taskLog = stack.adopt(openEmbeddedTaskLog({ directory }), (log) => log.close());
  const zookeeper = { connectString: address, root: "/vouch", cell, sessionMs: SESSION_MS };
  const options = { zookeeper, taskLog, topic: "vouch.cell", group: "vouch", journalTopic: "vouch.journal" };
  const target = { taskLog, topic: options.topic, cell, sessionMs: SESSION_MS };
  const start = async (coordinator: Coordinator): Promise<Coordinator> => {
    stack.defer(() => coordinator.close());
    await coordinator.start(memberInfo("n1"), () => {});
    return coordinator;
  };
  const rows = Array.from({ length: partitions }, (_, i) => [`${"imports".repeat(30)}#${i}`, [0, i, 0, 3]] as const);
  // Watermarks that need pages in ZooKeeper have no `idleEpoch`.
  const watermarks = {
    clean: false,
    ...(partitions <= 2 && { idleEpoch: EPOCH }),
    partitions: Object.fromEntries(rows),
    grantEnds: { epoch: EPOCH - 1, offsets: Object.fromEntries(rows.map(([name], i) => [name, i + 1])) },
  };

  await taskLog.admin().createTopic(options.journalTopic, 1);
  const old = await start(openZooKeeperCoordinator(zookeeper));
  expect(await old.compete(EPOCH - 1)).toEqual({ outcome: "won", epoch: EPOCH });
  await old.writeInSync(EPOCH, IN_SYNC, (await old.readInSync()).version);
  await old.writeWatermarks(EPOCH, watermarks);
  await old.changeTopicList(() => LIST);
  await old.changePauses(() => PAUSES);
  for (const [name, record] of TOPICS) await old.replaceTopic(name, record);
  const uuid = old.clusterUuid();
  await old.close();

  return {
    options,
    target,
    startInZooKeeper: () => start(openZooKeeperCoordinator(zookeeper)),
    isSealed: async () => (await exportFromZooKeeper(zookeeper, (source) => source.readMovedTo())) !== null,
    /** Returns the first leader of the moved cell. */
    async expectWhole(): Promise<Coordinator> {
      const moved = await start(openKafkaCoordinator(target));
      expect(moved.clusterUuid()).toBe(uuid);
      expect(await moved.compete(0)).toEqual({ outcome: "won", epoch: EPOCH + 1 });
      expect((await moved.readInSync()).value).toEqual(IN_SYNC);
      expect((await moved.readWatermarks()).value).toEqual(watermarks);
      expect(await moved.changeTopicList((list) => list)).toEqual(LIST);
      expect(await moved.readPauses()).toEqual(PAUSES);
      for (const [name, record] of TOPICS) expect(await moved.ensureTopic(name, FIRST)).toEqual(record);
      return moved;
    },
  };
}

function dyingAfter(last: number, options: MoveOptions & { taskLog: TaskLog }): MoveOptions {
  const { taskLog, machine } = serversDyingAfter(last, options.taskLog);
  return { ...options, taskLog, zookeeper: { ...options.zookeeper, machine } };
}

test.each([
  ["", 2],
  [", with watermarks of more than 1 MB [long]", 5_000],
])("a move that is killed after any of its writes loses no record when it is repeated%s", async (_, partitions) => {
  const states: string[] = [];
  for (let last = 1, isKilled = true; isKilled; last++) {
    await using stack = new AsyncDisposableStack();
    const cell = await stoppedCell(stack, partitions);
    isKilled = await moveCell(dyingAfter(last, cell.options)).then(
      () => false,
      (error: unknown) => (expect(String(error)).toContain("killed"), true),
    );
    const isCopied = (await readCell(cell.target)) !== null;
    states.push(`${(await cell.isSealed()) ? "sealed" : "open"}${isCopied ? " and copied" : ""}`);
    if (states.at(-1) === "sealed") {
      const node = { config: nodeConfig({ dataDir: "unused" }), taskLog: cell.options.taskLog, tasks: [] };
      const refusal = await refuseLostCell(node).then(() => "a new cell", String);
      expect(refusal).toEndWith('to do: run "vouch move-cell" again');
      expect(refusal).not.toMatch(/"create"|--kafka-group-id/);
    }
    expect((await moveCell(cell.options)) === null).toBe(isCopied);
    await cell.expectWhole();
    expect(await cell.isSealed()).toBe(true);
  }
  expect([...new Set(states)]).toEqual(["open", "sealed", "sealed and copied"]);
});

test("the steps that running nodes write into a topic that was created again are not taken for a move", async () => {
  await using stack = new AsyncDisposableStack();
  const { taskLog, topic } = (await stoppedCell(stack)).options;
  await taskLog.admin().createTopic(topic, 1);
  const log = stack.adopt(taskLog.journal(topic), (opened) => opened.close());
  await log.append(encodeStep({ writer: "n1", seq: 1, after: [900, "hash"] }, { type: "read" }));
  expect(await hasMoveBegun(taskLog, cellTopicOf(nodeConfig({ dataDir: "unused" })))).toBe(false);
});

test("a repeat after the moved cell has run keeps its newer records, and seals a restored ZooKeeper again", async () => {
  await using stack = new AsyncDisposableStack();
  const cell = await stoppedCell(stack);
  const { connectString, cell: name } = cell.options.zookeeper;
  const paths = ["uuid", "epoch", "pauses"].map((record) => `/vouch/${name}/${record}`);
  const backup = await withClient(connectString, (client) => Promise.all(paths.map((path) => client.getData(path))));
  await moveCell(cell.options);
  const moved = await cell.expectWhole();
  const resumed = await moved.changePauses((record) => ({ ...record, topics: [] }));

  expect(await moveCell(cell.options)).toBeNull();
  await withClient(connectString, async (client) => {
    for (const [i, path] of paths.entries()) valueOf(await client.setData(path, valueOf(backup[i]!).text, "any"));
  });
  expect(await cell.isSealed()).toBe(false);
  expect(await moveCell(cell.options)).toBeNull();
  expect(await cell.isSealed()).toBe(true);
  expect(JSON.parse((await readCell(cell.target))!.records.get("pauses")!)).toMatchObject(resumed);
  expect(await moveCell({ ...cell.options, topic: "other.cell" }).catch(String)).toContain(
    "sealed for the topic vouch.cell",
  );
});

test("a node that registers just before the seal prevents it, and can lead", async () => {
  await using stack = new AsyncDisposableStack();
  const cell = await stoppedCell(stack);
  const node = await exportFromZooKeeper(cell.options.zookeeper, async (source) => {
    expect(await source.listNodes()).toEqual([]);
    const started = await cell.startInZooKeeper();
    expect(await source.seal("vouch.cell")).toBe(false);
    return started;
  });
  expect(await node!.compete(0)).toEqual({ outcome: "won", epoch: EPOCH + 1 });
  expect(await node!.readPauses()).toEqual(PAUSES);
});

test("a record of a newer release stops the move before the seal", async () => {
  await using stack = new AsyncDisposableStack();
  const cell = await stoppedCell(stack);
  const { connectString, cell: name } = cell.options.zookeeper;
  await withClient(connectString, (client) => client.setData(`/vouch/${name}/topics/imports`, '{"vouch":2}', "any"));
  expect(await moveCell(cell.options).catch(String)).toContain("was written by a newer Vouch");
  expect(await cell.isSealed()).toBe(false);
});

test("a topic that has another cell stops the move before the seal", async () => {
  await using stack = new AsyncDisposableStack();
  const cell = await stoppedCell(stack);
  const other = stack.adopt(openKafkaCoordinator(cell.target), (opened) => opened.close());
  await other.start(memberInfo("n9"), () => {});
  expect(await moveCell(cell.options).catch(String)).toContain("the topic vouch.cell has another cell");
  expect(await cell.isSealed()).toBe(false);
});
