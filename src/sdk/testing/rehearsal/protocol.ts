/**
 * The messages between `vouch rehearse` and its worker processes: JSON lines on standard input and output. A worker
 * writes synchronously, so all that it did before a kill is known.
 */
import type { CheckAnswer } from "../../../core/protocol/events.ts";

/** Begins each line of a worker. The task module may write to standard output too. */
export const LINE_PREFIX = "\u001evouch ";

export interface TrialTask {
  readonly topic: string;
  readonly id: string;
  readonly value: string;
  readonly key?: string | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

export interface TopicFacts {
  readonly topic: string;
  readonly hasCheck: boolean;
  readonly onUnknown: string;
  readonly effectSettleMs: number;
  readonly handlerTimeoutMs: number;
  readonly checkTimeoutMs: number;
}

/**
 * - effect: changes something, and changes it again if it is repeated
 * - idempotent: changes something, but may be repeated
 * - follow-up: sends a task with `context.send`
 * - other: reads, or nobody can tell
 */
export type CallKind = "effect" | "idempotent" | "follow-up" | "other";

export interface Call {
  /** Such as `POST pay.example/payments/*`. It is the same for all tasks. */
  readonly name: string;
  readonly kind: CallKind;
  /** True if the rehearsal cannot see what the call does, so that it may be the effect. */
  readonly isOpaque?: boolean;
  /** The task id of a follow-up. */
  readonly id?: string;
}

export interface CallEnd {
  readonly isOk: boolean;
  /** 0 for a synchronous call. */
  readonly ms: number;
  readonly status?: number | undefined;
}

/** One I/O call of a handler or a check. */
export interface Step extends Call {
  end?: CallEnd;
}

/** When a run is killed. `step` counts its I/O calls from 0; `afterMs` counts from the start of the call or the run. */
export type Moment =
  | { readonly at: "before" | "after"; readonly step: number }
  | { readonly at: "during"; readonly step: number; readonly afterMs: number }
  | { readonly at: "time"; readonly afterMs: number };

/** A simulated failure: all requests of a check get this HTTP status, or lose their connection. */
export type Fault = number | "no connection";

export type Request =
  | { readonly type: "topics" }
  | { readonly type: "close" }
  | { readonly type: "id"; readonly task: TrialTask }
  | { readonly type: "run"; readonly task: TrialTask; readonly sequence: number; readonly kill: Moment | null }
  | { readonly type: "check"; readonly task: TrialTask; readonly sequence: number; readonly fault: Fault | null };

export interface Answer {
  /** "none": it threw or was too slow. "invalid": it returned something else. */
  readonly answer: CheckAnswer | "none" | "invalid";
  readonly why?: string;
}

export type Report = { readonly number: number } & (
  | { readonly type: "began" }
  | { readonly type: "call"; readonly call: Call }
  | { readonly type: "call-end"; readonly step: number; readonly end: CallEnd }
  | { readonly type: "done"; readonly value?: unknown }
  | { readonly type: "failed"; readonly error: string }
);
