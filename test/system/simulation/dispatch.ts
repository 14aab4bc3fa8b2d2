/**
 * Passes history events, core steps and callbacks of a simulation on to the observers (checkers). A seed has very many
 * of these, so observers are sorted once by what they subscribe to. See `Observer` in observer.ts.
 */
import type { CoreEffect } from "../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../src/core/protocol/events.ts";
import type { HistoryEvent } from "./history.ts";
import type { Observer, SimulatedNode } from "./observer.ts";
import type { SimulatedProcess } from "./virtual-time.ts";

interface PeriodicObserver {
  readonly observer: Observer;
  readonly everyMs: number;
  nextAt: number;
}

export class Dispatch {
  readonly #listeners: readonly Observer[];
  readonly #steps: readonly Observer[];
  /** By type of event: the observers to call even for a step without effects. */
  readonly #quietSteps = new Map<CoreEvent["type"], readonly Observer[]>();
  readonly #always: readonly Observer[];
  readonly #world: readonly Observer[];
  readonly #rare: readonly PeriodicObserver[];
  #rareAt = 0;

  constructor(observers: readonly Observer[]) {
    this.#listeners = observers.filter((observer) => observer.onHistory !== undefined);
    this.#steps = observers.filter((observer) => observer.onStep !== undefined);
    const after = observers.filter((observer) => observer.afterEvent !== undefined);
    this.#rare = after.flatMap((observer) => {
      const { everyMs } = observer;
      return everyMs === undefined ? [] : [{ observer, everyMs, nextAt: everyMs }];
    });
    const often = after.filter((observer) => observer.everyMs === undefined);
    this.#world = often.filter((observer) => observer.worldOnly === true);
    this.#always = often.filter((observer) => observer.worldOnly !== true);
  }

  history(event: HistoryEvent): void {
    for (const observer of this.#listeners) observer.onHistory!(event);
  }

  step(node: SimulatedNode, event: CoreEvent, effects: readonly CoreEffect[], now: number): void {
    const observers = effects.length > 0 ? this.#steps : this.#quiet(event.type);
    for (const observer of observers) observer.onStep!(node, event, effects, now);
  }

  #quiet(type: CoreEvent["type"]): readonly Observer[] {
    const known = this.#quietSteps.get(type);
    if (known !== undefined) return known;
    const observers = this.#steps.filter(({ quietSteps }) => quietSteps === undefined || quietSteps.includes(type));
    this.#quietSteps.set(type, observers);
    return observers;
  }

  after(process: SimulatedProcess | null, now: number): void {
    for (const observer of this.#always) observer.afterEvent!(process);
    if (process === null) for (const observer of this.#world) observer.afterEvent!(null);
    if (now < this.#rareAt) return;
    this.#rareAt = Infinity;
    for (const rare of this.#rare) {
      if (now >= rare.nextAt) {
        rare.nextAt = now + rare.everyMs;
        rare.observer.afterEvent!(process);
      }
      this.#rareAt = Math.min(this.#rareAt, rare.nextAt);
    }
  }
}
