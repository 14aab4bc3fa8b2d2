/**
 * Replaces `Bun.listen` and `Bun.connect` with TCP between simulated processes. A fault between two nodes stays when a
 * node restarts.
 */
import { defaultNetworkSettings, Path, type Medium, type NetworkSettings } from "./network-path.ts";
import { connectionReset, SimulatedSocket, systemError, type SocketHandlers } from "./network-socket.ts";
import type { Random } from "./random.ts";
import type { Scheduled, SimulatedProcess, VirtualTime } from "./virtual-time.ts";

interface ListenOptions {
  readonly hostname: string;
  readonly port: number;
  readonly socket: SocketHandlers;
}

type ConnectOptions = ListenOptions;

interface SimulatedListener {
  readonly hostname: string;
  readonly port: number;
  stop(closeActive?: boolean): void;
}

interface Listening {
  readonly process: SimulatedProcess;
  readonly handlers: SocketHandlers;
  readonly accepted: Set<SimulatedSocket>;
}

interface Hanging {
  readonly socket: SimulatedSocket;
  readonly knock: () => void;
  readonly giveUp: Scheduled;
}

const FIRST_PORT = 20_000;
const PORT_MAX = 65_535;

export class SimulatedNetwork {
  readonly settings: NetworkSettings = { ...defaultNetworkSettings };
  readonly sent: Medium["sent"] = { writes: 0, bytes: 0 };
  readonly #medium: Medium;
  readonly #time: VirtualTime;
  readonly #listeners = new Map<number, Listening>();
  /** By port: the node that listens or listened there. The machine of a dead node still refuses connections. */
  readonly #nodeOfPort = new Map<number, string>();
  readonly #sockets = new Set<SimulatedSocket>();
  readonly #hanging = new Set<Hanging>();
  readonly #paths = new Map<string, Map<string, Path>>();
  readonly #watched = new Set<SimulatedProcess>();
  #nextPort = FIRST_PORT;

  constructor(time: VirtualTime, random: Random) {
    this.#time = time;
    this.#medium = { time, random, settings: this.settings, sent: this.sent };
  }

  get sockets(): number {
    return this.#sockets.size;
  }

  /** @throws Error with the code EADDRINUSE */
  readonly listen = (options: ListenOptions): SimulatedListener => {
    const process = this.#caller();
    const port = options.port === 0 ? this.#freePort() : options.port;
    if (this.#listeners.has(port)) throw systemError("EADDRINUSE", `Failed to listen at ${options.hostname}`);
    const listening: Listening = { process, handlers: options.socket, accepted: new Set() };
    this.#listeners.set(port, listening);
    this.#nodeOfPort.set(port, process.name);
    return {
      hostname: options.hostname,
      port,
      stop: (closeActive = false) => {
        if (this.#listeners.get(port) === listening) this.#listeners.delete(port);
        if (closeActive) for (const socket of listening.accepted) socket.end();
      },
    };
  };

  readonly connect = (options: ConnectOptions): Promise<SimulatedSocket> => {
    const process = this.#caller();
    const target = this.#nodeOfPort.get(options.port) ?? "";
    const out = this.#path(process.name, target);
    const paths = { out, in: this.#path(target, process.name) };
    const socket = new SimulatedSocket(this.#medium, process, options.socket, paths);
    this.#add(socket);
    const { promise, resolve, reject } = Promise.withResolvers<SimulatedSocket>();
    socket.onOpen = () => resolve(socket);
    socket.onFailure = reject;
    this.#knockAfter(out.latencyMs(), socket, options.port);
    return promise;
  };

  cut(a: string, b: string): void {
    this.cutOneWay(a, b);
    this.cutOneWay(b, a);
  }

  cutOneWay(from: string, to: string): void {
    const path = this.#path(from, to);
    if (path.isCut) return;
    path.cutSince = this.#time.now;
    for (const socket of this.#sockets) {
      if (socket.inPath === path) socket.inPathCut();
      else if (socket.outPath === path) socket.outPathCut();
    }
  }

  heal(a: string, b: string): void {
    this.#healOneWay(this.#path(a, b));
    this.#healOneWay(this.#path(b, a));
  }

  healAll(): void {
    for (const targets of this.#paths.values()) {
      for (const path of targets.values()) {
        path.slowMs = 0;
        path.corrupts = false;
        this.#hurry(path);
        this.#healOneWay(path);
      }
    }
  }

  isOpen(a: string, b: string): boolean {
    return !this.#path(a, b).isCut && !this.#path(b, a).isCut;
  }

  dropConnections(name: string): void {
    for (const socket of this.#sockets) {
      if (socket.process.name !== name && socket.peer?.process.name !== name) continue;
      socket.fail(connectionReset(), this.#time.now + socket.inPath.latencyMs());
    }
  }

  slow(a: string, b: string, ms: number): void {
    for (const path of [this.#path(a, b), this.#path(b, a)]) {
      path.slowMs = ms;
      this.#hurry(path);
    }
  }

  halfOpen(name: string): void {
    for (const socket of this.#sockets) if (socket.process.name === name) socket.silence();
  }

  corruptNext(from: string, to: string): void {
    this.#path(from, to).corrupts = true;
  }

  #knockAfter(ms: number, socket: SimulatedSocket, port: number): void {
    this.#time.after(ms, () => this.#knock(socket, port));
  }

  /** The kernel accepts a connection even if the listening process is stopped. */
  #knock(client: SimulatedSocket, port: number): void {
    if (client.isClosed) return;
    const { outPath, inPath } = client;
    if (outPath.isCut || inPath.isCut) {
      this.#hang(client, port);
      return;
    }
    const listening = this.#listeners.get(port);
    const at = inPath.arrival();
    if (listening === undefined || listening.process.name !== outPath.to) {
      client.fail(systemError("ECONNREFUSED", "Failed to connect"), at);
      return;
    }
    const paths = { out: inPath, in: outPath };
    const server = new SimulatedSocket(this.#medium, listening.process, listening.handlers, paths);
    this.#add(server);
    listening.accepted.add(server);
    server.peer = client;
    client.peer = server;
    const over = (): void => {
      this.#sockets.delete(client);
      this.#sockets.delete(server);
      listening.accepted.delete(server);
    };
    client.onOver = over;
    server.onOver = over;
    server.willOpen(this.#time.now);
    client.willOpen(at);
  }

  #hang(socket: SimulatedSocket, port: number): void {
    const giveUp = this.#time.after(this.settings.connectTimeoutMs, () => {
      this.#hanging.delete(hanging);
      socket.fail(systemError("ETIMEDOUT", "Failed to connect"), this.#time.now);
    });
    const hanging: Hanging = { socket, giveUp, knock: () => this.#knock(socket, port) };
    this.#hanging.add(hanging);
  }

  #healOneWay(path: Path): void {
    if (path.cutSince === null) return;
    const cutMs = this.#time.now - path.cutSince;
    path.cutSince = null;
    for (const socket of this.#sockets) {
      if (socket.inPath === path) socket.inPathHealed(this.#backOffMs(cutMs));
      else if (socket.outPath === path) socket.outPathHealed();
    }
    for (const hanging of this.#hanging) {
      if (hanging.socket.outPath !== path && hanging.socket.inPath !== path) continue;
      this.#hanging.delete(hanging);
      this.#time.cancel(hanging.giveUp);
      this.#time.after(this.#backOffMs(cutMs), hanging.knock);
    }
  }

  #hurry(path: Path): void {
    for (const socket of this.#sockets) if (socket.inPath === path) socket.inPathHurries();
  }

  /** TCP retries at growing intervals. So after a heal, the next retry can take as long as the cut took. */
  #backOffMs(cutMs: number): number {
    return this.#medium.random.next() * Math.min(cutMs, this.settings.retransmitMsMax);
  }

  #caller(): SimulatedProcess {
    const process = this.#time.current;
    if (process === null) throw new Error("a socket outside of a simulated process: nobody owns it");
    if (!this.#watched.has(process)) {
      this.#watched.add(process);
      process.onDeath.push(() => this.#died(process));
    }
    return process;
  }

  #died(process: SimulatedProcess): void {
    this.#watched.delete(process);
    for (const [port, listening] of this.#listeners) if (listening.process === process) this.#listeners.delete(port);
    for (const socket of this.#sockets) if (socket.process === process) socket.died();
  }

  #add(socket: SimulatedSocket): void {
    this.#sockets.add(socket);
    socket.onOver = () => this.#sockets.delete(socket);
  }

  #freePort(): number {
    for (let tried = FIRST_PORT; tried <= PORT_MAX; tried++) {
      const port = this.#nextPort++;
      if (this.#nextPort > PORT_MAX) this.#nextPort = FIRST_PORT;
      if (!this.#listeners.has(port)) return port;
    }
    throw systemError("EADDRINUSE", "every port is taken");
  }

  #path(from: string, to: string): Path {
    let targets = this.#paths.get(from);
    if (targets === undefined) this.#paths.set(from, (targets = new Map()));
    let path = targets.get(to);
    if (path === undefined) targets.set(to, (path = new Path(this.#medium, from, to)));
    return path;
  }
}
