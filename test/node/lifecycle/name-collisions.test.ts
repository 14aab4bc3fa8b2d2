import { expect, test } from "bun:test";
import { nodeConfig } from "../../../src/config/node-config.ts";
import { collisionViolations } from "../../../src/node/lifecycle/name-collisions.ts";
import { runHere } from "../../cli/run-here.ts";
import { tasksOf } from "../../support/embedded-cell.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

test("doctor refuses a queue remind_later beside remind, before it asks Kafka", async () => {
  const folder = await temporaryFolder("vouch-collision");
  await using _ = { [Symbol.asyncDispose]: async () => folder.remove() };
  const module = `${folder.path}/tasks.ts`;
  const definition = '({ topic, initialPartitions: 1, onUnknown: "park", onError: "retry", execute() {} })';
  await Bun.write(module, `export default ["remind", "remind_later"].map((topic) => ${definition});`);
  using broker = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: (socket) => void socket.end() } });
  const flags = ["--kafka-brokers", `127.0.0.1:${broker.port}`, "--kafka-group-id", "shop"];
  const { code, err } = await runHere(["doctor", module, ...flags]);
  expect([code, err]).toEqual([2, expect.stringContaining("topics remind.later and remind_later: expected names")]);
});

test("names collide only on Kafka, and not if laterTopic sets them apart", () => {
  const onKafka = nodeConfig({ kafkaBrokers: ["k:9092"], zookeeper: "z:2181", kafkaGroupId: "shop" });
  const colliding = tasksOf({ topic: "remind" }, { topic: "remind_later" });
  const renamed = tasksOf({ topic: "remind", laterTopic: "remind.waiting" }, { topic: "remind_later" });
  expect(collisionViolations(onKafka, colliding)).toHaveLength(1);
  expect(collisionViolations({ ...onKafka, kafkaBrokers: [] }, colliding)).toEqual([]);
  expect(collisionViolations(onKafka, renamed)).toEqual([]);
});
