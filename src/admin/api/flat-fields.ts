/**
 * The top-level fields of a record in the JSON of `vouch task`. They repeat what its `live` and `end` contain, in the
 * form that programs written for early 0.1.0 read. `LiveReport`, the type of `live`, is declared here too.
 */
import { reasonForOutcome, JournalOutcome } from "../../core/protocol/outcomes.ts";
import type { DisplayOutcome, TaskEnd } from "./task-end.ts";
import type { RecordView, OwnView } from "./task-view.ts";

export interface DeadOrParkedInfo {
  readonly kind: "dead" | "parked";
  readonly reason: string; // as in the dead letter's header
  readonly attempts: number;
  readonly ageMs: number;
  readonly by: string; // the node
}

export interface EndFields {
  /** Set if the task was moved to `.dead` or `.parked`. The key is public JSON, so it keeps its name. */
  readonly setAside: DeadOrParkedInfo | null;
  /** Always null, and kept only for those programs. `end` shows how a doubt ended. */
  readonly settled: null;
}

export interface FlatFields extends LiveReport, EndFields {
  readonly committed: boolean;
  readonly outcome: "executed" | "dropped" | "dead" | "parked" | "";
  /** The state in which each node has the record. */
  readonly views: readonly { readonly nodeId: string; readonly view: string }[];
}

const FLAT_OUTCOMES: Readonly<Record<DisplayOutcome, FlatFields["outcome"]>> = {
  executed: "executed",
  checked: "dropped",
  duplicate: "dropped",
  dropped: "dropped",
  dead: "dead",
  parked: "parked",
  unclear: "",
  later: "",
  "passed-by": "dropped",
  closed: "dropped",
  cancelled: "dropped",
  decided: "",
};

const NOT_LIVE: LiveReport = {
  owner: "",
  holder: "",
  runsOn: "",
  phase: "",
  epoch: null,
  sequence: null,
  attempts: 0,
  unknownRuns: 0,
  ageMs: null,
  waitsFor: "",
  withinMs: null,
  verdict: "",
  attestation: "",
  checks: null,
};

export function endFields(end: TaskEnd | null, nowMs: number): EndFields {
  if (end?.outcome !== "dead" && end?.outcome !== "parked") return { setAside: null, settled: null };
  const { outcome: kind, attempts, node: by } = end;
  const ageMs = Math.max(0, nowMs - Date.parse(end.at));
  return { setAside: { kind, reason: reasonForOutcome(JournalOutcome[end.end]), attempts, ageMs, by }, settled: null };
}

interface NodeView {
  readonly nodeId: string;
  readonly record: Omit<RecordView, "partitionId">;
}

/** Whether the watermark has passed the record. Offsets below `from` were never read by this cell, and do not count. */
export function isCommitted({ place, offset }: NodeView["record"]): boolean {
  return place.from >= 0 && offset >= place.from && offset < place.watermark;
}

export function flatFields(
  { live, end }: { readonly live: LiveReport | null; readonly end: TaskEnd | null },
  views: readonly NodeView[],
  nowMs: number,
): FlatFields {
  return {
    ...(live ?? { ...NOT_LIVE, attempts: end?.attempts ?? 0 }),
    ...endFields(end, nowMs),
    // Nodes keep each record until it is committed, so a record that no node has is committed.
    committed: views.length === 0 || views.some(({ record }) => isCommitted(record)),
    outcome: live !== null || end === null ? "" : FLAT_OUTCOMES[end.outcome],
    views: views.map(({ nodeId, record: { own, entry } }) => ({ nodeId, view: own?.state ?? entry?.phase ?? "" })),
  };
}

/** What the nodes report about a task that is not finished. A text is "" and a number is null if it is unknown. */
export interface LiveReport {
  readonly owner: string; // the node that owns the partition
  readonly holder: string; // the node that has the grant, and so may run the task
  /** the node on which the handler runs now */
  readonly runsOn: string;
  readonly phase: OwnView["state"] | "";
  readonly epoch: number | null; // with `sequence`: the fencing token of the last grant
  readonly sequence: number | null;
  readonly attempts: number; // failed attempts
  readonly isRetrying?: true; // it has failed or is in doubt, and goes on by itself
  readonly unknownRuns: number;
  readonly ageMs: number | null;
  readonly waitsFor: string;
  readonly withinMs: number | null; // the task waits no longer than this
  readonly verdict: string;
  readonly attestation: string; // what the holder last reported when the leader asked it about the task
  readonly checks: { readonly asked: number; readonly answer: string; readonly runs: boolean } | null;
}
