/** The tasks whose wait deserves a warning, whatever else runs, as JSON in `NodeStatus`. */
import type { ListState } from "./task-list.ts";

/** A task that has failed, or is in doubt, is reported after this time. A quarantine is reported at once. */
export const LONG_WAIT_MS = 120_000;

/** The tasks of one topic that wait for the same cause, and are on the same list. */
export interface LongWait {
  readonly topic: string;
  readonly cause: "service-down" | "outage" | "check-unanswered" | "doubt" | "quarantine";
  readonly list: ListState;
  readonly count: number;
  /** For how long the oldest has waited. */
  readonly forMs: number;
  /** How long until the first of them goes on, or until the quarantine ends. 0 if that is not known. */
  readonly withinMs: number;
  /** Only for the quarantine of a known node. */
  readonly nodeId?: string;
}
