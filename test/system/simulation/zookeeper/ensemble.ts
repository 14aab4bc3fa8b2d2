/** A simulated ZooKeeper, on which the product's own coordinator code runs in virtual time. */
import type { ZooKeeperMachine } from "../../../../src/backends/coordinator/zookeeper/connection-port.ts";
import type { Random } from "../random.ts";
import type { SimulatedProcess, VirtualTime } from "../virtual-time.ts";
import { SimulatedConnection } from "./connection.ts";
import { Leader } from "./leader.ts";
import { type EnsembleTroubles, SimulatedServer } from "./server.ts";
import type { TreeOperation } from "./tree.ts";
import { Wire } from "./wire.ts";

export interface EnsembleOptions {
  /** Sessions end only at multiples of this time. Default: a third of the first session's timeout. */
  readonly tickMs?: number;
  /** Between a process and a server, one way. */
  readonly latencyMs?: readonly [low: number, high: number];
  /** From a server to the ensemble's leader. */
  readonly forwardMs?: readonly [low: number, high: number];
}

export class SimulatedZooKeeper implements EnsembleTroubles {
  troubleChance = { answerLost: 0, requestLost: 0 };
  watchDelayMs = 0;
  staleReads = false;
  lagMaxMs = 500;
  reaches: (process: SimulatedProcess) => boolean = () => true;
  readonly #time: VirtualTime;
  readonly #random: Random;
  readonly #latencyMs: readonly [number, number];
  readonly #forwardMs: readonly [number, number];
  readonly #leader: Leader;
  readonly #servers = new Map<string, SimulatedServer>();

  constructor(time: VirtualTime, random: Random, options: EnsembleOptions = {}) {
    this.#time = time;
    this.#random = random;
    this.#latencyMs = options.latencyMs ?? [0.3, 3];
    this.#forwardMs = options.forwardMs ?? [0.3, 4];
    const tickMs = options.tickMs ?? null;
    const onEntry = (): void => {
      for (const server of this.#servers.values()) server.onEntry();
    };
    this.#leader = new Leader({ time, random, tickMs, onEntry });
  }

  machineOf(process: SimulatedProcess): ZooKeeperMachine {
    return {
      connect: this.connectionOf(process),
      nowMs: () => process.monotonicMs(),
      drawUuid: () => process.random.uuid(),
    };
  }

  connectionOf(process: SimulatedProcess): ZooKeeperMachine["connect"] {
    const wireOptions = {
      time: this.#time,
      random: this.#random,
      process,
      reaches: (asking: SimulatedProcess) => this.reaches(asking),
      latencyMs: this.#latencyMs,
    };
    return (options, listener) => {
      const server = this.#server(`${options.server.host}:${options.server.port}`);
      return new SimulatedConnection({ time: this.#time, wire: new Wire(wireOptions), server }, options, listener);
    };
  }

  #server(address: string): SimulatedServer {
    const there = this.#servers.get(address);
    if (there !== undefined) return there;
    const server = new SimulatedServer({
      index: this.#servers.size,
      time: this.#time,
      random: this.#random,
      leader: this.#leader,
      troubles: this,
      forwardMs: this.#forwardMs,
    });
    this.#servers.set(address, server);
    return server;
  }

  get hasQuorum(): boolean {
    return this.#leader.hasQuorum;
  }

  /** Without a quorum no server keeps a connection, nothing is written, and no session ends. */
  setQuorum(up: boolean): void {
    if (up) {
      this.#leader.regainQuorum();
      return;
    }
    this.#leader.loseQuorum();
    for (const server of this.#servers.values()) server.dropAll("the connection was closed");
  }

  /** Cuts the server that `process` uses off from the ensemble, for good. */
  cutOffServerOf(process: SimulatedProcess): void {
    for (const server of this.#servers.values()) {
      if ([...server.connections].some(({ session }) => session?.process === process)) server.isCutOff = true;
    }
  }

  expireSessionOf(name: string): void {
    for (const session of this.#leader.sessions.values()) if (session.process.name === name) this.#leader.end(session);
  }

  wipe(): void {
    this.#leader.wipe();
    for (const server of this.#servers.values()) server.reset();
  }

  read(path: string): string | null {
    return this.#leader.tree.get(path)?.text ?? null;
  }

  versionOf(path: string): number {
    return this.#leader.tree.get(path)?.version ?? 0;
  }

  get sessionCount(): number {
    return this.#leader.sessions.size;
  }

  /** Changes ZooKeeper nodes, as another client would. @throws Error if an operation is refused */
  operate(...operations: readonly TreeOperation[]): void {
    const result = this.#leader.execute(operations);
    if (result.type !== "written") throw new Error(`refused: ${JSON.stringify(result)}`);
  }
}
