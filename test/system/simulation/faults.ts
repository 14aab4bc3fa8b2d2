/**
 * Carries out the planned faults of a run (fault-plan.ts), restarts dead nodes as a supervisor would, and heals
 * everything when the time for faults is over. run-seed.ts creates it.
 */
import type { CoreEffect } from "../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../src/core/protocol/events.ts";
import { nodeIdOf } from "../../../src/core/protocol/identity.ts";
import { ACTS } from "./fault-acts.ts";
import type { FaultPhase, FaultStep, PlannedFault, Target } from "./fault-plan.ts";
import type { FaultKind } from "./history.ts";
import type { SimulatedNode } from "./observer.ts";
import { Random } from "./random.ts";
import type { Simulation } from "./simulation.ts";
import { hasSpread, detectMoment, type Scene } from "./triggers.ts";
import type { Workload } from "./workload.ts";

/** A fault is dropped if its moment does not come within this time. */
const MOMENT_WAIT_MS = 6_000;
const POLL_MS = 100;
const DOWN_MS = 2_000;
const NO_SCENE: Scene = { actor: "", subject: "", partition: -1 };

/** What an act gets to work with. */
export interface FaultContext {
  readonly simulation: Simulation;
  readonly workload: Workload;
  readonly random: Random;
  readonly scene: Scene;
  /** The node that the step hits. */
  readonly name: string;
  /** The other end, for acts on a link. It is "" in a cell of one node. */
  readonly second: string;
  /** How long the fault lasts. */
  readonly ms: number;
  /** Adds the fault to the history and to the counts. */
  readonly recordFault: (kind: FaultKind, node: string, detail?: string) => void;
  /** Calls `undo` after `ms`, or when all faults end. */
  readonly undoAfter: (kind: FaultKind, node: string, ms: number, undo: () => void) => void;
  /**
   * The node starts again when it is dead and `ms` have passed since this call. Without this call, a dead node starts
   * after DOWN_MS.
   */
  readonly keepDown: (name: string, ms: number) => void;
  readonly later: (ms: number, run: () => void) => void;
  /** From now on no dead node is started again. The run ends after `ms`, even if the cell has not come to rest. */
  readonly end: (ms: number) => void;
}

/** A phase that waits for its moment. */
interface ArmedPhase {
  readonly fault: PlannedFault;
  readonly phase: FaultPhase;
  readonly next: number;
  /** How many more times the moment must come. */
  left: number;
}

export class Faults {
  readonly counts: Record<string, number> = {};
  readonly #simulation: Simulation;
  readonly #workload: Workload;
  #armed: ArmedPhase[] = [];
  readonly #pendingUndos = new Set<() => void>();
  readonly #downUntil = new Map<string, number>();
  #over = false;
  /** The time at which the run must end. Infinity: the run ends when the cell has come to rest. */
  endsAt = Infinity;

  constructor(simulation: Simulation, workload: Workload, plan: readonly PlannedFault[]) {
    this.#simulation = simulation;
    this.#workload = workload;
    for (const fault of plan) simulation.time.after(fault.at, () => this.#begin(fault, 0));
    simulation.onMoment = (node, event, effects) => this.#onStep(node, event, effects);
    simulation.time.after(POLL_MS, () => this.#restartDueNodes());
  }

  heal(): void {
    this.#over = true;
    this.#armed = [];
    for (const undo of this.#pendingUndos) undo();
    this.#pendingUndos.clear();
    const { names, network } = this.#simulation;
    network.healAll();
    for (const name of names) this.#simulation.continue(name);
    this.#deployAll();
    this.restartDead();
  }

  /** At the end, all nodes must have handlers for all topics. Otherwise some tasks would never run. */
  #deployAll(): void {
    const { names, nodes } = this.#simulation;
    for (const name of names) {
      this.#simulation.deploy(name, true);
      if (nodes.get(name)?.knowsNew === false) this.#simulation.drain(name);
    }
  }

  restartDead(): void {
    for (const name of this.#simulation.names) if (!this.#simulation.isAlive(name)) this.#simulation.start(name);
  }

  #restartDueNodes(): void {
    if (this.#over || this.endsAt < Infinity) return;
    const { time, names } = this.#simulation;
    for (const name of names) {
      if (this.#simulation.isAlive(name)) continue;
      const until = this.#downUntil.get(name);
      if (until === undefined) this.#downUntil.set(name, time.now + DOWN_MS);
      else if (time.now >= until) {
        this.#downUntil.delete(name);
        this.#simulation.start(name);
      }
    }
    time.after(POLL_MS, () => this.#restartDueNodes());
  }

  #begin(fault: PlannedFault, index: number): void {
    const phase = fault.phases[index];
    if (this.#over || phase === undefined) return;
    if (phase.moment === null) {
      this.#strike(fault, phase, NO_SCENE);
      this.#begin(fault, index + 1);
      return;
    }
    const armed: ArmedPhase = { fault, phase, next: index + 1, left: phase.nth };
    this.#armed.push(armed);
    this.#simulation.time.after(MOMENT_WAIT_MS, () => {
      this.#armed = this.#armed.filter((other) => other !== armed);
    });
  }

  #onStep(node: SimulatedNode, event: CoreEvent, effects: readonly CoreEffect[]): void {
    if (this.#armed.length === 0) return;
    const hit: (readonly [ArmedPhase, Scene])[] = [];
    for (const armed of this.#armed) {
      const { moment, spread, actorLeads } = armed.phase;
      const scene = detectMoment(moment!, node, event, effects, this.#simulation);
      if (scene === null || (spread !== null && !hasSpread(spread, event, this.#simulation))) continue;
      if (actorLeads !== null && actorLeads !== (node.name === this.#leader())) continue;
      if (--armed.left <= 0) hit.push([armed, scene]);
    }
    if (hit.length === 0) return;
    this.#armed = this.#armed.filter((armed) => !hit.some(([other]) => other === armed));
    for (const [{ fault, phase, next }, scene] of hit) {
      this.#strike(fault, phase, scene);
      this.#begin(fault, next);
    }
  }

  #leader(): string {
    const { leader } = this.#simulation;
    const name = leader === null ? "" : nodeIdOf(leader.incarnation);
    return this.#simulation.nodes.get(name)?.incarnation === leader?.incarnation ? name : "";
  }

  #strike(fault: PlannedFault, { steps }: FaultPhase, scene: Scene): void {
    const random = new Random(fault.seed);
    const roles = new Map<Target, string>([
      ["actor", scene.actor],
      ["subject", scene.subject],
      ["leader", this.#leader()],
    ]);
    for (const step of steps) {
      if (step.afterMs < 0) this.#act(step, scene, roles, random);
      else this.#simulation.time.after(step.afterMs, () => this.#act(step, scene, roles, random));
    }
  }

  #resolveTarget(target: Target, scene: Scene, roles: Map<Target, string>, random: Random): string {
    const known = roles.get(target) ?? "";
    if (known !== "") return known;
    const { names } = this.#simulation;
    const leader = this.#leader();
    const wanted = names.filter((name) => {
      if (target === "worker") return name !== leader;
      return target !== "other" || (name !== scene.actor && name !== scene.subject);
    });
    const alive = (wanted.length > 0 ? wanted : names).filter((name) => this.#simulation.isAlive(name));
    const name = alive.length === 0 ? "" : random.pick(alive);
    roles.set(target, name);
    return name;
  }

  #act(step: FaultStep, scene: Scene, roles: Map<Target, string>, random: Random): void {
    if (this.#over) return;
    const name = this.#resolveTarget(step.target, scene, roles, random);
    if (name === "") return;
    let second = this.#resolveTarget(step.second, scene, roles, random);
    if (second === name) {
      const others = this.#simulation.names.filter((other) => other !== name);
      second = others.length === 0 ? "" : random.pick(others);
    }
    ACTS[step.act](this.#createContext(step, scene, name, second, random));
  }

  #createContext(step: FaultStep, scene: Scene, name: string, second: string, random: Random): FaultContext {
    const simulation = this.#simulation;
    return {
      simulation,
      workload: this.#workload,
      random,
      scene,
      name,
      second,
      ms: step.durationMs,
      recordFault: (kind, node, detail) => {
        simulation.fault(kind, node, detail);
        this.counts[kind] = (this.counts[kind] ?? 0) + 1;
      },
      undoAfter: (kind, node, ms, undo) => this.#undoAfter(kind, node, ms, undo),
      keepDown: (victim, ms) => this.#downUntil.set(victim, simulation.now + ms),
      end: (ms) => (this.endsAt = simulation.now + ms),
      later: (ms, run) => {
        simulation.time.after(ms, () => {
          if (!this.#over) run();
        });
      },
    };
  }

  #undoAfter(kind: FaultKind, node: string, ms: number, undo: () => void): void {
    const { lastingFaults } = this.#simulation;
    const once = (): void => {
      if (!this.#pendingUndos.delete(once)) return;
      undo();
      lastingFaults.splice(lastingFaults.indexOf(kind), 1);
      this.#simulation.healed(kind, node);
    };
    this.#pendingUndos.add(once);
    lastingFaults.push(kind);
    this.#simulation.time.after(ms, once);
  }
}
