/** The shared suites of the backends, in Node.js. They mostly wait, so they run side by side. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { sharedServers } from "../../support/cluster-servers.ts";
import { bundleForNodejs } from "../../support/nodejs/bundle.ts";
import { startProcess, temporaryFolder, type TemporaryFolder } from "../../support/servers/processes.ts";
import { startZooKeeper } from "../../support/servers/zookeeper.ts";
import type { SuiteOrder } from "./suites.ts";

const LONG = String.raw`\[long\]`;

let bundles: TemporaryFolder;

beforeAll(async () => {
  bundles = await temporaryFolder("vouch-suites");
  const programs = ["suites.ts", "coordinator-child.ts", "task-log-child.ts"];
  await bundleForNodejs(bundles.path, ...programs.map((name) => join(import.meta.dir, name)));
});
afterAll(() => bundles.remove());

async function expectPasses(suite: SuiteOrder["suite"], filter: string, testsMin: number): Promise<void> {
  await using folder = await temporaryFolder("vouch-suite");
  // The suite freezes its ZooKeeper, so it cannot use the shared one.
  await using own = suite.startsWith("ZooKeeper") ? await startZooKeeper({ tickMs: 100 }) : null;
  const brokers = [(await sharedServers()).kafka.brokers];
  const order = { suite, directory: folder.path, brokers, zookeeper: { address: own?.address, pid: own?.pid } };
  const flags = ["--test-reporter=tap", "--test-force-exit", filter];
  const program = ["node", ...flags, join(bundles.path, "suites.mjs"), JSON.stringify(order)];
  await using run = startProcess(suite, program);
  expect(await run.exited, run.output()).toBe(0);
  expect(Number(/^# pass (\d+)$/m.exec(run.output())?.[1])).toBeGreaterThanOrEqual(testsMin);
}

test.concurrent.each([
  ["the embedded task log", " [long]", 40],
  ["Kafka's task log", "", 40],
  ["the embedded coordinator", " [long]", 25],
  ["ZooKeeper's coordinator", "", 25],
  ["Kafka's coordinator", " [long]", 20],
] as const)("in Node.js, %s passes the shared suite%s", (suite, _, testsMin) =>
  expectPasses(suite, `--test-skip-pattern=${LONG}`, testsMin),
);

test("in Node.js, Kafka's coordinator passes the failures of the shared suite [long]", () =>
  expectPasses("Kafka's coordinator", `--test-name-pattern=${LONG}`, 5));
