/**
 * One end of a simulated connection, with the part of Bun's Socket that the peer links use. As in Bun, `end` and
 * `terminate` call the `close` handler before they return.
 */
import { Arrivals, type Arrival } from "./network-arrivals.ts";
import type { Medium, Path } from "./network-path.ts";
import type { Scheduled, SimulatedProcess } from "./virtual-time.ts";

export interface SocketHandlers {
  open?(socket: SimulatedSocket): void;
  data?(socket: SimulatedSocket, chunk: Buffer): void;
  drain?(socket: SimulatedSocket): void;
  end?(socket: SimulatedSocket): void;
  close?(socket: SimulatedSocket, error?: Error): void;
  error?(socket: SimulatedSocket, error: Error): void;
  connectError?(socket: SimulatedSocket, error: Error): void;
}

export function systemError(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}

export function connectionReset(): Error {
  return systemError("ECONNRESET", "ECONNRESET: connection reset by peer, read");
}

export class SimulatedSocket {
  data: unknown = undefined;
  readonly remoteAddress = "127.0.0.1";
  readonly process: SimulatedProcess;
  readonly outPath: Path;
  readonly inPath: Path;
  peer: SimulatedSocket | null = null;
  silent = false;
  onOver: () => void = () => undefined;
  onOpen: (() => void) | null = null;
  onFailure: ((error: Error) => void) | null = null;
  readonly #medium: Medium;
  readonly #handlers: SocketHandlers;
  #state: "opening" | "open" | "closed" = "opening";
  readonly #arrivals = new Arrivals();
  #wake: Scheduled | null = null;
  #wakeAt = Infinity;
  #underWayBytes = 0;
  #unacknowledgedBytes = 0;
  #wantsDrain = false;
  #drainScheduled = false;
  #midFrame = false;
  #endSent = false;
  #isWriteShutDown = false;
  #giveUp: Scheduled | null = null;

  constructor(medium: Medium, process: SimulatedProcess, handlers: SocketHandlers, paths: { out: Path; in: Path }) {
    this.#medium = medium;
    this.process = process;
    this.#handlers = handlers;
    this.outPath = paths.out;
    this.inPath = paths.in;
  }

  /** Returns how many bytes were accepted, or -1 if the socket is closed. After a partial write, `drain` is called. */
  write(bytes: Uint8Array): number {
    if (this.#state !== "open" || this.#isWriteShutDown) return -1;
    const { random, settings, sent } = this.#medium;
    const room = Math.max(0, settings.sendBufferBytes + settings.receiveBufferBytes - this.#underWayBytes);
    let taken = Math.min(bytes.length, room);
    if (taken > 1 && random.chance(settings.partialWriteChance)) taken = random.between(1, taken - 1);
    if (taken > 0) this.#send(Buffer.from(bytes.subarray(0, taken)));
    sent.writes++;
    sent.bytes += taken;
    this.#midFrame = taken < bytes.length;
    if (this.#midFrame) {
      this.#wantsDrain = true;
      if (taken < room) this.#drainSoon();
    }
    return taken;
  }

  end(bytes?: Uint8Array): void {
    if (this.#state === "closed") return;
    if (bytes !== undefined) this.write(bytes);
    this.#sendFin();
    this.#close();
  }

  shutdown(): void {
    if (this.#state !== "open" || this.#isWriteShutDown) return;
    this.#isWriteShutDown = true;
    this.#sendFin();
  }

  terminate(): void {
    if (this.#state === "closed") return;
    this.#sendReset();
    this.#close();
  }

  setNoDelay(): boolean {
    return true;
  }

  get isClosed(): boolean {
    return this.#state === "closed";
  }

  willOpen(at: number): void {
    this.#enqueue({ at, kind: "open" });
  }

  fail(error: Error, at: number): void {
    if (this.#state === "closed") return;
    this.#arrivals.fail(error, at);
    this.#arm();
  }

  /**
   * The kernel closes the socket of a dead process. Unread bytes cause a reset; otherwise the other end gets a reset or
   * an orderly end.
   */
  died(): void {
    if (this.#state === "closed") return;
    if (this.#arrivals.hasBytes(this.#medium.time.now) || this.#medium.random.chance(0.5)) this.#sendReset();
    else this.#sendFin();
    this.#shut();
  }

  inPathCut(): void {
    this.#arrivals.lose(this.#medium.time.now);
    this.#watchProgress();
  }

  inPathHealed(delayMs: number): void {
    this.#arrivals.bringAgain(this.inPath.arrival() + delayMs);
    this.#arm();
    this.#watchProgress();
  }

  /** When the path becomes faster, bytes that are under way must not arrive after bytes that are sent later. */
  inPathHurries(): void {
    this.#arrivals.hurry(this.inPath.arrival());
    this.#arm();
  }

  outPathCut(): void {
    this.#watchProgress();
  }

  outPathHealed(): void {
    const bytes = this.#unacknowledgedBytes;
    this.#unacknowledgedBytes = 0;
    if (bytes > 0) this.peer?.acknowledged(bytes);
    this.#watchProgress();
  }

  silence(): void {
    this.silent = true;
    if (this.peer === null || this.#state !== "closed") return;
    this.peer.#arrivals.dropEnds();
    this.peer.#watchProgress();
  }

  acknowledged(bytes: number): void {
    this.#underWayBytes -= bytes;
    if (this.#wantsDrain) this.#drainSoon();
    if (this.#giveUp !== null && this.#underWayBytes === 0) this.#watchProgress();
  }

  #send(bytes: Uint8Array): void {
    const { outPath, peer } = this;
    if (peer === null) return;
    if (outPath.corrupts && !this.#midFrame) outPath.damage(bytes);
    this.#underWayBytes += bytes.length;
    for (const piece of outPath.pieces(bytes)) peer.#enqueue(piece);
    if (outPath.isCut || this.inPath.isCut || peer.silent) this.#watchProgress();
  }

  #sendFin(): void {
    this.#endSent = true;
    const peer = this.peer;
    if (peer === null || peer.isClosed || this.silent) return;
    peer.#enqueue({ at: this.outPath.arrival(), kind: "end" });
  }

  /** A reset is never sent again, so a cut path loses it. */
  #sendReset(): void {
    const peer = this.peer;
    if (peer === null || peer.isClosed || this.silent || this.outPath.isCut) return;
    peer.fail(connectionReset(), this.outPath.arrival());
  }

  #drainSoon(): void {
    if (this.#drainScheduled) return;
    this.#drainScheduled = true;
    const drain = (): void => {
      this.#drainScheduled = false;
      if (this.#state !== "open" || !this.#wantsDrain) return;
      this.#wantsDrain = false;
      this.#handlers.drain?.(this);
    };
    this.#medium.time.after(this.inPath.latencyMs(), drain, this.process);
  }

  #watchProgress(): void {
    const { time, settings } = this.#medium;
    if (this.#giveUp !== null && this.#isStuck()) return;
    if (this.#giveUp !== null) time.cancel(this.#giveUp);
    this.#giveUp = null;
    if (!this.#isStuck()) return;
    this.#giveUp = time.after(settings.unacknowledgedMs, () => {
      this.#giveUp = null;
      // Lost bytes stay lost. The other end learns of the failure when it sends something.
      if (this.peer !== null) this.peer.#arrivals.dropLost();
      this.process.enter(() => {
        if (!this.isClosed) this.#failed(systemError("ETIMEDOUT", "ETIMEDOUT: connection timed out, read"));
      });
    });
  }

  #isStuck(): boolean {
    if (this.#underWayBytes === 0 && !this.#endSent) return false;
    const peer = this.peer;
    if (peer === null || (this.#state === "closed" && peer.isClosed)) return false;
    return this.outPath.isCut || this.inPath.isCut || (peer.silent && peer.isClosed);
  }

  #enqueue(arrival: Arrival): void {
    this.#arrivals.add(arrival);
    this.#arm();
  }

  #arm(): void {
    const at = this.#arrivals.nextAt;
    if (at === Infinity || at >= this.#wakeAt) return;
    const { time } = this.#medium;
    if (this.#wake !== null) time.cancel(this.#wake);
    this.#wakeAt = at;
    // The kernel answers for a closed socket, even if the process is stopped or dead.
    this.#wake = time.after(at - time.now, () => this.#receive(), this.#state === "closed" ? null : this.process);
  }

  #receive(): void {
    this.#wake = null;
    this.#wakeAt = Infinity;
    const { now } = this.#medium.time;
    while (this.#state !== "closed") {
      const arrival = this.#arrivals.takeDue(now);
      if (arrival === null) break;
      this.#take(arrival);
    }
    if (this.#state === "closed") this.#answerAsClosed();
    this.#arm();
  }

  #take(arrival: Arrival): void {
    switch (arrival.kind) {
      case "open":
        this.#state = "open";
        this.#handlers.open?.(this);
        this.onOpen?.();
        return;
      case "bytes": {
        const { time, settings } = this.#medium;
        const chunk = this.#arrivals.read(arrival.bytes, time.now, settings.readBytesMax);
        this.#acknowledge(chunk.length);
        this.#handlers.data?.(this, chunk);
        return;
      }
      case "end":
        if (this.peer !== null) this.peer.#endSent = false;
        this.#handlers.end?.(this);
        if (this.isClosed) return;
        if (!this.#isWriteShutDown) this.#sendFin();
        this.#close();
        return;
      case "failure":
        this.#failed(arrival.error);
        return;
      default:
        arrival satisfies never;
    }
  }

  #acknowledge(bytes: number): void {
    if (this.outPath.isCut) this.#unacknowledgedBytes += bytes;
    else this.peer?.acknowledged(bytes);
  }

  #answerAsClosed(): void {
    const { now } = this.#medium.time;
    if (this.#arrivals.hasBytes(now)) this.#sendReset();
    this.#arrivals.dropHere(now);
  }

  #failed(error: Error): void {
    const wasOpening = this.#state === "opening";
    this.#shut();
    if (wasOpening) this.#handlers.connectError?.(this, error);
    else this.#handlers.close?.(this, error);
    this.onFailure?.(error);
  }

  #close(): void {
    this.#shut();
    this.#handlers.close?.(this);
  }

  #shut(): void {
    this.#state = "closed";
    const { time } = this.#medium;
    if (this.#wake !== null) time.cancel(this.#wake);
    this.#wake = null;
    this.#wakeAt = Infinity;
    const peer = this.peer;
    if (peer === null || peer.isClosed) {
      this.#abandon();
      if (peer !== null) peer.#abandon();
      this.onOver();
      return;
    }
    this.#arm();
    this.#watchProgress();
    peer.#watchProgress();
  }

  #abandon(): void {
    const { time } = this.#medium;
    this.#arrivals.clear();
    for (const item of [this.#wake, this.#giveUp]) if (item !== null) time.cancel(item);
    this.#wake = null;
    this.#giveUp = null;
  }
}
