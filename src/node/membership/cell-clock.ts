/**
 * The cell's time, by which delayed tasks and schedules are due (R23c). It is the median of the nodes' wall clocks, or
 * the earlier of the two middle ones. So one wrong clock makes no task start early, and in a cell of three it makes
 * none start late. `Peers` exchanges the readings.
 *
 * A reading is a range from `lowMs` to `highMs`, because the network's delay is unknown. The other clocks are kept
 * relative to this node's monotonic clock. So a jump of its own wall clock is outvoted at once.
 */
import { ageText } from "../../admin/text/words.ts";
import { type ClockReading, READINGS_MAX } from "../peers/wire/side-frames.ts";

/** Clocks that differ by no more than this count as equal. */
const TOLERANCE_MS = 3_000;
/** A node counts as gone if other clocks were read this much later than its clock. */
const GONE_MS = 10_000;
/** A node that is gone may only be restarting, and may have started tasks by its clock. */
const REMEMBERED_MS = 600_000;

export interface CellClockOptions {
  readonly nodeId: string;
  /** Below this number of nodes no task starts. */
  readonly minInSync: number;
  readonly wallMs: () => number;
  /** Never goes back. */
  readonly now: () => number;
}

/** Here `lowMs` and `highMs` are bounds for the other node's wall clock minus this node's `now`. */
interface PeerReading extends ClockReading {
  /** When the reading arrived, by `now`. */
  readonly at: number;
  /** False if another node has passed the reading on. */
  readonly isFirstHand: boolean;
}

export class CellClock {
  readonly #options: CellClockOptions;
  readonly #peerReadings = new Map<string, PeerReading>();

  constructor(options: CellClockOptions) {
    this.#options = options;
  }

  /** The cell's time, in milliseconds since 1970. */
  nowMs(): number {
    return this.#vote().middle.lowMs;
  }

  /** How far the latest clock that this node knows is ahead of the cell's time. */
  leadMs(): number {
    const { own, middle } = this.#vote();
    const differing = this.#toWallClockReadings([...this.#peerReadings.values()]).filter((other) => differ(own, other));
    return Math.max(own.highMs, ...differing.map(({ highMs }) => highMs)) - middle.lowMs;
  }

  /** What this node sends when a peer asks: its own clock, and those of the nodes to which it has a link. */
  readings(): readonly ClockReading[] {
    const linked = [...this.#peerReadings.values()].filter((heard) => heard.isFirstHand && this.#isFresh(heard));
    return [this.#own(), ...this.#toWallClockReadings(linked)].slice(0, READINGS_MAX);
  }

  /** Takes the response of `peer`, which read the clocks at some time between `askedAt` and now. */
  recordResponse(peer: string, readings: readonly ClockReading[], askedAt: number): void {
    const at = this.#options.now();
    for (const { node, ...reading } of readings) {
      if (node === this.#options.nodeId) continue;
      let lowMs = reading.lowMs - at;
      let highMs = reading.highMs - askedAt;
      const before = this.#peerReadings.get(node);
      // A slow response gives a wide range. If it overlaps the known range, keep their intersection.
      if (before !== undefined && before.lowMs <= highMs && lowMs <= before.highMs) {
        lowMs = Math.max(lowMs, before.lowMs);
        highMs = Math.min(highMs, before.highMs);
      }
      this.#peerReadings.set(node, { node, lowMs, highMs, at, isFirstHand: node === peer });
    }
  }

  /** Call this regularly. Returns a message for each node whose clock differs from the cell's time. */
  poll(): ReadonlyMap<string, string> {
    const { minInSync, now } = this.#options;
    // Old readings are forgotten. But a node that cannot work alone keeps the last voters, so that it never goes by its
    // own clock alone.
    const kept = minInSync > 1 ? this.#voters() : [];
    for (const heard of this.#peerReadings.values())
      if (now() - heard.at > REMEMBERED_MS && !kept.includes(heard)) this.#peerReadings.delete(heard.node);
    const { own, all, middle } = this.#vote();
    const present = all.filter(({ node }) => node === own.node || this.#isFresh(this.#peerReadings.get(node)!));
    const wrong = present.filter((clock) => differ(clock, middle));
    return new Map(wrong.map((clock) => [clock.node, differenceText(clock, middle)]));
  }

  #vote(): { readonly own: ClockReading; readonly all: readonly ClockReading[]; readonly middle: ClockReading } {
    const own = this.#own();
    const others = this.#toWallClockReadings(this.#voters());
    // A clock that is within the tolerance of this node's votes for this node's time.
    const all = [own, ...others.map((other) => (differ(own, other) ? other : { ...own, node: other.node }))];
    return { own, all, middle: all.toSorted((a, b) => a.lowMs - b.lowMs)[(all.length - 1) >> 1]! };
  }

  /** While this node hears nobody, the nodes that it heard last go on voting. */
  #voters(): readonly PeerReading[] {
    const all = [...this.#peerReadings.values()];
    const newest = Math.max(...all.map(({ at }) => at));
    return all.filter(({ at }) => newest - at <= GONE_MS);
  }

  #isFresh({ at }: PeerReading): boolean {
    return this.#options.now() - at <= GONE_MS;
  }

  #own(): ClockReading {
    const wallMs = Math.floor(this.#options.wallMs());
    return { node: this.#options.nodeId, lowMs: wallMs, highMs: wallMs };
  }

  #toWallClockReadings(heard: readonly PeerReading[]): readonly ClockReading[] {
    const now = this.#options.now();
    return heard.map(({ node, lowMs, highMs }) => ({
      node,
      lowMs: Math.floor(now + lowMs),
      highMs: Math.ceil(now + highMs),
    }));
  }
}

function differ(a: ClockReading, b: ClockReading): boolean {
  return a.lowMs - b.highMs > TOLERANCE_MS || b.lowMs - a.highMs > TOLERANCE_MS;
}

function differenceText(clock: ClockReading, middle: ClockReading): string {
  const aheadMs = clock.lowMs - middle.lowMs;
  return (
    `the clock of ${clock.node} is ${ageText(Math.abs(aheadMs))} ${aheadMs > 0 ? "ahead of" : "behind"} the clock of ` +
    `${middle.node}. Delayed tasks follow the clock of ${middle.node}. Set the clock that is wrong`
  );
}
