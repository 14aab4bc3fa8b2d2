/**
 * A cell of three with many waiting tasks. Sending them a few at a time would take hours, so their records are written
 * straight to `<topic>.later`. "The owner" is the node that owns partition 0 of that topic.
 */
import { join } from "node:path";
import { type Client, createClient } from "../../src/sdk/client/index.ts";
import { NAME_HEADER } from "../../src/node/delay/snapshot-format.ts";
import { SNAPSHOT_LIMITS } from "../../src/node/delay/snapshot-writer.ts";
import { PartitionReader } from "../../src/backends/task-log/partition-reader.ts";
import type { GroupOffset, OutgoingRecord, TaskProducer } from "../../src/backends/task-log/task-log.ts";
import { waitUntil } from "../../test/support/servers/processes.ts";
import { waitingRecord } from "../../test/support/waiting-records.ts";
import { PROCESSES } from "../compare/works.ts";
import { type CellShape, SLOTS, startCell } from "../harness/cell.ts";
import type { Crew } from "../harness/crew.ts";
import { sum } from "../harness/report.ts";
import type { Stage } from "../harness/stage.ts";
import { BENCH_PARTITIONS } from "../harness/topic.ts";
import { cpuMs, megabytesOf, statusOf, untilReady } from "../harness/vouch-process.ts";
import {
  type DelayedTask,
  HOUR_MS,
  type Lateness,
  latenessOf,
  PATIENCE_MS,
  releaseTime,
  type Reminders,
  sentTogether,
  writeBatches,
} from "./reminders.ts";

const BATCH_RECORDS = 200;
const BATCH_BYTES_MAX = 800_000;
const POLL_MS = 500;
const COUNTED_CANCELS = 30;
/** By then the nodes have done all that follows a cancel. */
const SETTLE_MS = 4_000;
/** If partition 0 has not grown for so long, the owner has published its snapshot. */
const QUIET_MS = 2_500;
/** See `lengthenTail`. The rest is left for the records that a measurement writes. */
const TAIL_SHARE = 0.9;

interface Node {
  /** Among the processes of the crew. */
  readonly index: number;
  readonly url: string;
}

export class WaitingCell implements AsyncDisposable {
  readonly #stage: Stage;
  readonly #crew: Crew;
  readonly #reminders: Reminders;
  readonly #producer: TaskProducer;
  /** Of the cell, its group and its topic. */
  readonly #name: string;
  #nodes: readonly Node[];
  #waiting = 0;
  #nextNumber: number;
  /** The number of a waiting task that is not cancelled yet. */
  #nextToCancel: number;
  #peakMegabytes = 0;

  private constructor(stage: Stage, crew: Crew, reminders: Reminders, urls: readonly string[]) {
    this.#stage = stage;
    this.#crew = crew;
    this.#reminders = reminders;
    this.#producer = stage.log.producer();
    this.#name = crew.job.name;
    this.#nodes = urls.map((url, index) => ({ url, index }));
    this.#nextNumber = this.#nextToCancel = reminders.count;
  }

  static async start(
    stage: Stage,
    name: string,
    reminders: Reminders,
    shape: Pick<CellShape, "root" | "coordinator">,
  ): Promise<WaitingCell> {
    await using stack = new AsyncDisposableStack();
    await stage.admin.createTopic(name, BENCH_PARTITIONS);
    const listeners = await Promise.all(Array.from({ length: PROCESSES }, () => stage.network.nodeListeners()));
    const job = { name, topic: name, tasks: reminders.count, slots: SLOTS, handlerMs: 0, isPaced: true, isTimed: true };
    const module = join(import.meta.dir, "tasks.ts");
    const team = stack.use(startCell(stage, job, { ...shape, nodes: PROCESSES, listeners, module }));
    await team.begin();
    const urls = listeners.map(({ url }) => url);
    for (const url of urls) await untilReady(url);
    stack.move();
    return new WaitingCell(stage, team.crew, reminders, urls);
  }

  /** The most resident memory that any node has had. */
  peakMegabytes(): number {
    return Math.max(this.#peakMegabytes, this.livePeakMegabytes());
  }

  /** The same of the processes that run now. */
  livePeakMegabytes(): number {
    return Math.max(...this.#nodes.map(({ index }) => megabytesOf(this.#crew.pids[index]!, "VmHWM")));
  }

  get crew(): Crew {
    return this.#crew;
  }

  get urls(): string[] {
    return this.#nodes.map(({ url }) => url);
  }

  get waiting(): number {
    return this.#waiting;
  }

  /** The sum of `vouch_later_whole_reads_total` over the living nodes; null for a release without it. */
  async wholeReads(): Promise<number | null> {
    const texts = await Promise.all(this.urls.map(async (url) => (await fetch(`${url}/metrics`)).text()));
    const series = [...texts.join("").matchAll(/^vouch_later_whole_reads_total\S* (\d+)$/gm)];
    return series.length === 0 ? null : sum(series.map(([, count]) => Number(count)));
  }

  /** Call this first, if at all. With `killsOwner`, the owner is killed when half of the reminders have moved. */
  async remind({ killsOwner = false } = {}): Promise<Lateness> {
    const { count, among, leadMs } = this.#reminders;
    await this.#act({ action: "pause", why: "no reminder may start before all are stored" });
    const dueAtMs = Date.now() + leadMs;
    await this.#write(count, (n) => sentTogether(this.#reminders, { n, dueAtMs }));
    this.#waiting += count * among;
    this.#nextNumber += count * among;
    await this.#ownerWith((waiting) => waiting === this.#waiting + count);
    const fromMs = releaseTime(dueAtMs);
    await this.#act({ action: "resume" });
    if (killsOwner) this.#kill(await this.#ownerWith((waiting) => waiting <= this.#waiting + count / 2));
    await waitUntil("the last reminder", () => this.#crew.handled >= count, PATIENCE_MS);
    await this.#ownerWith((waiting) => waiting === this.#waiting);
    // A second run of a reminder could still come.
    await waitUntil("the last commit", () => this.#isCommitted(), PATIENCE_MS, POLL_MS);
    return latenessOf(this.#crew, fromMs);
  }

  /** Adds tasks for tomorrow, until so many wait. They take turns among so many `keys`. */
  async fillTo(tasks: number, keys = 0): Promise<void> {
    const tomorrowMs = Date.now() + 24 * HOUR_MS;
    const batches = this.#nextBatches(Math.max(0, tasks - this.#waiting));
    await this.#write(batches.length, (index) =>
      batches[index]!().map((n) => ({ n, dueAtMs: tomorrowMs + n, ...(keys > 0 && { key: `key-${n % keys}` }) })),
    );
    await this.#ownerWith((waiting) => waiting === this.#waiting);
  }

  /**
   * A bulk cancel covers the tasks whose origin lies below the end of its partition, and those of `fillTo` claim offsets
   * in partition 0. This gives that partition so many records, which belong to no task of this cell.
   */
  async fillOrigins(): Promise<void> {
    const headers = { "vouch-origin": `${this.#name}:0:0`, "vouch-group": "another", "vouch-reason": "dead" };
    const batch = Array.from({ length: 1_000 }, () => ({ partition: 0, value: "{}", headers }));
    await writeBatches(this.#stage.log, this.#name, Math.ceil(this.#nextNumber / batch.length), () => batch);
    const isPassed = async (): Promise<boolean> => {
      const [{ committed, logEnd }] = (await this.#stage.admin.groupOffsets(this.#name, this.#name)) as [GroupOffset];
      return committed === logEnd;
    };
    await waitUntil("the commit", isPassed, PATIENCE_MS, POLL_MS);
  }

  /** Sends tasks for tomorrow to the topic itself. Returns the nodes' CPU time for each, in microseconds. */
  async delay(tasks: number): Promise<number> {
    const usedMs = (): number => sum(this.#crew.pids.map((pid) => cpuMs(pid)));
    await this.#untilQuiet();
    const beforeMs = usedMs();
    const runAt = String(Date.now() + 24 * HOUR_MS);
    const batches = this.#nextBatches(tasks);
    await writeBatches(this.#stage.log, this.#name, batches.length, (index) =>
      batches[index]!().map((n) => ({
        partition: index % BENCH_PARTITIONS,
        value: `{"n":${n}}`.padEnd(this.#reminders.valueBytes),
        headers: { "task-id": `task-${n}`, "run-at": runAt },
      })),
    );
    await this.#ownerWith((waiting) => waiting === this.#waiting);
    await this.#untilQuiet();
    return (1_000 * (usedMs() - beforeMs)) / tasks;
  }

  /** Adds tasks until the next snapshot is nearly due. That is the worst moment for a new owner. */
  async lengthenTail(): Promise<void> {
    const { bytesMin, bytesPerEntry, bytesPerRecord } = SNAPSHOT_LIMITS;
    const bytes = TAIL_SHARE * Math.max(bytesMin, bytesPerEntry * this.#waiting);
    const wanted = Math.floor(bytes / (bytesPerRecord + this.#reminders.valueBytes));
    const name = `${this.#name}.later`;
    const topic = this.#stage.log.journal(name);
    const { logEnd } = await topic.ends();
    const reader = new PartitionReader({ name, topic });
    let snapshotAt: number | undefined;
    for await (const { records } of reader.readRange(Math.max(0, logEnd - wanted), logEnd))
      snapshotAt = records.findLast(({ headers }) => NAME_HEADER in headers)?.offset ?? snapshotAt;
    await topic.close();
    if (snapshotAt !== undefined) await this.fillTo(this.#waiting + wanted - (logEnd - snapshotAt));
  }

  /** Restarts each node in turn, when the one before is ready. Resolves when an owner knows all waiting tasks. */
  async deploy(): Promise<void> {
    for (const { index, url } of this.#nodes) {
      this.#peakMegabytes = this.peakMegabytes();
      await this.#crew.restart(index);
      await untilReady(url);
    }
    await this.#readyOwner();
  }

  /** Resolves when the next owner knows all waiting tasks. Returns whether the killed node was also the leader. */
  async killOwner(): Promise<boolean> {
    const owner = await this.#readyOwner();
    const isLeader = (await statusOf(owner.url))?.core.role === "leader";
    this.#kill(owner);
    await this.#readyOwner();
    return isLeader;
  }

  write(tasks: readonly DelayedTask[]): Promise<void> {
    return this.#producer.send(`${this.#name}.later`, this.#toRecords(tasks));
  }

  async cancelNext(client: Client): Promise<void> {
    const { outcome } = await client.cancel(this.#name, `task-${this.#nextToCancel++}`);
    if (outcome !== "cancelled") throw new Error(`expected cancelled, got ${outcome}`);
    this.#waiting--;
  }

  /** Resolves when the owner counts exactly the tasks that should wait. */
  async confirmCount(): Promise<void> {
    await this.#ownerWith((waiting) => waiting === this.#waiting);
  }

  /** Returns the time of one cancel through each node. */
  async cancelThroughEachNode(): Promise<number[]> {
    const times: number[] = [];
    for (const node of this.#nodes) times.push(await this.#cancel(node, 1));
    return times;
  }

  /** By API: the requests of all nodes for one of many cancels in a row, without those that an idle cell makes. */
  async requestsPerCancel(): Promise<Readonly<Record<string, number>>> {
    const { kafkaRequests } = this.#stage.network;
    const owner = await this.#ownerWith((waiting) => waiting === this.#waiting);
    let tookMs = 0;
    const busy = await kafkaRequests.during(async () => {
      tookMs = await this.#cancel(
        this.#nodes.find((node) => node !== owner)!,
        COUNTED_CANCELS,
      );
    });
    await Bun.sleep(SETTLE_MS);
    const idle = await kafkaRequests.during(() => Bun.sleep(tookMs));
    return Object.fromEntries(Object.keys(busy).map((api) => [api, (busy[api]! - (idle[api] ?? 0)) / COUNTED_CANCELS]));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#producer.close();
    await this.#crew[Symbol.asyncDispose]();
  }

  /** Numbers further waiting tasks. Each function returns the numbers of one batch. */
  #nextBatches(tasks: number): (() => number[])[] {
    const size = Math.min(BATCH_RECORDS, Math.ceil(BATCH_BYTES_MAX / this.#reminders.valueBytes));
    const first = this.#nextNumber;
    this.#nextNumber += tasks;
    this.#waiting += tasks;
    return Array.from(
      { length: Math.ceil(tasks / size) },
      (_, batch) => () =>
        Array.from({ length: Math.min(size, tasks - batch * size) }, (_, index) => first + batch * size + index),
    );
  }

  #write(batches: number, tasksAt: (index: number) => readonly DelayedTask[]): Promise<void> {
    return writeBatches(this.#stage.log, `${this.#name}.later`, batches, (index) => this.#toRecords(tasksAt(index)));
  }

  #toRecords(tasks: readonly DelayedTask[]): OutgoingRecord[] {
    const name = this.#name;
    const { valueBytes } = this.#reminders;
    return tasks.map((task) => waitingRecord({ ...task, topic: name, group: name, valueBytes }));
  }

  async #act(action: { readonly action: "pause" | "resume"; readonly why?: string }): Promise<void> {
    const body = JSON.stringify({ ...action, topic: this.#name, by: "bench" });
    const headers = { "content-type": "application/json" };
    const lines = await (await fetch(`${this.#nodes[0]!.url}/actions`, { method: "POST", headers, body })).text();
    if (!lines.includes('"state":"done"')) throw new Error(`expected the ${action.action} to be done, got ${lines}`);
  }

  async #cancel({ url }: Node, tasks: number): Promise<number> {
    await using stack = new AsyncDisposableStack();
    const client = stack.adopt(createClient({ node: url, timeoutMs: 300_000 }), (own) => own.close());
    const beganMs = performance.now();
    for (let left = tasks; left > 0; left--) await this.cancelNext(client);
    return performance.now() - beganMs;
  }

  /** Waits until the owner's count of waiting tasks is as wanted. */
  async #ownerWith(isWanted: (waiting: number) => boolean): Promise<Node> {
    let owner: Node | undefined;
    const isFound = async (): Promise<boolean> => {
      for (const node of this.#nodes) {
        const waiting = (await statusOf(node.url))?.waitingTasks[`${this.#name}.later`];
        if (waiting !== undefined && isWanted(waiting)) owner = node;
      }
      return owner !== undefined;
    };
    await waitUntil("the owner's count of waiting tasks", isFound, PATIENCE_MS, POLL_MS);
    return owner!;
  }

  /** Unlike `waitingTasks`, `delayedTasks` has a topic only when its owner has reached the log's end. */
  async #readyOwner(): Promise<Node> {
    for (; ; await Bun.sleep(POLL_MS))
      for (const node of this.#nodes)
        if ((await statusOf(node.url))?.delayedTasks?.[this.#name] !== undefined) return node;
  }

  async #untilQuiet(): Promise<void> {
    const endOf = async (): Promise<number> => (await this.#stage.admin.logEnds(`${this.#name}.later`))[0]!;
    for (let before = -1, end = await endOf(); end !== before; [before, end] = [end, await endOf()])
      await Bun.sleep(QUIET_MS);
  }

  async #isCommitted(): Promise<boolean> {
    const offsets = await this.#stage.admin.groupOffsets(this.#name, `${this.#name}.later`);
    return sum(offsets.map(({ committed, logEnd }) => logEnd - (committed ?? 0))) === 0;
  }

  #kill(node: Node): void {
    this.#peakMegabytes = this.peakMegabytes();
    process.kill(this.#crew.pids[node.index]!, "SIGKILL");
    this.#nodes = this.#nodes.filter((each) => each !== node);
  }
}
