/**
 * A trouble makes some tasks fail or run slowly for the whole run. Unlike a fault, it is never healed. These worlds
 * show that healthy tasks do not wait for troubled ones (V6). swarm.ts gives a trouble to some runs.
 */
import { PAUSE_MAX_MS } from "../../../src/core/member/circuit-breaker.ts";
import { checksMax } from "../../../src/core/member/slots/slots.ts";
import type { SimulationSettings, Trouble, World } from "./observer.ts";
import { BEFORE_NEW } from "./partition-numbers.ts";
import type { Random } from "./random.ts";

/** The keys of the records whose tasks have the trouble begin with this text. */
export const TROUBLED_KEY = "troubled";

export function isTroubled(key: Uint8Array | string | null): boolean {
  return key !== null && Buffer.from(key).toString().startsWith(TROUBLED_KEY);
}

/** The troubled tasks together need their topic's slots for about this long, so that the cell comes to rest in time. */
const WORK_MS = 30_000;
/** A slot of a failing topic starts one attempt in this time (R23d). */
export const FAILING_PACE_MS = 1_000;
/** The circuit breaker opens after 20 tasks, and then ends one task in 10 s (R23e). */
const BREAKER_TASKS_MAX = 45;
const CHECKS = 10;
const FAULTS_SHARE = 0.4;

/** Whether each such failure parks or drops its task. Only these failures open a circuit breaker (R23e). */
function isCostly(kind: Trouble["kind"], { hasCheck, onUnknown }: SimulationSettings): boolean {
  return kind === "timeout" && !hasCheck && onUnknown !== "execute";
}

/**
 * How long circuit breakers may have delayed the troubled tasks that started after `since`: one pause and one attempt
 * for each (R23e). A task counts only once, so endless retries do not extend the limit.
 */
export function breakerMs({ settings, runs }: World, since: number): number {
  const { trouble } = settings;
  if (trouble === null || !isCostly(trouble.kind, settings)) return 0;
  const probes = runs.filter((run) => run.trouble === trouble.kind && run.startedAt >= since);
  return new Set(probes.map(({ taskId }) => taskId)).size * (PAUSE_MAX_MS + trouble.ms);
}

/** Most of these worlds have no faults, because during a fault the checkers must allow any wait. */
export function withTrouble(random: Random, settings: SimulationSettings): SimulationSettings {
  const scope = random.pick(["tasks", "key", "key", "topic", "topic", "node"] as const);
  const kind = random.pick(["error", "error", "refused", "throttled", "timeout", "slow"] as const);
  const ms = kind === "slow" ? random.pick([300, 1_000, 3_000]) : random.pick([2, 2, 300, 1_500]);
  const hasTwoTopics = scope === "topic" || (random.chance(0.3) && scope !== "node");
  const concurrency = random.pick([4, 10, 20, 40]);
  // If each attempt needs a check first, the checks set the pace.
  const isChecked = settings.hasCheck && kind !== "slow";
  const checks = isChecked ? checksMax({ concurrency, checkConcurrency: CHECKS }) : Infinity;
  const slots = Math.min(concurrency, settings.topicConcurrency, checks);
  const taskMs = kind === "slow" ? ms : (settings.attempts + 1) * Math.max(ms, FAILING_PACE_MS);
  const hasOneKey = scope !== "node" && random.split("one key").chance(0.4);
  const opensBreaker = (scope === "topic" || hasOneKey) && isCostly(kind, settings);
  const fitting = Math.min(Math.ceil((WORK_MS * slots) / taskMs), opensBreaker ? BREAKER_TASKS_MAX : Infinity);
  const tasks = Math.min(random.pick([5, 30, 60, 150]), fitting);
  const trouble: Trouble = { scope, kind, ms, tasks, hasOneKey };
  const nodes = scope === "node" ? 3 : random.pick([1, 1, 3]);
  return {
    ...settings,
    trouble,
    nodes,
    minInSync: nodes === 1 ? 1 : 2,
    partitions: hasTwoTopics ? BEFORE_NEW : random.pick([1, 1, 2, 3]),
    newPartitions: hasTwoTopics ? random.pick([1, 2]) : 0,
    startsWithNew: true,
    tasks: scope === "node" ? 2 * tasks : settings.tasks, // the troubled node may get all of them
    concurrency,
    checkConcurrency: CHECKS,
    recordBytes: 0,
    faults: random.chance(FAULTS_SHARE) ? [...settings.faults, "power-loss"] : [],
    faultMs: 30_000,
  };
}
