/** A lost cell comes back whole or not at all, after whichever write the command dies. */
import { expect, test } from "bun:test";
import { hasCellExpired, replaceExpiredCell } from "../../../src/backends/coordinator/kafka/expired-cell.ts";
import { readCell } from "../../../src/backends/coordinator/kafka/kafka-coordinator.ts";
import { type CellRecords, encodeRecords } from "../../../src/backends/coordinator/record-store.ts";
import { INITIAL_PAUSES } from "../../../src/backends/coordinator/records.ts";
import {
  exportFromZooKeeper,
  openZooKeeperCoordinator,
  restoreInZooKeeper,
} from "../../../src/backends/coordinator/zookeeper/zookeeper-coordinator.ts";
import { durableCellTopic } from "../../../src/backends/coordinator/kafka/cell-topic.ts";
import { openKafkaTaskLog } from "../../../src/backends/task-log/kafka/index.ts";
import { memberInfo } from "../../backends/conformance/coordinator-spec.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { serversDyingAfter } from "../../support/dying-command.ts";
import { deleteRecordsBelow } from "../../support/foreign-client.ts";

function recordsWith(partitions: number): CellRecords {
  const names = Array.from({ length: partitions }, (_, partition) => `${"t".repeat(200)}#${partition}`);
  const shared = { generation: 2, startAt: "earliest", partitions } as const;
  const entry = { topic: "t", laterTopic: "t.later", laterGeneration: 1, laterPartitions: 2, effectSettleMs: 0 };
  return {
    uuid: "a".repeat(32),
    epoch: 70,
    inSync: { epoch: 70, incarnations: [] },
    watermarks: {
      clean: false,
      partitions: Object.fromEntries(names.map((name) => [name, [3, 3]])),
      grantEnds: { epoch: 70, offsets: Object.fromEntries(names.map((name) => [name, 9])) },
    },
    topicList: { topics: [{ ...shared, ...entry, onConflict: "park", version: 1 }], known: [] },
    pauses: { ...INITIAL_PAUSES, topics: [{ topic: "t", action: "pause", by: "Zoë", why: "w", atMs: 1, number: 1 }] },
    topics: new Map([["t", { ...shared, dedupEpoch: 0 }]]),
  };
}

const isKilled = (run: Promise<unknown>): Promise<boolean> =>
  run.then(
    () => false,
    (error: unknown) => (expect(String(error)).toContain("killed"), true),
  );

test.each([
  [" [long]", 2],
  [", with watermarks of more than 1 MB [long]", 3_000],
])("in ZooKeeper, a node finds an empty cell until it finds the whole one%s", async (_, partitions) => {
  const { address } = (await sharedServers()).zookeeper;
  const records = recordsWith(partitions);
  const states = new Set<string>();
  for (let last = 1, wasKilled = true; wasKilled; last++) {
    const options = {
      connectString: address,
      root: "/vouch",
      cell: `recover-${crypto.randomUUID()}`,
      sessionMs: 30_000,
    };
    const { machine } = serversDyingAfter(last, null!);
    wasKilled = await isKilled(restoreInZooKeeper({ ...options, machine }, (target) => target.write(records)));

    const node = openZooKeeperCoordinator(options);
    await node.start(memberInfo("n1"), () => {});
    const found = [
      node.clusterUuid() === records.uuid,
      Object.keys((await node.readWatermarks()).value.partitions).length > 0,
      (await node.changeTopicList((list) => list)).topics.length > 0,
    ];
    await node.close();
    states.add(found.join());
    const repeat = await restoreInZooKeeper(options, (target) => target.write(records)).then(() => "written", String);
    expect(repeat).toContain(found[0] ? "has used the cell" : "written");
    expect(await exportFromZooKeeper(options, (source) => source.readRecords())).toEqual(records);
  }
  expect([...states]).toEqual(["false,false,false", "true,true,true"]);
});

test("an expired topic stays expired until it has the last piece of the cell", async () => {
  const servers = await sharedServers();
  await using stack = new AsyncDisposableStack();
  const log = openKafkaTaskLog({ brokers: [servers.kafka.brokers], clientId: "test", onWarning: () => {} });
  stack.defer(() => log.close());
  const target = { taskLog: log, topic: `recover-${crypto.randomUUID()}.cell`, cell: "c", requestMs: 30_000 };
  await log.admin().createTopic(target.topic, 1, durableCellTopic([]));
  await log.producer().send(target.topic, [{ value: "{}" }, { value: "{}" }]);
  await deleteRecordsBelow({ servers, topic: target.topic }, 0, 1);
  const records = recordsWith(400);
  const contents = { uuid: records.uuid, epoch: records.epoch, records: encodeRecords(records) };
  let tries = 0;
  while (await hasCellExpired(target))
    await isKilled(replaceExpiredCell({ ...target, ...serversDyingAfter(++tries, log) }, contents));
  expect(tries).toBe(3);
  expect(await readCell(target)).toEqual({ ...contents, cell: "c", members: [], leader: null });
});
