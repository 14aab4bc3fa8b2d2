import { EffectReader } from "../../../../src/cli/demo/effect-record.ts";
import { RunningTasks } from "../../../../src/cli/demo/proof.ts";

/** A task that was executed and then parked counts in `executed` and in `parked`. */
export interface Counts {
  readonly produced: number;
  readonly executed: number;
  readonly twice: number;
  readonly lost: number;
  readonly dropped: number;
  readonly parked: number;
  readonly dead: number;
  /** The number of tasks per reason, such as "unknown 17". */
  readonly reasons: string;
  readonly neverStarted: number;
}

export interface Evidence {
  readonly produced: readonly string[];
  readonly starts: ReadonlyMap<string, number>;
  readonly effects: ReadonlyMap<string, number>;
  readonly parked: ReadonlyMap<string, string>;
  readonly dead: ReadonlyMap<string, string>;
  readonly loggedAsDropped: ReadonlySet<string>;
}

export function countTasks({ produced, starts, effects, parked, dead, loggedAsDropped }: Evidence): Counts {
  const missing = produced.filter((key) => !effects.has(key) && !parked.has(key) && !dead.has(key));
  const dropped = missing.filter((key) => loggedAsDropped.has(key)).length;
  const reasons = new Map<string, number>();
  for (const reason of [...parked.values(), ...dead.values()]) reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
  const notDone = new Set([...parked.keys(), ...dead.keys(), ...missing]);
  return {
    produced: produced.length,
    executed: effects.size,
    twice: [...effects.values()].filter((times) => times > 1).length,
    lost: missing.length - dropped,
    dropped,
    parked: parked.size,
    dead: dead.size,
    reasons: [...reasons].map(([reason, times]) => `${reason} ${times}`).join(", "),
    neverStarted: [...notDone].filter((key) => !starts.has(key)).length,
  };
}

/** Returns the largest number of later tasks that overtook one task. `offsets` are sorted by completion time. */
export function mostOvertaken(offsets: readonly number[]): number {
  const before: number[] = [];
  let most = 0;
  for (const offset of offsets) {
    let place = before.length;
    while (place > 0 && before[place - 1]! > offset) place--;
    most = Math.max(most, before.length - place);
    before.splice(place, 0, offset);
  }
  return most;
}

export class EffectCounts implements Disposable {
  readonly #reader: EffectReader;
  readonly #open = new RunningTasks();
  readonly #starts = new Map<string, number>();
  readonly #effects = new Map<string, number>();
  #allStarts = 0;

  constructor(file: string) {
    this.#reader = new EffectReader(file);
  }

  get starts(): ReadonlyMap<string, number> {
    this.#read();
    return this.#starts;
  }

  /** Effects per task, in the order of the first effects. */
  get effects(): ReadonlyMap<string, number> {
    this.#read();
    return this.#effects;
  }

  get allStarts(): number {
    this.#read();
    return this.#allStarts;
  }

  runningIn(pid: number): number {
    this.#read();
    return this.#open.of(pid).size;
  }

  [Symbol.dispose](): void {
    this.#reader[Symbol.dispose]();
  }

  #read(): void {
    const lines = this.#reader.readNew();
    this.#open.take(lines);
    for (const { kind, taskId } of lines) {
      addOne(kind === "start" ? this.#starts : this.#effects, taskId);
      if (kind === "start") this.#allStarts++;
    }
  }
}

function addOne<Key>(counts: Map<Key, number>, key: Key): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}
