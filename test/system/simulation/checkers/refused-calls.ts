/**
 * Tracks the pauses that refused calls of a `batched` function allow, for V6 and V10 (R23d). A pause explains a wait
 * only for 5 s after the refusal or after a probe, and not after a probe's success. The pause for a quota has no
 * probes: that is a `Retry-After` of up to two minutes for a call with several keys or none.
 */
import type { Observer, Run, World } from "../observer.ts";
import { topicOf } from "../partition-numbers.ts";
import { shared } from "./checker.ts";

/** R23i: the longest back-off of a repeat that uses no attempt. */
export const FREE_BACKOFF_MS_MAX = 10_000;
const PROBE_INTERVAL_MS = 5_000;
const QUOTA_PAUSE_MS_MAX = 120_000;
const UNTHROTTLED_MS = 10_000;

function quotaPauseMs({ key, call = [], retryAfterMs = 0 }: Run): number {
  const hasOneKey = key !== null && call.every((run) => run.key === key);
  return hasOneKey || retryAfterMs > QUOTA_PAUSE_MS_MAX ? 0 : retryAfterMs;
}

interface Pause {
  readonly node: string;
  readonly topic: number;
  readonly refusedAt: number;
  readonly until: number;
  nextProbeAt: number;
}

interface RefusedCalls extends Observer {
  /** Whether the topic may stand still now on this node. Without a node: on any. */
  holdsBack(topic: number, node?: string | null): boolean;
  /** For I27: with a check, pauses replace the throttling of a failing topic, until 10 s after the last one. */
  replacesThrottling(pid: number, topic: number): boolean;
}

export const refusedCallsOf = shared((world: World): RefusedCalls => {
  const pauses = new Map<string, Pause>();
  const lastPauseEnds = new Map<string, number>();
  const placeOf = ({ pid, partition }: Pick<Run, "pid" | "partition">): string =>
    `${pid}|${topicOf(partition, world.settings)}`;
  const ended = (run: Run): void => {
    const { now, settings } = world;
    const before = pauses.get(placeOf(run));
    if (run.isCallRefused === true) {
      const until = Math.max(before?.until ?? 0, now + (run.retryAfterMs || FREE_BACKOFF_MS_MAX));
      lastPauseEnds.set(placeOf(run), until);
      pauses.set(placeOf(run), {
        node: run.node,
        topic: topicOf(run.partition, settings),
        refusedAt: now,
        until,
        nextProbeAt: Math.max(before?.nextProbeAt ?? 0, now + PROBE_INTERVAL_MS, now + quotaPauseMs(run)),
      });
    } else if (run.outcome === "success" && run.startedAt > (before?.refusedAt ?? Infinity))
      pauses.delete(placeOf(run));
  };
  return {
    holdsBack: (topic, node) =>
      pauses
        .values()
        .filter((pause) => pause.topic === topic && (node === undefined || pause.node === node))
        .some(({ until, nextProbeAt }) => world.now < Math.min(until, nextProbeAt)),
    replacesThrottling: (pid, topic) =>
      world.settings.hasCheck && world.now < (lastPauseEnds.get(`${pid}|${topic}`) ?? -Infinity) + UNTHROTTLED_MS,
    onHistory(event) {
      if (world.settings.batches === undefined) return;
      if (event.type === "handler-end") ended(world.runs[event.run - 1]!);
      else if (event.type === "batch-join" || event.type === "check-start") {
        const pause = pauses.get(placeOf(event));
        if (pause !== undefined) pause.nextProbeAt = Math.max(pause.nextProbeAt, world.now + PROBE_INTERVAL_MS);
      }
    },
  };
});
