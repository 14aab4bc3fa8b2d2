/** What an action button passes to the confirmation dialog. */
import type { Selection } from "../http-api/actions.ts";
import type { FailureGroup } from "../http-api/failures.ts";
import type { OperatorLimit } from "../http-api/topic-status.ts";

/** Dead or parked tasks, as the operator saw them when pressing the button. */
export interface DeadLetterSelection {
  readonly topic: string;
  readonly selection: Selection;
  readonly count: number;
  /** "dead", "parked", or "failed" for both. */
  readonly kind: string;
  readonly error: string;
  readonly rerunNeeds: FailureGroup["rerunNeeds"];
  /** How many tasks the selection has beyond `count`. A rerun will refuse them. */
  readonly refused?: number;
  /** How many of the `count` tasks are marked as cancelled. Only a rerun by id runs those. */
  readonly cancelled?: number;
  /** The node has not read all failures yet, so the selection may include unseen tasks. This disables the button. */
  readonly isPartial?: boolean;
}

/** An action that waits for its confirmation. */
export type Proposal =
  | (DeadLetterSelection & { readonly action: "rerun" | "close" })
  | { readonly action: "cancel" | "abort" | "run-now" | "replay"; readonly topic: string; readonly id: string }
  | { readonly action: "trigger"; readonly topic: string; readonly schedule: string; readonly time?: string }
  | { readonly action: "limit"; readonly topic: string; readonly present: OperatorLimit | undefined }
  | { readonly action: "pause" | "resume" | "clear-limit"; readonly topic: string };
