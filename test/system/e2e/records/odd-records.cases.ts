import { readFileSync } from "node:fs";
import type { TestNode } from "../../../support/cluster-node.ts";
import { clientOf } from "../../../support/foreign-client.ts";
import { defineCase } from "../harness/case.ts";
import { expectAllDone } from "../harness/expectations.ts";
import { openTransaction } from "../outside/transaction.ts";

/** The gap must be longer than 65,536 offsets, the most that a node tracks per partition. */
defineCase({
  name: "offset-gap",
  title: "a long gap of offsets, left by an aborted transaction",
  full: { gap: 70_000 },
  small: { gap: 70_000 },
  async run(world, { gap }) {
    const cell = await world.cell({ partitions: 2 });
    await cell.load(100);
    const abort = await openTransaction(cell.servers, cell.topic, gap);
    await abort();
    cell.takeOffsets(0, gap + 1);
    await cell.load(100);
    world.did(`100 tasks, an aborted transaction of ${gap} records in one of 2 partitions, 100 more tasks`);
    await cell.start(2);
    await expectAllDone(world, cell, { limitMs: 60_000 });
  },
});

/** XXH64 hashes texts of 32 bytes and more differently from shorter texts. */
const LONG = "x".repeat(60);
/** An encoder that replaces both characters by U+FFFD would make the two ids equal. */
const SURROGATES = ["\ud800", "\udfff"];

defineCase({
  name: "surrogate-ids",
  title: "long task ids that differ in lone surrogates only",
  full: { pairs: 1_000 },
  small: { pairs: 20 },
  async run(world, { pairs }) {
    const cell = await world.cell({ tasks: { idInPayload: true } });
    await cell.load(2 * pairs, (index) => ({ id: `${index >> 1}-${LONG}${SURROGATES[index % 2]}` }));
    world.did(`${pairs} pairs of task ids of over 60 characters that differ only in a lone surrogate`);
    await cell.start(3);
    await expectAllDone(world, cell);
  },
});

const TIMESTAMPS = ["1700000000000000000", "9007199254740993", "0"];

defineCase({
  name: "odd-timestamps",
  title: "records with timestamps in nanoseconds",
  full: { tasks: 10_000 },
  small: { tasks: 100 },
  async run(world, { tasks }) {
    // Without this property Kafka 4 refuses timestamps that lie far in the future.
    const properties = { "log.message.timestamp.after.max.ms": String(2n ** 63n - 1n) };
    const servers = await world.ownServers({ properties });
    const cell = await world.cell({ servers, partitions: 1 });
    const producer = clientOf(servers).producer();
    await producer.connect();
    const odd = TIMESTAMPS.map((timestamp, index) => ({ value: JSON.stringify({ name: `odd-${index}` }), timestamp }));
    await producer.send({ topic: cell.topic, messages: odd });
    await producer.disconnect();
    await cell.load(tasks);
    world.did(`${odd.length} records with the timestamps ${TIMESTAMPS.join(", ")}, and ${tasks} behind them`);
    await cell.start(2);
    await cell.started(odd.length + tasks);
    await expectAllDone(world, cell);
    world.expectEqual("executed", cell.record.effects.size, odd.length + tasks);
  },
});

const LARGE_BYTES = 100_000;
const PRODUCE_AT_ONCE = 100;

defineCase({
  name: "large-records",
  title: "large records wait, and one node has few handlers",
  full: { tasks: 15_000, recordBytesMax: 0, residentMbMax: 600 },
  // The node's memory varies with the garbage collector. So the limit is generous, but smaller than the topic's 600 MB.
  small: { tasks: 6_000, recordBytesMax: 16 * 2 ** 20, residentMbMax: 500 },
  async run(world, { tasks, recordBytesMax, residentMbMax }) {
    const bound = recordBytesMax === 0 ? {} : { recordBytesMax };
    const cell = await world.cell({ options: { concurrency: 10, singleNode: true, ...bound } });
    const work = { ms: 20, padding: "x".repeat(LARGE_BYTES) };
    for (let left = tasks; left > 0; left -= PRODUCE_AT_ONCE) {
      await cell.load(Math.min(PRODUCE_AT_ONCE, left), () => work);
    }
    world.did(`${tasks} records of ${LARGE_BYTES} bytes wait; one node with --concurrency 10`);
    const [node] = await cell.start(1);
    const mostMb = watchResident(node!);
    await expectAllDone(world, cell, { limitMs: 600_000 });
    world.expectAtMost("MB of resident memory at most", mostMb(), residentMbMax);
  },
});

/** A small record that waits must not keep the large records of the same fetch response in memory. */
defineCase({
  name: "mixed-sizes",
  title: "small records with long tasks among large ones",
  full: { slow: 150, largeFor1: 50, residentMbMax: 450 },
  small: { slow: 50, largeFor1: 20, residentMbMax: 350 },
  async run(world, { slow, largeFor1, residentMbMax }) {
    const options = { concurrency: slow + 10, singleNode: true, recordBytesMax: 32 * 2 ** 20 };
    const cell = await world.cell({ partitions: 1, options });
    const padding = "x".repeat(LARGE_BYTES);
    const group = 1 + largeFor1;
    for (let made = 0; made < slow; made++) {
      await cell.load(group, (index) => (index % group === 0 ? { ms: 2_000 } : { padding }));
    }
    world.did(`${slow} small records with tasks of 2 s, each among ${largeFor1} of 100 kB; one node`);
    const [node] = await cell.start(1);
    const mostMb = watchResident(node!);
    await expectAllDone(world, cell, { limitMs: 300_000 });
    world.expectAtMost("MB of resident memory at most", mostMb(), residentMbMax);
  },
});

function watchResident(node: TestNode): () => number {
  let mostMb = 0;
  const watching = setInterval(() => {
    if (!node.alive()) return;
    const [, kilobytes = "0"] = /VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${node.pid}/status`, "utf8")) ?? [];
    mostMb = Math.max(mostMb, Number(kilobytes) / 1_024);
  }, 200).unref();
  return () => {
    clearInterval(watching);
    return mostMb;
  };
}
