/** A node that runs as a child process of a test, which can start, stop and query it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { NodeStatus } from "../../src/admin/api/node-status.ts";
import { getStatus } from "../../src/admin/requests/cell-status.ts";
import type { NodeConfig } from "../../src/config/option-table.ts";
import type { PeerProxy } from "./proxy.ts";
import { type ChildProcess, startProcess, waitUntil } from "./servers/processes.ts";
import { compiledCommand } from "./compiled-nodes.ts";
import { VOUCH } from "./program.ts";

export const ROOT = join(import.meta.dir, "../..");

const STATUS_TIMEOUT_MS = 5_000;
const PAUSED_STATUS_TIMEOUT_MS = 1_000;
const WAIT_MS = 20_000;
const LOG_TAIL_CHARS = 5_000;

export interface NodeSpec {
  readonly name: string;
  readonly argv: readonly string[];
  /** A command that starts the node, such as `unshare`. Then `pid` and the signals concern that command. */
  readonly wrapper?: readonly string[];
  /** The command that stands for a first argument "node.ts". Default: `VOUCH`. */
  readonly vouch?: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly httpPort: number;
  readonly peerPort: number;
  readonly proxy?: PeerProxy | null;
  /** Gets all output. Without a file only the end of the output is kept. */
  readonly logFile?: string;
}

export interface ReadyAnswer {
  readonly code: number; // the HTTP status; 0 if there was no response
  readonly waitingFor: string;
  readonly failing: Readonly<Record<string, string>>;
  readonly text: string;
}

export function nodeFlags(
  folder: string,
  name: string,
  options: Partial<NodeConfig>,
  ports: readonly [number, number],
): string[] {
  const config = join(folder, `${name}.json`);
  writeFileSync(config, JSON.stringify(options, null, 2));
  const [peerPort, httpPort] = ports;
  return [
    "--config",
    config,
    "--peer-listen",
    `127.0.0.1:${peerPort}`,
    "--http-listen",
    `${options.httpListen?.host ?? "127.0.0.1"}:${httpPort}`,
  ];
}

export class TestNode {
  readonly spec: NodeSpec;
  /** The last status of each process that this node had. */
  readonly samples = new Map<string, NodeStatus>();
  #process: ChildProcess;
  #earlier = "";
  #expectedToEnd = false;
  #paused = false;

  constructor(spec: NodeSpec) {
    this.spec = spec;
    this.#process = this.#start();
  }

  get name(): string {
    return this.spec.name;
  }

  get url(): string {
    return `http://127.0.0.1:${this.spec.httpPort}`;
  }

  get pid(): number {
    return this.#process.pid;
  }

  /** The exit code, or -1 if a signal ended the process. */
  get exited(): Promise<number> {
    return this.#process.exited;
  }

  alive(): boolean {
    return this.#process.alive();
  }

  get endedByItself(): boolean {
    return !this.#process.alive() && !this.#expectedToEnd;
  }

  get proxy(): PeerProxy {
    const { proxy = null } = this.spec;
    if (proxy === null) throw new Error(`${this.name} has no proxy`);
    return proxy;
  }

  log(): string {
    return this.#earlier + this.#process.output();
  }

  logTail(): string {
    return `--- ${this.name} (pid ${this.pid}, ${this.alive() ? "alive" : "ended"})\n${this.log().slice(-LOG_TAIL_CHARS)}`;
  }

  waitFor(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    return waitUntil(() => `${this.logTail()}\n${what}`, condition, WAIT_MS);
  }

  async status(): Promise<NodeStatus | null> {
    if (!this.alive()) return null;
    const { status } = await getStatus(this.url, this.#paused ? PAUSED_STATUS_TIMEOUT_MS : STATUS_TIMEOUT_MS);
    if (status !== null) this.samples.set(status.core.incarnation, status);
    return status;
  }

  async readyz(): Promise<ReadyAnswer> {
    try {
      const response = await fetch(`${this.url}/readyz`);
      const { waitingFor, checks } = (await response.json()) as {
        readonly waitingFor: string;
        readonly checks: readonly { readonly name: string; readonly ok: boolean; readonly detail: string }[];
      };
      const failing = Object.fromEntries(checks.flatMap(({ name, ok, detail }) => (ok ? [] : [[name, detail]])));
      const text = [waitingFor, ...Object.values(failing)].join("; ");
      return { code: response.status, waitingFor, failing, text };
    } catch {
      return { code: 0, waitingFor: "", failing: {}, text: "" };
    }
  }

  async kill(signal: "SIGKILL" | "SIGTERM" = "SIGKILL"): Promise<void> {
    this.expectEnd();
    this.#process.kill(signal);
    await this.#process.exited;
  }

  /** Without this call the test fails when the process ends. */
  expectEnd(): void {
    this.#expectedToEnd = true;
  }

  pause(): void {
    this.#paused = true;
    this.#process.kill("SIGSTOP");
  }

  continue(): void {
    this.#paused = false;
    this.#process.kill("SIGCONT");
  }

  /** Returns the exit code, which is 0 if the node drained. */
  async drain(): Promise<number> {
    this.expectEnd();
    this.#process.kill("SIGTERM");
    return this.#process.exited;
  }

  async restart(): Promise<void> {
    await this.stop();
    this.#earlier += `${this.#process.output()}\n--- restarted\n`;
    this.#expectedToEnd = false;
    this.#paused = false;
    this.#process = this.#start();
  }

  async stop(): Promise<void> {
    this.expectEnd();
    await this.#process.stop();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #start(): ChildProcess {
    const { name, argv, wrapper = [], vouch = VOUCH, environment, logFile } = this.spec;
    // `bun test` sets NODE_ENV to "test", but the node must run as it does for users.
    const env = { ...environment, NODE_ENV: "production" };
    const command = argv[0] === "node.ts" ? [...vouch, ...argv.slice(1)] : [process.execPath, "run", ...argv];
    const compiled = vouch === VOUCH ? compiledCommand(argv) : null;
    return startProcess(`node ${name}`, [...wrapper, ...(compiled?.command ?? command)], {
      cwd: ROOT,
      env: { ...env, ...compiled?.env },
      ...(logFile === undefined ? {} : { logFile }),
    });
  }
}
