/** The shared suites as a program for Node.js. `nodejs.servers.test.ts` runs one in each process. */
import { coordinatorConformance } from "./coordinator.ts";
import { embeddedService, kafkaService, zooKeeperService } from "./coordinator-services.ts";
import { taskLogConformance } from "./task-log.ts";
import { serviceFromSpec } from "./task-log-spec.ts";

/** The caller starts and stops the servers, and deletes the folder. */
export interface SuiteOrder {
  readonly suite: keyof typeof SUITES;
  readonly directory: string;
  readonly brokers: readonly string[];
  readonly zookeeper: { readonly address: string; readonly pid: number };
}

const { suite, directory, brokers, zookeeper } = JSON.parse(process.argv[2]!) as SuiteOrder;
const keep = (): Promise<void> => Promise.resolve();
const kill = async (signal: NodeJS.Signals): Promise<void> => void process.kill(zookeeper.pid, signal);

const SUITES = {
  "the embedded task log": () =>
    taskLogConformance(suite, async () => serviceFromSpec({ kind: "embedded", directory }, keep), {
      hasServers: false,
    }),
  "Kafka's task log": () => taskLogConformance(suite, async () => serviceFromSpec({ kind: "kafka", brokers }, keep)),
  "the embedded coordinator": () =>
    coordinatorConformance(suite, async () => embeddedService({ path: directory, remove: keep })),
  "ZooKeeper's coordinator": () =>
    coordinatorConformance(suite, async () => zooKeeperService({ address: zookeeper.address, kill, stop: keep })),
  "Kafka's coordinator": () =>
    coordinatorConformance(suite, async () => kafkaService({ brokers }, keep), "failures [long]"),
};

SUITES[suite]();
