/** Nodes under a steady load, and what the benchmark can see of them. Tasks are numbered as they are sent. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { CoreStatus } from "../../src/admin/api/core-status.ts";
import { toError } from "../../src/util/errors.ts";
import { JOB_VARIABLE } from "../harness/job.ts";
import { now } from "../harness/meter.ts";
import { recordOf } from "../harness/topic.ts";
import { Ledger, TASKS_MAX } from "./ledger.ts";
import { ContainedNode } from "./node.ts";
import type { Servers } from "./servers.ts";
import type { FailoverJob } from "./tasks.ts";

const SEND_EVERY_MS = 10;
/** A status costs the node CPU. No measured time depends on this. */
const LOOK_EVERY_MS = 200;
/** More than a drain may take. */
const GIVE_UP_MS = 120_000;

/** A key gets a task this many handler times after its last one, so that it is idle in between. */
const KEY_PERIOD = 2;

/** Three nodes; three nodes whose topic is ordered by key; two nodes with `--min-in-sync 1`. */
export type CellKind = "plain" | "ordered" | "pair";

export interface CellPlan {
  readonly kind: CellKind;
  readonly servers: Servers;
  /** Of the cell, its topic and its group. */
  readonly name: string;
  readonly executable: string;
  readonly folder: string;
  readonly rate: number;
  readonly partitions: number;
  readonly handlerMs: number;
  readonly watchMs: number;
}

export class LoadedCell implements AsyncDisposable {
  readonly nodes: readonly ContainedNode[];
  readonly ledger: Ledger;
  readonly partitions: number;
  /** Task n is in partition `n % partitions`. In an ordered topic, it has the key `n % keys`. */
  readonly keys: number;
  readonly #plan: CellPlan;
  /** By task: when it was due to be sent. A slow broker does not slow the arrivals. */
  readonly #dueAt: (task: number) => number;
  readonly #sending: Promise<void>;
  #sends = true;
  #sendError: Error | null = null;
  #sent = 0;
  #finished = 0;

  static async open(plan: CellPlan): Promise<LoadedCell> {
    await plan.servers.prepare(plan.name, plan.partitions);
    return new LoadedCell(plan);
  }

  private constructor(plan: CellPlan) {
    const { kind, servers, name, executable, folder, handlerMs, rate, partitions } = plan;
    const job: FailoverJob = {
      topic: name,
      handlerMs,
      ledgerFile: join(folder, `${name}.ledger`),
      isOrdered: kind === "ordered",
    };
    this.partitions = partitions;
    this.keys = partitions * Math.ceil((KEY_PERIOD * handlerMs * rate) / 1_000 / partitions);
    this.#plan = plan;
    this.ledger = Ledger.create(job.ledgerFile);
    this.nodes = (kind === "pair" ? ["n1", "n2"] : ["n1", "n2", "n3"]).map((nodeId) => {
      const dataDir = join(folder, `${name}-${nodeId}`);
      mkdirSync(dataDir);
      const own = { VOUCH_CELL: name, KAFKA_GROUP_ID: name, VOUCH_DATA_DIR: dataDir };
      const env = { ...servers.environment, ...own, [JOB_VARIABLE]: JSON.stringify(job) };
      const command = [executable, "run", join(import.meta.dir, "tasks.ts")];
      if (kind === "pair") command.push("--min-in-sync", "1");
      return new ContainedNode(nodeId, command, { cwd: dataDir, env, logFile: `${dataDir}.log` });
    });
    const beganAt = now();
    this.#dueAt = (task) => beganAt + (task * 1_000) / rate;
    this.#sending = this.#send().catch((error: unknown) => void (this.#sendError = toError(error)));
  }

  /** The number of the next task. */
  get sent(): number {
    return this.#sent;
  }

  /** All tasks below this number have had their effect. */
  get finished(): number {
    while (this.#finished < this.#sent && this.ledger.hasEffect(this.#finished)) this.#finished++;
    return this.#finished;
  }

  async #send(): Promise<void> {
    const { kind, servers, name, partitions } = this.#plan;
    const producer = servers.log.producer();
    try {
      while (this.#sends) {
        const records = [];
        for (const at = now(); this.#dueAt(this.#sent) <= at; this.#sent++)
          records.push({
            ...recordOf(this.#sent, "numbered", { partitions }),
            ...(kind === "ordered" && { key: `key-${this.#sent % this.keys}` }),
          });
        if (this.#sent > TASKS_MAX) throw new Error(`expected at most ${TASKS_MAX} tasks in a run, got more`);
        if (records.length > 0) await producer.send(name, records);
        await Bun.sleep(SEND_EVERY_MS);
      }
    } finally {
      await producer.close();
    }
  }

  async until(what: string, condition: () => boolean | Promise<boolean>, everyMs = LOOK_EVERY_MS): Promise<void> {
    for (const end = now() + GIVE_UP_MS; !(await condition()); await Bun.sleep(everyMs)) {
      const ended = this.nodes.find((node) => node.isUp && node.hasEnded);
      if (ended !== undefined) throw new Error(`${ended.name} ended by itself`);
      if (this.#sendError !== null) throw this.#sendError;
      if (now() > end) throw new Error(`${what}: not within ${GIVE_UP_MS} ms`);
    }
  }

  /** The leader, or one of the other nodes. */
  async pick(role: "leader" | "member"): Promise<ContainedNode> {
    let found: ContainedNode | undefined;
    await this.until(`a ${role}`, async () => {
      const statuses = await this.#statuses();
      const leader = statuses?.findIndex(({ leaderStatus }) => leaderStatus?.active === true) ?? -1;
      found = leader < 0 ? undefined : this.nodes[(leader + (role === "leader" ? 0 : 1)) % this.nodes.length];
      return found !== undefined;
    });
    return found!;
  }

  /** Of the nodes that are up. null if one does not answer. */
  async #statuses(): Promise<readonly CoreStatus[] | null> {
    const statuses = await Promise.all(this.nodes.filter(({ isUp }) => isUp).map((node) => node.status()));
    return statuses.every((status) => status !== null) ? statuses.map(({ core }) => core) : null;
  }

  /** True if exactly the nodes that are up form the in-sync set, and share the partitions in one group generation. */
  async #hasRecovered(alsoFromDoubts: boolean): Promise<boolean> {
    const statuses = await this.#statuses();
    const leader = statuses?.find(({ leaderStatus }) => leaderStatus?.active === true)?.leaderStatus ?? null;
    if (statuses === null || leader === null || leader.inSync.length !== statuses.length) return false;
    const generations = new Set(statuses.flatMap(({ partitions }) => partitions.map(({ generation }) => generation)));
    const works = ({ incarnation, partitions, doubtful }: CoreStatus): boolean =>
      leader.inSync.includes(incarnation) && partitions.length > 0 && !(alsoFromDoubts && doubtful > 0);
    return generations.size === 1 && statuses.every(works);
  }

  /**
   * The longest time from sending a task to its start, among the tasks from `first` on that are sent until `watchMs`
   * after the cell has recovered. `isOver` says that the fault itself is over.
   */
  async longestWaitMs(first: number, isOver: () => boolean = () => true): Promise<number> {
    const { startedAt } = this.ledger;
    let next = first;
    const untilStarted = (end: number): Promise<void> =>
      this.until("the start of all new tasks", () => {
        while (next < end && startedAt[next]! > 0) next++;
        return next >= end;
      });
    await this.until("the cell's recovery", async () => isOver() && (await this.#hasRecovered(false)));
    await untilStarted(this.#sent);
    await Bun.sleep(this.#plan.watchMs);
    await untilStarted(this.#sent);
    return startedAt.subarray(first, next).reduce((most, at, i) => Math.max(most, at - this.#dueAt(first + i)), 0);
  }

  /** Waits until the nodes that are up have finished all tasks sent so far, and nothing is in doubt. */
  async settle(): Promise<void> {
    const end = this.#sent;
    await this.until("the end of all doubts", async () => this.finished >= end && (await this.#hasRecovered(true)));
  }

  /** Starts the nodes that are not up. Then waits until all work, nothing is in doubt, and no task is overdue. */
  async heal(): Promise<void> {
    const { handlerMs } = this.#plan;
    await Promise.all(this.nodes.filter(({ isUp }) => !isUp).map((node) => node.start()));
    const end = this.#sent;
    const beganAt = now();
    const hasCaughtUp = (): boolean => {
      // On a busy machine tasks are always a little late. So the longer this takes, the later they may be.
      const lateMs = handlerMs + LOOK_EVERY_MS + (now() - beganAt) / 50;
      return this.finished >= end && now() - this.#dueAt(this.finished) <= lateMs;
    };
    await this.until("a whole cell without a backlog", async () => hasCaughtUp() && (await this.#hasRecovered(true)));
  }

  /** Ends the load, and drains the nodes, so that no further effect can come. */
  async finish(): Promise<void> {
    this.#sends = false;
    await this.#sending;
    await this.until("the last effects", () => this.finished === this.#sent);
    await Promise.all(this.nodes.map((node) => node.end("SIGTERM")));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#sends = false;
    await Promise.all([this.#sending, ...this.nodes.map((node) => node.end("SIGKILL"))]);
  }
}
