/**
 * Servers are down, a topic is missing, or a node belongs to another group. The node says what it waits for, and
 * continues as soon as it can.
 */
import { expect, test } from "bun:test";
import type { CellView } from "../../../../src/admin/requests/cell-status.ts";
import { startServers, TICK_MS } from "../../../support/cluster-servers.ts";
import { deleteTopic } from "../../../support/foreign-client.ts";
import { vouch } from "../../../support/vouch-command.ts";
import { LiveCell } from "../harness/cell.ts";

test("a node starts before its servers, names each that is missing, and works when all are there", async () => {
  const servers = await startServers();
  await using kafka = servers.kafka;
  await using zookeeper = servers.zookeeper;
  const options = { singleNode: true, startAt: "wait", coordinatorTickMs: TICK_MS } as const;
  const setting = { nodes: 0, topics: ["jobs"], plainTopicNames: true, defaultTiming: true, options };
  await using cell = await LiveCell.open({ ...setting, servers });
  await deleteTopic(cell);
  await Promise.all([kafka.kill("SIGTERM"), zookeeper.kill("SIGKILL")]);
  const node = await cell.startNode({ identity: { cell: "default", nodeId: "a" } });

  await cell.waitFor("ZooKeeper's address on /readyz", async () =>
    (await node.readyz()).waitingFor.includes(zookeeper.address),
  );
  const down = await node.readyz();
  expect(down.code).toBe(503);
  expect(down.waitingFor).toMatch(/^ZooKeeper 127\.0\.0\.1:\d+: connect ECONNREFUSED 127\.0\.0\.1:\d+ \(try \d+\)$/);
  expect((await fetch(`${node.url}/livez`)).status).toBe(200);
  const asked = await vouch(["status", "--node", node.url]);
  expect(asked.code).toBe(3);
  expect(asked.err).toStartWith(`${node.url}: answered 503: starting: ZooKeeper ${zookeeper.address}: `);
  await cell.waitFor(
    "a later try",
    async () => Number(/\(try (\d+)\)/.exec((await node.readyz()).waitingFor)?.[1]) >= 6,
  );
  // The node must not log every try.
  expect(node.log().split(`ZooKeeper ${zookeeper.address}`).length - 1).toBeLessThan(4);

  await zookeeper.restart();
  await cell.waitFor("Kafka's address on /readyz", async () =>
    (await node.readyz()).waitingFor.includes(kafka.brokers),
  );
  expect((await node.readyz()).code).toBe(503);
  expect((await node.readyz()).waitingFor).toBe(
    `the task log cannot be opened yet: Kafka ${kafka.brokers}: describing the broker failed: ` +
      `Connection error: connect ECONNREFUSED ${kafka.brokers}`,
  );

  await kafka.restart();
  const missing = "topic jobs does not exist";
  await cell.waitFor("the missing topic on /readyz", async () => (await node.readyz()).text.includes(missing));
  expect((await node.readyz()).code).toBe(503);
  const produced = await vouch(`produce jobs --count 40 --kafka-brokers ${kafka.brokers}`.split(" "));
  expect(produced.code).toBe(0);
  await cell.waitFor("every task", () => cell.executed().length >= 40);
  await cell.waitFor("readiness", async () => (await node.readyz()).code === 200);
  expect(new Set(cell.executed()).size).toBe(40);

  const stranger = await cell.startNode({
    identity: { cell: "default", nodeId: "b" },
    options: { kafkaGroupId: "other" },
  });
  const differs = "different parameters: group, journal; the log of a has both values";
  await cell.waitFor("the refusal", async () => (await stranger.readyz()).waitingFor.includes(differs));
  expect((await stranger.readyz()).code).toBe(503);
  expect((await node.readyz()).code).toBe(200);

  const flags = `--zookeeper ${zookeeper.address}`;
  const [text, json, nobody] = await Promise.all([
    vouch(`status ${flags} --details`.split(" ")),
    vouch(`status ${flags} --json`.split(" ")),
    vouch(`status ${flags} --cell nobody`.split(" ")),
  ]);
  expect(text.code).toBe(0);
  // The name of the journal follows the group, so b has opened another topic.
  expect(text.out).toStartWith("The journal fails on b");
  expect(json.out).toContain("If this node's --kafka-group-id or --journal-topic is not that of its cell, correct it.");
  expect(text.out).toContain("\n\ncell default   leader a   epoch 1   in-sync a\n");
  expect(text.out.replaceAll("\n  ", " ")).toContain(
    `b: waiting for a link to the leader a: no link to a: the other end refused: ${differs}; give all nodes the same --kafka-group-id, --journal-topic\n`,
  );
  expect(text.out.split("\n").filter((line) => line.length > 80)).toEqual([]);
  const view = JSON.parse(json.out) as CellView;
  expect(json.out.trimEnd().split("\n")).toHaveLength(1);
  expect(view.members.map(({ nodeId, error }) => [nodeId, error])).toEqual([
    ["a", ""],
    ["b", ""],
  ]);
  expect([nobody.code, nobody.out]).toEqual([3, ""]);
  expect(nobody.err).toContain(`no node of cell "nobody" is registered in ZooKeeper ${zookeeper.address}`);

  await cell.waitFor("every commit", async () => {
    const partitions = (await node.status())?.core.partitions ?? [];
    return partitions.reduce((sum, { position }) => sum + position, 0) === 40;
  });
  expect(await node.drain()).toBe(0);
  expect(cell.executed().length).toBe(40);
});
