import { isLater, partitionOf } from "../../src/core/protocol/identity.ts";
import type { CoreStatus } from "../../src/inspect/core-status.ts";
import {
  type GroupOffset,
  headerListOf,
  type OutgoingRecord,
  type TaskAdmin,
  type TaskLog,
  type TaskProducer,
} from "../../src/task-log/task-log.ts";
import type { TestNode } from "./cluster-node.ts";
import { ClusterRecord } from "./cluster-record.ts";
import { type FoundRecord, readTopicOf } from "./read-topic.ts";
import type { TemporaryFolder } from "./servers/processes.ts";

const WAIT_MS = 50_000;
const SETTLE_MS = 60_000;
const POLL_MS = 25;
const BATCH = 2_000;
const EFFECTS_SHOWN = 60;

/** Without `id` the task is named by its topic, partition and offset. */
export interface NewRecord<Work> extends Pick<OutgoingRecord, "key" | "headers" | "timestampMs"> {
  readonly partition: number;
  readonly id?: string;
  readonly work?: Work;
  readonly value?: Uint8Array | string | null;
}

export interface LiveCellOptions {
  readonly folder: TemporaryFolder;
  readonly log: TaskLog;
  readonly topic: string;
  readonly group: string;
  readonly partitions: number;
  /** If true, a supervisor restarts nodes that end. If false, the test fails when a node ends unexpectedly. */
  readonly supervised: boolean;
}

export abstract class LiveCell<Work> extends ClusterRecord implements AsyncDisposable {
  readonly topic: string;
  readonly group: string;
  readonly partitions: number;
  readonly nodes: TestNode[] = [];
  protected readonly folder: string;
  readonly #log: TaskLog;
  protected readonly admin: TaskAdmin;
  readonly #producer: TaskProducer;
  readonly #options: LiveCellOptions;

  constructor(options: LiveCellOptions) {
    super(options.folder.path);
    this.topic = options.topic;
    this.group = options.group;
    this.partitions = options.partitions;
    this.folder = options.folder.path;
    this.#log = options.log;
    this.admin = options.log.admin();
    this.#producer = options.log.producer();
    this.#options = options;
  }

  alive(): TestNode[] {
    return this.nodes.filter((node) => node.alive());
  }

  node(name: string): TestNode {
    const found = this.nodes.find((node) => node.name === name);
    if (found === undefined) throw new Error(`no node ${name}`);
    return found;
  }

  async statuses(): Promise<Map<string, CoreStatus>> {
    const nodes = this.alive();
    const answers = await Promise.all(nodes.map((node) => node.status()));
    return new Map(nodes.flatMap((node, index) => (answers[index] ? [[node.name, answers[index].core]] : [])));
  }

  async leader(): Promise<TestNode> {
    let name = "";
    await this.waitFor("an active leader", async () => {
      for (const [each, status] of await this.statuses()) if (status.leaderStatus?.active === true) name = each;
      return name !== "";
    });
    return this.node(name);
  }

  async owner(partition: number): Promise<TestNode> {
    let names: string[] = [];
    await this.waitFor(`one owner of partition ${partition}`, async () => {
      const owns = (status: CoreStatus): boolean => status.partitions.some(({ pid }) => partitionOf(pid) === partition);
      names = [...(await this.statuses())].flatMap(([name, status]) => (owns(status) ? [name] : []));
      return names.length === 1;
    });
    return this.node(names[0]!);
  }

  async ready(
    nodes: readonly TestNode[] = this.#options.supervised ? this.nodes : this.alive(),
    timeoutMs: number = WAIT_MS,
  ): Promise<void> {
    const share = Math.floor(this.partitions / nodes.length);
    const isReady = async (): Promise<boolean> => {
      const statuses = await this.statuses();
      const all = [...statuses.values()].flatMap(({ partitions }) => partitions.map(({ pid }) => pid));
      const owned = new Set(all.filter((pid) => !isLater(pid)));
      const works = ({ name }: TestNode): boolean => {
        const status = statuses.get(name);
        return status?.member === true && status.partitions.filter(({ pid }) => !isLater(pid)).length >= share;
      };
      return owned.size === this.partitions && nodes.every(works);
    };
    const names = nodes.map(({ name }) => name).join(", ");
    await this.waitFor(`${names} in the in-sync set, with their partitions`, isReady, timeoutMs);
  }

  async produce(records: readonly NewRecord<Work>[]): Promise<string[]> {
    await this.#producer.send(
      this.topic,
      records.map(({ id, work, value, key, headers, ...record }) => ({
        ...record,
        key: key ?? null,
        value: value === undefined ? JSON.stringify(work ?? {}) : value,
        headers: [...headerListOf(headers), ...(id === undefined ? [] : [["task-id", id] as const])],
      })),
    );
    const ids = records.map(({ id }) => id ?? "");
    this.produced.push(...ids.filter((id) => id !== ""));
    return ids;
  }

  async produceMany(name: string, count: number, work?: Work): Promise<string[]> {
    const ids = Array.from({ length: count }, (_, index) => `${name}-${index}`);
    const records = ids.map((id, index) => ({ partition: index % this.partitions, id, ...(work && { work }) }));
    for (let from = 0; from < count; from += BATCH) await this.produce(records.slice(from, from + BATCH));
    return ids;
  }

  offsets(): Promise<readonly GroupOffset[]> {
    return this.admin.groupOffsets(this.group, this.topic);
  }

  setAside(kind: "dead" | "parked"): Promise<FoundRecord[]> {
    return readTopicOf(this.#log, `${this.topic}.${kind}`);
  }

  async settled(timeoutMs: number = SETTLE_MS): Promise<void> {
    const isSettled = async (): Promise<boolean> => {
      const statuses = [...(await this.statuses()).values()];
      if (statuses.length < (this.#options.supervised ? this.nodes.length : 1)) return false;
      if (statuses.some(({ inFlight, doubtful }) => inFlight > 0 || doubtful > 0)) return false;
      return (await this.offsets()).every(({ committed, logEnd }) => (committed ?? 0) >= logEnd);
    };
    await this.waitFor("every record committed, nothing in flight, no doubts", isSettled, timeoutMs);
  }

  async waitFor(what: string, condition: () => boolean | Promise<boolean>, timeoutMs: number = WAIT_MS): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    while (!(await condition())) {
      const ended = this.#options.supervised ? undefined : this.nodes.find((node) => node.endedByItself);
      if (ended !== undefined) throw new Error(`${ended.name} ended by itself while waiting for: ${what}`);
      if (performance.now() > deadline) {
        throw new Error(`${what}: not within ${timeoutMs} ms\n${await this.#describe()}`);
      }
      await Bun.sleep(POLL_MS);
    }
  }

  async #describe(): Promise<string> {
    const lines = [...(await this.statuses())].map(([name, core]) => {
      const { role, epoch, member, inFlight, doubtful, running, waitingFor, doubtsSettled, counters } = core;
      const partitions = core.partitions.map((each) => `${partitionOf(each.pid)}@${each.position}/${each.logEnd}`);
      const facts = { role, epoch, member, inFlight, doubtful, running, waitingFor };
      return `${name}: ${JSON.stringify(facts)} ${partitions.join(" ")}\n  ${JSON.stringify(doubtsSettled)} ${JSON.stringify(counters)}`;
    });
    const offsets = (await this.offsets()).map((each) => `${each.partition}:${each.committed}/${each.logEnd}`);
    return [...lines, `group: ${offsets.join(" ")}`].join("\n");
  }

  output(): string {
    return this.nodes.map((node) => node.log()).join("\n");
  }

  printLogs(): void {
    const effects = this.effects().slice(-EFFECTS_SHOWN);
    const lines = effects.map(({ kind, taskId, node, token }) => `${kind} ${taskId} ${node} ${token}`);
    const logs = this.nodes.map((node) => node.logTail());
    process.stderr.write(`\n${[...logs, "--- record of effects", ...lines].join("\n")}\n`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
    await Promise.all(this.nodes.map(async ({ spec }) => spec.proxy?.[Symbol.asyncDispose]()));
    await this.#log.close();
    this.closeRecord();
    await this.#options.folder.remove();
  }
}
