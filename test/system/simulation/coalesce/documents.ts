/** An application in virtual time that edits documents, and a topic with `coalesce` that copies them to an index. */
import type { Task, TaskContext } from "../../../../src/tasks/definition/define.ts";
import { createClient } from "../../../../src/sdk/client/client.ts";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { type CellPlan, inDefaultCell } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";

export class Documents {
  cell!: Simulation;
  /** The application's own state: how often each document was edited. */
  readonly versions = new Map<string, number>();
  readonly indexed = new Map<string, number>();
  /** The calls of the first topic's handler. */
  readonly runs: { readonly task: Task<unknown>; readonly atMs: number }[] = [];
  handler: (task: Task<unknown>, context: TaskContext) => unknown = (task) => this.index(task);

  get client() {
    return createClient({ node: nodeUrls(this.cell) });
  }

  get payloads(): unknown[] {
    return this.runs.map(({ task }) => task.payload);
  }

  /** The lines of the nodes' logs that contain this text. */
  findLogLines(text: string): string[] {
    const lines = this.cell.history.events.flatMap((event) => (event.type === "note" ? event.message : []));
    return lines.filter((line) => line.includes(text));
  }

  /** Reads the document first, and takes a second to store it. */
  async index({ key }: Task<unknown>): Promise<void> {
    const version = this.versions.get(String(key)) ?? 0;
    await Bun.sleep(1_000);
    this.indexed.set(String(key), version);
  }

  /** Returns the id of the task. */
  async edit(name = "doc", options: object = {}): Promise<string> {
    this.versions.set(name, (this.versions.get(name) ?? 0) + 1);
    return (await this.client.send(FIRST_TOPIC, name, { key: name, ...options })).id;
  }

  /**
   * No task starts before the node has fetched them all, because Kafka takes no commit meanwhile. Otherwise the first
   * can come in a fetch of its own, and the others then need a second run.
   */
  async sendAtOnce(tasks: readonly { readonly payload: unknown }[]): Promise<string[]> {
    const { coordinator } = this.cell.kafka.brokers;
    coordinator.isAway = true;
    const sent = await this.client.sendMany(FIRST_TOPIC, tasks);
    await Bun.sleep(100);
    coordinator.isAway = false;
    return sent.map(({ id }) => id);
  }

  async editOften(times: number, everyMs: number, name = "doc"): Promise<string[]> {
    const ids: string[] = [];
    for (let i = 0; i < times; i++, await Bun.sleep(everyMs)) ids.push(await this.edit(name));
    return ids;
  }

  async get<T>(path: string): Promise<T> {
    return (await fetch(nodeUrls(this.cell)[0] + path, {})).json() as T;
  }
}

export interface Plan {
  readonly definition?: (documents: Documents) => object;
  /** Changes the definition of the second topic. */
  readonly second?: (documents: Documents) => object;
  readonly config?: Partial<NodeConfig>;
  readonly nodes?: number;
  readonly world?: CellPlan["world"];
}

export function withDocuments(
  { definition, second, config = {}, nodes, world }: Plan,
  play: (documents: Documents) => Promise<void>,
): void {
  const documents = new Documents();
  const execute = (task: Task<unknown>, context: TaskContext): unknown => {
    documents.runs.push({ task, atMs: Date.now() });
    return documents.handler(task, context);
  };
  const definitions = [
    { topic: FIRST_TOPIC, coalesce: true, onUnknown: "execute", onError: "retry", execute, ...definition?.(documents) },
    { topic: NEW_TOPIC, onUnknown: "execute", execute() {}, ...second?.(documents) },
  ];
  const prepare = (cell: Simulation): void => {
    documents.cell = cell;
    for (const name of cell.names) cell.configure(name, config);
  };
  inDefaultCell({ definitions, nodes, world, hasHttp: true, withNotes: true, prepare }, (cell) =>
    runApplication(cell, () => play(documents)),
  );
}
