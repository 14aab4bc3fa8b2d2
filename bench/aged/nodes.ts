/** The processes of `bench aged`: three nodes whose version can change, and what they have used. */
import { join } from "node:path";
import { freeListeners } from "../../src/cli/demo/cell.ts";
import type { NodeStatus } from "../../src/admin/api/node-status.ts";
import { RECENT_TOPIC } from "../../test/support/aged-cell/recent-tasks.ts";
import { type ChildProcess, startProcess, waitUntil } from "../../test/support/servers/processes.ts";
import { sum } from "../harness/report.ts";
import { cpuMs, megabytesOf, ROOT, statusOf } from "../harness/vouch-process.ts";

export const PATIENCE_MS = 1_800_000;
export const ALL = [0, 1, 2] as const;
const SAMPLE_EVERY_MS = 100;

export interface Version {
  readonly name: string;
  /** The folder of its sources. */
  readonly root: string;
}

export interface NodesOptions {
  readonly folder: string;
  readonly flags: readonly string[];
  readonly topics: readonly string[];
  readonly runsFile: string;
}

/** At the last sample, which for a process that has ended is one shortly before its end. */
interface Usage {
  readonly cpuMs: number;
  readonly peakMegabytes: number;
}

export class Nodes implements AsyncDisposable {
  readonly #options: NodesOptions;
  readonly #listeners = ALL.map(freeListeners);
  readonly #running = new Map<number, ChildProcess>();
  readonly #usages = new Map<ChildProcess, Usage>();
  readonly #sampler = setInterval(() => this.#sample(), SAMPLE_EVERY_MS);

  constructor(options: NodesOptions) {
    this.#options = options;
  }

  get count(): number {
    return this.#running.size;
  }

  /** Of all processes so far. */
  get cpuMs(): number {
    return sum([...this.#usages.values()].map((usage) => usage.cpuMs));
  }

  /** Of the processes that run now. */
  get peakMegabytes(): number {
    return Math.max(...this.#running.values().map((child) => this.#usages.get(child)?.peakMegabytes ?? 0));
  }

  urlOf(node: number): string {
    return this.#listeners[node]!.url;
  }

  start(node: number, { root }: Version, more: readonly string[] = []): void {
    const { folder, flags, topics, runsFile } = this.#options;
    const name = `n${node + 1}`;
    const run = [process.execPath, join(root, "node.ts"), "run", join(import.meta.dir, "tasks.ts"), "--node-id", name];
    const env = { BENCH_AGED: JSON.stringify({ topics, runsFile }) };
    const command = [...run, ...this.#listeners[node]!.flags, ...flags, ...more];
    this.#running.set(node, startProcess(name, command, { cwd: ROOT, env, logFile: join(folder, `${name}.log`) }));
  }

  async stop(node: number, signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    const child = this.#running.get(node)!;
    child.kill(signal);
    await child.exited;
    this.#running.delete(node);
  }

  async stopAll(signal?: "SIGKILL"): Promise<void> {
    await Promise.all([...this.#running.keys()].map((node) => this.stop(node, signal)));
  }

  untilAnswers(node: number, route: "/livez" | "/readyz"): Promise<void> {
    const answers = async (): Promise<boolean> =>
      (await fetch(this.urlOf(node) + route).catch(() => null))?.ok === true;
    return this.#until(`${route} of n${node + 1}`, answers);
  }

  /** Resolves when the owner of each `<topic>.later` knows all its tasks. */
  untilOwned(): Promise<void> {
    const isOwned = async (): Promise<boolean> => {
      const owned = (await this.#statuses()).flatMap(([, status]) => Object.keys(status?.openLetters ?? {}));
      return [...this.#options.topics, RECENT_TOPIC].every((topic) => owned.includes(topic));
    };
    return this.#until("the owners of the delayed tasks", isOwned);
  }

  async findLeader(): Promise<number> {
    let leader: number | undefined;
    await this.#until("a leader", async () => {
      leader = (await this.#statuses()).find(([, status]) => status?.core.role === "leader")?.[0];
      return leader !== undefined;
    });
    return leader!;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#sampler);
    await this.stopAll("SIGKILL");
  }

  #statuses(): Promise<(readonly [node: number, status: NodeStatus | null])[]> {
    return Promise.all(this.#running.keys().map(async (node) => [node, await statusOf(this.urlOf(node))] as const));
  }

  async #until(what: string, condition: () => Promise<boolean>): Promise<void> {
    const findEnded = (): ChildProcess | undefined => this.#running.values().find((child) => !child.alive());
    await waitUntil(what, async () => findEnded() !== undefined || (await condition()), PATIENCE_MS, 200);
    const ended = findEnded();
    if (ended !== undefined) throw new Error(`${ended.name} ended before ${what}:\n${ended.output().slice(-3_000)}`);
  }

  #sample(): void {
    for (const child of this.#running.values()) {
      try {
        this.#usages.set(child, { cpuMs: cpuMs(child.pid), peakMegabytes: megabytesOf(child.pid, "VmHWM") });
      } catch {
        continue; // it has just ended, and its last sample counts
      }
    }
  }
}
