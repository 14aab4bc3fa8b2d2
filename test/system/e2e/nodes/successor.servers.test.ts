/** The cell has one node, so no other node can see it die. Its quarantine is longer than the test waits. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { nodeConfig } from "../../../../src/config/node-config.ts";
import { startNode } from "../../../../src/node/lifecycle/node.ts";
import { lockFile } from "../../../../src/util/files/locked-file.ts";
import { resolveTasks } from "../../../../src/tasks/loading/resolve.ts";
import { nodeFlags, TestNode } from "../../../support/cluster-node.ts";
import { sharedServers, TEST_TIMING } from "../../../support/cluster-servers.ts";
import { adminOf, clientOf, createTaskTopics } from "../../../support/foreign-client.ts";
import { LINUX, needs } from "../../../support/needs.ts";
import { freePorts, temporaryFolder, waitUntil } from "../../../support/servers/processes.ts";

const WAIT_MS = 100_000;
const LONG_WAITS = {
  sessionMs: 60_000,
  handlerTimeoutMs: 60_000,
  isolationGraceMs: 120_000,
  quarantineMarginMs: 5_000,
  isolateAfterMs: 150_000,
  uncleanStartAfterMs: 150_000,
  kafkaSessionMs: 150_000,
  kafkaRebalanceMs: 150_000,
};

/** The first run hangs before its effect. */
const moduleText = (topic: string, ledger: string): string => `
import { appendFileSync, readFileSync } from "node:fs";
const note = (line) => appendFileSync("${ledger}", line + "\\n");
export default {
  topic: "${topic}", startAt: "earliest", onUnknown: "park", effectSettleMs: 100,
  check: (task, { isSample }) => (isSample ? "executed" : (note("check"), "not-executed")),
  async execute() {
    const isFirst = readFileSync("${ledger}", "utf8") === "";
    note(isFirst ? "start" : "effect");
    if (isFirst) await new Promise(() => {});
  },
};`;

/** The options of a single node whose topic has one task. */
async function prepare(dataDir: string) {
  const servers = await sharedServers();
  const name = `successor-${crypto.randomUUID().slice(0, 8)}`;
  await using admin = await adminOf(servers);
  await createTaskTopics(admin, [{ topic: name, numPartitions: 1 }]);
  const producer = clientOf(servers).producer({ createPartitioner: () => () => 0 });
  await producer.connect();
  await producer.send({ topic: name, messages: [{ value: "1" }] });
  await producer.disconnect();
  const where = { kafkaBrokers: [servers.kafka.brokers], zookeeper: servers.zookeeper.address, dataDir };
  return { ...TEST_TIMING, ...where, cell: name, kafkaGroupId: name, nodeId: "n1", singleNode: true };
}

needs(LINUX).describe("a node with --data-dir", () => {
  test("R12: after kill -9 waits neither for its old session nor for the quarantine", async () => {
    await using folder = await temporaryFolder("vouch-successor");
    const options = { ...(await prepare(join(folder.path, "data"))), ...LONG_WAITS };
    const module = join(folder.path, "tasks.ts");
    const ledger = join(folder.path, "ledger");
    writeFileSync(ledger, "");
    writeFileSync(module, moduleText(options.cell, ledger));
    const [peerPort = 0, httpPort = 0] = await freePorts(2);
    const argv = ["node.ts", "run", module, ...nodeFlags(folder.path, "n1", options, [peerPort, httpPort])];
    const node = new TestNode({ name: "n1", argv, environment: {}, peerPort, httpPort });
    await using _ = { [Symbol.asyncDispose]: () => node.stop() };
    const until = (line: string): Promise<void> =>
      waitUntil(line, () => !node.alive() || readFileSync(ledger, "utf8").includes(line), WAIT_MS);

    await until("start");
    await node.restart();
    await until("effect");
    expect(readFileSync(ledger, "utf8"), node.logTail()).toBe("start\ncheck\neffect\n");
    expect(node.log()).toContain("a process of n1 is proven dead: its successor has its lock");
    expect(node.log()).not.toMatch(/still registered|is not used/);
    expect(await node.drain()).toBe(0);
    expect(readFileSync(join(options.dataDir, `${options.cell}-n1.lock`), "utf8")).toBe("");
  });

  test("R12: keeps its lock when it stops in a living process while a handler hangs", async () => {
    await using folder = await temporaryFolder("vouch-successor");
    const options = await prepare(folder.path);
    const started = Promise.withResolvers<void>();
    const hang = Promise.withResolvers<void>();
    const execute = (): Promise<void> => (started.resolve(), hang.promise);
    const exported = {
      topic: options.cell,
      startAt: "earliest",
      onUnknown: "park",
      onError: "retry",
      handlerTimeoutMs: 100,
      abortGraceMs: 100,
      execute,
    };
    const listen = { peerListen: { host: "127.0.0.1", port: 0 }, httpListen: null };
    const config = nodeConfig({ ...options, ...listen, drainTimeoutMs: 1_000, logLevel: "error" });
    const node = await startNode(config, resolveTasks([{ name: "hanging", exported }]));
    await started.promise;
    await node.stop();
    const path = join(folder.path, `${options.cell}-n1.lock`);
    expect(existsSync(path)).toBe(true);
    expect(() => lockFile(path)).toThrow("another process has the lock");
    hang.resolve();
  });
});
