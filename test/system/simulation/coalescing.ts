/** Gives the topics of some runs the key `coalesce`, and produces equal tasks for them. checkers/coalescing.ts judges. */
import { generateId } from "../../../src/tasks/records/generated-id.ts";
import type { SimulationSettings } from "./observer.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import type { Random } from "./random.ts";
import type { RecordExtras, Simulation } from "./simulation.ts";

const COALESCE_SHARE = 0.15;
/** Generated ids begin with this, so that checkers know them without asking the product. */
const GENERATED = "00000000-0000-4000-8000-";
const POSITION_ID = /^[\w.-]+:\d+:\d+$/;

/** With `hasCoalesce` or `gatherMs` among the overrides, every run has the key. */
export function withCoalesce(random: Random, settings: SimulationSettings, mayDraw: boolean): SimulationSettings {
  // As with limits per key, a node on which all tasks fail would keep them for ever.
  const failsOnOneNode = settings.trouble?.scope === "node";
  const isDrawn = random.chance(COALESCE_SHARE) && mayDraw && !settings.isOrdered && !failsOnOneNode;
  if (settings.gatherMs === undefined && !(settings.hasCoalesce ?? isDrawn)) return settings;
  return {
    gatherMs: random.pick([0, 0, 300, 3_000]),
    ...settings,
    isOrdered: false,
    trouble: failsOnOneNode ? null : settings.trouble,
    perKey: { ...settings.perKey, concurrency: 1 },
    keys: settings.keys || random.pick([1, 1, 3]),
    snoozes: settings.snoozes || random.pick([0, 0.15, 0.4]),
  };
}

/** `taskId` is as in the history, where a task without an id is known by its position. */
export function isGenerated(taskId: string): boolean {
  return taskId.startsWith(GENERATED) || POSITION_ID.test(taskId);
}

type Send = readonly [partition: number, id: string | null, payload: number, extras: RecordExtras];

export class EqualTasks {
  readonly #random: Random;
  readonly #settings: SimulationSettings;
  #count = 0;

  constructor(random: Random, settings: SimulationSettings) {
    this.#random = random;
    this.#settings = settings;
  }

  /** Returns false if the workload is to produce one of its own tasks instead. */
  produce(simulation: Simulation, delay: () => RecordExtras): boolean {
    const random = this.#random;
    const { gatherMs, partitions, keys, delayed, duplicateIds } = this.#settings;
    if (gatherMs === undefined || random.chance(0.25)) return false;
    const partition = random.below(partitions);
    const extras = { key: `k${partition}-${random.below(keys)}`, ...(random.chance(delayed) && delay()) };
    const send: Send = [partition, this.#drawId(), random.pick([1, 1, 1, 1, 2]), extras];
    simulation.produce(...send);
    // A producer that has missed the response sends the record again.
    if (send[1] !== null && !("delayMs" in extras) && random.chance(duplicateIds))
      simulation.time.after(random.below(100), () => simulation.produce(...send));
    return true;
  }

  #drawId(): string | null {
    if (!this.#random.chance(this.#settings.headerIds)) return null;
    // A sender's own UUID.
    if (this.#random.chance(0.15)) return `11111111-1111-4111-8111-${this.#random.uuid().slice(0, 12)}`;
    return generateId(FIRST_TOPIC, GENERATED + (this.#count++).toString(16).padStart(4, "0"));
  }
}
