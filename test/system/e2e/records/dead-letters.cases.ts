import { type Admin, ConfigResourceTypes } from "kafkajs";
import { createTaskTopics, createTopics } from "../../../support/foreign-client.ts";
import { defineCase } from "../harness/case.ts";
import { expectEachOnce } from "../harness/expectations.ts";
import { logEntries } from "../harness/log-lines.ts";
import { readRecords, writeRecords } from "../outside/copy-records.ts";
import { addBrokers } from "../outside/more-brokers.ts";

defineCase({
  name: "dead-letters",
  title: "dead letters are sent back to their topic",
  // With 20 failed tasks on a node, the cell would take them for an outage, and none would die.
  full: { tasks: 18 },
  small: { tasks: 18 },
  async run(world, { tasks }) {
    const cell = await world.cell({ tasks: { retry: { attempts: 2, delaysMs: [200] } } });
    const { kafka } = cell.servers;
    const { topic } = cell;
    await cell.load(tasks, (index) => ({ throws: 2, named: index % 2 === 0 }));
    await cell.start(2);
    await cell.committed();
    const deadLetters = await readRecords(kafka, `${topic}.dead`);
    world.expectEqual("dead letters", deadLetters.length, tasks);

    cell.fixHandlers();
    await writeRecords(kafka, topic, [...deadLetters, ...deadLetters], false);
    await cell.committed();
    await cell.drainAll();
    await cell.restartAll();
    await writeRecords(kafka, topic, deadLetters, false);
    await cell.committed();
    world.did(`${tasks} tasks without a check die; their letters are sent back twice, and again after a restart`);
    const { dead } = await expectEachOnce(world, cell);
    world.expectEqual("dead letters at the end", dead, tasks);
  },
});

const WEAK = "payments.parked";

defineCase({
  name: "weak-topics",
  title: "topics that nodes create, and one that exists and is too weak",
  full: { brokers: 3 },
  small: { brokers: 2 },
  async run(world, { brokers }) {
    const servers = await world.ownServers();
    await using cluster = await addBrokers(servers.kafka, brokers - 1);
    const { admin } = cluster;
    const sources = ["orders", "payments"];
    const configEntries = [{ name: "min.insync.replicas", value: "2" }];
    const safe = sources.map((topic) => ({ topic, numPartitions: 2, replicationFactor: brokers, configEntries }));
    await createTaskTopics(admin, safe);
    await createTopics(admin, [{ topic: WEAK, numPartitions: 2, replicationFactor: 1 }]);
    const cell = await world.cell({ servers, plainTopicNames: true, topics: sources, partitions: 2 });
    await cell.start(2);
    await cell.joined();
    world.did(`topics with ${brokers} replicas, 2 of them in sync; ${WEAK} has one replica and deletes old records`);
    // The minimum stays below the replicas, so that one broker can be away.
    for (const topic of ["orders.dead", "orders.parked", "payments.dead"])
      world.expectEqual(topic, await durabilityOf(admin, topic), `${brokers} ${brokers - 1} -1`);
    const journal = await durabilityOf(admin, `${cell.name}.journal`);
    world.expectEqual("group.journal", journal, `${brokers} ${brokers - 1} -1`);
    const warnings = logEntries(cell.logLines()).filter(({ message }) =>
      String(message).startsWith(`topic ${WEAK} can`),
    );
    const text = String(warnings[0]?.["message"]);
    world.expectEqual("warning: retention", /retention.ms is \d+/.exec(text)?.[0] ?? text, "retention.ms is 604800000");
    world.expectEqual(
      "warning: replicas",
      /factor is \d.*?;/.exec(text)?.[0] ?? text,
      `factor is 1, should be ${brokers};`,
    );
  },
});

/** Returns the number of replicas, `min.insync.replicas` and `retention.ms`, such as "3 2 -1". */
async function durabilityOf(admin: Admin, topic: string): Promise<string> {
  const configNames = ["min.insync.replicas", "retention.ms"];
  const asked = { type: ConfigResourceTypes.TOPIC, name: topic, configNames };
  const { resources } = await admin.describeConfigs({ resources: [asked], includeSynonyms: false });
  const { topics } = await admin.fetchTopicMetadata({ topics: [topic] });
  const values = new Map(resources[0]!.configEntries.map(({ configName, configValue }) => [configName, configValue]));
  return [topics[0]!.partitions[0]!.replicas.length, ...configNames.map((name) => values.get(name))].join(" ");
}
