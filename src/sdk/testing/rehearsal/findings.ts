/**
 * The mistakes that `vouch rehearse` can find in a handler or a check. `risk` says what production would do to a task:
 * lose it, run it twice, or get no answer. `change` is the advice that the user sees.
 */
const HARMLESS = "If the call does no harm, name it in --harmless.";

export const FINDINGS = {
  "executed-before-run": {
    risk: "lost",
    change:
      "Let the check look for the effect of this task alone, by task.reference. If it looks by a field of the payload, put {{id}} into that field of the sample.",
  },
  "another-task": {
    risk: "lost",
    change:
      "Store task.reference with the effect, and look it up by that. If a field of the payload names the task, put {{id}} into that field of the sample.",
  },
  "effect-not-found": {
    risk: "twice",
    change:
      "Send task.reference with the effect, and ask the place of the effect for it: no cache, no replica, no variable of this process, no random name. Look at the path, too.",
  },
  "late-effect": {
    risk: "twice",
    change:
      'Ask the primary, not something that lags, or raise effectSettleMs above the longest lag. If that has no bound, answer "unknown" if nothing is found, which leaves each such task to onUnknown.',
  },
  "answer-withdrawn": {
    risk: "lost",
    change: 'Answer "executed" only for the end state, and throw while the work is accepted or in progress.',
  },
  "error-as-not-executed": {
    risk: "twice",
    change:
      'Answer "not-executed" only for a clear no, such as an empty list. Throw for all else, and catch no errors.',
  },
  "error-as-executed": {
    risk: "lost",
    change: 'Answer "executed" only for a clear yes, such as 200. Throw for all else, and catch no errors.',
  },
  "effect-repeated": {
    risk: "twice",
    change: `Ask the place of the effect, not a flag that is set after it. With several steps, skip each that is done. ${HARMLESS}`,
  },
  "effect-skipped": {
    risk: "lost",
    change: `Ask for the last effect, not for a flag or a step before it; or give each effect a task of its own. ${HARMLESS}`,
  },
  "follow-up-lost": {
    risk: "lost",
    change: 'Send the same follow-ups from the check, before it answers "executed".',
  },
  "follow-up-repeated": {
    risk: "twice",
    change: "Give a follow-up the same name or id in the handler and in the check, and nothing random in them.",
  },
  "not-awaited": {
    risk: "lost",
    change: `Await the call: a task is done when its handler returns. ${HARMLESS}`,
  },
  "invalid-answer": {
    risk: "no-answer",
    change: 'Return "executed", "not-executed" or "unknown".',
  },
} as const;

export type FindingKind = keyof typeof FINDINGS;

export interface Finding {
  readonly kind: FindingKind;
  /** What production would do to the task. */
  readonly risk: (typeof FINDINGS)[FindingKind]["risk"];
  /** The first trial that showed it. */
  readonly seen: string;
  readonly taskId: string;
  readonly change: string;
  /** How many trials showed it. */
  count: number;
}
