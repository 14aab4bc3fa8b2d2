/**
 * Decides whether a call of `onFailed` is made now, later, or not at all. A dead letter is about one record, but the
 * handler acts on a task id.
 *
 * Example: "order-7" is sent twice. The first record dies, and the second is running when that dead letter is read. A
 * call now would refund an order that is about to be shipped. So the call snoozes, which uses no attempt. If the second
 * record succeeds, the call is skipped. If it dies too, both calls are made.
 *
 * Invariant: a call is skipped only on stored evidence that its id is executed, or that another dead letter stands for
 * the same park. Any other call waits until at most `WAIT_MS_MAX` after its failure. It does not wait for a record
 * that is planned for after that time.
 */
import type { Task } from "../../../tasks/definition/define.ts";
import { isUserDefined, type TaskType } from "../../../tasks/definition/task-type.ts";
import { Snooze } from "../../../tasks/errors/outcome-errors.ts";
import type { Attempt } from "../../handlers/attempt.ts";
import { positionText } from "../../../admin/api/task-end.ts";
import { type FailedRecordFacts, isAboutReplay, readFailedRecordFacts } from "../../../tasks/records/failure-call.ts";
import { isUnfinished } from "../../../admin/task-state/id-state.ts";
import { answerWithin } from "../../../util/waiting.ts";
import type { ActingNode } from "../actions/lookup/topic-view.ts";
import { findPlannedTime } from "../task-status/result-search.ts";
import type { FoundState } from "../task-status/task-states.ts";
import { FailureCloser } from "./failure-closer.ts";
import { type CallSources, FailureLookUps, SEARCH_MS_MAX } from "./failure-look-ups.ts";

type Verdict = "call" | "skip" | "wait" | "unsure";

const WAIT_MS_MAX = 3_600_000;
/** How long calls wait while no look-up in their topic succeeds, as during the first read of a long backlog. */
const UNSURE_MS_MAX = 60_000;
/** A call snoozes for as long as it has waited, but at least `min`, and at most the time of its verdict. */
const SNOOZE_MS = { min: 250, wait: 300_000, unsure: 4_000 };
/** A call can wait for the search that is running, and then for its own. */
const LOOK_UP_MS_MAX = 2 * SEARCH_MS_MAX;

/** Returns the type as a node runs it. The gate is created later than the runner. */
export function behindFailureGate(type: TaskType, gate: () => FailureGate): TaskType {
  if (isUserDefined(type)) return type;
  return {
    ...type,
    async execute(call, context) {
      const attempt = context as Attempt;
      const failed = readFailedRecordFacts(call);
      const found = await gate().admit(call, failed, attempt);
      if (found === "skip") return attempt.noteSkipped();
      context.signal.throwIfAborted();
      const returned = await type.execute(call, context);
      if (typeof returned === "string" && returned !== "close" && /^closed?$/i.test(returned))
        attempt.log.warn(`onFailed: expected "close", got "${returned}", so the task stays open`, {});
      return returned === "close" ? gate().closer.dismiss(failed, attempt, found) : returned;
    },
  };
}

export class FailureGate {
  readonly closer: FailureCloser;
  readonly #node: CallSources["node"];
  readonly #lookUps: FailureLookUps;
  /** By topic: the present series of verdicts "unsure". A "call" ends it, and so does a minute without any. */
  readonly #unsure = new Map<string, { readonly sinceMs: number; readonly lastMs: number }>();

  constructor(sources: CallSources & { readonly node: ActingNode }) {
    this.#node = sources.node;
    this.#lookUps = new FailureLookUps(sources);
    this.closer = new FailureCloser(sources, this.#lookUps);
  }

  /** For a call that is made, returns what was found about its task id, or null. @throws Snooze if it waits */
  async admit(call: Task<unknown>, failed: FailedRecordFacts, attempt: Attempt): Promise<FoundState | null | "skip"> {
    // The id that the application knows is executed, so a refund would be wrong (J17).
    if (isAboutReplay(call)) return "skip";
    if (failed.isRefused) return null;
    // The look-up takes its time from the handler's.
    const withinMs = Math.min(LOOK_UP_MS_MAX, attempt.handlerTimeoutMs / 2);
    const found = await answerWithin(this.#lookUps.find(failed, attempt), withinMs).catch(() => null);
    const verdict = found === null ? "unsure" : judge(failed, found);
    // The other verdicts can come from the rows alone, while the search of the backlog keeps failing.
    if (verdict === "call") this.#unsure.delete(failed.topic);
    if (verdict === "skip") attempt.log.info("onFailed is skipped", { taskId: failed.id, state: found!.state });
    if (verdict === "call" || verdict === "skip") return verdict === "call" ? found : verdict;

    const nowMs = this.#node.cellClock.nowMs();
    // A dead letter without the time of its failure has the producer's timestamp, which can lie in the future.
    const waitedMs = Math.abs(nowMs - call.timestampMs);
    let leftMs = WAIT_MS_MAX - waitedMs;
    if (verdict === "wait" && (findPlannedTime(found!) ?? -Infinity) > nowMs + leftMs) leftMs = 0;
    if (verdict === "unsure") {
      const series = this.#unsure.get(failed.topic);
      const sinceMs = series !== undefined && nowMs - series.lastMs < UNSURE_MS_MAX ? series.sinceMs : nowMs;
      this.#unsure.set(failed.topic, { sinceMs, lastMs: nowMs });
      leftMs = Math.min(leftMs, UNSURE_MS_MAX - Math.min(waitedMs, nowMs - sinceMs));
    }
    if (leftMs > 0) throw new Snooze(Math.min(Math.max(waitedMs, SNOOZE_MS.min), SNOOZE_MS[verdict], leftMs));
    const why = verdict === "wait" ? "another record of its id still waits or runs" : "its id could not be looked up";
    attempt.log.warn(`onFailed is called although ${why}`, { taskId: failed.id });
    return found;
  }
}

function judge(
  { position, isParkedWithoutRun }: FailedRecordFacts,
  { state, rows, records, gap }: FoundState,
): Verdict {
  if (state === "executed") return "skip";
  if (isUnfinished(state)) return "wait";
  if (gap !== null) return "unsure";
  if (!isParkedWithoutRun || state !== "parked" || rows.every((row) => positionText(row) === position)) return "call";
  // The entry follows the journal by some seconds. Until then it can be that of a park which was closed since.
  const newest = rows.findLast(({ end }) => end === "parked" || end === "poison");
  const entry = records.find(
    (record) => record.state === "parked" && record.position === (newest && positionText(newest)),
  );
  if (entry === undefined) return "unsure";
  return entry.firstPark === position ? "call" : "skip";
}
