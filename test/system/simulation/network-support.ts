/** Helpers of network.isolated.test.ts: processes with peer links or plain sockets on a simulated network. */
import { describeError } from "../../../src/util/errors.ts";
import type { Link } from "../../../src/node/peers/links/connection.ts";
import type { LinkSettings } from "../../../src/node/peers/links/link-settings.ts";
import { identity, Recorder } from "../../node/peers/links/support.ts";
import { withMachine } from "./globals.ts";
import { SimulatedNetwork } from "./network.ts";
import type { SimulatedSocket, SocketHandlers } from "./network-socket.ts";
import { Random } from "./random.ts";
import { SimulatedProcess, VirtualTime } from "./virtual-time.ts";

export interface Node {
  readonly process: SimulatedProcess;
  readonly recorder: Recorder;
}

export class Bench {
  readonly time: VirtualTime;
  readonly network: SimulatedNetwork;
  readonly #random: Random;
  #pids = 0;

  constructor(seed: number) {
    this.#random = new Random(seed);
    this.time = new VirtualTime(this.#random.split("time"));
    this.network = new SimulatedNetwork(this.time, this.#random.split("network"));
  }

  process(name: string): SimulatedProcess {
    const pid = ++this.#pids;
    return new SimulatedProcess(this.time, { name, pid, host: name, random: this.#random.split(`process ${pid}`) });
  }

  node(name: string, settings: Partial<LinkSettings> = {}): Node {
    const process = this.process(name);
    return { process, recorder: this.in(process, () => new Recorder(identity(name), settings)) };
  }

  in<T>(process: SimulatedProcess, run: () => T): T {
    let result: { readonly value: T } | null = null;
    this.time.runIn(process, () => void (result = { value: run() }));
    return result!.value;
  }

  dial(from: Node, to: Node): { link: Link | null; error: string | null } {
    const outcome: { link: Link | null; error: string | null } = { link: null, error: null };
    this.in(from.process, () => {
      from.recorder.dial(to.recorder).then(
        (link) => (outcome.link = link),
        (error: unknown) => (outcome.error = describeError(error)),
      );
    });
    return outcome;
  }

  linked(from: Node, to: Node): Link {
    const outcome = this.dial(from, to);
    this.time.advance(100);
    if (outcome.link === null) throw new Error(`no link: ${outcome.error ?? "it hangs"}`);
    return outcome.link;
  }

  send(from: Node, link: Link, epoch: number, partitionIds: readonly number[] = []): void {
    this.in(from.process, () => link.send("0".repeat(32), { kind: "nudge", epoch, partitionIds: [...partitionIds] }));
  }

  pair(): { readonly server: RawEnd; readonly client: RawEnd } {
    const server = new RawEnd(this.process("s"));
    const client = new RawEnd(this.process("c"));
    const { port } = this.in(server.process, () =>
      this.network.listen({ hostname: "127.0.0.1", port: 0, socket: server.handlers }),
    );
    this.in(client.process, () => void this.network.connect({ hostname: "", port, socket: client.handlers }));
    this.time.advance(50);
    return { server, client };
  }
}

class RawEnd {
  readonly process: SimulatedProcess;
  socket!: SimulatedSocket;
  readonly reads: number[][] = [];
  /** The code of the error that closed the connection, or "" after an orderly end. null: the connection is open. */
  closed: string | null = null;
  readonly handlers: SocketHandlers = {
    open: (socket) => void (this.socket = socket),
    data: (_socket, chunk) => void this.reads.push([...chunk]),
    close: (_socket, error) => void (this.closed = (error as { code?: string } | undefined)?.code ?? ""),
  };

  constructor(process: SimulatedProcess) {
    this.process = process;
  }
}

export function simulate(run: (bench: Bench) => void, seed = 1): void {
  const bench = new Bench(seed);
  const { time, network } = bench;
  withMachine({ time, listen: network.listen, connect: network.connect, Worker: null }, () => run(bench));
}

export const epochs = (node: Node): number[] => node.recorder.messages.map(({ message }) => message.epoch);
export const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);
