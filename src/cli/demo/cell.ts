/**
 * Starts, polls and stops the nodes of `vouch demo`. Each is a child process that runs `vouch run` on a shared folder.
 */
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { environmentName } from "../../config/option.ts";
import { nodeOptions } from "../../config/option-table.ts";
import type { Incarnation } from "../../core/protocol/identity.ts";
import { type DoubtsSettled, newSettled } from "../../core/counters.ts";
import type { NodeStatus } from "../../admin/api/node-status.ts";
import { getStatus } from "../../admin/requests/cell-status.ts";
import { ownCommand } from "../own-process.ts";
import { NODE_ENVIRONMENT, RECORD_ENVIRONMENT } from "./tasks.ts";
import { VouchError } from "../../util/errors.ts";
import { endsWithin } from "../../util/waiting.ts";

export interface CellFiles {
  readonly dataDir: string;
  readonly config: string;
  /** The path of the effect log, to which all handlers append (see `effect-record.ts`). */
  readonly record: string;
}

/** Passed to `vouch run` in place of a module's path. It selects the built-in tasks of `tasks.ts`. */
export const DEMO_MODULE = "vouch:demo";

const ASK_TIMEOUT_MS = 1_000;

export interface DemoNode {
  readonly name: string;
  readonly url: string;
  readonly log: string;
  readonly process: Bun.Subprocess;
}

/** Removes the variables that configure a node. Otherwise a child process could connect to the user's brokers. */
export function childEnvironment(extraVariables: Readonly<Record<string, string>>): Record<string, string> {
  const names = new Set(Object.entries(nodeOptions).map(([key, entry]) => environmentName(key, entry)));
  const kept = Object.entries(process.env).filter(
    ([name]) => !name.startsWith("VOUCH_") && !names.has(name.replace(/_FILE$/, "")),
  );
  return { ...(Object.fromEntries(kept) as Record<string, string>), ...extraVariables };
}

/** Never returns a port twice: the port of a node that is still starting looks free. */
export function freePorts(count: number): number[] {
  const ports: number[] = [];
  for (let tries = 0; ports.length < count; tries++) {
    const port = PORT_MIN + Math.floor(Math.random() * (PORT_MAX - PORT_MIN));
    try {
      Bun.listen({ hostname: "127.0.0.1", port, socket: { data: () => undefined } }).stop(true);
      if (givenPorts.has(port)) continue;
      givenPorts.add(port);
      ports.push(port);
    } catch (error) {
      if (tries > PORT_TRIES + count) throw error;
    }
  }
  return ports;
}

const givenPorts = new Set<number>();

/** This range lies below Linux's ephemeral ports, so no outgoing connection takes a port before its node binds it. */
const PORT_MIN = 22_000;
const PORT_MAX = 32_000;
const PORT_TRIES = 100;

/** Returns the flags that give a node free ports, and the URL of its HTTP port. */
export function freeListeners(): { readonly flags: readonly string[]; readonly url: string } {
  const [peer, http] = freePorts(2).map((port) => `127.0.0.1:${port}`);
  return { flags: [`--peer-listen=${peer}`, `--http-listen=${http}`], url: `http://${http}` };
}

/** Runs this program again as a child process, and appends its standard error to the file `log`. */
export function spawnSelf(
  argv: readonly string[],
  log: string,
  extraVariables: Record<string, string> = {},
): Bun.Subprocess {
  const file = openSync(log, "a");
  try {
    return Bun.spawn([...ownCommand(), ...argv], {
      stdio: ["ignore", "ignore", file],
      env: childEnvironment(extraVariables),
    });
  } finally {
    closeSync(file);
  }
}

export class DemoCell implements AsyncDisposable {
  readonly #files: CellFiles;
  readonly nodes: DemoNode[] = [];
  readonly #samples = new Map<Incarnation, NodeStatus>();
  #isDisposed = false;

  constructor(files: CellFiles) {
    this.#files = files;
  }

  /** @throws VouchError after a signal, while the script may still run: a new node would outlive the demo */
  start(): DemoNode {
    if (this.#isDisposed) throw new VouchError("closed", "the demo was interrupted");
    const name = `n${this.nodes.length + 1}`;
    const { flags, url } = freeListeners();
    const log = join(this.#files.dataDir, `${name}.log`);
    const argv = ["run", DEMO_MODULE, "--config", this.#files.config, "--node-id", name, ...flags];
    const extraVariables = { [RECORD_ENVIRONMENT]: this.#files.record, [NODE_ENVIRONMENT]: name };
    const node = { name, url, log, process: spawnSelf(argv, log, extraVariables) };
    this.nodes.push(node);
    return node;
  }

  alive(): DemoNode[] {
    return this.nodes.filter((node) => node.process.exitCode === null && node.process.signalCode === null);
  }

  /**
   * Fetches the status of each live node, and returns the responses by node id. It also remembers each node's last
   * status, so that `doubts` still has the counters of a node that was killed.
   */
  async sample(): Promise<ReadonlyMap<string, NodeStatus>> {
    const answers = await Promise.all(this.alive().map((node) => getStatus(node.url, ASK_TIMEOUT_MS)));
    const found = new Map<string, NodeStatus>();
    for (const { status } of answers) {
      if (status === null) continue;
      this.#samples.set(status.core.incarnation, status);
      found.set(status.nodeId, status);
    }
    return found;
  }

  /** Sums up, over all nodes that ever responded, how their tasks in doubt were resolved. */
  doubts(): DoubtsSettled {
    const sum = newSettled();
    for (const { core } of this.#samples.values()) {
      for (const key of Object.keys(sum) as (keyof DoubtsSettled)[]) sum[key] += core.doubtsSettled[key];
    }
    return sum;
  }

  /** @returns the names of the nodes that did not end with exit code 0 in time */
  async drain(timeoutMs: number): Promise<string[]> {
    const draining = this.alive();
    for (const node of draining) node.process.kill("SIGTERM");
    await endsWithin(Promise.all(draining.map((node) => node.process.exited)), timeoutMs);
    return draining.filter((node) => node.process.exitCode !== 0).map((node) => node.name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    const left = this.alive();
    for (const node of left) node.process.kill("SIGKILL");
    await Promise.all(left.map((node) => node.process.exited));
  }
}
