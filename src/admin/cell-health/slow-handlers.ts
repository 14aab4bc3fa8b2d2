/**
 * Notices that a topic's handlers have all become far slower than usual, as when their service accepts connections and
 * never answers. Until the handlers time out, nothing has failed, and the topic does not stand still either.
 *
 * Example: runs take up to 250 ms. Then 100 handlers run for over 10 s, and none succeeds.
 *
 * A healthy topic can look alike, so all of this must hold:
 * - Several handlers are slow, and not one long task.
 * - They take five times the topic's usual time before they began. Long jobs of the last hour are part of that.
 * - No task has succeeded since they became overdue. If long jobs gradually fill the slots, short ones end beside them.
 *
 * After a deploy, and in a quiet topic, no usual time is known. Then the handlers must have used a third of their time
 * limit, and it is only a notice, because they may always take that long.
 */
import { RUN_BOUNDS_MS } from "../../core/histogram.ts";
import type { TopicOverview } from "../api/overview.ts";
import { counted, durationText, measuredText } from "../text/words.ts";
import type { Census, NodeHistory } from "./cell-facts.ts";
import { problem, type ProblemWithCost } from "./problem.ts";
import { recentSamples } from "./samples.ts";

export const SLOW_MS_MIN = 10_000;
/** So many handlers must be slow. Fewer long runs than this in an hour are outliers, and not usual. */
export const SLOW_RUNS_MIN = 3;
const SLOW_FACTOR = 5;
/** So many must run, unless the topic has fewer slots. */
const CALLS_MIN = 5;
const USUAL_RUNS_MIN = 20;
const SLOW_SHARE_OF_TIMEOUT = 1 / 3;
/** A result can wait this long for the event loop. */
const LATE_MS = 100;

export function slowHandlersProblem({ topic, slots }: TopicOverview, census: Census): ProblemWithCost | undefined {
  const { answered, absent, histories } = census;
  const nodes = answered.flatMap(({ topicStatus }) => topicStatus.find((each) => each.topic === topic)?.longRuns ?? []);
  const calls = nodes.reduce((sum, each) => sum + each.calls, 0);
  const agesMs = nodes.flatMap((each) => each.agesMs).sort((a, b) => b - a);
  const ageMs = agesMs[SLOW_RUNS_MIN - 1];
  // A hidden node may be at work.
  if (ageMs === undefined || calls < Math.min(CALLS_MIN, slots) || absent.some(({ kind }) => kind === "hidden")) return;
  const knownMs = findUsualMs(histories, topic, agesMs[0]!);
  const timeoutMs = Math.max(...nodes.map((each) => each.timeoutMs));
  const usualMs = knownMs ?? (timeoutMs * SLOW_SHARE_OF_TIMEOUT) / SLOW_FACTOR;
  const slowMs = Math.max(SLOW_MS_MIN, SLOW_FACTOR * usualMs);
  if (ageMs < slowMs || nodes.some((each) => each.agesMs[0]! - each.sinceSuccessMs > usualMs + LATE_MS)) return;
  if (histories.some((each) => recentSamples(each, topic, slowMs).some(({ executed }) => executed > 0))) return;
  const inFlight = `${counted(calls, "call")} in flight, the oldest for over ${durationText(agesMs[0]!)}`;
  const look = `at the service that they call. To see the tasks: vouch list ${topic} --state running`;
  const found =
    knownMs === undefined
      ? problem(
          "notice",
          `The handlers of ${topic} do not end: ${inFlight}`,
          `If they usually end sooner, look ${look}`,
        )
      : problem(
          "warning",
          `The handlers of ${topic} take far longer than usual: ${inFlight}`,
          `They usually end within ${measuredText(knownMs)}. Look ${look}`,
        );
  return { ...found, tasks: calls };
}

/** The time within which the successful runs of the last hour have ended. Undefined if few had ended `agoMs` ago. */
function findUsualMs(histories: readonly NodeHistory[], topic: string, agoMs: number): number | undefined {
  const counts = new Float64Array(RUN_BOUNDS_MS.length + 1);
  let earlier = 0;
  for (const { uptimeMs, samples } of histories)
    for (const { toMs, topics } of samples) {
      const { runs = [], failed = 0, executed = 0 } = topics.find((each) => each.topic === topic) ?? {};
      if (uptimeMs - toMs > agoMs) earlier += executed;
      // The histogram has the failed runs too. They are taken to be the longest, or time-outs would become usual.
      let dropped = failed;
      for (const [bucket, count] of runs.toReversed()) {
        counts[bucket]! += Math.max(0, count - dropped);
        dropped = Math.max(0, dropped - count);
      }
    }
  let longer = 0;
  const bucket = counts.findLastIndex((count) => (longer += count) >= SLOW_RUNS_MIN);
  return earlier < USUAL_RUNS_MIN ? undefined : (RUN_BOUNDS_MS[bucket] ?? Infinity);
}
