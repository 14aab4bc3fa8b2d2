/**
 * Keeps the gates of one topic's keys, and knows which of them must be served next. A topic can have a million keys, so
 * a gate exists only while it has something to remember, and a pass looks only at those that were woken.
 *
 * Example, with `perKey: { perSecond: 1 }`: a key's only task ends after 10 ms. If its gate were forgotten now, the next
 * task would get a new gate with a full bucket, and start at once. So the gate is idle until its bucket is full.
 *
 * Invariant: a gate is polled, or idle, or waits for an event of its key. A gate that is forgotten is none of these,
 * and has no deadline.
 */
import type { TokenBucket } from "../../slots/token-bucket.ts";
import { KeyGate } from "./key-gate.ts";

interface GateTableOptions {
  readonly newRate: () => TokenBucket;
  readonly onWake: () => void;
  readonly deadlines: { delete(gate: KeyGate): void };
}

export class GateTable {
  readonly #options: GateTableOptions;
  readonly byKey = new Map<number, KeyGate>();
  readonly woken = new Set<KeyGate>();
  /** The gates that may open, or have to make room, without an event of their key. */
  readonly polled = new Set<KeyGate>();
  /** The one that has been idle for the longest time comes first. */
  readonly #idle = new Set<KeyGate>();
  readonly #wake = (gate: KeyGate): void => {
    this.woken.add(gate);
    this.#options.onWake();
  };

  constructor(options: GateTableOptions) {
    this.#options = options;
  }

  get needsPoll(): boolean {
    return this.polled.size + this.#idle.size > 0;
  }

  /** Returns the key's gate, which it creates if necessary, and wakes it. */
  touch(key: number): KeyGate {
    let gate = this.byKey.get(key);
    if (gate === undefined) {
      gate = new KeyGate(key, this.#options.newRate(), this.#wake);
      this.byKey.set(key, gate);
    }
    gate.touch();
    return gate;
  }

  wakeAll(): void {
    for (const gate of this.byKey.values()) if (!this.#idle.has(gate)) gate.touch();
  }

  wakePolled(): void {
    for (const gate of this.polled) this.woken.add(gate);
  }

  /** `serve` returns whether the gate must be polled from now on. */
  serveWoken(serve: (gate: KeyGate) => boolean, now: number): void {
    for (const gate of this.woken) {
      const needsPoll = serve(gate);
      this.#idle.delete(gate);
      if (needsPoll) this.polled.add(gate);
      else this.polled.delete(gate);
      if (needsPoll || gate.partitions.length > 0 || gate.running > 0) continue;
      if (gate.rate.isFull(now)) this.forget(gate);
      else this.#idle.add(gate);
    }
    this.woken.clear();
  }

  forgetIdle(now: number): void {
    for (const gate of this.#idle) {
      if (!gate.rate.isFull(now)) return;
      this.forget(gate);
    }
  }

  forget(gate: KeyGate): void {
    this.byKey.delete(gate.key);
    this.woken.delete(gate);
    this.polled.delete(gate);
    this.#idle.delete(gate);
    this.#options.deadlines.delete(gate);
  }
}
