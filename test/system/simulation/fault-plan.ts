/**
 * Plans the faults of a run from its seed, before the run begins. faults.ts carries the plan out, and chooses the nodes
 * that a fault hits only then.
 *
 * A fault is a list of phases. Each phase waits for a moment of the protocol (triggers.ts), and then runs its steps. A
 * step is one act, such as "kill", on one target.
 */
import { quarantineMs } from "../../../src/core/protocol/settings.ts";
import { AIMED, type AimedPhase, type AimedStep, type Duration } from "./aimed-faults.ts";
import type { FaultKind } from "./history.ts";
import type { SimulationSettings } from "./observer.ts";
import { OUTAGES } from "./outages.ts";
import type { Random } from "./random.ts";
import { MOMENTS, type Moment, type Spread } from "./triggers.ts";

export type Act =
  | Exclude<FaultKind, "block" | "stop-before-handler" | "slow-coordinator" | "other">
  | "rolling-restart"
  | "deploy"
  | "full-restart"
  | "full-stop"
  | "long-stop"
  | "others-die"
  | "cut-from"
  | "cut-pair"
  | "cut-pair-in-eviction"
  | "log-down"
  | "log-flush" // no fault: writes the log to disk, where it survives a power cut
  | "backlog"
  | "late-batches";

/**
 * actor: the node at which the fault begins. subject: the other node that the moment concerns, such as the receiver of
 * a grant. other: any third node. worker: any node but the leader.
 */
export type Target = "any" | "leader" | "worker" | "actor" | "subject" | "other";

export interface FaultStep {
  readonly act: Act;
  readonly target: Target;
  readonly second: Target;
  /** Delay of the step. -1: the step comes before the node carries out what its core has just decided. */
  readonly afterMs: number;
  readonly durationMs: number;
}

export interface FaultPhase {
  readonly moment: Moment | null; // null: the phase begins at once
  /** The phase begins when its moment comes for the nth time. */
  readonly nth: number;
  readonly spread: Spread | null;
  readonly actorLeads: boolean | null; // null: the actor may be any node
  readonly steps: readonly FaultStep[];
}

export interface PlannedFault {
  readonly at: number;
  readonly name: string;
  readonly phases: readonly FaultPhase[];
  readonly seed: number;
}

/** Ordinary faults that can wait for one of the `MOMENTS`. Other ordinary faults come at their planned time. */
const AT_MOMENTS: readonly string[] = [
  "kill",
  "stop",
  "drop-links",
  "cut-peers",
  "cut-all",
  "cut-coordinator",
  "session-expiry",
  "move",
  "clock-jump",
  "drain",
];
const OF_HANDLERS: readonly string[] = ["block", "stop-before-handler"];

function draw(random: Random, { unit, from, to }: Duration, settings: SimulationSettings): number {
  const { timing, effectSettleMs } = settings;
  const units: Record<Duration["unit"], number> = {
    lease: timing.leaseMs,
    session: timing.sessionMs,
    eviction: timing.inSyncEvictionMs,
    quarantine: quarantineMs(timing),
    takeover: timing.kafkaSessionMs + quarantineMs(timing) + effectSettleMs, // until another node may run the tasks
  };
  return Math.ceil(units[unit] * (from + (to - from) * random.next()));
}

function aimedPhase(random: Random, settings: SimulationSettings, phase: AimedPhase): FaultPhase {
  const step = ({ act, target, second = "other", lasts, after }: AimedStep): FaultStep => ({
    act,
    target,
    second,
    afterMs: after === undefined ? -1 : typeof after === "number" ? after : draw(random, after, settings),
    durationMs: draw(random, lasts ?? { unit: "session", from: 0.05, to: 1.5 }, settings),
  });
  return {
    moment: phase.moment,
    nth: random.pick([1, 1, 2, 4]),
    spread: phase.spread ?? null,
    actorLeads: phase.actorLeads ?? null,
    steps: phase.steps.map(step),
  };
}

function plainPhase(random: Random, { timing }: SimulationSettings, act: Act): FaultPhase {
  const moment = AT_MOMENTS.includes(act) && random.chance(0.6) ? random.pick(MOMENTS) : null;
  const target =
    moment === null
      ? random.pick(["any", "any", "leader", "worker"] as const)
      : random.pick(["any", "leader", "worker", "actor", "actor", "subject"] as const);
  const long = random.chance(0.2)
    ? quarantineMs(timing) * 1.6
    : random.chance(0.5)
      ? timing.sessionMs * 1.5
      : timing.leaseMs;
  const nth = random.pick([1, 1, 2, 5, 20]);
  const afterMs = random.chance(0.4) ? -1 : random.below(4);
  const step: FaultStep = { act, target, second: "other", afterMs, durationMs: 20 + random.below(long) };
  return { moment, nth, spread: null, actorLeads: null, steps: [step] };
}

function planOutages(random: Random, settings: SimulationSettings): PlannedFault[] {
  const names = settings.faults.filter((name) => OUTAGES.has(name));
  return names.map((name, index) => ({
    at: Math.floor(((index + 0.6 * random.next()) / names.length) * settings.faultMs),
    name,
    phases: [aimedPhase(random, settings, OUTAGES.get(name)!)],
    seed: random.uint32(),
  }));
}

/** The first deploy comes early, so that the nodes work on the new topic for most of the run. */
function planDeploys(random: Random, settings: SimulationSettings): PlannedFault[] {
  if (settings.newPartitions === 0 || settings.startsWithNew) return [];
  return Array.from({ length: random.between(1, 5) }, (_, index) => ({
    at: random.below(settings.faultMs * (index === 0 ? 0.1 : 0.9)),
    name: "deploy",
    phases: [plainPhase(random, settings, "deploy")],
    seed: random.uint32(),
  }));
}

export function planFaults(random: Random, settings: SimulationSettings): PlannedFault[] {
  const { timing, faultMs, faults } = settings;
  const everyMs = random.pick([2_500, 5_000, 9_000, 16_000]) * (timing.leaseMs > 1_000 * 2 ? 2 : 1);
  const aimed = faults.filter((name) => AIMED.has(name));
  const isPlain = (name: string): boolean => !AIMED.has(name) && !OUTAGES.has(name) && !OF_HANDLERS.includes(name);
  const plain = faults.filter(isPlain) as Act[];
  const plan = [...planOutages(random.split("outages"), settings), ...planDeploys(random.split("deploys"), settings)];
  if (plain.length + aimed.length === 0) return plan;
  for (let at = random.below(everyMs); at < faultMs; at += 1 + random.below(2 * everyMs)) {
    const isAimed = plain.length === 0 || (aimed.length > 0 && random.chance(0.5));
    const name = isAimed ? random.pick(aimed) : random.pick(plain);
    const phases = isAimed
      ? AIMED.get(name)!.map((phase) => aimedPhase(random, settings, phase))
      : [plainPhase(random, settings, name as Act)];
    plan.push({ at, name, phases, seed: random.uint32() });
  }
  return plan;
}

function describePhase({ moment, nth, spread, steps }: FaultPhase): string {
  const when = moment === null ? "" : `at the ${nth}. "${moment}"${spread === null ? "" : ` at ${spread}`}: `;
  const descriptions = steps.map(({ act, target, afterMs, durationMs }) => {
    const after = afterMs > 0 ? ` after ${afterMs} ms` : "";
    return `${act} ${target}${after} for ${durationMs} ms`;
  });
  return `${when}${descriptions.join(", ")}`;
}

export function describeFault({ at, name, phases }: PlannedFault): string {
  return `${at} ms ${name} ${phases.map(describePhase).join("; then ")}`;
}
