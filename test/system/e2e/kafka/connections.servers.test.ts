import { expect, test } from "bun:test";
import { socketsTo } from "../../chaos/socket-owner.ts";
import { withCell } from "../harness/cell.ts";

const SOCKETS_MAX = 12;

async function expectFewSockets(count: number): Promise<void> {
  const topics = Array.from({ length: count }, (_, i) => `idle-${i}`);
  await withCell({ nodes: 0, partitions: 1, topics, options: { singleNode: true } }, async (cell) => {
    const node = await cell.startNode();
    const isReady = async (): Promise<boolean> => (await node.readyz()).code === 200;
    await cell.waitFor("the node, which first creates three topics for each", isReady, 400_000);
    await cell.ready();
    const port = Number(cell.servers.kafka.brokers.split(":")[1]);
    const counts: number[] = [];
    // A starting node has more for a while, and fewer before it reads.
    await cell.waitFor(`at most ${SOCKETS_MAX} sockets for 2 s`, async () => {
      await Bun.sleep(100);
      counts.push(socketsTo(node.pid, port));
      return counts.length >= 10 && Math.max(...counts.slice(-10)) <= SOCKETS_MAX;
    });
    expect(counts.at(-1)).toBeGreaterThan(0);
  });
}

test("a node with 5 idle topics keeps at most 12 sockets to a broker", () => expectFewSockets(5));

test("a node with 200 idle topics keeps at most 12 sockets to a broker [long]", () => expectFewSockets(200), 600_000);
