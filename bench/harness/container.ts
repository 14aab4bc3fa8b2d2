/**
 * A program as in a container: under an init process in a pid name space of its own, so that no other can see it die.
 */
import { childEnvironment } from "../../src/cli/demo/cell.ts";
import { childOf, processOne } from "../../test/project/image/container.ts";
import { type ChildProcess, startProcess, type StartOptions, waitUntil } from "../../test/support/servers/processes.ts";

const AS_ROOT = process.getuid?.() === 0 ? [] : ["--map-root-user"];
const UNSHARE = ["unshare", ...AS_ROOT, "--pid", "--fork", "--kill-child", "--mount-proc"];
/** The `exit` keeps the shell from replacing itself with the program. */
const INIT = ["sh", "-c", '"$@"; exit $?', "init"];
/** Goes before a command. A SIGKILL of the resulting process ends the program too. */
export const IN_CONTAINER: readonly string[] = [...UNSHARE, ...INIT];
const START_MS = 30_000;

export class Container {
  readonly name: string;
  readonly #command: readonly string[];
  readonly #options: StartOptions;
  #child: ChildProcess | null = null;
  #initPid = 0;
  /** False from the signal that ends or freezes the program until the next start. */
  isUp = false;

  constructor(name: string, command: readonly string[], options: StartOptions) {
    const kept = childEnvironment({});
    const given = options.env ?? {};
    const unset = Object.keys(process.env).flatMap((key) => (key in kept || key in given ? [] : ["-u", key]));
    this.name = name;
    this.#command = ["env", ...unset, ...IN_CONTAINER, ...command];
    this.#options = options;
  }

  /** Kills the last process first, if it is still there. */
  async start(): Promise<void> {
    await this.end("SIGKILL");
    this.#child = startProcess(this.name, this.#command, this.#options);
    this.#initPid = await processOne(this.#child);
    await waitUntil(`the start of ${this.name}`, () => this.hasEnded || childOf(this.#initPid) !== null, START_MS);
    this.isUp = true;
  }

  /** Signals the program itself, because an init process cannot pass SIGSTOP on. */
  signal(signal: "SIGKILL" | "SIGTERM" | "SIGSTOP" | "SIGCONT"): void {
    this.isUp = false;
    const pid = this.hasEnded ? null : childOf(this.#initPid);
    if (pid !== null) process.kill(pid, signal);
    else if (signal === "SIGKILL") this.#child?.kill(signal);
  }

  async end(signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    this.signal(signal);
    await this.exited;
  }

  /** The exit code; undefined before the first start. */
  get exited(): Promise<number> | undefined {
    return this.#child?.exited;
  }

  get hasEnded(): boolean {
    return this.#child?.alive() !== true;
  }

  output(): string {
    return this.#child?.output() ?? "";
  }
}
