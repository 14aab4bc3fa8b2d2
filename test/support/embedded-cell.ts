/** A cell whose nodes run in this process, on the embedded log and coordinator in a temporary folder. */
import { nodeConfig } from "../../src/config/node-config.ts";
import type { NodeConfig } from "../../src/config/option-table.ts";
import { openEmbeddedTaskLog } from "../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { TaskDefinition } from "../../src/tasks/definition/define.ts";
import { resolveTasks } from "../../src/tasks/loading/resolve.ts";
import { createLogger } from "../../src/util/log.ts";
import { type RunningNode, runtimeOptions, startWithApps } from "../../src/node/lifecycle/node.ts";
import type { GroupOffset, OutgoingRecord } from "../../src/backends/task-log/task-log.ts";
import { QUICK_RETRY } from "./retry.ts";
import { temporaryFolder, type TemporaryFolder, waitUntil } from "./servers/processes.ts";

export const LOCAL = { host: "127.0.0.1", port: 0 };

/** What a test gets unless it says otherwise. To get a default of the product, it sets the key to `undefined`. */
const DEFINITION = {
  topic: "orders",
  onUnknown: "park",
  onError: "retry",
  retry: QUICK_RETRY,
  effectSettleMs: 2_000,
  execute() {},
} as const;

export function tasksOf(first: Partial<TaskDefinition> = {}, ...more: readonly Partial<TaskDefinition>[]) {
  const exported = [first, ...more].map((each) => ({ ...DEFINITION, ...each }));
  return resolveTasks([{ name: "test", exported }]);
}

/** With `isDev`, a caller who is not local may read, but sees no payloads. */
type Mode = { readonly isDev?: true };

export class EmbeddedCell implements AsyncDisposable {
  readonly logged: Record<string, string>[] = [];
  readonly logger = createLogger({
    level: "info",
    plain: false,
    write: (line) => this.logged.push(JSON.parse(line)),
    now: Date.now,
  });
  readonly #folder: TemporaryFolder;
  readonly #nodes: RunningNode[] = [];
  readonly #mode: Mode;

  private constructor(folder: TemporaryFolder, mode: Mode) {
    this.#folder = folder;
    this.#mode = mode;
  }

  static async open(mode: Mode = {}): Promise<EmbeddedCell> {
    return new EmbeddedCell(await temporaryFolder("vouch-cell"), mode);
  }

  get path(): string {
    return this.#folder.path;
  }

  config(more: Partial<NodeConfig> = {}): NodeConfig {
    const own = { nodeId: "a", dataDir: this.path, singleNode: true, peerListen: LOCAL, httpListen: null };
    return nodeConfig({ ...own, electionBackoffMs: 50, drainTimeoutMs: 2_000, ...more });
  }

  async start(tasks: ReturnType<typeof tasksOf>, more: Partial<NodeConfig> = {}): Promise<RunningNode> {
    const config = this.config(more);
    const options = runtimeOptions(config, tasks, { logger: this.logger });
    const node = await startWithApps({ ...options, ...this.#mode });
    this.#nodes.push(node);
    return node;
  }

  /**
   * Starts several nodes, and waits until they share the partitions, so that no rebalance follows. Send tasks only
   * afterwards, if the test counts attempts or checks: a rebalance can repeat an attempt that has failed. The topics
   * must exist.
   */
  async startTogether(
    tasks: ReturnType<typeof tasksOf>,
    nodeIds: readonly string[],
    more: Partial<NodeConfig> = {},
  ): Promise<RunningNode[]> {
    const nodes = await Promise.all(nodeIds.map((nodeId) => this.start(tasks, { singleNode: false, ...more, nodeId })));
    const isOneGroup = (): boolean => {
      const generations = nodes.map((node) => node.status()!.core.partitions[0]?.generation);
      return generations[0] !== undefined && new Set(generations).size === 1;
    };
    await waitUntil("partitions on all nodes, in one generation", isOneGroup, 90_000);
    return nodes;
  }

  async produce(topic: string, records: readonly OutgoingRecord[], partitions = 1): Promise<void> {
    const log = openEmbeddedTaskLog({ directory: this.path });
    await log.admin().createTopic(topic, partitions);
    await log.producer().send(topic, records);
    await log.close();
  }

  async offsets(topic: string): Promise<readonly GroupOffset[]> {
    const log = openEmbeddedTaskLog({ directory: this.path });
    const offsets = await log.admin().groupOffsets("vouch", topic);
    await log.close();
    return offsets;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.stop()));
    await this.#folder.remove();
  }
}
