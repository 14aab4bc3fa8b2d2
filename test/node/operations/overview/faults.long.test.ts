/** What the dashboard sees while the processes of a cell on Kafka and ZooKeeper freeze, die and stop. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { untilReady, VouchProcesses } from "../../../../bench/harness/vouch-process.ts";
import { freeListeners } from "../../../../src/cli/demo/cell.ts";
import { startKafka } from "../../../support/servers/kafka.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import { startZooKeeper } from "../../../support/servers/zookeeper.ts";
import { Events } from "./events.ts";

const TASKS = join(import.meta.dir, "../../../../bench/harness/steady-tasks.ts");

test("the stream goes on, and stays correct, through a frozen node, a kill, a stop and the loss of ZooKeeper", async () => {
  await using stack = new AsyncDisposableStack();
  const kafka = stack.use(await startKafka());
  const zookeeper = stack.use(await startZooKeeper({ tickMs: 2_000 }));
  const folder = await temporaryFolder("vouch-overview");
  stack.defer(() => folder.remove());
  const vouch = new VouchProcesses(folder.path);
  const servers = ["--kafka-group-id", "vouch", "--kafka-brokers", kafka.brokers, "--zookeeper", zookeeper.address];
  await vouch.run(["produce", "bench", "--count", "100000", "--partitions", "8", "--kafka-brokers", kafka.brokers]);
  const nodes = ["n1", "n2", "n3", "n4"].map((nodeId) => {
    const { flags, url } = freeListeners();
    const options = ["--start-at", "earliest", "--node-id", nodeId];
    const { process } = vouch.start(["run", TASKS, ...options, ...flags, ...servers]);
    stack.defer(async () => {
      process.kill("SIGKILL");
      await process.exited;
    });
    return { url, process };
  });
  await untilReady(nodes[0]!.url);
  const events = stack.use(new Events(nodes[0]!.url));
  const says = (text: RegExp) => events.until(({ problems }) => problems.some((each) => text.test(each.text)), 90_000);
  await events.until(({ sentence, topics }) => sentence.startsWith("All well: 4") && topics[0]!.doneInMs! > 0, 120_000);

  nodes[3]!.process.kill("SIGTERM");
  await events.until((seen) => seen.nodes.length === 3 && seen.sentence.startsWith("All well: 3"), 120_000);
  expect(events.all.filter(({ problems }) => problems.some(({ text }) => text.includes("clean stop")))).toEqual([]);

  nodes[2]!.process.kill("SIGSTOP");
  await says(/^n3 does not answer$/);
  const frozenFrom = events.all.length;
  await says(/^n3 left without a clean stop, [2-9]\d s ago/);
  expect(events.all.slice(frozenFrom).map(({ sentence }) => sentence)).not.toContain("The leader's answers are slow");
  nodes[2]!.process.kill("SIGKILL");
  await events.until(
    ({ problems, topics }) => topics[0]!.running > 0 && problems.every(({ text }) => !/owner/.test(text)),
  );

  await zookeeper[Symbol.asyncDispose]();
  const cutOff = await says(/^n1 cannot reach the coordinator$/);
  expect(cutOff.nodes.map(({ nodeId, role }) => [nodeId, role !== ""])).toEqual([
    ["n1", true],
    ["n2", true],
    ["n3", false],
  ]);

  // Four nodes with ten handlers of 100 ms each end at most 24,000 tasks per minute.
  const rates = events.all.flatMap(({ topics }) =>
    topics.flatMap(({ perMinute, curve }) => [perMinute, ...curve.ended]),
  );
  expect(rates.filter((rate) => !(rate >= 0 && rate <= 30_000))).toEqual([]);
}, 600_000);
