import { connect, createServer, type AddressInfo, type Socket } from "node:net";

export type Way = "to-listener" | "to-dialler";

/** A TCP proxy in front of a node of the test. It records the bytes, and can change them. */
export class Relay implements Disposable {
  readonly seen: Record<Way, Buffer[]> = { "to-listener": [], "to-dialler": [] };
  /** Returns the bytes to forward instead of a chunk. `back` sends bytes to where the chunk came from. */
  change: (chunk: Buffer, way: Way, back: (bytes: Uint8Array) => void) => Uint8Array = (chunk) => chunk;
  readonly #server = createServer((socket) => this.#accept(socket));
  readonly #sockets = new Set<Socket>();
  readonly #targetPort: number;

  private constructor(target: string) {
    this.#targetPort = Number(target.split(":")[1]);
  }

  static async to(target: string): Promise<Relay> {
    const relay = new Relay(target);
    await new Promise<void>((resolve) => relay.#server.listen(0, "127.0.0.1", resolve));
    return relay;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  bytes(way: Way): Buffer {
    return Buffer.concat(this.seen[way]);
  }

  [Symbol.dispose](): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
  }

  #accept(dialler: Socket): void {
    const listener = connect(this.#targetPort, "127.0.0.1");
    this.#pump(dialler, listener, "to-listener");
    this.#pump(listener, dialler, "to-dialler");
  }

  #pump(from: Socket, to: Socket, way: Way): void {
    this.#sockets.add(from);
    from.setNoDelay(true);
    from.on("data", (chunk: Buffer) => {
      this.seen[way].push(chunk);
      to.write(this.change(Buffer.from(chunk), way, (bytes) => from.write(bytes)));
    });
    from.on("error", () => to.destroy());
    from.on("close", () => to.destroy());
  }
}
