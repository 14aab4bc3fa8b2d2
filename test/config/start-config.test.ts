import { expect, test } from "bun:test";
import { loadOptions } from "../../src/config/load.ts";
import { nodeOptions } from "../../src/config/option-table.ts";
import { draftStartConfig } from "../../src/config/start-config.ts";
import { startNode } from "../../src/index.ts";
import { runHere } from "../cli/run-here.ts";
import { LOCAL } from "../support/embedded-cell.ts";
import { freePort } from "../support/servers/processes.ts";

function draftOf(flags: string, environment: Record<string, string> = {}) {
  return draftStartConfig(loadOptions(nodeOptions, { argv: flags.split(" "), environment }));
}

test.each([
  ["--http-listen 127.0.0.1:7480", true],
  ["--http-listen off", true],
  ["--http-listen 0.0.0.0:7480", false],
  ["--http-listen n1:7480 --cell-secret-file secret", false],
  ["--http-listen 0.0.0.0:7480 --admin-token-file token", true],
  ["--http-listen 0.0.0.0:7480 --insecure", true],
  ["--http-listen 0.0.0.0:7480 --insecure --cell-secret-file secret", false],
])("a node with %s may start: %p", (flags, mayStart) => {
  const { violations } = draftOf(`--data-dir data ${flags}`);
  expect(violations).toEqual(mayStart ? [] : [expect.stringContaining("expected --admin-token-file")]);
  expect(violations.join()).not.toContain("insecure");
});

test("a token and a cell secret count also as variables", () => {
  const flags = "--data-dir data --http-listen 0.0.0.0:7480";
  expect(draftOf(flags, { VOUCH_ADMIN_TOKEN: "t".repeat(32) }).violations).toEqual([]);
  expect(draftOf(`${flags} --insecure`, { VOUCH_CELL_SECRET: "s".repeat(32) }).violations).toHaveLength(1);
});

test("brokers without ZooKeeper mean the Kafka coordinator, with the times that the other nodes must match", () => {
  const { config, violations } = draftOf("--kafka-brokers k:9092");
  const spelled = draftOf("--kafka-brokers k:9092 --coordinator kafka").config;
  expect([violations, config]).toEqual([[], { ...spelled, isCoordinatorImplied: true }]);
  expect(draftOf("--kafka-brokers k:9092 --zookeeper z:2181").config.coordinator).toBe("zookeeper");
  expect(draftOf("--kafka-brokers k:9092 --coordinator zookeeper").violations.join()).toContain("need each other");
});

test("only a node on Kafka can lack a name", () => {
  expect(draftOf("--data-dir data").config.isUnnamed).toBe(false);
  expect(draftOf("--kafka-brokers k:9092", { KAFKA_GROUP_ID: "" }).config.isUnnamed).toBe(true);
  expect(draftOf("--kafka-brokers k:9092", { KAFKA_GROUP_ID: "vouch" }).config.isUnnamed).toBe(false);
});

test("while Kafka does not answer, a node without a name waits, and no refusal asks for one", async () => {
  const brokers = `127.0.0.1:${await freePort()}`;
  const stopping = new AbortController();
  const warn = (message: string): void => {
    if (message.includes("cannot be opened yet")) stopping.abort();
  };
  const logger = { info() {}, warn, error() {} };
  const options = { kafkaBrokers: [brokers], peerListen: LOCAL, httpListen: null, signal: stopping.signal, logger };
  const started = startNode(options, { topic: "mails", onUnknown: "execute", execute() {} });
  await expect(started).rejects.toMatchObject({ code: "closed" });

  const { code, err } = await runHere(["run", "missing.ts", "--kafka-brokers", brokers, "--attempts-max", "3"]);
  expect([code, err]).toEqual([2, expect.stringMatching(/^2 configuration errors:\n.*attempts-max.*\n.*missing\.ts/)]);
});
