/**
 * Saves what a cell has stored as a fixture, and puts a fixture back. A fixture of the embedded log is an archive of
 * its files. A fixture of Kafka and ZooKeeper is gzipped JSON, with one character for each byte of a record. A
 * database is a file of SQL beside it.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { $ } from "bun";
import { findPostgres } from "../../../scripts/setup/programs.ts";
import type { ZooKeeperConnection } from "../../../src/backends/coordinator/zookeeper/connection.ts";
import type { PartitionCommit } from "../../../src/backends/task-log/task-log.ts";
import { valueOf, withClient } from "../../backends/conformance/zookeeper-client.ts";
import type { ClusterServers } from "../../support/cluster-servers.ts";
import { readTopicOf } from "../../support/read-topic.ts";
import {
  hasFeatures,
  hasFormat4,
  hasFormat5,
  hasFormat6,
  hasFormat7,
  hasFormat8,
  hasFormat9,
  hasFormat10,
  hasFormat11,
  hasFormat12,
  type NewPayment,
  PaymentCell,
  type Release,
} from "./cell.ts";

export interface Fixture {
  readonly release: Release;
  readonly end: "drained" | "killed";
  /** The coordinator is the topic `<group>.cell`. */
  readonly isKafkaAlone?: boolean;
}

/** The release finished these tasks. */
export const FINISHED: readonly NewPayment[] = [
  { name: "paid-1" },
  { name: "paid-2" },
  { name: "paid-3", id: "invoice-3" },
  { name: "paid-4", id: "invoice-4" },
  { name: "dead-1", fault: "dies" },
  { name: "dead-2", id: "invoice-5", fault: "dies" },
  { name: "parked-1", fault: "unclear" },
  { name: "parked-2", id: "invoice-6", fault: "unclear" },
];
/** These tasks wait in `<topic>.later`, if the release has that topic. */
export const DELAYED: readonly NewPayment[] = [{ name: "delayed-1" }, { name: "delayed-2", id: "invoice-7" }];
/** These tasks ran when the nodes were killed. */
export const IN_FLIGHT: readonly NewPayment[] = [
  { name: "sent-1", fault: "hangs-after" },
  { name: "sent-2", fault: "hangs-after" },
  { name: "sent-3", id: "invoice-8", fault: "hangs-after" },
  { name: "sent-4", id: "invoice\u00009", fault: "hangs-after" },
  { name: "unsent-1", fault: "hangs-before" },
  { name: "unsent-2", fault: "hangs-before" },
];
/** These tasks came after the nodes had ended. */
export const BACKLOG: readonly NewPayment[] = [{ name: "next-1" }, { name: "next-2", id: "invoice-10" }];

/** The topics of `features.ts` have the cell's name and one of these. */
export const FEATURE_SUFFIXES = ["-paused", "-ordered", "-limited"] as const;
/** In the paused topic: an operator decided about each of these tasks. The rerun still waits. */
export const DECIDED: readonly NewPayment[] = [
  { name: "happened", id: "happened", fault: "unclear" },
  { name: "did-not-happen", id: "did-not-happen", fault: "dies" },
  { name: "rerun", id: "rerun", fault: "dies" },
];
export const CANCELLED: NewPayment = { name: "cancelled", id: "cancelled" };
/** These tasks came in the pause. */
export const PAUSED: readonly NewPayment[] = [{ name: "paused-1" }, { name: "paused-2", id: "paused-2" }];
/** The tasks of an ordered key. The release finished two. If it was killed, the third ran, and the others waited. */
export const ORDERED: readonly NewPayment[] = [1, 2, 3, 4, 5, 6].map((step) => ({
  name: `step-${step}`,
  key: "account",
  ...(step === 3 ? { fault: "hangs-after" } : {}),
}));
/** The backlog of a key with a rate. Most of it has moved to `<topic>.later`. */
export const LIMITED: readonly NewPayment[] = Array.from({ length: 40 }, (_, index) => ({
  name: `limited-${index}`,
  key: "tenant",
  ...(index % 2 === 0 ? { id: `limited-${index}` } : {}),
}));

/** The same for `format-4-tasks.ts`. */
const FORMAT_4_SUFFIXES = ["-steady", "-waiting", "-postgres"] as const;
/** In the paused topic, and longer than the read-ahead. So only cancel marks say that its end must not run. */
export const IMPORTED: readonly NewPayment[] = [
  ...Array.from({ length: 40 }, (_, index) => ({ name: `imported-${index}`, key: "import" })),
  { name: "marked", id: "marked", key: "other" },
  { name: "kept", key: "other" },
];
/** "sooner" was rescheduled from the year 2100, and "postponed" to it. "noted" failed once, and sent "follow-up". */
export const WAITING: readonly NewPayment[] = ["snoozed", "noted", "sooner", "postponed"].map((id) => ({
  name: id,
  id,
}));
/** The release finished these tasks, and so earned headroom. */
export const STEADY: readonly NewPayment[] = Array.from({ length: 12 }, (_, index) => ({ name: `steady-${index}` }));
/** These tasks began in the headroom, and ran when the nodes were killed. */
export const STEADY_IN_FLIGHT: readonly NewPayment[] = [
  { name: "steady-sent", fault: "hangs-after" },
  { name: "steady-unsent", fault: "hangs-before" },
];
/** These tasks came after the nodes had ended. If they were killed, the last commits reserve their offsets. */
export const STEADY_BACKLOG: readonly NewPayment[] = [{ name: "steady-next-1" }, { name: "steady-next-2", id: "next" }];
export const DEPOSITS: readonly NewPayment[] = [{ name: "deposit-1" }, { name: "deposit-2", id: "deposit-2" }];
/** When the nodes were killed, PostgreSQL had committed the first of these. */
export const DEPOSITS_IN_FLIGHT: readonly NewPayment[] = [
  { name: "deposit-committed", fault: "hangs-after" },
  { name: "deposit-open", fault: "hangs-before" },
];

/** The release's relay sent these rows of the outbox. The first one is there again, as after a crash before its DELETE. */
export const RELAYED: readonly NewPayment[] = [{ name: "relayed-1", id: "relayed-1" }, { name: "relayed-2" }];
/** The relay has refused this row, whose topic is misspelled. */
export const MISSPELLED: NewPayment = { name: "misspelled" };
/** These rows were committed after the nodes had ended. */
export const ENQUEUED: readonly NewPayment[] = [
  { name: "enqueued-1" },
  { name: "enqueued-2", id: "enqueued-2", key: "account" },
  { name: "enqueued-3", runAt: Date.parse("2026-01-01") },
];

/** An operator aborted these tasks, and they are parked. The first had paid by then. */
export const ABORTED: readonly NewPayment[] = [
  { name: "aborted-sent", id: "aborted-sent", fault: "hangs-after" },
  { name: "aborted-unsent", id: "aborted-unsent", fault: "hangs-before" },
];
/** This handler ignored the abort, and still hung when the nodes were killed. So its task is not parked yet. */
export const ABORTED_HANGING: NewPayment = { name: "aborted-hanging", id: "aborted-hanging", fault: "hangs-before" };
/** The release finished these tasks. Then an operator gave their topic `OPERATOR_LIMIT`. */
export const SLOWED: readonly NewPayment[] = [{ name: "slowed-1" }, { name: "slowed-2", id: "slowed-2" }];
/** These tasks came after the nodes had ended. */
export const SLOWED_BACKLOG: readonly NewPayment[] = [3, 4, 5, 6, 7, 8].map((number) => ({
  name: `slowed-${number}`,
  ...(number > 5 ? { id: `slowed-${number}` } : {}),
}));
export const OPERATOR_LIMIT = { concurrency: 1, perSecond: 500 } as const;

/** These tasks failed. Each call of `onFailed` sent its refund, and then did what the name says. */
export const REFUNDED: readonly NewPayment[] = [
  { name: "call-ends", id: "call-ends", fault: "dies" },
  { name: "call-fails", id: "call-fails", fault: "dies" },
  { name: "call-waits-1", id: "call-waits-1", fault: "dies" },
  { name: "call-waits-2", fault: "dies" },
  { name: "call-waits-3", id: "call-waits-3", fault: "unclear" },
];
/** These tasks were refused, and wait for their last attempt. Before 0.11.0, that is a stretched wait. */
export const STRETCHED: readonly NewPayment[] = [{ name: "stretched-1" }, { name: "stretched-2", id: "stretched-2" }];

/** With so many partitions, a topic's `.later` has 14, of which the last takes only decisions. */
export const RETRIED_PARTITIONS = 12;
/** These tasks have failed twice under `retry`, and wait for their last attempt. The name says how they failed. */
export const RETRIED: readonly NewPayment[] = ["refused", "lost-request", "lost-answer"].flatMap((failure) =>
  [1, 2, 3, 4].map((number) => ({ name: `${failure}-${number}`, ...(number > 2 && { id: `${failure}-${number}` }) })),
);
/** These delayed tasks wait beside them. */
export const PLANNED: readonly NewPayment[] = Array.from({ length: 24 }, (_, index) => ({ name: `planned-${index}` }));
/** An operator has cancelled this retry. */
export const CANCELLED_RETRY: NewPayment = { name: "refused-and-cancelled", id: "refused-and-cancelled" };

/** These retries wait in doubt. An operator has stopped the first two by force, and the second had paid by then. */
export const IN_DOUBT: readonly NewPayment[] = ["stopped-unsent", "stopped-sent", "not-stopped"].map((id) => ({
  name: id,
  id,
}));
/** These tasks died, and were rerun in a pause. A forced cancel has taken the first rerun back. */
export const RERUN: readonly NewPayment[] = ["taken-back", "not-taken-back"].map((id) => ({
  name: id,
  id,
  fault: "dies",
}));
/** This task died, and an operator closed it. */
export const CLOSED: NewPayment = { name: "closed", id: "closed", fault: "dies" };
/** These tasks are delayed. `cancel --waiting --delayed` has covered the key of the first. */
export const REMINDERS: readonly NewPayment[] = ["left", "stayed"].map((key) => ({ name: key, id: key, key }));
/** An operator has triggered these ticks of the schedule "leap". The first has run, and the second came in the pause. */
export const TRIGGERED = ["2024-02-29T03:00:00Z", "2020-02-29T03:00:00Z"] as const;
/** What the operator gave as `--why`. */
export const REASONS = { cancel: "the customer has left", close: "paid by hand: 42 €", trigger: "a missed night" };

function withOwnId(name: string, fault?: NewPayment["fault"]): NewPayment {
  return { name, id: name, ...(fault && { fault }) };
}

/** A bad deploy skipped these payments, but sent their receipts. Their replays succeeded, died and were parked. */
export const REPLAYED: readonly NewPayment[] = [
  withOwnId("skipped-1"),
  withOwnId("skipped-2", "dies"),
  withOwnId("skipped-3", "unclear"),
];
/** The replays of these ran when the nodes were killed. In a drained cell, they were not replayed. */
export const REPLAYS_IN_FLIGHT: readonly NewPayment[] = [
  withOwnId("skipped-sent", "hangs-after"),
  withOwnId("skipped-unsent", "hangs-before"),
];
/** This task was paid, and `--again` has paid it once more. */
export const REPEATED: NewPayment = withOwnId("repeated");
/** This task died, and an operator closed it as happened. */
export const PAID_BY_HAND: NewPayment = withOwnId("paid-by-hand");
/** These were replayed in a pause. The first replay was taken back, and the last has `--again`. */
export const REPLAYED_LATER: readonly NewPayment[] = ["skipped-taken-back", "skipped-waits", "paid", "paid-twice"].map(
  (name) => withOwnId(name),
);
/** These died. `onFailed` has closed the first, and waits to close the second. `closeDead` has closed the third. */
export const CLOSED_BY_CALLS: readonly NewPayment[] = ["close-ends", "close-waits", "has-left", "stays-open"].map(
  (name) => withOwnId(name, "dies"),
);
/** These delayed tasks are in the snapshot. After it, the first was cancelled. */
export const IN_SNAPSHOT: readonly NewPayment[] = [
  withOwnId("saved-cancelled"),
  withOwnId("saved-1"),
  { name: "saved-2" },
];
/**
 * These tasks wait for the year 2100, and are together worth a snapshot. Only the embedded log has them: on Kafka, a
 * restored topic has a new id, so its snapshot would not be used.
 */
export const LARGE: readonly NewPayment[] = Array.from({ length: 44 }, (_, index) => withOwnId(`large-${index}`));
export const AFTER_SNAPSHOT: NewPayment = withOwnId("not-saved");
/** These tasks ended before their topic was created again and recovered. The embedded log has kept the topic. */
export const BEFORE_RECOVERY: readonly NewPayment[] = [
  withOwnId("before-1"),
  { name: "before-2" },
  withOwnId("before-3", "dies"),
  { name: "before-4", fault: "dies" },
];
/** These delayed tasks have waited through the recovery. */
export const THROUGH_RECOVERY: readonly NewPayment[] = [withOwnId("through-1"), { name: "through-2" }];
/** The release finished these tasks, at offsets that the old topic has used too. */
export const AFTER_RECOVERY: readonly NewPayment[] = [{ name: "after-1" }, { name: "after-2" }];

/** The client sent this task three times, and one run covered all. Three more came in a pause. */
export const COALESCED: NewPayment = { name: "synced", key: "user" };
/** A forced cancel with `--close-dead` has marked the first of these parked tasks. */
export const MARKED: readonly NewPayment[] = ["marked-parked", "unmarked"].map((name) => withOwnId(name, "unclear"));
/** A forced cancel came after the first of these tasks had been paid. */
export const CANCELLED_LATE: readonly NewPayment[] = ["cancelled-late", "not-cancelled"].map((name) => withOwnId(name));
/** These tasks have failed once, and wait in `<topic>.later`. The name says how they failed. */
export const FAILING: readonly NewPayment[] = [
  { name: "bug-1" },
  withOwnId("bug-2"),
  { name: "outage-1" },
  withOwnId("outage-2"),
];
/** The first of these has failed once, and waits in place. The second has its key. */
export const FAILING_ORDERED: readonly NewPayment[] = ["bug-ordered", "behind-bug"].map((name) => ({
  name,
  key: "account",
}));

/** These tasks came in a pause. Their key puts them into one partition. */
export const QUOTES: readonly NewPayment[] = Array.from({ length: 12 }, (_, index) => ({
  ...withOwnId(`quote-${index}`),
  key: "provider",
}));
/** These urgent tasks came after them. The first promotes the last quote. */
export const URGENT: readonly NewPayment[] = [QUOTES.at(-1)!, { name: "urgent", key: "provider" }].map((payment) => ({
  ...payment,
  isUrgent: true,
}));
/** These urgent tasks wait in `<topic>.later`. */
export const URGENT_DELAYED: readonly NewPayment[] = [
  { name: "urgent-delayed-1", isUrgent: true },
  { ...withOwnId("urgent-delayed-2"), isUrgent: true },
];

interface DumpedRecord {
  readonly partition: number;
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: readonly (readonly [string, string | null])[];
  readonly timestampMs: number;
}

interface DumpedTopic {
  readonly name: string;
  readonly id: string;
  readonly partitions: number;
  readonly records: readonly DumpedRecord[];
  readonly commits: readonly PartitionCommit[];
}

interface Dump {
  readonly ledger: string;
  readonly topics: readonly DumpedTopic[];
  readonly zookeeper: Readonly<Record<string, string>>;
  readonly lockFiles?: Readonly<Record<string, string>>;
}

export function nameOf({ release, end, isKafkaAlone }: Fixture): string {
  return `${release}-${end}${isKafkaAlone ? "-alone" : ""}`;
}

/** An empty cell with the name, the task modules and the coordinator of the fixture. */
export async function openCellOf(fixture: Fixture, servers: ClusterServers | null): Promise<PaymentCell> {
  const cell = await PaymentCell.open(nameOf(fixture), servers);
  cell.hasFeatures = hasFeatures(fixture.release);
  cell.hasFormat5 = hasFormat5(fixture.release);
  cell.hasFormat6 = hasFormat6(fixture.release);
  cell.hasFormat7 = hasFormat7(fixture.release);
  cell.hasFormat8 = hasFormat8(fixture.release);
  cell.hasFormat9 = hasFormat9(fixture.release);
  cell.hasFormat10 = hasFormat10(fixture.release);
  cell.hasFormat11 = hasFormat11(fixture.release);
  cell.hasFormat12 = hasFormat12(fixture.release);
  if (fixture.isKafkaAlone) cell.coordinator = "kafka";
  return cell;
}

export function pathOf({ name, servers }: PaymentCell): string {
  return join(import.meta.dir, "fixtures", `${name}.${servers === null ? "tar.gz" : "json.gz"}`);
}

function databasePathOf(cell: PaymentCell): string {
  return join(import.meta.dir, "fixtures", `${cell.name}-${cell.servers === null ? "embedded" : "kafka"}.sql`);
}

/** Plain statements, without comments and the commands of psql. */
async function dumpDatabase(url: string): Promise<string> {
  const dump = await $`${join(findPostgres()!, "pg_dump")} --inserts --no-owner ${url}`.text();
  return dump.replace(/^(--.*|\\.*|SET .*|SELECT pg_catalog\.set_config.*|)\n/gm, "");
}

export async function save(cell: PaymentCell): Promise<void> {
  if (cell.database !== null) writeFileSync(databasePathOf(cell), await dumpDatabase(cell.database));
  if (cell.servers === null) {
    await $`tar -czf ${pathOf(cell)} -C ${cell.folder} --owner=0 --group=0 data ledger.jsonl`;
    return;
  }
  const names = cell.hasFormat5 ? readdirSync(cell.dataDir) : [];
  const lockFiles = Object.fromEntries(names.map((name) => [name, readFileSync(join(cell.dataDir, name), "latin1")]));
  const dump = { ledger: readFileSync(cell.ledger, "utf8"), ...(await dumpServers(cell, cell.servers)), lockFiles };
  writeFileSync(pathOf(cell), gzipSync(`${JSON.stringify(dump, null, 2)}\n`, { level: 9 }));
}

export async function dumpServers(cell: PaymentCell, { zookeeper }: ClusterServers): Promise<Omit<Dump, "ledger">> {
  const suffixes = [
    "",
    ...(cell.hasFeatures ? FEATURE_SUFFIXES : []),
    ...(cell.database === null ? [] : FORMAT_4_SUFFIXES),
    ...(cell.hasFormat5 ? ["-outbox"] : []),
    ...(cell.hasFormat6 ? ["-aborted", "-slowed"] : []),
    ...(cell.hasFormat7 ? ["-refunded", "-stretched"] : []),
    ...(cell.hasFormat8 ? ["-retried"] : []),
    ...(cell.hasFormat9 ? ["-stopped"] : []),
    ...(cell.hasFormat10 ? ["-replayed", "-replayed-later", "-closed", "-snapshot", "-recovered"] : []),
    ...(cell.hasFormat11 ? ["-coalesced", "-marked", "-failing", "-failing-ordered"] : []),
    ...(cell.hasFormat12 ? ["-urgent"] : []),
  ];
  const ofCalls = [".dead.later", ".dead.failed", ".parked.later", ".parked.failed"];
  const names = suffixes.flatMap((topic) =>
    ["", ".dead", ".parked", ".later", ".journal", ".cell", ...ofCalls].map((suffix) => cell.name + topic + suffix),
  );
  const topics = (await Promise.all(names.map((name) => dumpTopic(cell, name)))).filter((topic) => topic !== null);
  if (cell.coordinator === "kafka") return { topics, zookeeper: {} };
  const nodes = await withClient(zookeeper.address, (client) => persistentNodes(client, `/vouch/${cell.name}`));
  return { topics, zookeeper: Object.fromEntries(nodes) };
}

async function dumpTopic(cell: PaymentCell, name: string): Promise<DumpedTopic | null> {
  if ((await cell.admin.describeTopic(name)) === null) return null;
  const offsets = await cell.offsets(name);
  const partitions = offsets.flatMap(({ partition, logEnd }) => Array.from({ length: logEnd }, () => partition));
  const text = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString("latin1");
  const records = (await readTopicOf(cell.log, name)).map(({ key, value, headerList, timestampMs }, index) => ({
    partition: partitions[index]!,
    key: text(key),
    value: text(value),
    headers: headerList.map(([header, bytes]) => [header, text(bytes)] as const),
    timestampMs,
  }));
  const commits = offsets.flatMap(({ partition, committed: position, metadata }) =>
    position === null ? [] : [{ topic: name, partition, position, metadata }],
  );
  return { name, id: await topicIdOf(cell, name), partitions: offsets.length, records, commits };
}

async function topicIdOf(cell: PaymentCell, name: string): Promise<string> {
  const topic = cell.log.journal(name);
  const { topicId } = await topic.ends();
  await topic.close();
  return topicId!;
}

async function persistentNodes(client: ZooKeeperConnection, path: string): Promise<[string, string][]> {
  if (/\/(leader|members\/.*)$/.test(path)) return [];
  const nodes: [string, string][] = [[path, valueOf(await client.getData(path)).text]];
  for (const child of valueOf(await client.getChildren(path)).toSorted())
    nodes.push(...(await persistentNodes(client, `${path}/${child}`)));
  return nodes;
}

/** On servers, a fixture can be restored only once: its topics and its group keep their names. */
export async function restore(fixture: Fixture, servers: ClusterServers | null): Promise<PaymentCell> {
  const cell = await openCellOf(fixture, servers);
  if (servers === null) await $`tar -xzf ${pathOf(cell)} -C ${cell.folder} --no-same-owner`;
  const withNewIds = servers === null ? (text: string) => text : await restoreServers(cell, servers, fixture);
  if (hasFormat4(fixture.release)) await cell.startDatabase(withNewIds(readFileSync(databasePathOf(cell), "utf8")));
  return cell;
}

/** Returns a function that replaces the old topic ids in a text. */
async function restoreServers(
  cell: PaymentCell,
  servers: ClusterServers,
  { release, end }: Fixture,
): Promise<(text: string) => string> {
  const text = gunzipSync(readFileSync(pathOf(cell))).toString();
  const ids: [old: string, now: string][] = [];
  // A stored call of `onFailed` keeps its id, `orders.dead@<topic id>:0:7`, because its follow-ups have a hash of that.
  // Since format 8, they have a hash of the failed task's id, so that stays too.
  const kept = hasFormat8(release) ? "\\.dead|\\.parked|-refunded" : "\\.dead|\\.parked";
  const outsideCallIds = (id: string): RegExp => new RegExp(`(?<!(?:${kept})@)${id}`, "g");
  const withNewIds = (old: string): string =>
    ids.reduce((each, [id, newId]) => each.replace(outsideCallIds(id), newId), old);
  // Kafka draws the id of a new topic. So the dump gets the new ids, which have the length of the old ones.
  for (const { name, id, partitions } of (JSON.parse(text) as Dump).topics) {
    await cell.admin.createTopic(name, partitions, { like: [], isCompacted: name.endsWith(".later") });
    ids.push([id, await topicIdOf(cell, name)]);
  }
  const { ledger, topics, zookeeper, lockFiles = {} } = JSON.parse(withNewIds(text)) as Dump;
  writeFileSync(cell.ledger, ledger);
  const bytes = (each: string | null): Uint8Array | null => (each === null ? null : Buffer.from(each, "latin1"));
  for (const [name, content] of Object.entries(lockFiles)) await Bun.write(join(cell.dataDir, name), bytes(content)!);
  const producer = cell.log.producer();
  for (const { name, records } of topics.filter((topic) => topic.records.length > 0)) {
    const outgoing = records.map(({ key, value, headers, ...rest }) => ({
      ...rest,
      key: bytes(key),
      value: bytes(value),
      headers: headers.map(([header, each]) => [header, bytes(each)] as const),
    }));
    await producer.send(name, outgoing);
  }
  await producer.close();
  // Kafka expires offsets in a long stop. For this topic, only what the clean stop has stored then says where to go on.
  const hasExpired = ({ name }: DumpedTopic): boolean => end === "drained" && name === `${cell.name}-slowed`;
  await commit(
    cell,
    topics.filter((topic) => !hasExpired(topic)).flatMap(({ commits }) => commits),
  );
  await withClient(servers.zookeeper.address, async (client) => {
    await client.create("/vouch", "", "persistent"); // another cell may have created it
    for (const [path, value] of Object.entries(zookeeper)) valueOf(await client.create(path, value, "persistent"));
  });
  return withNewIds;
}

/** Commits in the cell's group, of which no node may be a member. */
export async function commit(cell: PaymentCell, commits: readonly PartitionCommit[]): Promise<void> {
  const assigned = Promise.withResolvers<number>();
  const consumer = cell.log.consumer({
    groupId: cell.name,
    topics: [...new Set(commits.map(({ topic }) => topic))],
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    heartbeatIntervalMs: 1_000,
    maxWaitMs: 50,
    maxBytesPerPartition: 1_024,
  });
  await consumer.start({
    onRevoke: async () => {},
    onAssign: async ({ generation, partitions }) => {
      assigned.resolve(generation);
      return partitions.map(({ topic, partition }) => ({ topic, partition, position: 0, paused: true }));
    },
    onBatch: () => {},
    onProblem: () => {},
    onReadError: () => {},
    onWarning: () => {},
    onFatal: assigned.reject,
  });
  const generation = await assigned.promise;
  await cell.waitFor("the commit", async () => (await consumer.commit(generation, commits)).outcome === "committed");
  await consumer.stop();
}
