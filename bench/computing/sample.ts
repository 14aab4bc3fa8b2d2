/** Plays one scene on a new cell of three nodes, each under a supervisor. */
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { childEnvironment, freeListeners } from "../../src/cli/demo/cell.ts";
import { createClient } from "../../src/sdk/client/index.ts";
import { Ledger } from "../failover/ledger.ts";
import { serverFlags } from "../harness/cell.ts";
import { JOB_VARIABLE } from "../harness/job.ts";
import { now } from "../harness/meter.ts";
import type { CoordinatorKind } from "../harness/options.ts";
import { median, sum } from "../harness/report.ts";
import type { Stage } from "../harness/stage.ts";
import { BENCH_PARTITIONS, fillTopic } from "../harness/topic.ts";
import { untilReady } from "../harness/vouch-process.ts";
import { PROBE_EVERY_MS } from "./scenes.ts";
import type { ComputingJob } from "./tasks.ts";

const RESTART_MS = 1_000;
const HOUR_MS = 3_600_000;

export interface Plan extends Pick<ComputingJob, "scene" | "program" | "serviceUrl"> {
  /** Of the cell, its group and its topic. */
  readonly name: string;
  /** The folder of the nodes' sources. */
  readonly root: string;
  readonly logFolder: string;
  readonly coordinator: CoordinatorKind;
  readonly seconds: number;
}

export interface Sample {
  /** By node. */
  readonly kills: readonly number[];
  readonly parked: number;
  readonly done: number;
  readonly twice: number;
  /** From the first start of a handler to the last end. */
  readonly workedMs: number;
  /** Medians, only in a mixed scene. What fails or never ends counts as Infinity. */
  readonly cancelMs?: number;
  readonly emptyTaskMs?: number;
}

export class SceneCell implements AsyncDisposable {
  readonly #stage: Stage;
  readonly #plan: Plan;
  readonly #job: ComputingJob;
  readonly #ledger: Ledger;
  readonly #nodes = ["n1", "n2", "n3"].map((id) => ({ id, ...freeListeners(), kills: 0 }));
  readonly #stopping = new AbortController();
  #supervisors: readonly Promise<void>[] = [];

  constructor(stage: Stage, plan: Plan) {
    const { name, scene, program, serviceUrl } = plan;
    const ledgerFile = join(stage.folder, `${name}.ledger`);
    this.#stage = stage;
    this.#plan = plan;
    this.#job = { topic: name, emptyTopic: `${name}-empty`, scene, program, serviceUrl, ledgerFile };
    this.#ledger = Ledger.create(ledgerFile);
  }

  async start(): Promise<void> {
    for (const topic of [this.#job.topic, this.#job.emptyTopic])
      await this.#stage.admin.createTopic(topic, BENCH_PARTITIONS);
    this.#supervisors = this.#nodes.map((node) => this.#supervise(node));
    for (const { url } of this.#nodes) await untilReady(url);
  }

  async play(): Promise<Sample> {
    const { name: topic, scene, seconds } = this.#plan;
    const ledger = this.#ledger;
    await fillTopic(this.#stage.log, scene.tasks, "numbered", { topic });
    const endAt = now() + 1_000 * seconds;
    const probes = scene.isMixed && (await this.#probe(endAt));
    while (now() < endAt && ledger.count(0, scene.tasks).lost > 0) await Bun.sleep(500);
    const { lost: undone, twice } = ledger.count(0, scene.tasks);
    const times = (all: Float64Array): Float64Array => all.subarray(0, scene.tasks).filter((at) => at > 0);
    const letters = await this.#stage.admin.groupOffsets("none", `${topic}.parked`);
    return {
      kills: this.#nodes.map(({ kills }) => kills),
      parked: sum(letters.map(({ logEnd }) => logEnd)),
      done: scene.tasks - undone,
      twice,
      workedMs: Math.max(...times(ledger.endedAt)) - Math.min(...times(ledger.startedAt)),
      ...probes,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#supervisors);
  }

  async #supervise(node: { readonly id: string; readonly flags: readonly string[]; kills: number }): Promise<void> {
    const { name, root, coordinator, logFolder } = this.#plan;
    const { signal } = this.#stopping;
    const command = [
      [process.execPath, join(root, "node.ts"), "run", join(import.meta.dir, "tasks.ts"), "--start-at", "earliest"],
      ["--cell", name, "--kafka-group-id", name, "--node-id", node.id, ...node.flags],
      serverFlags(this.#stage, coordinator),
    ].flat();
    const env = childEnvironment({ [JOB_VARIABLE]: JSON.stringify(this.#job) });
    const log = openSync(join(logFolder, `${name}-${node.id}.log`), "a");
    while (!signal.aborted) {
      await Bun.spawn(command, { env, stdio: ["ignore", log, log], signal, killSignal: "SIGKILL" }).exited;
      node.kills++;
      await Bun.sleep(RESTART_MS);
    }
    closeSync(log);
  }

  /** At a steady pace until `endAt`, sends an empty task, and cancels a delayed task of the computing topic. */
  async #probe(endAt: number): Promise<Pick<Sample, "cancelMs" | "emptyTaskMs">> {
    const { topic, emptyTopic, scene } = this.#job;
    const client = createClient({ node: this.#nodes.map(({ url }) => url), timeoutMs: 30_000 });
    const timeCancel = async (n: number): Promise<number> => {
      await client.send(emptyTopic, { n });
      const { id } = await client.send(topic, { n }, { id: `delayed-${n}`, runAt: new Date(Date.now() + HOUR_MS) });
      const beganAt = now();
      return (await client.cancel(topic, id)).outcome === "cancelled" ? now() - beganAt : Infinity;
    };
    const probes: { readonly n: number; readonly sentAt: number; readonly cancelMs: Promise<number> }[] = [];
    for (let n = scene.tasks; now() < endAt; n++, await Bun.sleep(PROBE_EVERY_MS))
      probes.push({ n, sentAt: now(), cancelMs: timeCancel(n).catch(() => Infinity) });
    const cancelMs = median(await Promise.all(probes.map((probe) => probe.cancelMs)));
    await client.close();
    const waitsMs = probes.map(({ n, sentAt }) => (this.#ledger.startedAt[n] || Infinity) - sentAt);
    return { cancelMs, emptyTaskMs: median(waitsMs) };
  }
}
