/**
 * A proxy in front of one node's peer port. Tests use it to watch, hold or lose messages. A held frame also holds all
 * later frames of the same link and direction.
 */
import { connect, createServer, type Server, type Socket } from "node:net";
import type { PeerMessage } from "../../src/core/protocol/messages.ts";
import { sideFrameBytesMax } from "../../src/node/peers/wire/side-frames.ts";
import { decodeMessage, messageBytesMax } from "../../src/node/peers/wire/codec.ts";
import { FrameParser, LENGTH_BYTES, writeLength } from "../../src/node/peers/wire/frame.ts";
import { decodeHello, helloBytesMax } from "../../src/node/peers/wire/hello.ts";
import { BULK_BYTES_MAX } from "../../src/node/peers/wire/limits.ts";

/** Relative to the node behind the proxy. */
export type Direction = "to-node" | "from-node";

export interface PassingFrame {
  readonly peer: string;
  readonly direction: Direction;
  /** null for a frame of the handshake. */
  readonly message: PeerMessage | null;
}

export interface Hold extends Disposable {
  readonly begun: Promise<PassingFrame>;
  readonly held: readonly PassingFrame[];
  release(): void;
}

interface Address {
  readonly host: string;
  readonly port: number;
}

interface Flow {
  readonly direction: Direction;
  readonly to: Socket;
  readonly waiting: { readonly frame: PassingFrame | null; readonly bytes: Uint8Array }[];
  hold: ActiveHold | null;
}

interface ProxyLink {
  peer: string; // "" until the hello has passed
  readonly sockets: readonly [Socket, Socket];
  readonly flows: readonly [Flow, Flow];
}

class ActiveHold implements Hold {
  readonly #began = Promise.withResolvers<PassingFrame>();
  readonly #matches: (frame: PassingFrame) => boolean;
  readonly #flows: () => Iterable<Flow>;
  #released = false;

  constructor(matches: (frame: PassingFrame) => boolean, flows: () => Iterable<Flow>) {
    this.#matches = matches;
    this.#flows = flows;
  }

  get begun(): Promise<PassingFrame> {
    return this.#began.promise;
  }

  get held(): PassingFrame[] {
    return [...this.#flows()]
      .filter((flow) => flow.hold === this)
      .flatMap((flow) => flow.waiting.flatMap((each) => each.frame ?? []));
  }

  takes(frame: PassingFrame): boolean {
    if (this.#released || !this.#matches(frame)) return false;
    this.#began.resolve(frame);
    return true;
  }

  release(): void {
    this.#released = true;
    for (const flow of this.#flows()) {
      if (flow.hold !== this) continue;
      flow.hold = null;
      for (const { bytes } of flow.waiting.splice(0)) flow.to.write(bytes);
    }
  }

  [Symbol.dispose](): void {
    this.release();
  }
}

export class PeerProxy implements AsyncDisposable {
  onFrame: ((frame: PassingFrame) => void) | null = null;
  readonly #server: Server;
  readonly #target: Address;
  readonly #links = new Set<ProxyLink>();
  readonly #holds: ActiveHold[] = [];
  #refusing = false;

  private constructor(target: Address) {
    this.#target = target;
    this.#server = createServer((socket) => this.#accept(socket));
  }

  static async start(listen: Address, target: Address): Promise<PeerProxy> {
    const proxy = new PeerProxy(target);
    await new Promise<void>((resolve, reject) => {
      proxy.#server.once("error", reject);
      proxy.#server.listen(listen.port, listen.host, resolve);
    });
    return proxy;
  }

  get peers(): string[] {
    return [...this.#links].map((link) => link.peer).filter((peer) => peer !== "");
  }

  hold(matches: (frame: PassingFrame) => boolean): Hold {
    const hold = new ActiveHold(matches, () => [...this.#links].flatMap((link) => link.flows));
    this.#holds.push(hold);
    return hold;
  }

  stall(direction: Direction, peer: string | null = null): Hold {
    return this.hold((frame) => frame.direction === direction && (peer === null || frame.peer === peer));
  }

  /** Closes the links. Held frames are lost. */
  cut(peer: string | null = null): void {
    for (const link of this.#links) if (peer === null || link.peer === peer) this.#end(link);
  }

  /** Refuses new links. Existing links stay open. */
  refuse(refusing: boolean): void {
    this.#refusing = refusing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.cut();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #accept(dialler: Socket): void {
    if (this.#refusing) {
      dialler.destroy();
      return;
    }
    const target = connect(this.#target);
    const link: ProxyLink = {
      peer: "",
      sockets: [dialler, target],
      flows: [
        { direction: "to-node", to: target, waiting: [], hold: null },
        { direction: "from-node", to: dialler, waiting: [], hold: null },
      ],
    };
    this.#links.add(link);
    this.#pump(link, dialler, link.flows[0]);
    this.#pump(link, target, link.flows[1]);
  }

  #pump(link: ProxyLink, from: Socket, flow: Flow): void {
    const parser = new FrameParser(
      (kind) => helloBytesMax(kind) || sideFrameBytesMax(kind) || messageBytesMax(kind),
      BULK_BYTES_MAX,
    );
    from.setNoDelay(true);
    from.on("data", (chunk: Buffer) => {
      parser.push(new Uint8Array(chunk), (kind, body) => {
        this.#pass(link, flow, kind, body);
        return true;
      });
    });
    from.on("error", () => this.#end(link));
    from.on("close", () => this.#end(link));
  }

  #pass(link: ProxyLink, flow: Flow, kind: number, body: Uint8Array): void {
    const isHello = helloBytesMax(kind) > 0;
    if (isHello && flow.direction === "to-node") {
      const frame = decodeHello(body);
      if (frame.type === "hello" && frame.hello !== null) link.peer = frame.hello.nodeId;
    }
    const bytes = new Uint8Array(LENGTH_BYTES + body.length);
    writeLength(bytes, 0, body.length);
    bytes.set(body, LENGTH_BYTES);
    if (sideFrameBytesMax(kind) > 0) {
      // Tests do not look at these frames, but a hold keeps them in their place.
      if (flow.hold === null) flow.to.write(bytes);
      else flow.waiting.push({ frame: null, bytes });
      return;
    }
    const message = isHello ? null : decodeMessage(bytes.subarray(LENGTH_BYTES)).message;
    const frame: PassingFrame = { peer: link.peer, direction: flow.direction, message };
    this.onFrame?.(frame);
    flow.hold ??= this.#holds.find((hold) => hold.takes(frame)) ?? null;
    if (flow.hold === null) flow.to.write(bytes);
    else flow.waiting.push({ frame, bytes });
  }

  #end(link: ProxyLink): void {
    this.#links.delete(link);
    for (const socket of link.sockets) socket.destroy();
  }
}
