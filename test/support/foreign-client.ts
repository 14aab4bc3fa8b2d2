/** Acts on a test's Kafka and ZooKeeper as another tool would: moves offsets, evicts members, deletes topics. */
import { type Admin, ConfigResourceTypes, type ITopicConfig, Kafka, logLevel } from "kafkajs";
import { connect } from "node:net";
import { CellPaths } from "../../src/backends/coordinator/zookeeper/connect-string.ts";
import { KAFKA_RETENTION_MS, markedTopicSettings } from "../../src/backends/task-log/keeping-time.ts";
import { valueOf, withClient } from "../backends/conformance/zookeeper-client.ts";
import type { ClusterServers } from "./cluster-servers.ts";
import { waitUntil } from "./servers/processes.ts";

const OFFSET_COMMIT = { key: 8, version: 2 };
const LEAVE_GROUP = { key: 13, version: 2 };
const ALTER_CLIENT_QUOTAS = { key: 49, version: 0 };
const ILLEGAL_GENERATION = 22;
const GENERATIONS_TRIED = 200;
const NO_GENERATION = -1; // the broker accepts this only for a group without members
const ANSWER_WITHIN_MS = 5_000;
const KNOWN_WITHIN_MS = 30_000;

/** What these functions need of a cell. `name` is also the name of its consumer group. */
interface Cell {
  readonly servers: ClusterServers;
  readonly name: string;
  readonly topic: string;
  readonly partitions: number;
}

type Servers = Pick<ClusterServers, "kafka">;

export function clientOf({ kafka }: Servers): Kafka {
  return new Kafka({ brokers: [kafka.brokers], logLevel: logLevel.NOTHING });
}

export async function adminOf(servers: Servers): Promise<Admin & AsyncDisposable> {
  const admin = clientOf(servers).admin();
  await admin.connect();
  return Object.assign(admin, { [Symbol.asyncDispose]: () => admin.disconnect() });
}

interface ForeignCommit {
  readonly partition: number;
  readonly offset: number;
}

/** Commits in the name of the node `inNameOf`. Without `inNameOf` the group must have no members. */
export async function foreignCommit(cell: Cell, commits: readonly ForeignCommit[], inNameOf?: string): Promise<void> {
  if (inNameOf === undefined) return accepted(await commitAs(cell, commits, "", NO_GENERATION));
  const memberId = await memberOf(cell, inNameOf);
  // The broker does not reveal a group's generation. So try all numbers until the broker accepts a commit.
  for (let generation = 1; generation <= GENERATIONS_TRIED; generation++) {
    const code = await commitAs(cell, commits, memberId, generation);
    if (code !== ILLEGAL_GENERATION) return accepted(code);
  }
  throw new Error(`no generation up to ${GENERATIONS_TRIED} is the group's`);
}

/** Like `kafka-consumer-groups.sh --reset-offsets`, this leaves no metadata in the commits. */
export async function setOffsets({ servers, name, topic }: Cell, offsets: readonly number[]): Promise<void> {
  await using admin = await adminOf(servers);
  const partitions = offsets.map((offset, partition) => ({ partition, offset: String(offset) }));
  await admin.setOffsets({ groupId: name, topic, partitions });
}

/** Settings that are not named go back to their defaults. */
export async function configure(servers: Servers, name: string, settings: object): Promise<void> {
  await using admin = await adminOf(servers);
  const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }));
  await admin.alterConfigs({
    validateOnly: false,
    resources: [{ type: ConfigResourceTypes.TOPIC, name, configEntries }],
  });
}

/** Limits what all clients of this user may write to each broker. */
export async function setWriteQuota(servers: Servers, user: string, bytesPerSecond: number): Promise<void> {
  const rate = Buffer.alloc(8);
  rate.writeDoubleBE(bytesPerSecond);
  const [removes, validatesOnly] = [Buffer.of(0), Buffer.of(0)];
  const entity = [int32(1), text("user"), text(user)];
  const change = [int32(1), text("producer_byte_rate"), rate, removes];
  const answer = await ask({ servers }, ALTER_CLIENT_QUOTAS, [int32(1), ...entity, ...change, validatesOnly]);
  accepted(answer.readInt16BE(16)); // behind size, correlation id, throttle time and the number of entries
}

/** The node learns of its removal when the broker refuses its next request. */
export async function evictFromGroup(cell: Cell, nodeName: string): Promise<void> {
  const memberId = await memberOf(cell, nodeName);
  const answer = await ask(cell, LEAVE_GROUP, [text(cell.name), text(memberId)]);
  accepted(answer.readInt16BE(12)); // behind size, correlation id and throttle time
}

async function memberOf(cell: Cell, nodeName: string): Promise<string> {
  const memberId = await memberIdOf(cell, nodeName);
  if (memberId === null) throw new Error(`${nodeName} is no member of ${cell.name}`);
  return memberId;
}

/** Returns null if the node is not a member, or while the group rebalances. */
export async function memberIdOf(cell: Cell, nodeName: string): Promise<string | null> {
  await using admin = await adminOf(cell.servers);
  const [group] = (await admin.describeGroups([cell.name])).groups;
  if (group?.state !== "Stable") return null;
  return group.members.find((each) => each.clientId === `vouch-${nodeName}`)?.memberId ?? null;
}

export async function groupMembers(cell: Cell): Promise<{ readonly state: string; readonly members: number }> {
  await using admin = await adminOf(cell.servers);
  const [group] = (await admin.describeGroups([cell.name])).groups;
  return { state: group?.state ?? "", members: group?.members.length ?? 0 };
}

/** Fails while the group has members. */
export async function deleteGroup({ servers, name }: Cell): Promise<void> {
  await using admin = await adminOf(servers);
  await admin.deleteGroups([name]);
}

export async function deleteRecordsBelow(
  { servers, topic }: Pick<Cell, "servers" | "topic">,
  partition: number,
  offset: number,
): Promise<void> {
  await using admin = await adminOf(servers);
  await admin.fetchTopicOffsets(topic); // loads the metadata that the next call needs
  await admin.deleteTopicRecords({ topic, partitions: [{ partition, offset: String(offset) }] });
}

/** The controller confirms a deletion before the broker has applied it, so this waits for the broker. */
export async function deleteTopic({ servers, topic }: Pick<Cell, "servers" | "topic">): Promise<void> {
  await using admin = await adminOf(servers);
  await admin.deleteTopics({ topics: [topic] });
  await waitUntil(`the end of ${topic}`, async () => !(await admin.listTopics()).includes(topic), KNOWN_WITHIN_MS);
}

export async function createTopicAgain({ servers, topic, partitions }: Cell): Promise<void> {
  await using admin = await adminOf(servers);
  await createTaskTopics(admin, [{ topic, numPartitions: partitions }]);
}

/** With the settings that the manual asks of a task topic. One with the broker's retention would wait. */
export function createTaskTopics(admin: Admin, topics: ITopicConfig[]): Promise<void> {
  const marked = Object.entries(markedTopicSettings(KAFKA_RETENTION_MS)).map(([name, value]) => ({
    name,
    value: String(value),
  }));
  return createTopics(
    admin,
    topics.map((each) => ({ ...each, configEntries: [...marked, ...(each.configEntries ?? [])] })),
  );
}

/**
 * Waits until a broker knows the topics. kafkajs's own `waitForLeaders` fails if the broker does not know them at once.
 */
export async function createTopics(admin: Admin, topics: ITopicConfig[]): Promise<void> {
  await admin.createTopics({ topics, waitForLeaders: false });
  const areKnown = (known: string[]): boolean => topics.every(({ topic }) => known.includes(topic));
  await waitUntil("the new topics", () => admin.listTopics().then(areKnown), KNOWN_WITHIN_MS);
}

/** `count` is the new total. */
export async function addPartitions({ servers, topic }: Pick<Cell, "servers" | "topic">, count: number): Promise<void> {
  await using admin = await adminOf(servers);
  await admin.createPartitions({ topicPartitions: [{ topic, count }] });
}

/** Deletes the leader's znode, as ZooKeeper does at the end of a session. Then the nodes elect a leader. */
export async function removeLeaderNode({ servers, name }: Cell): Promise<void> {
  const path = new CellPaths("", "/vouch", name).leader;
  await withClient(servers.zookeeper.address, async (client) => {
    valueOf(await client.multi([{ type: "remove", path, version: "any" }]));
  });
}

function accepted(code: number): void {
  if (code !== 0) throw new Error(`the broker refuses: error ${code}`);
}

async function commitAs(
  cell: Cell,
  commits: readonly ForeignCommit[],
  memberId: string,
  generation: number,
): Promise<number> {
  const answer = await ask(cell, OFFSET_COMMIT, [
    text(cell.name),
    int32(generation),
    text(memberId),
    int64(-1), // retention: the broker's default
    int32(1),
    text(cell.topic),
    int32(commits.length),
    ...commits.flatMap(({ partition, offset }) => [int32(partition), int64(offset), text("")]),
  ]);
  const topicBytes = answer.readInt16BE(12); // behind size, correlation id and the number of topics
  return answer.readInt16BE(14 + topicBytes + 8); // behind the number of partitions and the first partition's id
}

function ask(
  { servers }: { readonly servers: Servers },
  { key, version }: { readonly key: number; readonly version: number },
  body: readonly Buffer[],
): Promise<Buffer> {
  const correlationId = int32(1);
  const request = Buffer.concat([int16(key), int16(version), correlationId, text("meddler"), ...body]);
  return new Promise((resolve, reject) => {
    const socket = connect({ host: "127.0.0.1", port: servers.kafka.port }, () => {
      socket.write(Buffer.concat([int32(request.length), request]));
    });
    let received = Buffer.alloc(0);
    socket.setTimeout(ANSWER_WITHIN_MS, () => socket.destroy(new Error("the broker does not answer")));
    socket.on("error", reject);
    socket.on("data", (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      if (received.length < 4 || received.length < 4 + received.readInt32BE(0)) return;
      socket.destroy();
      resolve(received);
    });
  });
}

function text(value: string): Buffer {
  const bytes = Buffer.from(value);
  return Buffer.concat([int16(bytes.length), bytes]);
}

function int16(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeInt16BE(value);
  return bytes;
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

function int64(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(BigInt(value));
  return bytes;
}
