/** On a broker whose retention is 20 s, tasks wait for longer than that, in topics that Vouch has created. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { AclOperationTypes, AclResourceTypes } from "kafkajs";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { RunningNode } from "../../../src/node/lifecycle/node.ts";
import { range } from "../../backends/conformance/task-log-member.ts";
import { runHere } from "../../cli/run-here.ts";
import { AUTHORIZER, forbid } from "../../support/acls.ts";
import { type ClusterServers, NEVER_KILLED, startServers, TICK_MS } from "../../support/cluster-servers.ts";
import { adminOf, createTopics, deleteTopic, foreignCommit } from "../../support/foreign-client.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { KafkaTopic, untilAlarm, WAIT_MS } from "./kafka-cell.ts";

const RETENTION_MS = 20_000;
const TASKS = 40;
const MIB = 2 ** 20;

setDefaultTimeout(480_000);

let servers: ClusterServers;

beforeAll(async () => {
  const retention = {
    "log.retention.ms": String(RETENTION_MS),
    "log.retention.check.interval.ms": "500",
    "log.initial.task.delay.ms": "0",
    "log.segment.bytes": String(MIB),
    "log.segment.delete.delay.ms": "0",
  };
  servers = await startServers(TICK_MS, { properties: { ...NEVER_KILLED.properties, ...AUTHORIZER, ...retention } });
});

afterAll(() => Promise.all([servers.kafka.stop(), servers.zookeeper.stop()]));

async function createdByVouch(prefix: string): Promise<KafkaTopic> {
  const cell = new KafkaTopic(servers.kafka, prefix);
  await cell.admin.createTopic(cell.topic, 1);
  return cell;
}

async function createdByHand(prefix: string, settings: Readonly<Record<string, string>> = {}): Promise<KafkaTopic> {
  const cell = new KafkaTopic(servers.kafka, prefix);
  await using other = await adminOf(servers);
  const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value }));
  await createTopics(other, [{ topic: cell.topic, numPartitions: 1, configEntries }]);
  return cell;
}

/** Waits until Kafka has deleted a record that is sent now to a topic with its default settings, and three more rounds. */
async function outlastRetention(prefix: string): Promise<void> {
  await using witness = await createdByHand(`${prefix}-witness`);
  await witness.send(1);
  await witness.untilStart(1);
  await Bun.sleep(0.75 * RETENTION_MS);
}

async function expectAllRunAndGo(cell: KafkaTopic, count = TASKS): Promise<void> {
  await cell.untilStart(count);
  expect(cell.ran.toSorted((a, b) => a - b)).toEqual(range(0, count));
}

async function command(node: RunningNode, ...argv: readonly string[]): Promise<void> {
  expect(await runHere([...argv, "--node", `http://${node.httpAddress}`])).toMatchObject({ code: 0 });
}

test.concurrent("a pause loses no task", async () => {
  await using cell = await createdByVouch("pause");
  const node = await cell.start();
  await command(node, "pause", cell.topic, "--why", "a test");
  await cell.send(TASKS);
  await outlastRetention("pause");
  expect([cell.ran, (await cell.offsets()).logStart]).toEqual([[], 0]);
  await command(node, "resume", cell.topic);
  await expectAllRunAndGo(cell);
});

test.concurrent("a rate limit loses no task, also across a restart", async () => {
  await using cell = await createdByVouch("rate");
  await cell.send(TASKS);
  const limited = await cell.start({ limits: { perSecond: 0.2 } });
  await outlastRetention("rate");
  await limited.stop();
  expect(cell.ran.length).toBeLessThan(TASKS);
  await cell.start();
  await expectAllRunAndGo(cell);
});

test.concurrent("a blocked ordered key loses no task, also across a restart", async () => {
  await using cell = await createdByVouch("blocked");
  await cell.send(TASKS);
  const ordered = { order: "key", retry: { attempts: 255, delaysMs: [2_000] } } as const;
  const execute = ({ offset }: { readonly offset: number }): void => {
    if (offset === 3) throw new Error("the receiver is down");
  };
  const blocked = await cell.start({ ...ordered, execute });
  await outlastRetention("blocked");
  await cell.untilStart(3);
  await blocked.stop();
  await cell.start(ordered);
  await expectAllRunAndGo(cell);
});

test.concurrent("a stopped cell loses no task", async () => {
  await using cell = await createdByVouch("stopped");
  await (await cell.start()).stop();
  await cell.send(TASKS);
  await outlastRetention("stopped");
  await cell.start();
  await expectAllRunAndGo(cell);
});

test.concurrent("a producer's old timestamp loses no task", async () => {
  await using cell = await createdByVouch("old");
  await cell.send(TASKS, { timestampMs: Date.now() - 3_600_000 });
  await cell.start({ limits: { perSecond: 1 } });
  await expectAllRunAndGo(cell);
});

test.concurrent("under steady load, a topic holds few keeping times, and nothing younger goes", async () => {
  await using cell = await createdByVouch("steady");
  await cell.start();
  const folder = join(servers.kafka.dataFolder, `${cell.topic}-0`);
  const bytesOnDisk = (): number =>
    readdirSync(folder)
      .filter((name) => name.endsWith(".log"))
      .reduce((sum, name) => sum + (statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0), 0);
  const [perSend, seconds] = [10, 120];
  const sentAtMs: number[] = [];
  let bytesMax = 0;
  for (let second = 0; second < seconds; second++) {
    sentAtMs.push(Date.now());
    await cell.send(perSend, { headers: { filler: crypto.getRandomValues(new Uint8Array(20_000)) } });
    await Bun.sleep(1_000);
    const { logStart } = await cell.offsets();
    if (logStart > 0)
      expect(Date.now() - sentAtMs[Math.floor((logStart - 1) / perSend)]!).toBeGreaterThan(RETENTION_MS);
    bytesMax = Math.max(bytesMax, bytesOnDisk());
  }
  // 24 MB were sent, and a keeping time has 4 MB.
  expect(bytesMax).toBeLessThan(12 * MIB);
  await expectAllRunAndGo(cell, perSend * seconds);
});

test.concurrent.each(["stopped", "paused"])("a second cell that is %s keeps its backlog", async (state) => {
  await using cell = await createdByVouch(`two-${state}`);
  const group = `${cell.topic}-second`;
  const second = await cell.start({}, group);
  await waitUntil("the second cell's commit", async () => (await cell.offsets(group)).committed === 0, WAIT_MS);
  if (state === "stopped") await second.stop();
  else await command(second, "pause", cell.topic, "--why", "a test");
  await cell.send(TASKS);
  const first = await cell.start();
  await cell.untilRuns(TASKS);
  await outlastRetention(`two-${state}`);
  await untilAlarm(first, `group ${group} has not finished offset 0 of partition 0`);
  expect((await cell.offsets()).logStart).toBe(0);
  cell.ran.length = 0;
  if (state === "stopped") await cell.start({}, group);
  else await command(second, "resume", cell.topic);
  await expectAllRunAndGo(cell);
});

test.concurrent("a topic with retention.ms=-1 and no mark is never trimmed", async () => {
  await using cell = await createdByHand("unmarked", { "retention.ms": "-1", "delete.retention.ms": "20000" });
  await cell.send(TASKS, { timestampMs: 1 });
  await cell.start();
  await cell.untilRuns(TASKS);
  await outlastRetention("unmarked");
  expect(await cell.offsets()).toMatchObject({ logStart: 0, committed: TASKS });
});

test.concurrent("without the ACL Delete, tasks run and an alarm says that the topic grows", async () => {
  await using cell = await createdByVouch("forbidden");
  await using other = await adminOf(servers);
  const allow = await forbid(other, AclOperationTypes.DELETE, AclResourceTypes.TOPIC, cell.topic);
  await cell.send(TASKS);
  const node = await cell.start();
  await untilAlarm(node, `to do: allow this node's user Delete on topic ${cell.topic}`);
  expect([cell.ran.length, (await cell.offsets()).logStart]).toEqual([TASKS, 0]);
  await allow();
  await expectAllRunAndGo(cell);
  await waitUntil(
    "the end of the alarm",
    () => node.status()!.raised.every(({ alarm }) => alarm !== "trimming"),
    WAIT_MS,
  );
});

test.concurrent("a topic that was deleted and created again keeps the tasks at its old offsets", async () => {
  await using cell = await createdByVouch("again");
  await cell.send(TASKS);
  const node = await cell.start();
  await waitUntil("the commit", async () => (await cell.offsets()).committed === TASKS, WAIT_MS);
  await deleteTopic({ servers, topic: cell.topic });
  await cell.admin.createTopic(cell.topic, 1);
  await cell.send(2 * TASKS, { timestampMs: 1 });
  // Kafka deletes a topic's commits with it, but one that was under way can arrive later.
  const foreign = { servers, name: cell.topic, topic: cell.topic, partitions: 1 };
  await foreignCommit(foreign, [{ partition: 0, offset: TASKS }], "a");
  await untilAlarm(node, "it was deleted and created again");
  expect([cell.ran.length, (await cell.offsets()).logStart]).toEqual([TASKS, 0]);
});
