import { expect, test } from "bun:test";
import { BrokerHealth } from "../../../src/task-log/kafka/client/broker-health.ts";

test("brokers with IPv6 addresses, which kafkajs cannot take as first brokers, never push a configured one back", () => {
  const health = new BrokerHealth(["kafka:9092"]);
  health.advertised([1, 2, 3, 4, 5].map((host) => `fd00::${host}:9092`));
  health.failed("kafka:9092");
  expect(health.bootstrapList).toEqual(["kafka:9092"]);
});
