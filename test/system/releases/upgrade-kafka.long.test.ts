/** The steps of docs/operate/changes.md, with running nodes of earlier releases. Needs the history of the repository. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import type { TaskCount } from "../../../src/admin/api/task-count.ts";
import type * as Kafka from "../../../src/backends/task-log/kafka/index.ts";
import { sharedServers, TEST_TIMING } from "../../support/cluster-servers.ts";
import { readTopicOf } from "../../support/read-topic.ts";
import type { ChildProcess } from "../../support/servers/processes.ts";
import { LAST_RELEASE, namesOf, type NewPayment, type NodeSetting, PARTITIONS, PaymentCell, RELEASES } from "./cell.ts";
import { expectPaidOnce, lettersIn } from "./opens-whole.ts";
import { FEATURE_SUFFIXES, IN_FLIGHT, PAUSED } from "./stored.ts";

setDefaultTimeout(900_000);

const COORDINATORS = ["zookeeper", "kafka"] as const;
const NODE_IDS = ["n1", "n2", "n3"];
const FAULTS = ["refused", "unsent", "booked", "late"];
const DEFAULT_TIMES = Object.fromEntries(Object.keys(TEST_TIMING).map((name) => [name, undefined]));
const options = { ...DEFAULT_TIMES, startAt: "earliest" };
const TOO_OLD = "or later on all nodes, got an older release on";

/** The last release creates most topics, with the cluster's retention. Two are marked, as the changelog advises. */
async function createTopics(cell: PaymentCell, root: string): Promise<void> {
  const kafka = (await import(join(root, "src/backends/task-log/kafka/index.ts"))) as typeof Kafka;
  const log = kafka.openKafkaTaskLog({ brokers: [cell.servers!.kafka.brokers], clientId: "old", onWarning: () => {} });
  const admin = log.admin();
  for (const suffix of ["", "-blind", ...FEATURE_SUFFIXES]) await admin.createTopic(cell.name + suffix, PARTITIONS);
  await admin.close();
  await log.close();
  for (const suffix of ["-in-order", "-unchecked"]) await cell.admin.createTopic(cell.name + suffix, PARTITIONS);
}

/** Starts the nodes. Returns a function that replaces one of them, and waits until its successor is ready. */
async function startNodes(cell: PaymentCell, setting: NodeSetting) {
  const nodes = new Map<string, ChildProcess>(NODE_IDS.map((id) => [id, cell.start(id, setting)]));
  for (const node of nodes.values()) await cell.waitFor("the old cell", () => cell.isReady(node));
  return async (id: string, signal: "SIGTERM" | "SIGKILL", next: NodeSetting): Promise<void> => {
    nodes.get(id)!.kill(signal);
    const code = await nodes.get(id)!.exited;
    if (signal === "SIGTERM") expect(code, nodes.get(id)!.output().slice(-3_000)).toBe(0);
    const node = cell.start(id, next);
    nodes.set(id, node);
    await cell.waitFor(`${id} is ready`, () => cell.isReady(node));
  };
}

/** Sends tasks to the topics of `unsteady-payments.ts`. Returns a function that stops it, and gives their names. */
function sendSteadily(cell: PaymentCell): () => Promise<string[]> {
  const names: string[] = [];
  const send = (suffix: string, payments: readonly NewPayment[]): Promise<void> => {
    names.push(...new Set(namesOf(payments)));
    return cell.send(payments, cell.name + suffix);
  };
  let isOver = false;
  const sending = (async () => {
    for (let round = 0; !isOver; round++) {
      const fault = FAULTS[round % FAULTS.length]!;
      const named = { name: `${fault}-named-${round}`, id: `named-${round}` };
      const delayed = { name: `delayed-${round}`, runAt: Date.now() + 3_000 };
      const plain = [{ name: `plain-${round}` }, { name: `${fault}-${round}` }];
      await send("", [...(round % 3 === 0 ? plain : plain.toReversed()), named, delayed, named]);
      await send("-unchecked", [{ name: `${round % 2 === 0 ? "refused" : "plain"}-unchecked-${round}` }]);
      // A key has four tasks, and one of them fails.
      const key = `key${Math.floor(round / 4)}`;
      await send("-in-order", [{ name: `${round % 5 === 0 ? fault : "plain"}-${key}-${round}`, key }]);
      for (const kind of ["ordered", "limited"]) await send(`-${kind}`, [{ name: `${kind}-${round}`, key: "account" }]);
      await Bun.sleep(500);
    }
  })();
  return async () => {
    isOver = true;
    await sending;
    return names;
  };
}

/** Leaves a finding in the coordinator that the last release does not know. Returns the names of the payments. */
async function payUntilCheckIsFoundBlind(cell: PaymentCell): Promise<string[]> {
  const topic = `${cell.name}-blind`;
  const names: string[] = [];
  await cell.waitFor("the alarm about the check", async () => {
    names.push(`plain-blind-${names.length}`);
    await cell.send([{ name: names.at(-1)! }], topic);
    await cell.settled(names, topic);
    return cell.output().includes('"alarm":"check-misses"');
  });
  return names;
}

test.concurrent.each(COORDINATORS)(
  "on %s, a rolling upgrade and a rollback, each with a kill, lose and repeat none of the failing tasks",
  async (coordinator) => {
    await using cell = await PaymentCell.open(`rolling-${coordinator}`, await sharedServers());
    cell.coordinator = coordinator;
    const today = { module: join(import.meta.dir, "unsteady-payments.ts"), options };
    const old = { ...today, root: await cell.checkOut(LAST_RELEASE) };
    await createTopics(cell, old.root);
    const replace = await startNodes(cell, old);
    await cell.command(["pause", `${cell.name}-paused`, "--why", "an upgrade"], old.root);
    await cell.send(PAUSED, `${cell.name}-paused`);
    const stopSending = sendSteadily(cell);
    const payMore = async (): Promise<void> => {
      const count = cell.paid().length + 50;
      await cell.waitFor("more payments", () => cell.paid().length >= count);
    };
    const roll = async (setting: NodeSetting, killed: string): Promise<void> => {
      for (const id of NODE_IDS) {
        await payMore();
        await replace(id, id === killed ? "SIGKILL" : "SIGTERM", setting);
      }
    };
    await roll(today, "n2");
    const blind = await payUntilCheckIsFoundBlind(cell);
    await roll(old, "n3");
    await payMore();
    const names = [...blind, ...(await stopSending())];

    // Without a check, a task that a kill has put in doubt is parked, and may be unpaid.
    const isUnchecked = (name: string): boolean => name.includes("-unchecked-");
    await cell.waitForPayments(names.filter((name) => !isUnchecked(name)).map((name) => ({ name })));
    for (const suffix of ["", "-in-order", "-unchecked"]) await cell.settled([], cell.name + suffix);
    await cell.waitFor("the last checks", async () => {
      await Bun.sleep(1_000);
      const { topics } = (await cell.ask("/list/count?topic=&prefix=")) as TaskCount;
      const ending = topics.filter(({ topic }) => !/-(paused|ordered)$/.test(topic));
      return ending.every(({ tasks }) => tasks.executed + tasks.parked === tasks.total);
    });
    // In a rollback, the older node's link is put off until the delayed tasks that were moved early are due.
    const complaints = cell.output().match(/.*(unreadable|is not a \w+'s record|was not accepted).*/g) ?? [];
    expect(complaints.filter((line) => !line.includes("an older release joins in a second"))).toEqual([]);
    await cell.stop("SIGTERM");
    const letters = await readTopicOf(cell.log, `${cell.name}-unchecked.parked`);
    const parked = letters.map(({ value }) => JSON.parse(Buffer.from(value!).toString()).name);
    const paid = namesOf(cell.paid());
    console.log(`${names.length} tasks, of which ${parked.length} without a check are parked`);
    expectPaidOnce(
      cell,
      names.filter((name) => paid.includes(name) || !parked.includes(name)),
    );
    const byKey = (all: string[]) => Object.groupBy(all, (name) => /key\d+|^ordered/.exec(name)?.[0] ?? "none");
    expect({ ...byKey(paid), none: [] }).toEqual({ ...byKey(names), none: [] });
    expect([await lettersIn(cell, "dead"), await lettersIn(cell, "parked")]).toEqual([[], []]);
  },
);

test("a node from before the last release gets no link to a running cell, and both logs say why", async () => {
  await using cell = await PaymentCell.open("too-old", null);
  await cell.admin.createTopic(cell.name, PARTITIONS);
  cell.startTwo();
  for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));
  const old = cell.start("old", { root: await cell.checkOut(RELEASES.at(-2)!) });
  const hasSaidWhy = (node: ChildProcess): boolean => node.output().includes(`${TOO_OLD} old;`);
  await cell.waitFor("the refusal", () => hasSaidWhy(old) && cell.nodes.slice(0, 2).some(hasSaidWhy));
  expect(await cell.isReady(old)).toBe(false);
  old.kill("SIGKILL");
  await cell.send([{ name: "first" }, { name: "second" }]);
  await cell.settled(["first", "second"]);
  expectPaidOnce(cell, ["first", "second"]);
});

for (const place of ["Kafka", "the embedded log"]) {
  test(`on ${place}, new nodes wait beside running nodes of 5c06555, and pay nothing twice when these are killed`, async () => {
    await using cell = await PaymentCell.open("full-stop", place === "Kafka" ? await sharedServers() : null);
    await cell.admin.createTopic(cell.name, PARTITIONS);
    const old = { root: await cell.checkOut("5c06555"), stage: "release" as const };
    const oldNodes = ["old1", "old2"].map((id) => cell.start(id, old));
    await cell.send([{ name: "first" }, { name: "second" }]);
    await cell.settled();
    cell.startTwo();
    await cell.waitFor("the warning", () => cell.output().includes(TOO_OLD));
    await cell.send(IN_FLIGHT);
    await cell.waitFor("the handlers", () => IN_FLIGHT.every(({ name }) => cell.output().includes(`hangs: ${name}`)));
    for (const node of oldNodes) node.kill("SIGKILL");
    const names = ["first", "second", ...IN_FLIGHT.map(({ name }) => name)];
    await cell.settled(names);
    expectPaidOnce(cell, names);
  });
}
