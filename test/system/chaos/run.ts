/** One run: the load goes on while the faults of the plan happen, step by step. Then the cell finishes its work. */
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Random } from "../simulation/random.ts";
import { Application } from "./application.ts";
import { ClientSender } from "./client-sender.ts";
import { ChaosCluster, type ClusterOptions, type CoordinatorKind, NODES } from "./cluster.ts";
import { FAULTS, type Step } from "./faults.ts";
import { BATCHES, FAILURE_HANDLING, PARTITIONS, POLICIES, RETRY, SLOW_TOPIC, TOPICS } from "./features.ts";
import { type Circumstances, type FaultPeriod, judge, type Period, type ChaosVerdict } from "./judge.ts";
import { type KafkaClient, startKafkaClient } from "./kafka-client.ts";
import { ChaosOperator } from "./operator.ts";
import { type HandlerStep, TaskRecord } from "./record.ts";
import { REMEDY_NAMES } from "./remedies.ts";

/** Some faults are shorter than a ZooKeeper session (6 s), and some outlast the quarantine and the group's session. */
const HOLDS_MS = [3_000, 9_000, 22_000];
const PAIR_OFFSET_MAX_MS = 2_500;
const WORK_BEFORE_FAULT_MS = 3_000;
const RECOVERY_MS = 180_000;
/** Long handlers and retries hold commits back for up to 20 s even without faults. */
const LAG_SECONDS_MAX = 20;
const GROUP = "vouch";
const TOPIC_NAMES = TOPICS.map(({ topic }) => topic);
const PROMPT_TOPICS = TOPIC_NAMES.filter((topic) => topic !== SLOW_TOPIC);

/** In the run's folder: what the judge needs besides the record. */
export const CIRCUMSTANCES_FILE = "circumstances.json";

interface ChaosOptions extends ClusterOptions {
  readonly seed: number;
  /** Tasks per second. */
  readonly rate: number;
}

export class ChaosRun {
  readonly record: TaskRecord;
  /** The steps whose faults happened. */
  readonly met: Step[] = [];
  /**
   * What went wrong, apart from what the judge finds: the cell did not recover or finish in time, a node ended by
   * itself without a cause for doubt, or the last drain failed. If the cell does not recover, the run ends early, and
   * the tasks that still wait then count as `lost`.
   */
  readonly troubles: string[] = [];
  readonly #folder: string;
  readonly #rate: number;
  readonly #coordinator: CoordinatorKind;
  readonly #forgets: boolean;
  readonly #random: Random;
  readonly #cluster: ChaosCluster;
  readonly #operator: ChaosOperator;
  readonly #load = { from: 0, to: 0 };
  readonly #doubts: Period[] = [];
  readonly #faults: FaultPeriod[] = [];
  readonly #newLeaders: Period[] = [];
  readonly #sparing: Period[] = [];
  #client!: KafkaClient;

  constructor(folder: string, options: ChaosOptions) {
    const { seed, rate, coordinator, remember } = options;
    this.#coordinator = coordinator;
    this.#rate = rate;
    this.#forgets = remember !== undefined;
    this.#folder = folder;
    this.#random = new Random(seed);
    this.#cluster = new ChaosCluster(folder, options);
    this.record = new TaskRecord(join(folder, "record"));
    const urls = (): string[] => this.#cluster.nodes.map(({ url }) => url);
    this.#operator = new ChaosOperator(urls, this.record, this.#random.split("operator"));
  }

  readonly say = (message: string): void => {
    const line = `${new Date().toISOString()}  ${message}\n`;
    process.stderr.write(line);
    appendFileSync(join(this.#folder, "timeline.log"), line);
  };

  /** The steps are spread over `ms`. None is left out if they take longer. */
  async carryOut(plan: readonly Step[], ms: number): Promise<ChaosVerdict> {
    await using cluster = this.#cluster;
    await cluster.startServers();
    using client = await startKafkaClient(cluster.kafka.brokers, join(this.#folder, "client.log"));
    this.#client = client;
    await client.createTopics(Object.fromEntries(TOPIC_NAMES.map((topic) => [topic, PARTITIONS])));
    for (const name of NODES) await cluster.startNode(name);
    await this.#recover(false);

    const operator = this.#operator;
    const sender = new ClientSender(
      cluster.kafka.brokers,
      cluster.nodes.map(({ url }) => url),
      this.record,
    );
    const application = new Application(client, this.record, this.#random.split("tasks"), {
      say: this.say,
      operator,
      sender,
    });
    const load = new AbortController();
    const deadLetters = new AbortController();
    const producing = Promise.all([application.produce(this.#rate, load.signal), operator.pause(load.signal)]);
    const reading = Promise.all([
      application.handleDeadLetters(deadLetters.signal),
      operator.decide(deadLetters.signal),
    ]);
    this.#load.from = Date.now();
    await this.#noteTrouble(async () => {
      for (const [index, step] of plan.entries()) {
        await Bun.sleep(WORK_BEFORE_FAULT_MS);
        await this.#cause(step, this.#random.split(`step ${index}`), application);
        await Bun.sleep(Math.max(0, this.#load.from + (ms * (index + 1)) / plan.length - Date.now()));
      }
    });
    this.#load.to = Date.now();
    this.say("no more new tasks");
    load.abort();
    this.record.endLoad();
    await producing;
    this.troubles.push(...(await sender.close()));
    this.say(`sends of the client that failed: ${JSON.stringify(sender.failures)}`);
    await this.#noteTrouble(() => this.#finish());
    deadLetters.abort();
    await reading;
    await this.#noteTrouble(application.readDeadLetters);
    writeFileSync(join(this.#folder, CIRCUMSTANCES_FILE), JSON.stringify(this.#circumstances()));
    return await this.#judge();
  }

  async #cause(step: Step, random: Random, application: Application): Promise<void> {
    const cluster = this.#cluster;
    const kinds = FAULTS[this.#coordinator];
    const sparesHandlers = step.every((name) => kinds[name]!.sparesHandlers);
    const long = step.every((name) => kinds[name]!.hitsLongHandlers) ? application.sendLongProbes() : [];
    if (long.length > 0) await this.#expect("a long handler runs in each partition", long, "start", false);
    const from = Date.now();
    const leader = await cluster.leader();
    const processes = cluster.nodes.map(({ pid }) => pid);
    this.say(`step ${this.met.length + 1}: ${step.join("+")}; ${leader?.name ?? "no node"} leads`);
    const begun: Omit<FaultPeriod, "to">[] = [];
    const doubts = step.some((name) => kinds[name]!.doubts);
    const faults: Promise<void>[] = step.map(async (name, index) => {
      const own = random.split(name);
      const any = own.pick(cluster.nodes);
      const node = own.chance(0.5) ? (leader ?? any) : any;
      const holdMs = own.pick(HOLDS_MS);
      await Bun.sleep(index * own.below(PAIR_OFFSET_MAX_MS));
      const beganAt = Date.now();
      const hold = (what: string, ms = holdMs): Promise<void> => {
        begun.push({ name, hit: what, from: beganAt });
        this.say(`  ${name} for ${ms / 1_000} s: ${what}`);
        return Bun.sleep(ms);
      };
      const expectDelayedTasksToRun = async (): Promise<void> => {
        await Promise.allSettled(faults.toSpliced(index, 1));
        await this.#expect(
          "a new delayed task has run in each partition",
          application.sendDelayedProbes(),
          "start",
          doubts,
        );
      };
      await kinds[name]!.run({ cluster, client: this.#client, random: own, node, hold, expectDelayedTasksToRun });
      this.say(`  ${name} is over`);
    });
    try {
      await Promise.allSettled(faults);
      await Promise.all(faults);
      this.met.push(step);
      if (long.length > 0) await this.#expect("the long handlers have ended", long, "effect", doubts);
      await this.#recover(doubts);
      // A node that has joined for this step is gone by now, so nobody can ask it whether it has led.
      const mayHaveLed = doubts && step.includes("node-join");
      const pid = (await cluster.leader())?.pid ?? 0;
      if (mayHaveLed || !processes.includes(pid)) this.#newLeaders.push({ from, to: Date.now() });
    } finally {
      const to = Date.now();
      if (doubts) this.#doubts.push({ from, to });
      if (sparesHandlers) this.#sparing.push({ from, to });
      this.#faults.push(...begun.map((fault) => ({ ...fault, to })));
    }
  }

  /** Starts nodes that have ended, as a supervisor does. `mayEnd`: the watchdog had a reason to end one. */
  async #restartEnded(mayEnd: boolean): Promise<void> {
    for (const node of this.#cluster.nodes.filter((each) => each.endedByItself)) {
      const message = `${node.name} ended by itself with code ${await node.exited}`;
      this.say(`  ${message}`);
      if (!mayEnd) this.troubles.push(message);
      await node.restart();
    }
  }

  async #expect(goal: string, tasks: readonly number[], step: HandlerStep, mayEnd: boolean): Promise<void> {
    await this.#until(goal, async () => {
      await this.#restartEnded(mayEnd);
      const waiting = tasks.filter((task) => !this.record.historyOf(task).some(({ type }) => type === step));
      return waiting.map((task) => `task ${task} has had no ${step}`);
    });
  }

  async #recover(mayEnd: boolean): Promise<void> {
    await this.#until("the nodes are ready and have caught up, and all replicas are in sync", async () => {
      await this.#restartEnded(mayEnd);
      const obstacles = await this.#cluster.notReady();
      const [weak, lag] = await Promise.all([this.#client.underReplicated(), this.#client.lag(GROUP, PROMPT_TOPICS)]);
      if (weak > 0) obstacles.push(`${weak} partitions lack a replica`);
      if (lag > LAG_SECONDS_MAX * this.#rate) obstacles.push(`${lag} offsets are not committed`);
      return obstacles;
    });
  }

  async #finish(): Promise<void> {
    await this.#until("all tasks have ended and are committed", async () => {
      const paused = await this.#operator.resumeAll();
      if (paused.length > 0) return [`${paused.join(" and ")} may be paused`];
      if (this.#operator.open > 0) return [`${this.#operator.open} tasks are not repaired`];
      const lag = await this.#client.lag(GROUP, TOPIC_NAMES);
      if (lag > 0) return [`${lag} offsets are not committed`];
      const { missingOnFailed = [] } = (await this.#judge()).violations;
      if (missingOnFailed.length > 0) return [`${missingOnFailed.length} tasks have had no call of onFailed`];
      // The record is read again, because the last call may have sent its refund during the first reading.
      const { lost } = (await this.#judge()).violations;
      return lost.length > 0 ? [`${lost.length} tasks have not ended`] : [];
    });
    await this.#recover(false);
    const codes = await Promise.all(this.#cluster.nodes.map((node) => node.drain()));
    if (codes.some((code) => code !== 0)) throw new Error(`the nodes drained with the exit codes ${codes.join(", ")}`);
  }

  async #until(goal: string, obstacles: () => Promise<readonly string[]>): Promise<void> {
    for (const deadline = Date.now() + RECOVERY_MS; ; await Bun.sleep(1_000)) {
      const found = await obstacles().catch((error: unknown) => [String(error)]);
      if (found.length === 0) return this.say(`  ${goal}`);
      if (Date.now() > deadline) throw new Error(`expected within ${RECOVERY_MS} ms: ${goal}; got ${found.join("; ")}`);
    }
  }

  async #noteTrouble(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.say(String(error));
      this.troubles.push(String(error));
      const statuses = await Promise.all(this.#cluster.nodes.map((node) => node.status()));
      writeFileSync(join(this.#folder, `status-${this.troubles.length}.json`), JSON.stringify(statuses, null, 1));
    }
  }

  #judge(): Promise<ChaosVerdict> {
    return judge(this.record.histories(), this.#circumstances());
  }

  #circumstances(): Circumstances {
    const periods = { load: this.#load, doubts: this.#doubts, faults: this.#faults };
    return {
      attempts: RETRY.attempts,
      batchSize: BATCHES.size,
      ...periods,
      sparing: this.#sparing,
      pauses: this.#operator.pauses,
      stalls: this.#cluster.stalls(),
      forgets: this.#forgets,
      policies: { policies: POLICIES, halts: this.#cluster.halts, newLeaders: this.#newLeaders, ...periods },
      failureHandling: FAILURE_HANDLING,
      remedies: REMEDY_NAMES,
    };
  }
}
