/** Runs each example of `--help` that needs Kafka, in the life of one cell. */
import { expect, test } from "bun:test";
import { sharedServers } from "../../support/cluster-servers.ts";
import { ON_SERVERS, Shell } from "./shell.ts";

test("a cell is checked, moved to Kafka, run and recovered by the examples", async () => {
  const { kafka, zookeeper } = await sharedServers();
  const name = "billing"; // the group that the examples name, and that no other file has on these servers
  const tasks = `import { defineTasks } from "vouch";
    export default defineTasks({ topic: "${name}", onUnknown: "park", onError: "retry", execute() {} });`;
  const tried = new Set<string>();
  await using shell = new Shell({ "tasks.ts": tasks }, tried);
  shell.hosts.set("kafka:9092", kafka.brokers).set("zookeeper:2181", zookeeper.address);
  Object.assign(shell.environment, { VOUCH_CELL: name, KAFKA_GROUP_ID: name, VOUCH_SINGLE_NODE: "true" });

  await shell.run(`vouch produce ${name} --count 0 --partitions 1 --kafka-brokers ${kafka.brokers}`);
  await shell.example("doctor 1", name);
  shell.write("node.env", `KAFKA_BROKERS=${kafka.brokers}\nZOOKEEPER_CONNECT=${zookeeper.address}\n`);
  await shell.example("doctor 2", /^/);
  expect(await shell.run("cat setup.sh")).toContain(`${name}.dead`);

  const onZooKeeper = shell.start("vouch run tasks.ts --env-file node.env");
  await shell.untilReady();
  expect(await onZooKeeper.stop()).toBe(0);
  await shell.example("move-cell 1", "--coordinator kafka");
  await shell.example("move-cell 2", "--coordinator kafka");

  const onKafka = await shell.startExample("run 2");
  await shell.untilReady();
  expect(await onKafka.stop()).toBe(0);
  shell.write("node.env", `KAFKA_BROKERS=${kafka.brokers}\nVOUCH_COORDINATOR=kafka\n`);
  await shell.example("recover 1", /nothing/i);
  await shell.example("recover 2", /nothing/i);
  expect([...tried].toSorted()).toEqual(ON_SERVERS.toSorted());
});
