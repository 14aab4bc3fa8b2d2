/** Three nodes with `--coordinator kafka` and the default times, whose Kafka user has a write quota. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { createClient } from "../../../../src/sdk/client/index.ts";
import type { Overview } from "../../../../src/admin/api/overview.ts";
import { passwordLogin } from "../../../../src/backends/task-log/kafka/access/logins.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import { runHere } from "../../../cli/run-here.ts";
import { type ClusterServers, NEVER_KILLED, startServers, TICK_MS } from "../../../support/cluster-servers.ts";
import { setWriteQuota } from "../../../support/foreign-client.ts";
import { expectFasterThan } from "../../../support/speed.ts";
import { waitingRecord } from "../../../support/waiting-records.ts";
import { type LiveCell, withCell } from "../harness/cell.ts";

setDefaultTimeout(480_000);

const PASSWORD = "secret";
const DELAYED = 3_000;

let servers: ClusterServers;
beforeAll(async () => {
  const users = { delays: PASSWORD, drains: PASSWORD, shared: PASSWORD, cancels: PASSWORD, snapshots: PASSWORD };
  servers = await startServers(TICK_MS, { ...NEVER_KILLED, users });
});
afterAll(() => Promise.all([servers.kafka.stop(), servers.zookeeper.stop()]));

function environmentOf(user: string): Record<string, string> {
  return { KAFKA_SASL_MECHANISM: "plain", KAFKA_SASL_USERNAME: user, KAFKA_SASL_PASSWORD: PASSWORD };
}

/** The test's own clients have no user, and so no quota. */
async function withQuota(user: string, bytesPerSecond: number, body: (cell: LiveCell) => Promise<void>): Promise<void> {
  await setWriteQuota(servers, user, bytesPerSecond);
  const options = { coordinator: "kafka" } as const;
  await withCell({ servers, nodes: 0, topics: ["delayed", "other"], defaultTiming: true, options }, async (cell) => {
    await cell.addNodes(3, { environment: environmentOf(user), identity: { kafkaBrokers: servers.kafka.saslBrokers } });
    await body(cell);
  });
}

async function sendDelayed(cell: LiveCell, delayMs: number): Promise<void> {
  const runAt = Date.now() + delayMs;
  await cell.load(DELAYED, () => ({ runAt, filler: "x".repeat(2_000) }));
}

/** Returns how long it takes until a new task in each partition of the other topic has run. */
async function timeOtherTopic(cell: LiveCell): Promise<number> {
  const topic = cell.topics[1]!;
  await cell.load(cell.partitions, undefined, topic);
  return 1_000 * (await cell.secondsUntil(() => cell.effectsIn(topic) === cell.producedIn(topic).length, 120_000));
}

async function epochsOf(cell: LiveCell): Promise<number[]> {
  return [...(await cell.cores()).values()].map(({ epoch }) => epoch);
}

test("at 100 kB/s, 3,000 delayed tasks of 2 kB leave and return: no election, and another topic goes on", () =>
  withQuota("delays", 100_000, async (cell) => {
    await timeOtherTopic(cell);
    const epochs = await epochsOf(cell);
    await sendDelayed(cell, 75_000);
    while (cell.effectsIn(cell.topic) < DELAYED) {
      expectFasterThan(await timeOtherTopic(cell), 3_000);
      expect(await epochsOf(cell)).toEqual(epochs);
      await Bun.sleep(300);
    }
    expect(cell.judgement()).toMatchObject({ executedTwice: 0, lost: 0 });
    expect(cell.output()).toContain("has reached its quota (producer_byte_rate or request_percentage)");
    expect(cell.output()).not.toContain("set-aside-refused");
  }));

test("a node drains while its copies are paced: it stops cleanly, and each task runs once", () =>
  withQuota("drains", 100_000, async (cell) => {
    const [node] = await cell.followers();
    await sendDelayed(cell, 75_000);
    await cell.waitFor("the throttling", () => node!.log().includes("has reached its quota"));
    expect(await node!.drain()).toBe(0);
    expect(node!.log()).not.toContain("drainTimeoutMs (30000) is over");
    await setWriteQuota(servers, "drains", 1e9);
    await cell.waitFor("every task", () => cell.effectsIn(cell.topic) === DELAYED, 180_000);
    expect(cell.judgement()).toMatchObject({ executed: DELAYED, executedTwice: 0, lost: 0 });
  }));

test("at 100 kB/s, a snapshot of 150,000 waiting tasks causes no election, and the next owner loads it", () =>
  withQuota("snapshots", 100_000, async (cell) => {
    const [WAITING, BATCH] = [150_000, 1_000];
    const later = `${cell.topic}.later`;
    await timeOtherTopic(cell);
    const epochs = await epochsOf(cell);
    const log = openKafkaTaskLog({ brokers: [servers.kafka.brokers], clientId: "test", onWarning: () => undefined });
    await using _ = { [Symbol.asyncDispose]: () => log.close() };
    const producer = log.producer();
    const task = { topic: cell.topic, group: cell.name, dueAtMs: Date.now() + 86_400_000, valueBytes: 100 };
    for (let first = 0; first < WAITING; first += BATCH)
      await producer.send(
        later,
        Array.from({ length: BATCH }, (_, n) => waitingRecord({ ...task, n: first + n })),
      );
    // A pause of the pacer lasts up to 12 s.
    for (let logEnd = 0, grewAtMs = performance.now(); performance.now() < grewAtMs + 16_000; await Bun.sleep(300)) {
      expectFasterThan(await timeOtherTopic(cell), 3_000);
      expect(await epochsOf(cell)).toEqual(epochs);
      const [end = 0] = await log.admin().logEnds(later);
      if (end > logEnd) [logEnd, grewAtMs] = [end, performance.now()];
    }
    expect(cell.output()).toContain("has reached its quota");

    const findOwner = async () => {
      for (const node of cell.alive()) if ((await node.status())?.delayedTasks?.[cell.topic] === WAITING) return node;
      return undefined;
    };
    const wholeReadsOf = async ({ url }: { url: string }) =>
      (await (await fetch(`${url}/metrics`)).text())
        .match(/^vouch_later_whole_reads_total.*/gm)!
        .filter((line) => line.includes(`"${cell.topic}"`));
    const owner = (await findOwner())!;
    const others = cell.alive().filter((node) => node !== owner);
    const before = await Promise.all(others.map(wholeReadsOf));
    expect(await owner.drain()).toBe(0);
    await cell.waitFor("the next owner", async () => (await findOwner()) !== undefined);
    expect(await Promise.all(others.map(wholeReadsOf))).toEqual(before);
  }));

test("other producers of the user exhaust its 1 MB/s for 70 s: the headline names the quota", () =>
  withQuota("shared", 1_000_000, async (cell) => {
    await cell.createTopic("foreign", 1);
    const brokers = [servers.kafka.saslBrokers];
    const login = passwordLogin("plain", "shared", () => PASSWORD);
    const others = openKafkaTaskLog({ brokers, login, clientId: "other", onWarning: () => undefined });
    const endMs = performance.now() + 70_000;
    const floods = Array.from({ length: 8 }, async () => {
      const producer = others.producer();
      while (performance.now() < endMs) await producer.send("foreign", [{ value: new Uint8Array(900_000) }]);
    });
    const names = { KAFKA_BROKERS: brokers[0]!, KAFKA_GROUP_ID: cell.name, VOUCH_CELL: cell.name };
    await Bun.sleep(10_000);
    while (performance.now() < endMs) {
      const { sentence } = (await (await fetch(`${cell.nodes[0]!.url}/overview`)).json()) as Overview;
      expect(sentence).toContain("A Kafka quota throttles");
      const { out, err } = await runHere(["status"], {
        ...environmentOf("shared"),
        ...names,
        VOUCH_COORDINATOR: "kafka",
      });
      expect(out + err).toContain("quota");
      await Bun.sleep(5_000);
    }
    await Promise.all(floods);
    await others.close();
    await timeOtherTopic(cell);
    expect(cell.judgement()).toMatchObject({ executed: cell.partitions, executedTwice: 0, lost: 0 });
  }));

test("at 1 MB/s, ten cancels a second succeed after 8,000 earlier ones, without an election", () =>
  withQuota("cancels", 1_000_000, async (cell) => {
    await using stack = new AsyncDisposableStack();
    const urls = cell.alive().map(({ url }) => url);
    const clients = urls.map((node) => stack.adopt(createClient({ node }), (client) => client.close()));
    const act = async (...argv: string[]) =>
      expect(await runHere([...argv, "--node", urls[0]!])).toMatchObject({ code: 0 });
    await act("pause", cell.topic, "--why", "a wrong import");
    // More than the nodes read ahead, so that the markers stay.
    await cell.produceMany("right", 21_000 * cell.partitions);
    const wrong = await cell.produceMany("wrong", 8_200);
    while (wrong.length > 200) await act("cancel", cell.topic, ...wrong.splice(0, 1_000));
    const epochs = await epochsOf(cell);

    // As behind a load balancer, the cancels reach all nodes.
    const cancel = async (id: string, n: number) => {
      await Bun.sleep(100 * n);
      return clients[n % clients.length]!.cancel(cell.topic, id).then(({ outcome }) => outcome, String);
    };
    expect(await Promise.all(wrong.map(cancel))).toEqual(Array(200).fill("cancelled"));
    expect(await epochsOf(cell)).toEqual(epochs);
  }));
