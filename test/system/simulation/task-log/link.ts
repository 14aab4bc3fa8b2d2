/**
 * The network between the clients and the brokers of the simulated Kafka. It delays messages, and loses them in a cut.
 */
import type { Random } from "../random.ts";
import type { SimulatedProcess, VirtualTime } from "../virtual-time.ts";
import { type KafkaSettings, within } from "./settings.ts";

export class Channel {
  lastArrivalAt = 0;
}

/** Requests of one connection arrive at least this far apart, so they keep their order. */
const APART_MS = 1 / 1_024;

export class BrokerLink {
  readonly time: VirtualTime;
  readonly settings: KafkaSettings;
  readonly random: Random;
  reaches: (process: SimulatedProcess) => boolean = () => true;
  /** By node: additional time per message, one way. */
  readonly slowMs = new Map<string, number>();
  /** How many requests the clients have made. A read of the journal is a fetch, and a write is a produce. */
  readonly requests = { fetch: 0, commit: 0, produce: 0 };

  constructor(time: VirtualTime, random: Random, settings: KafkaSettings) {
    this.time = time;
    this.random = random;
    this.settings = settings;
  }

  hears(process: SimulatedProcess): boolean {
    return process.state === "running" && this.reaches(process);
  }

  /** The client does not notice a lost request. `lost` is only for the bookkeeping of the simulation. */
  send(process: SimulatedProcess, arrive: () => void, lost: () => void = nothing, channel?: Channel): void {
    if (!this.reaches(process)) return lost();
    let at = this.time.now + this.#latencyMs(process);
    if (channel !== undefined) {
      at = Math.max(at, channel.lastArrivalAt + APART_MS);
      channel.lastArrivalAt = at;
    }
    this.time.after(at - this.time.now, () => {
      if (this.reaches(process)) arrive();
      else lost();
    });
  }

  answer(process: SimulatedProcess, run: () => void, lost: () => void = nothing, extraMs = 0): void {
    if (process.state === "dead" || !this.reaches(process)) return lost();
    this.time.after(this.#latencyMs(process) + extraMs, () => {
      if (this.reaches(process)) process.enter(run);
      else lost();
    });
  }

  #latencyMs(process: SimulatedProcess): number {
    return within(this.random, this.settings.latencyMs) + (this.slowMs.get(process.name) ?? 0);
  }
}

function nothing(): void {
  // The client does not notice the loss.
}
