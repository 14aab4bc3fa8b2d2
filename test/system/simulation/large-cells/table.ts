/** Prints what grows with the nodes of a cell, for docs/operate/sizing.md: counts in virtual time, with 30 partitions. */
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, readLetters } from "../receivers/default-cell.ts";

const NODES = [3, 12, 30];
const PARTITIONS = 30;

function inCell(plan, execute, use) {
  const definitions = [{ topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", execute }];
  return inDefaultCell({ ...plan, partitions: PARTITIONS, definitions }, use);
}

function send(cell, count, perSecond) {
  for (let i = 0; i < count; i++) {
    cell.produce(i % PARTITIONS, `task-${i}`, 1);
    cell.advance(1_000 / perSecond);
  }
}

const work = () => Bun.sleep(20);

const peerWrites = (nodes) =>
  inCell({ nodes }, work, (cell) => {
    const before = cell.network.sent.writes;
    send(cell, 1_000, 200);
    return (cell.network.sent.writes - before) / 1_000;
  });

const idleRequests = (coordinator) => (nodes) =>
  inCell({ nodes, coordinator }, work, (cell) => {
    const count = () => Object.values(cell.kafka.brokers.link.requests).reduce((sum, each) => sum + each);
    cell.advance(10_000);
    const before = count();
    cell.advance(20_000);
    return (count() - before) / 20;
  });

function parked(nodes) {
  let isDown = true;
  const execute = async () => {
    if (!isDown) return;
    await Bun.sleep(5_000);
    throw new DOMException("The operation timed out.", "TimeoutError");
  };
  return inCell({ nodes }, execute, (cell) => {
    send(cell, 600, 5);
    isDown = false;
    cell.advance(90_000);
    return readLetters(cell, "parked").length;
  });
}

await loadKeyHash();
const rows = {
  "writes to peers for a task, at 200 tasks a second": peerWrites,
  "fetches, commits and writes a second in an idle cell, with ZooKeeper": idleRequests("zookeeper"),
  "the same with `--coordinator kafka`": idleRequests("kafka"),
  "parked, of 600 tasks without a check that time out for two minutes": parked,
};
console.log(`| nodes | ${NODES.join(" | ")} |\n|${" --- |".repeat(1 + NODES.length)}`);
for (const [name, measure] of Object.entries(rows))
  console.log(`| ${name} | ${NODES.map((nodes) => Math.round(measure(nodes))).join(" | ")} |`);
