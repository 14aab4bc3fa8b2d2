/** How the commands that ask a cell take `--coordinator kafka` and Kafka's options. No server is needed. */
import { expect, test } from "bun:test";
import { nextCommands } from "../../src/cli/operate/next-command.ts";
import { freePort } from "../support/servers/processes.ts";
import { runHere } from "./run-here.ts";

const nowhere = `127.0.0.1:${await freePort()}`;
const ON_KAFKA = { VOUCH_COORDINATOR: "kafka", KAFKA_BROKERS: nowhere };

test.each<[string[], Record<string, string>, string]>([
  [["status", "--coordinator", "kafka"], {}, "expected --kafka-brokers"],
  [["status", "--kafka-brokers", nowhere], {}, "--kafka-brokers: expected --coordinator kafka with it"],
  [["status", "--zookeeper", nowhere], ON_KAFKA, "a cell has one coordinator"],
  [["status"], { ...ON_KAFKA, KAFKA_SASL_MECHANISM: "plain" }, "needs a name and a password"],
  [["resume", "orders", "--data-dir", "here"], ON_KAFKA, "which cell? expected --coordinator kafka"],
])("%j is refused", async (argv, environment, text) => {
  expect(await runHere(argv, environment)).toMatchObject({ code: 2, err: expect.stringContaining(text) });
});

test("Kafka's variables are ignored unless the command reads the cell's topic", async () => {
  const foreign = { KAFKA_SASL_MECHANISM: "GSSAPI", KAFKA_SASL_PASSWORD_FILE: "./missing" };
  for (const environment of [foreign, { ...foreign, ...ON_KAFKA }]) {
    const { code, err } = await runHere(["status", "--node", `http://${nowhere}`], environment);
    expect({ code, err }).toEqual({ code: 3, err: expect.not.stringContaining("KAFKA") });
  }
});

test("a broker that does not answer is named", async () => {
  const answer = await runHere(["status", "--timeout-ms", "300"], ON_KAFKA);
  expect(answer).toMatchObject({ code: 3, err: expect.stringContaining(`Kafka ${nowhere}`) });
});

test("a suggested command repeats a switch for Kafka, but not the word after it", () => {
  const next = nextCommands(["--coordinator", "kafka", "--kafka-tls", "order-1"]);
  expect(next("failed", [])).toBe("vouch failed --coordinator kafka --kafka-tls");
});

test("doctor --print has the cell's topic and its ACLs only with --coordinator kafka", async () => {
  const argv = ["doctor", "--print", "--topic", "a", "--post", `http://${nowhere}`, "--on-unknown", "park"];
  expect((await runHere(argv)).out).not.toContain("vouch.cell");
  const { out } = await runHere([...argv, "--coordinator", "kafka"]);
  expect(out).toMatch(/--topic vouch\.cell --partitions 1 .*retention\.ms=-1 .*cleanup\.policy=delete/);
  expect(out).toMatch(/--operation Read --operation Write --operation DescribeConfigs .*--topic vouch\.cell/);
});

const NODE_FLAGS = ["--node-id", "n1", "--insecure", "--kafka-brokers", nowhere, "--lease-ms=5000"];

test.each([
  "status",
  "list a",
  "task a",
  "failed",
  "history",
  "pause a --why b",
  "rerun a --all",
  "cancel a b --why c",
])("vouch %s asks ZooKeeper if it gets the flags of a node, and names those that it ignores", async (words) => {
  const { code, err } = await runHere([...words.split(" "), ...NODE_FLAGS, "--zookeeper", nowhere, "--timeout-ms=50"]);
  expect(err).toStartWith("ignoring --node-id, --insecure, --lease-ms: only a node uses them\n");
  expect({ code, err }).toEqual({ code: 3, err: expect.stringContaining(`ZooKeeper ${nowhere}`) });
});

test.each<[string, Record<string, string>, string]>([
  ["status --node-idd n1", {}, "--node-idd: no such option"],
  [`trigger a b --node http://${nowhere} --start-at 2027-01-01T03:00:00Z`, {}, "--start-at: no such option"],
  [`produce a --kafka-brokers ${nowhere} --count 1 --start-at=2030-01-01T00:00:00Z`, {}, "--start-at: no such option"],
  ["history --topic a", {}, "--topic: no such option"],
  [`status --zookeeper ${nowhere} --kafka-sasl-password secret`, {}, "does not belong on the command line"],
  [`pause a --why b --kafka-brokers ${nowhere}`, { VOUCH_NODE: `http://${nowhere}` }, "expected --coordinator kafka"],
  ["pause a --why b --data-dir here", { ZOOKEEPER_CONNECT: nowhere }, "which cell?"],
])("vouch %s with %j is refused", async (words, environment, text) => {
  expect(await runHere(words.split(" "), environment)).toMatchObject({ code: 2, err: expect.stringContaining(text) });
});
