/** Full and idle nodes of the last release and of today in one cell, on Kafka. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { sharedServers } from "../../support/cluster-servers.ts";
import { LAST_RELEASE, namesOf, PaymentCell, TODAY } from "./cell.ts";

const module = join(import.meta.dir, "rendering-tasks.ts");
const NODES = 4;

test.each([
  ["today's", true],
  ["the last", false],
])("each task runs once while a node of %s release leads, and through a rollback", async (_, leadsToday) => {
  await using cell = await PaymentCell.open(`idle-nodes-${leadsToday}`, await sharedServers());
  const old = await cell.checkOut(LAST_RELEASE);
  // Each node owns one partition, and one due partition.
  await cell.admin.createTopic(cell.name, NODES);
  const [leading, other] = leadsToday ? [TODAY, old] : [old, TODAY];
  const roots = { n1: leading, n2: other, n3: leading, n4: other };
  const sent: string[] = [];
  /** Every second task has no id, so only its position can keep it from running twice. */
  const send = async (partition: number, count: number): Promise<void> => {
    const names = Array.from({ length: count }, (_, index) => `video-${sent.length + index}`);
    sent.push(...names);
    const producer = cell.log.producer();
    await producer.send(
      cell.name,
      names.map((name, index) => ({
        partition,
        value: JSON.stringify(name),
        headers: index % 2 === 0 ? { "task-id": name } : {},
      })),
    );
    await producer.close();
  };
  const countMoves = async (): Promise<number> =>
    (await cell.metrics("vouch_tasks_later_total")).reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);

  for (const [nodeId, root] of Object.entries(roots)) {
    const node = cell.start(nodeId, { module, root });
    if (nodeId === "n1") await cell.waitFor("the election", () => node.output().includes("n1 leads epoch"));
  }
  for (const node of cell.nodes) await cell.waitFor("the node", () => cell.isReady(node));
  await cell.waitFor("the assignment", async () => {
    const lines = await cell.metrics(`vouch_commit_lag{topic="${cell.name}"`);
    return lines.length === NODES;
  });
  // Each node is full in turn, while the others idle.
  for (let partition = 0; partition < NODES; partition++) {
    await send(partition, 16);
    await cell.settled(sent);
  }
  expect((await countMoves()) > 0).toBe(leadsToday);
  expect(cell.output().match(/\w+ leads epoch/g)).toEqual(["n1 leads epoch"]);

  for (let partition = 0; partition < NODES; partition++) await send(partition, 4 + 8 * partition);
  for (const [nodeId] of Object.entries(roots).filter(([, root]) => root === TODAY)) {
    const node = cell.nodes.find(({ name }) => name === nodeId)!;
    node.kill("SIGTERM");
    await node.exited;
    expect(node.output()).not.toContain("protocol");
    cell.nodes = cell.nodes.filter((each) => each !== node);
    const successor = cell.start(nodeId, { module, root: old });
    await cell.waitFor("the old node", () => cell.isReady(successor));
  }
  await cell.settled(sent);
  await cell.waitFor("the due partitions", async () =>
    (await cell.offsets(`${cell.name}.later`)).slice(1).every(({ committed, logEnd }) => (committed ?? 0) === logEnd),
  );
  expect(namesOf(cell.paid()).sort()).toEqual(sent.toSorted());
  expect((await cell.offsets(`${cell.name}.parked`)).filter(({ logEnd }) => logEnd > 0)).toEqual([]);
  expect(cell.output()).not.toContain("protocol");
});
