import { expect, test } from "bun:test";
import { openZooKeeperCoordinator } from "../../src/backends/coordinator/zookeeper/zookeeper-coordinator.ts";
import { memberInfo } from "../backends/conformance/coordinator-spec.ts";
import { sharedServers } from "../support/cluster-servers.ts";
import { runHere } from "./run-here.ts";

test.each([
  "",
  "--kafka-group-id billing --kafka-tls --kafka-sasl-mechanism plain --kafka-sasl-password-file ./only-on-the-nodes",
  "--node-id n1 --peer-listen 127.0.0.1:0 --insecure --start-at=earliest --http-listen 127.0.0.1:0 --data-dir ./lock",
])("while no node runs, a cell in ZooKeeper is paused, limited and resumed with the nodes' flags %s", async (more) => {
  const { kafka, zookeeper } = await sharedServers();
  const cell = `flags-${crypto.randomUUID()}`;
  const open = () =>
    openZooKeeperCoordinator({ connectString: zookeeper.address, root: "/vouch", cell, sessionMs: 30_000 });
  const node = open();
  await node.start(memberInfo("n1"), () => {});
  await node.close();
  const flags = `--cell ${cell} --kafka-brokers ${kafka.address} --zookeeper ${zookeeper.address} ${more}`;
  const vouch = (words: string) => runHere(`${words} ${flags} --timeout-ms 30000`.split(/ +/));

  expect(await vouch("pause orders --why crashes")).toMatchObject({ code: 0 });
  await using stack = new AsyncDisposableStack();
  const pauses = await stack.adopt(open(), (reader) => reader.close()).visit((records) => records.readPauses());
  expect(pauses!.topics).toMatchObject([{ topic: "orders", action: "pause", why: "crashes" }]);
  expect(await vouch("limit orders --per-second 5")).toMatchObject({ code: 0 });
  expect(await vouch("resume orders")).toMatchObject({ code: 0 });
});
