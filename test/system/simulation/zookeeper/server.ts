/**
 * One server of a simulated ZooKeeper ensemble. Its copy of the tree may lag behind the leader's. A client hears of a
 * change before it gets any answer that shows the change.
 */
import type { Random } from "../random.ts";
import type { SimulatedProcess, VirtualTime } from "../virtual-time.ts";
import type { Leader, SimulatedSession } from "./leader.ts";
import type { Hello, Request, Result, WatchEvent } from "./protocol.ts";
import { type Change, Tree, parentOf } from "./tree.ts";
import type { SessionTicket } from "../../../../src/backends/coordinator/coordinator.ts";
import type { Wire } from "./wire.ts";

export interface EnsembleTroubles {
  /**
   * Chances that a connection ends at a request. answerLost: the request is applied. requestLost: the request is not
   * applied.
   */
  troubleChance: { answerLost: number; requestLost: number };
  /** The longest delay of a watch event. Later messages of the same connection wait behind the event. */
  watchDelayMs: number;
  /** True: servers learn of transactions up to `lagMaxMs` late. */
  staleReads: boolean;
  lagMaxMs: number;
}

interface ServerOptions {
  readonly index: number;
  readonly time: VirtualTime;
  readonly random: Random;
  readonly leader: Leader;
  readonly troubles: EnsembleTroubles;
  readonly forwardMs: readonly [low: number, high: number];
}

/** These methods are called in the client's process. */
export interface ClientEnd {
  readonly isDisposed: boolean;
  welcomed(ticket: SessionTicket): void;
  expired(): void;
  fired(event: WatchEvent, path: string): void;
  closed(reason: string): void;
}

interface Waiting {
  readonly request: Request;
  readonly reply: (result: Result, zxid: number) => void;
  readonly isAnswerLost: boolean;
}

export class SimulatedServer {
  readonly index: number;
  tree: Tree;
  applied: number;
  /** True: nothing passes between this server and the leader. The server still answers reads. */
  isCutOff = false;
  readonly connections = new Set<ServerConnection>();
  readonly options: ServerOptions;
  readonly #heardOf = new Set<SimulatedSession>();
  #telling = false;
  #lastForwardAt = 0;

  constructor(options: ServerOptions) {
    this.options = options;
    this.index = options.index;
    this.tree = options.leader.tree.clone();
    this.applied = options.leader.zxid;
  }

  /** All calls of this server arrive at the leader in order. */
  forward(run: () => void): void {
    if (this.isCutOff) return;
    const { time, random, leader, forwardMs } = this.options;
    const [low, high] = forwardMs;
    const at = Math.max(this.#lastForwardAt + 0.001, time.now + low + (high - low) * random.next());
    this.#lastForwardAt = at;
    const { generation } = leader;
    time.after(at - time.now, () => leader.order(generation, run));
  }

  onEntry(): void {
    const { time, random, leader, troubles } = this.options;
    const { zxid, generation } = leader;
    const lagMs = troubles.staleReads ? troubles.lagMaxMs * random.next() ** 3 : 0;
    if (lagMs === 0) this.applyUpTo(zxid);
    else time.after(lagMs, () => (generation === leader.generation ? this.applyUpTo(zxid) : undefined));
  }

  applyUpTo(zxid: number): void {
    const { entries } = this.options.leader;
    while (this.applied < zxid && !this.isCutOff) {
      const entry = entries[this.applied++]!;
      for (const change of entry.changes) this.#apply(change);
      if (entry.ends !== null) this.connectionOf(entry.ends)?.drop("the connection was closed");
    }
  }

  #apply(change: Change): void {
    const { path } = change;
    const event = change.node === null ? "deleted" : this.tree.get(path) === null ? "created" : "changed";
    this.tree.apply(change);
    for (const connection of this.connections) connection.onChange(event, path);
  }

  connectionOf(session: SimulatedSession): ServerConnection | null {
    for (const connection of this.connections) if (connection.session === session) return connection;
    return null;
  }

  heardOf(session: SimulatedSession): void {
    const { time, leader } = this.options;
    this.#heardOf.add(session);
    if (this.#telling) return;
    this.#telling = true;
    const everyMs = leader.tickMs! / 2;
    const at = (Math.floor(time.now / everyMs) + 1) * everyMs;
    time.after(at - time.now, () => {
      this.#telling = false;
      if (leader.hasQuorum && !this.isCutOff) for (const heard of this.#heardOf) leader.touch(heard);
      this.#heardOf.clear();
    });
  }

  dropAll(reason: string): void {
    for (const connection of this.connections) connection.drop(reason);
  }

  reset(): void {
    this.dropAll("the connection was reset");
    this.#heardOf.clear();
    this.tree = this.options.leader.tree.clone();
    this.applied = this.options.leader.zxid;
  }
}

export class ServerConnection {
  session: SimulatedSession | null = null;
  #isOpen = true;
  #isWriting = false;
  readonly #queue: Waiting[] = [];
  readonly #watched = { node: new Set<string>(), children: new Set<string>() };
  readonly #server: SimulatedServer;
  readonly #wire: Wire;
  readonly #client: ClientEnd;

  constructor(server: SimulatedServer, wire: Wire, client: ClientEnd) {
    this.#server = server;
    this.#wire = wire;
    this.#client = client;
  }

  hello(hello: Hello, process: SimulatedProcess): void {
    const { leader, random, troubles } = this.#server.options;
    if (this.#client.isDisposed || process.state === "dead") return;
    this.#server.connections.add(this);
    if (!leader.hasQuorum) return this.drop("the connection was closed");
    if (hello.zxid > this.#server.applied) return this.drop("it knows less than this client has seen");
    if (random.chance(troubles.troubleChance.requestLost)) return this.drop("the connection was reset");
    const isAnswerLost = random.chance(troubles.troubleChance.answerLost);
    const known = hello.resume === null ? undefined : leader.sessions.get(hello.resume.id);
    if (known !== undefined) this.#server.connectionOf(known)?.drop("the client connected again");
    this.#server.forward(() => {
      const { index } = this.#server;
      const session =
        hello.resume === null
          ? leader.createSession(process, hello.sessionMs, index)
          : leader.resume(hello.resume, index);
      if (hello.resume === null) this.#server.applyUpTo(leader.zxid);
      if (!this.#isOpen) return;
      if (isAnswerLost) return this.drop("the connection was reset");
      this.session = session;
      this.#wire.toClient(() => (session === null ? this.#client.expired() : this.#client.welcomed(session.ticket)));
    });
  }

  receive(request: Request, reply: (result: Result, zxid: number) => void): void {
    const { random, troubles } = this.#server.options;
    const { requestLost, answerLost } = troubles.troubleChance;
    if (!this.#isOpen || this.session === null) return;
    if (random.chance(requestLost)) return this.drop("the connection was reset");
    this.#server.heardOf(this.session);
    this.#queue.push({ request, reply, isAnswerLost: random.chance(answerLost) });
    this.#work();
  }

  #work(): void {
    while (!this.#isWriting) {
      const next = this.#queue.shift();
      if (next === undefined) return;
      if (next.request.type === "write" || next.request.type === "close") this.#forward(next, next.request);
      else this.#answer(next, this.#read(next.request));
    }
  }

  #forward(waiting: Waiting, request: Extract<Request, { type: "write" | "close" }>): void {
    const { leader, random } = this.#server.options;
    const session = this.session!;
    this.#isWriting = true;
    this.#server.forward(() => {
      let result: Result;
      if (request.type === "write") {
        result = leader.write(session, this.#server.index, request.operations(session.ticket.id));
      } else {
        leader.end(session);
        result = { type: "written", versions: [] };
      }
      // Applying the end of a session closes the client's connection, so the client must first hear that the session
      // has expired.
      if (result.type !== "expired") this.#server.applyUpTo(leader.zxid);
      this.#isWriting = false;
      this.#answer(waiting, result);
      this.#work();
    });
    if (waiting.isAnswerLost && random.chance(0.5)) this.drop("the connection was reset");
  }

  #read(request: Exclude<Request, { type: "write" | "close" }>): Result {
    const { tree } = this.#server;
    const { path, type, watch } = request;
    const node = tree.get(path);
    if (watch && type === "children" && node !== null) this.#watched.children.add(path);
    if (watch && type !== "children") this.#watched.node.add(path);
    if (type !== "children") return { type: "node", node };
    if (node !== null) return { type: "children", names: tree.children(path) };
    return { type: "refused", refused: { refusal: "no-node", text: "NO_NODE", operation: -1 } };
  }

  #answer(waiting: Waiting, result: Result): void {
    if (!this.#isOpen) return;
    if (waiting.isAnswerLost) return this.drop("the connection was reset");
    const zxid = this.#server.applied;
    this.#wire.toClient(() => waiting.reply(result, zxid));
  }

  onChange(event: "created" | "changed" | "deleted", path: string): void {
    const { node, children } = this.#watched;
    const isNode = node.delete(path);
    const isFolder = event === "deleted" && children.delete(path);
    if (isNode || isFolder) this.#fire(event, path);
    const parent = parentOf(path);
    if (event !== "changed" && children.delete(parent)) this.#fire("children", parent);
  }

  #fire(event: WatchEvent, path: string): void {
    const { random, troubles } = this.#server.options;
    this.#wire.toClient(() => this.#client.fired(event, path), troubles.watchDelayMs * random.next());
  }

  drop(reason: string): void {
    if (!this.#isOpen) return;
    this.onClosed();
    this.#queue.length = 0;
    this.#wire.toClient(() => this.#client.closed(reason));
  }

  /** The client has closed the connection. Requests that arrived before are still carried out. */
  onClosed(): void {
    this.#isOpen = false;
    this.#server.connections.delete(this);
    this.#watched.node.clear();
    this.#watched.children.clear();
  }
}
