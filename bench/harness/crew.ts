/** The measured processes of one sample. By default, they get the settings of Bun that a node would give itself. */
import { join } from "node:path";
import { childEnvironment } from "../../src/cli/demo/cell.ts";
import { bunVariables } from "../../src/config/bun-variables.ts";
import { type ChildProcess, startProcess } from "../../test/support/servers/processes.ts";
import { sum } from "./report.ts";
import { ROOT } from "./vouch-process.ts";
import { IN_CONTAINER } from "./container.ts";
import { type Job, JOB_VARIABLE } from "./job.ts";
import { Meter } from "./meter.ts";
import type { Stage } from "./stage.ts";

const LOOK_EVERY_MS = 25;
const STALL_MS = 60_000;

export interface Runtime {
  /** Runs in place of `bun`, and writes no profile. */
  readonly executable?: string | undefined;
  readonly variables?: Readonly<Record<string, string>>;
}

export class Crew implements AsyncDisposable {
  readonly job: Job;
  readonly meters: Meter[] = [];
  readonly #starters: (() => ChildProcess)[] = [];
  readonly #children: ChildProcess[];
  readonly #killed = new Set<ChildProcess>();
  readonly #isProfiled: boolean;

  /** `commands`: the arguments for each process. */
  constructor(
    { folder, isProfiled }: Pick<Stage, "folder" | "isProfiled">,
    job: Job,
    commands: readonly (readonly string[])[],
    { executable, variables = bunVariables() }: Runtime = {},
  ) {
    this.job = job;
    this.#isProfiled = isProfiled;
    const kept = childEnvironment({});
    const unset = Object.keys(process.env).flatMap((name) => (name in kept ? [] : ["-u", name]));
    for (const [index, command] of commands.entries()) {
      const name = `${job.name}-n${index + 1}`;
      const meterFile = join(folder, `${name}.meter`);
      this.meters.push(Meter.create(meterFile, job.tasks, job.isTimed === true));
      const profile = isProfiled
        ? ["--cpu-prof", "--cpu-prof-md", "--cpu-prof-dir", folder, "--cpu-prof-name", name]
        : [];
      const env = { ...variables, [JOB_VARIABLE]: JSON.stringify({ job, meterFile }) };
      const options = { cwd: ROOT, env, logFile: join(folder, `${name}.log`) };
      const program = executable === undefined ? [process.execPath, ...profile] : [executable];
      const wrapper = ["env", ...unset, ...(job.isContained === true ? IN_CONTAINER : [])];
      this.#starters.push(() => startProcess(name, [...wrapper, ...program, ...command], options));
    }
    this.#children = this.#starters.map((start) => start());
  }

  /** Stops a process as a deploy does, and starts it again. */
  async restart(index: number): Promise<void> {
    const child = this.#children[index]!;
    child.kill("SIGTERM");
    await child.exited;
    this.#children[index] = this.#starters[index]!();
  }

  /** Kills a process, which stays away. */
  kill(index: number): void {
    const child = this.#children[index]!;
    this.#killed.add(child);
    child.kill("SIGKILL");
  }

  /** Stops all processes as a deploy does. */
  async stop(): Promise<void> {
    for (const child of this.#children) child.kill("SIGTERM");
    await Promise.all(this.#children.map(({ exited }) => exited));
  }

  /** Starts all processes again, after `stop`. */
  start(): void {
    for (const [index, start] of this.#starters.entries()) this.#children[index] = start();
  }

  get pids(): readonly number[] {
    return this.#children.map(({ pid }) => pid);
  }

  /** The end of what each process has printed. */
  output(): string {
    return this.#children.map((child) => child.output()).join("");
  }

  get handled(): number {
    return sum(this.meters.map(({ handled }) => handled));
  }

  /** Lets all processes go on at once, when all have loaded their code. */
  async release(): Promise<void> {
    await this.until("the start of all processes", () => this.meters.every(({ isLoaded }) => isLoaded));
    for (const meter of this.meters) meter.release();
  }

  /** @throws if a process ends, or no task ends for a long time */
  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    let handled = this.handled;
    let since = performance.now();
    while (!(await condition())) {
      const ended = this.#children.filter((child) => !child.alive() && !this.#killed.has(child));
      if (ended.length > 0) throw this.#failure(`a process ended before ${what}`, ended);
      if (this.handled > handled) [handled, since] = [this.handled, performance.now()];
      if (performance.now() > since + STALL_MS) throw this.#failure(`waited in vain for ${what}`, this.#children);
      await Bun.sleep(LOOK_EVERY_MS);
    }
  }

  #failure(what: string, children: readonly ChildProcess[]): Error {
    const outputs = children.map((child) => `${child.name}:\n${child.output().slice(-3_000)}`);
    return new Error(
      [`${this.job.name}: ${what}, after ${this.handled} of ${this.job.tasks} tasks`, ...outputs].join("\n"),
    );
  }

  /** By task. Only for a timed job. */
  times(kind: "starts" | "ends"): Float64Array {
    return Float64Array.from({ length: this.job.tasks }, (_, task) =>
      sum(this.meters.map((each) => each[kind][task]!)),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // Only a process that ends by itself writes its profile.
    for (const child of this.#children) child.kill(this.#isProfiled ? "SIGTERM" : "SIGKILL");
    const timer = setTimeout(() => this.#children.forEach((child) => child.kill("SIGKILL")), STALL_MS);
    await Promise.all(this.#children.map(({ exited }) => exited));
    clearTimeout(timer);
  }
}
