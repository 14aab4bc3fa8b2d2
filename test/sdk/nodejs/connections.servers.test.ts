/** Vouch's connections need no thread of libuv's pool, and its requests have the same headers on both runtimes. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { sharedServers, TEST_TIMING } from "../../support/cluster-servers.ts";
import { adminOf, createTaskTopics } from "../../support/foreign-client.ts";
import { startProcess, temporaryFolder } from "../../support/servers/processes.ts";

interface Result {
  readonly outcome: string;
  readonly troubles: readonly string[];
  /** The headers of the first request, by path. */
  readonly seen: Readonly<Record<string, object>>;
}

const byName = (address: string): string => address.replaceAll("127.0.0.1", "localhost");

async function connectFrom(runtime: string): Promise<Result> {
  const { kafka, zookeeper } = await sharedServers();
  await using folder = await temporaryFolder("vouch-connections");
  const topic = `connections-${crypto.randomUUID()}`;
  await using admin = await adminOf(await sharedServers());
  await createTaskTopics(admin, [{ topic, numPartitions: 1 }]);
  const servers = { kafkaBrokers: [byName(kafka.brokers)], zookeeper: byName(zookeeper.address) };
  const options = { ...TEST_TIMING, ...servers, cell: topic, kafkaGroupId: topic };
  const setting = JSON.stringify({ folder: folder.path, topic, options });
  await using child = startProcess(runtime, [runtime, join(import.meta.dir, "connections.mjs"), setting]);
  await child.waitForOutput(/^result: .*\n/m, 120_000);
  return JSON.parse(/^result: (.*)/m.exec(child.output())![1]!) as Result;
}

test("with a blocked thread pool, Node.js reaches each server by name, and sends the headers that Bun sends [long]", async () => {
  const [inNode, inBun] = await Promise.all([connectFrom("node"), connectFrom(process.execPath)]);
  const usual = { "user-agent": "Vouch", accept: expect.any(String) };
  const seen = { "/pay": usual, "/check": usual, "/tasks": usual, "/task/story": usual, "/token": usual };
  expect(inNode).toMatchObject({ outcome: "executed", troubles: [] });
  expect(inNode).toEqual(inBun);
  expect(inBun.seen).toMatchObject(seen);
});
