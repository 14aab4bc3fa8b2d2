import { expect, test } from "bun:test";
import { formatAddress } from "../../../../src/util/address.ts";
import { BrokerHealth, hostAndPort } from "../../../../src/backends/task-log/kafka/client/broker-health.ts";

test("an advertised broker with an IPv6 address is asked before one that has failed", () => {
  const health = new BrokerHealth(["kafka:9092"]);
  health.setAdvertised([formatAddress({ host: "fd00::1", port: 9093 })]);
  health.recordFailure("kafka:9092");
  expect(health.bootstrapList).toEqual(["[fd00::1]:9093", "kafka:9092"]);
  expect(health.bootstrapList.map(hostAndPort)).toEqual([
    { host: "fd00::1", port: 9093 },
    { host: "kafka", port: 9092 },
  ]);
});

test.each([
  [[], ""],
  [["Fetch"], "consumer_byte_rate or request_percentage"],
  [["Produce", "Fetch"], "consumer_byte_rate, producer_byte_rate or request_percentage"],
  [["CreateTopics"], "controller_mutation_rate or request_percentage"],
  [["Fetch", "Heartbeat", "Produce"], "request_percentage"],
])("throttled requests %j name no quota as certain unless it is", (requests, quota) => {
  const health = new BrokerHealth([]);
  for (const request of requests) health.recordThrottling(request, 100);
  expect(health.quotaReached).toBe(quota);
});
