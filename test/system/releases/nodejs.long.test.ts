/** What the last release has stored on Bun opens whole on Node.js. */
import { test } from "bun:test";
import { startServers } from "../../support/cluster-servers.ts";
import { NODEJS_COMMAND } from "../../support/nodejs/program.ts";
import { LAST_RELEASE } from "./cell.ts";
import { expectOpensWhole } from "./opens-whole.ts";

const KILLED = { release: LAST_RELEASE, end: "killed" } as const;

test("the data directory of the last release opens whole on Node.js", async () =>
  expectOpensWhole(KILLED, null, NODEJS_COMMAND));

test("its cells open whole on Node.js, with ZooKeeper and with Kafka alone", async () => {
  // The shared servers have these fixtures already. Retention must not delete their old records.
  const properties = { "broker.session.timeout.ms": "30000", "log.initial.task.delay.ms": "86400000" };
  const servers = await startServers(undefined, { properties });
  await using _kafka = servers.kafka;
  await using _zookeeper = servers.zookeeper;
  for (const isKafkaAlone of [false, true])
    await expectOpensWhole({ ...KILLED, isKafkaAlone }, servers, NODEJS_COMMAND);
}, 600_000);
