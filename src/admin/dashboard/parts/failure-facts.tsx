/** What the views of dead and parked tasks share: the texts of the reasons, and the request for the node's report. */
import type { VNode } from "preact";
import type { FailedReport, FailureGroup, OpenTask } from "../../api/failures.ts";
import type { DeadLetterSelection } from "../proposal.ts";
import { type Polled, usePolling } from "../node/polling.ts";
import { withQuery } from "../route.ts";
import { RequestStatus, Notice, Notices } from "./layout.tsx";
import { wasInterrupted } from "../../text/failure-words.ts";
import { reasonWord } from "../../text/words.ts";

const REASONS: Readonly<Record<string, string>> = {
  attempts: "All attempts failed",
  "failed-for-good": "The handler gave up for good",
  invalid: "The record is not usable",
  unknown: "It may have run, and no check could say",
  "no follow-up": "Its check has found the effect, but a follow-up may be lost",
  poison: "It was aborted, or its runs hung or killed their process",
  aborted: "An operator aborted it",
  conflict: "Its id belongs to a task with another payload; to run, it needs a new id",
};

export function reasonText(failure: Pick<OpenTask, "reason" | "error" | "deadLetterGone">): string {
  if (wasInterrupted(failure)) return "Interrupted, as by a crash: it may have run, and no check could say";
  const reason = reasonWord(failure);
  return Object.hasOwn(REASONS, reason) ? REASONS[reason]! : reason;
}

export function useFailedReport(topic: string): Polled<FailedReport> {
  return usePolling<FailedReport>(withQuery("failed", { topic }), ({ complete, counting }) =>
    complete && !counting ? 5_000 : 1_000,
  );
}

/** Shows a notice for each reason why the report may be incomplete. */
export function ReportNotices({ asked }: { readonly asked: Polled<FailedReport> }): VNode {
  return (
    <>
      <RequestStatus asked={asked} />
      {asked.response?.complete === false && (
        <Notice tone="busy">The node still reads the failures. You can act when it has them all.</Notice>
      )}
      {asked.response?.counting && (
        <Notice tone="busy">The cell is still counting: the newest failures are missing.</Notice>
      )}
      <Notices tone="warning" of={asked.response?.troubles ?? []} />
    </>
  );
}

/**
 * Selects the tasks of a group for an action. `asOf` leaves out tasks that fail after the operator has seen the group.
 */
export function selectGroup(
  { topic, key, count, cancelledCount: cancelled = 0, kind, error, rerunNeeds, asOf }: FailureGroup,
  { complete }: FailedReport,
): DeadLetterSelection {
  return {
    topic,
    selection: { all: true, group: key, asOf },
    count,
    cancelled,
    kind,
    error,
    rerunNeeds,
    isPartial: !complete,
  };
}
