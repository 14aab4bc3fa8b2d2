/** Nodes in this process that count the bytes of all records that they fetch by offset. */
import { sizeOf } from "../../../src/node/operations/lists/node-share.ts";
import type { NodeConfig } from "../../../src/config/node-config.ts";
import { runtimeOptions } from "../../../src/node/lifecycle/node.ts";
import { type RunningNode, startRuntime } from "../../../src/node/lifecycle/running-node.ts";
import type { TaskLog } from "../../../src/backends/task-log/task-log.ts";
import { type EmbeddedCell, LOCAL, type tasksOf } from "../embedded-cell.ts";

export class CountedNodes implements AsyncDisposable {
  readonly running = new Map<string, RunningNode>();
  readonly #cell: EmbeddedCell;
  readonly #tasks: ReturnType<typeof tasksOf>;
  readonly #config: Partial<NodeConfig>;
  readonly #bytes = new Map<string, number>();

  constructor(cell: EmbeddedCell, tasks: ReturnType<typeof tasksOf>, config: Partial<NodeConfig> = {}) {
    this.#cell = cell;
    this.#tasks = tasks;
    this.#config = config;
  }

  urlOf(nodeId: string): string {
    return `http://${this.running.get(nodeId)!.httpAddress}`;
  }

  async start(nodeId: string): Promise<void> {
    const config = this.#cell.config({ nodeId, singleNode: false, httpListen: LOCAL, ...this.#config });
    const options = runtimeOptions(config, this.#tasks, { logger: this.#cell.logger });
    this.running.set(nodeId, await startRuntime({ ...options, taskLog: this.#counted(options.taskLog) }));
  }

  async stop(nodeId: string): Promise<void> {
    await this.running.get(nodeId)!.stop();
    this.running.delete(nodeId);
  }

  /** Returns what all nodes have fetched meanwhile, of the topics whose names end like this. */
  async bytesDuring(event: () => Promise<unknown>, suffix: string = ""): Promise<number> {
    this.#bytes.clear();
    await event();
    return this.#bytes.entries().reduce((sum, [name, bytes]) => sum + (name.endsWith(suffix) ? bytes : 0), 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.running.values().map((node) => node.stop()));
  }

  #counted(log: TaskLog): TaskLog {
    const journal: TaskLog["journal"] = (name, pool) => {
      const topic = log.journal(name, pool);
      const read = topic.read.bind(topic);
      topic.read = async (...asked) => {
        const part = await read(...asked);
        const bytes = part.records.reduce((sum, record) => sum + sizeOf(record), 0);
        this.#bytes.set(name, (this.#bytes.get(name) ?? 0) + bytes);
        return part;
      };
      return topic;
    };
    return Object.assign(Object.create(log) as TaskLog, {
      journal,
      consumer: log.consumer.bind(log),
      producer: log.producer.bind(log),
      admin: log.admin.bind(log),
      close: log.close.bind(log),
    });
  }
}
