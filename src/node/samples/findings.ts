/**
 * Keeps what the samples of checks have found in the cell's topic list, so that all nodes know it, also after a restart
 * (R33). A change holds on this node at once, and is written in the background until that succeeds. A check that
 * passes its first sample causes no write.
 */
import { isDeepStrictEqual } from "node:util";
import type { CheckFindings, SampledTask } from "../../backends/coordinator/check-findings.ts";
import type { Coordinator, TopicList } from "../../backends/coordinator/coordinator.ts";
import { endsWithin } from "../../util/waiting.ts";

/** After so many misses and no hit, a check's "not-executed" is not believed. */
export const MISSES_MAX = 3;
const NO_FINDINGS: CheckFindings = { missed: [], unsettled: [] };
const REFRESH_MS = 1_000;

/** It is applied to the newest record, perhaps more than once. */
export type Change = (findings: CheckFindings) => CheckFindings;

export class FindingsStore {
  readonly #coordinator: Pick<Coordinator, "changeTopicList">;
  /** By topic, with the unwritten changes. */
  #findings = new Map<string, CheckFindings>();
  #unwritten: (readonly [topic: string, change: Change])[] = [];
  #writing: Promise<void> | null = null;

  constructor(coordinator: Pick<Coordinator, "changeTopicList">) {
    this.#coordinator = coordinator;
  }

  of(topic: string): CheckFindings {
    return this.#findings.get(topic) ?? NO_FINDINGS;
  }

  /** Call this with each list that the node reads. */
  take(list: TopicList): void {
    this.#findings = applyChanges(list, this.#unwritten);
    if (this.#unwritten.length > 0) void this.#write();
  }

  change(topic: string, change: Change): void {
    const changed = change(this.of(topic));
    if (changed === this.of(topic) || isDeepStrictEqual(changed, this.of(topic))) return;
    this.#findings.set(topic, changed);
    this.#unwritten.push([topic, change]);
    void this.#write();
  }

  /** Reads the list now, instead of at the next poll. It waits only briefly for the coordinator. */
  async refresh(): Promise<void> {
    await endsWithin(this.#write(), REFRESH_MS);
  }

  #write(): Promise<void> {
    const changes = [...this.#unwritten];
    return (this.#writing ??= this.#coordinator
      .changeTopicList((list) => (changes.length === 0 ? list : { ...list, checks: [...applyChanges(list, changes)] }))
      .finally(() => (this.#writing = null))
      .then(
        (list) => {
          this.#unwritten = this.#unwritten.filter((each) => !changes.includes(each));
          this.take(list);
        },
        // The poll of the list logs the coordinator's errors, and its next success repeats this write.
        () => undefined,
      ));
  }
}

function applyChanges(list: TopicList, changes: readonly (readonly [string, Change])[]): Map<string, CheckFindings> {
  const findings = new Map(list.checks);
  for (const [topic, change] of changes) findings.set(topic, change(findings.get(topic) ?? NO_FINDINGS));
  return findings;
}

/**
 * The check has answered "executed" at `atMs`. That ends the misses of every test that had begun by then. It does not
 * speak for a process that started later, which may have another release's check.
 */
export function addHit(atMs: number): Change {
  const isNewer = ({ sinceMs }: SampledTask): boolean => sinceMs > atMs;
  return (findings) => {
    const { missed, unsettled, hitAtMs = 0 } = findings;
    if (missed.every(isNewer) && unsettled.every(isNewer)) return findings;
    const rest = { missed: missed.filter(isNewer), unsettled: unsettled.filter(isNewer) };
    return { ...findings, ...rest, hitAtMs: Math.max(atMs, hitAtMs) };
  };
}

/** Each list keeps only enough entries for a verdict: the newest, and those without a stray error before the others. */
export function addMiss(sampled: SampledTask, list: "missed" | "unsettled"): Change {
  return (findings) => {
    if ((findings.hitAtMs ?? -1) >= sampled.sinceMs) return findings;
    if (findings[list].some((each) => isDeepStrictEqual(each, sampled))) return findings;
    const rest = withdraw(sampled)(findings);
    const others = rest[list].filter(({ task }) => task !== sampled.task);
    const all = [...others, sampled].toSorted((a, b) => Number(isConclusive(a)) - Number(isConclusive(b)));
    return { ...rest, [list]: all.slice(-MISSES_MAX) };
  };
}

/** The task's sample is over, so its early answer says nothing any more. */
export function withdraw({ task }: SampledTask): Change {
  return (findings) => ({ ...findings, unsettled: findings.unsettled.filter((each) => each.task !== task) });
}

/** False if the task may have had no effect after all, so that the check may have been right. */
export function isConclusive({ hasStrayError }: SampledTask): boolean {
  return hasStrayError !== true;
}

/** The run of a task that the check has missed has left an uncaught error since. */
export function markStrayError({ task }: SampledTask): Change {
  const mark = (each: SampledTask): SampledTask => (each.task === task ? { ...each, hasStrayError: true } : each);
  return (findings) => ({ ...findings, missed: findings.missed.map(mark), unsettled: findings.unsettled.map(mark) });
}

/** With null, the check sends the follow-ups, or the handler sends none any more. */
export function setWithoutFollowUp(sampled: SampledTask | null): Change {
  return (findings) => {
    const { withoutFollowUp: _earlier, ...rest } = findings;
    return sampled === null ? rest : { ...rest, withoutFollowUp: sampled };
  };
}
