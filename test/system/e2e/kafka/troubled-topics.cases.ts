import { AclResourceTypes, type Admin } from "kafkajs";
import type { ClusterServers } from "../../../support/cluster-servers.ts";
import { damage } from "../../../support/damage.ts";
import { createTaskTopics } from "../../../support/foreign-client.ts";
import { AUTHORIZER, forbidReading } from "../../../support/acls.ts";
import { defineCase } from "../harness/case.ts";
import { expectAllDone } from "../harness/expectations.ts";
import { addBrokers, type Brokers } from "../outside/more-brokers.ts";
import { openTransaction } from "../outside/transaction.ts";

const TOPICS = ["steady", "away", "forbidden", "held-up"] as const;
const [STEADY, AWAY, FORBIDDEN, HELD_UP] = TOPICS;
const PARTITIONS = 4;
const NEARLY_ALL = 0.8;

interface Parts extends Pick<Brokers, "admin" | "other"> {
  readonly servers: ClusterServers;
  readonly produce: (topic: string) => Promise<void>;
}

interface TopicFault {
  /** The topic that `/readyz` must name during the fault. "" if the fault is over at once. */
  readonly topic: string;
  readonly namedAfterMs?: number;
  /** Returns a function that ends the fault. */
  readonly begin: (parts: Parts) => Promise<() => Promise<void>>;
}

/** After reading is forbidden, a running fetch may still return records for this long. */
const FETCH_MS = 2_000;
/** Nodes read a damaged partition again every 10 s. So `/readyz` may name a repaired partition for this long. */
const HEALED_MS = 15_000;

const FAULTS: Readonly<Record<string, TopicFault>> = {
  "a broker is away": {
    topic: AWAY,
    async begin({ other }) {
      await other.kill("SIGKILL");
      return () => other.restart();
    },
  },
  "the right to read is missing": {
    topic: FORBIDDEN,
    begin: ({ admin }) => forbidReading(admin, AclResourceTypes.TOPIC, FORBIDDEN),
  },
  "a broker restarts": {
    topic: "",
    async begin({ other }) {
      await other.restart();
      return async () => undefined;
    },
  },
  "a partition is damaged": {
    topic: FORBIDDEN,
    async begin({ admin, servers, produce }) {
      // Forbid reading first, so that no node has read the last records before they are damaged.
      const allow = await forbidReading(admin, AclResourceTypes.TOPIC, FORBIDDEN);
      await Bun.sleep(FETCH_MS);
      await produce(FORBIDDEN);
      const damaged = await damage(servers.kafka, FORBIDDEN, 0, "last");
      await allow();
      return () => damaged.repair();
    },
  },
  "a transaction stays open": {
    topic: HELD_UP,
    namedAfterMs: 12_000,
    begin: ({ servers }) => openTransaction(servers, HELD_UP),
  },
};

defineCase({
  name: "troubled-topics",
  title: "one topic after another is in trouble, and the steady topic keeps its speed",
  full: { rounds: 30, roundMs: 20_000, perSecond: 500 },
  small: { rounds: 5, roundMs: 6_000, perSecond: 100 },
  async run(world, { rounds, roundMs, perSecond }) {
    const servers = await world.ownServers({ properties: AUTHORIZER });
    await using brokers = await addBrokers(servers.kafka);
    const { admin } = brokers;
    for (const topic of TOPICS) await createOn(admin, topic, topic === AWAY ? 2 : 1);
    const cell = await world.cell({ servers, topics: TOPICS, plainTopicNames: true, partitions: PARTITIONS });
    await cell.start(3);
    await cell.joined();
    cell.feed(perSecond, () => ({}));
    await cell.started(perSecond);
    world.did(`3 nodes, ${perSecond} tasks/s; ${rounds} troubles of ${roundMs / 1_000} s in other topics, one by one`);

    const produce = (topic: string): Promise<void> => cell.load(40, undefined, topic);
    const parts: Parts = { admin, other: brokers.other, servers, produce };
    const kinds = Object.entries(FAULTS);
    const shares: number[] = [];
    const misnamed: string[] = [];
    for (let round = 0; round < rounds; round++) {
      const [what, { topic, namedAfterMs = 0, begin }] = kinds[round % kinds.length]!;
      for (const topic of TOPICS.slice(1)) await produce(topic);
      const before = cell.effectsIn(STEADY);
      const sinceMs = performance.now();
      const end = await begin(parts);
      // A broker's restart can take the whole round, and until its end `/readyz` rightly names its partitions.
      const leastMs = topic === "" && roundMs > HEALED_MS ? HEALED_MS : 0;
      await Bun.sleep(Math.max(leastMs, sinceMs + roundMs - performance.now()));
      shares.push((cell.effectsIn(STEADY) - before) / ((perSecond * (performance.now() - sinceMs)) / 1_000));
      world.say(`${what}: ${(100 * shares.at(-1)!).toFixed(0)} % of the steady topic's speed`);
      const told = (await cell.notReady()).join("; ");
      if (roundMs > namedAfterMs && !told.includes(topic)) misnamed.push(`${what}: "${told}"`);
      const others = TOPICS.filter((other) => other !== topic && told.includes(`${other}/`));
      if (roundMs > HEALED_MS && others.length > 0) misnamed.push(`${what}, and of ${others.join()}: "${told}"`);
      await end();
    }
    await cell.stopFeeding();
    world.expectEqual("troubles that /readyz does not name while they last, or later", misnamed.join("; "), "");
    world.speed.expectAtLeast("share of the steady topic's speed in the worst round", Math.min(...shares), NEARLY_ALL);
    // Wait for the handlers first: right after a transaction was aborted, the lag can be 0 although tasks are left.
    await cell.started(cell.allProduced().length);
    await expectAllDone(world, cell);
  },
});

async function createOn(admin: Admin, topic: string, broker: number): Promise<void> {
  const replicaAssignment = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, replicas: [broker] }));
  await createTaskTopics(admin, [{ topic, replicaAssignment }]);
}
