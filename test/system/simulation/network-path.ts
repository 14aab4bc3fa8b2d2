/** One direction of the simulated network between two nodes: its latency, cuts and damage. Sockets share it. */
import type { Arrival } from "./network-arrivals.ts";
import type { Random } from "./random.ts";
import type { VirtualTime } from "./virtual-time.ts";

export interface NetworkSettings {
  /** Per write, one way. Low values are more likely. */
  latencyMs: readonly [low: number, high: number];
  splitChance: number;
  partialWriteChance: number;
  sendBufferBytes: number;
  receiveBufferBytes: number;
  readBytesMax: number;
  /** Lost bytes arrive within this time after a heal, or within the length of the cut if that is shorter. */
  retransmitMsMax: number;
  /** A sender closes its connection if its bytes are not acknowledged for this long. */
  unacknowledgedMs: number;
  connectTimeoutMs: number;
}

export const defaultNetworkSettings: NetworkSettings = {
  latencyMs: [0.2, 4],
  splitChance: 0.05,
  partialWriteChance: 0.01,
  sendBufferBytes: 256 * 1024,
  receiveBufferBytes: 256 * 1024,
  readBytesMax: 256 * 1024,
  retransmitMsMax: 2_000,
  unacknowledgedMs: 30_000,
  connectTimeoutMs: 60_000,
};

export interface Medium {
  readonly time: VirtualTime;
  readonly random: Random;
  readonly settings: NetworkSettings;
  /** The writes and bytes that all sockets have accepted. */
  readonly sent: { writes: number; bytes: number };
}

/**
 * The length and the array header of a frame. Only these bytes are ever damaged, because the receiver always notices
 * it. Damage in other bytes could turn a message into a different one.
 */
const HEAD_BYTES = 5;
export class Path {
  readonly from: string;
  readonly to: string;
  readonly #medium: Medium;
  cutSince: number | null = null;
  slowMs = 0;
  corrupts = false;

  constructor(medium: Medium, from: string, to: string) {
    this.#medium = medium;
    this.from = from;
    this.to = to;
  }

  get isCut(): boolean {
    return this.cutSince !== null;
  }

  latencyMs(): number {
    const { random, settings } = this.#medium;
    const [low, high] = settings.latencyMs;
    const x = random.next();
    return low + (high - low) * x * x + this.slowMs;
  }

  arrival(): number {
    return this.isCut ? Infinity : this.#medium.time.now + this.latencyMs();
  }

  damage(bytes: Uint8Array): void {
    if (bytes.length < HEAD_BYTES) return;
    this.corrupts = false;
    const { random } = this.#medium;
    const at = random.below(HEAD_BYTES);
    bytes[at] = bytes[at]! ^ (1 << random.below(8));
  }

  pieces(bytes: Uint8Array): Arrival[] {
    const { time, random, settings } = this.#medium;
    const parts = random.chance(settings.splitChance) ? random.between(2, 4) : 1;
    const pieces: Arrival[] = [];
    let latencyMs = this.latencyMs();
    for (let from = 0; from < bytes.length;) {
      const rest = bytes.length - from;
      const length = pieces.length + 1 < parts ? random.between(1, rest) : rest;
      const at = this.isCut ? Infinity : time.now + latencyMs;
      pieces.push({ at, kind: "bytes", bytes: bytes.subarray(from, from + length), apart: pieces.length > 0 });
      from += length;
      if (pieces.length < parts && random.chance(0.5)) latencyMs += this.latencyMs();
    }
    return pieces;
  }
}
