/** An embedded cell with a long journal, whose nodes read it through hooks of the test. */
import type { NodeConfig } from "../../../src/config/option-table.ts";
import { openCoordinator } from "../../../src/node/lifecycle/backends.ts";
import { runtimeOptions } from "../../../src/node/lifecycle/node.ts";
import type { RuntimeOptions } from "../../../src/node/lifecycle/options.ts";
import { type RunningNode, startRuntime } from "../../../src/node/lifecycle/running-node.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { DirectTopic } from "../../../src/backends/task-log/task-log.ts";
import { EmbeddedCell, tasksOf } from "../embedded-cell.ts";
import { waitUntil } from "../servers/processes.ts";
import { ageJournal, type StoppedCell } from "./aged-cell.ts";
import { executedTask, type Past } from "./past.ts";

export const TOPIC = "orders";
export const JOURNAL = "vouch.journal";
export const PATIENCE_MS = 120_000;
export const EMPTY_PAST = { topics: [TOPIC], executed: 0, reminders: 0, openLetters: 0, closedLetters: 0 };

/** What happens to the journal while one node reads it. The embedded log has no retention, so `logStart` hides records. */
export class Reads {
  logStart = 0;
  bytes = 0;
  /** How many records the core got one by one. */
  records = 0;
  /** Is awaited before each read by which the node follows the journal. */
  before: (position: number) => unknown = () => undefined;
  /** The same for the other reads, such as those of a search. */
  beforeLookUp: () => unknown = () => undefined;

  through(topic: DirectTopic): DirectTopic {
    return {
      append: (values) => topic.append(values),
      close: () => topic.close(),
      ends: async () => ({ ...(await topic.ends()), logStart: this.logStart }),
      read: async (position, waitMs, ...more) => {
        await (waitMs > 0 ? this.before(position) : this.beforeLookUp());
        const part = { ...(await topic.read(position, waitMs, ...more)), logStart: this.logStart };
        if (position < this.logStart) return { ...part, records: [], next: position };
        for (const { value } of part.records) this.bytes += value!.length;
        return part;
      },
    };
  }
}

/** One topic, whose journal has so many `records` of old tasks. */
export class OldCell implements AsyncDisposable {
  readonly past: Past;
  readonly embedded: EmbeddedCell;
  readonly #ran: unknown[] = [];
  readonly #tasks = tasksOf({ topic: TOPIC, execute: ({ payload }) => void this.#ran.push(payload) });

  private constructor(cell: EmbeddedCell, executed: number) {
    this.embedded = cell;
    this.past = { ...EMPTY_PAST, executed, untilMs: Date.now() };
  }

  static async open(records: number, more?: (stopped: StoppedCell) => Promise<void>): Promise<OldCell> {
    const cell = await EmbeddedCell.open();
    const old = new OldCell(cell, 2 * records);
    await cell.produce(TOPIC, []);
    const first = await cell.start(old.#tasks);
    await waitUntil("the first round", () => first.status()!.openLetters?.[TOPIC] !== undefined, PATIENCE_MS);
    await first.stop();
    const log = openEmbeddedTaskLog({ directory: cell.path });
    const coordinator = openCoordinator(cell.config(), console.error);
    const stopped = { log, coordinator, journalTopic: JOURNAL, remember: cell.config().remember };
    await ageJournal(stopped, old.past);
    await more?.(stopped);
    await Promise.all([log.close(), coordinator.close()]);
    return old;
  }

  start(reads: Reads, config: Partial<NodeConfig> = {}): Promise<RunningNode> {
    const options = runtimeOptions(this.embedded.config(config), this.#tasks, { logger: this.embedded.logger });
    const open = options.taskLog.journal.bind(options.taskLog);
    options.taskLog.journal = (name, ...more) => (name === JOURNAL ? reads.through(open(name)) : open(name, ...more));
    const core: RuntimeOptions["core"] = (...parameters) => {
      const real = options.core(...parameters);
      const step = real.step.bind(real);
      real.step = (event, ...more) => {
        if (event.type === "journal-read") reads.records += event.entries.length;
        return step(event, ...more);
      };
      return real;
    };
    return startRuntime({ ...options, core });
  }

  /** Sends the old tasks of these journal records again, and then a new one. Returns the ids of those that ran. */
  async sendAgain(nodes: readonly RunningNode[], records: readonly number[], newId: string): Promise<unknown[]> {
    const ids = [...records.map((record) => executedTask(this.past, 2 * record).id), newId];
    const tasks = ids.map((id) => ({ value: JSON.stringify(id), headers: { "task-id": id } }));
    await this.embedded.produce(TOPIC, tasks);
    const dropped = (): number => nodes.reduce((sum, node) => sum + node.status()!.core.counters.dropped, 0);
    await waitUntil("the end of each task", () => this.#ran.length + dropped() >= ids.length, PATIENCE_MS);
    return this.#ran.splice(0);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.embedded[Symbol.asyncDispose]();
  }
}
