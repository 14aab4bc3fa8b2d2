/** How a task ended, as a row of the journal says it. Never reuse a number: old rows stay in the journal. */
export const End = {
  executed: 1, // its handler returned
  checked: 2, // the user's check said that the task was done
  duplicate: 3, // another record with the same task id was executed
  dropped: 4, // nobody knows whether the task ran, and `onUnknown` is "drop"
  dead: 5, // every attempt failed without an effect, or the handler was never called
  deadUnclear: 6, // the last attempts failed, and an earlier run may have had an effect
  parked: 7, // nobody knows whether the task ran
  conflict: 8, // parked: another record with this task id and another payload was executed
  // The next three: another node finished the task and has written, or will write, a row with the details.
  executedElsewhere: 9,
  failedElsewhere: 10,
  unclearElsewhere: 11,
  invalid: 12, // dead: its record has no usable task id or payload
  failedForGood: 13, // dead: its handler said that no attempt can succeed
  poison: 14, // parked: its runs crashed the process, or did not end when they were told to
  postponed: 15, // it waits in `<topic>.later`, and runs when it is due
  postponedUnclear: 16, // as 15, and its last attempt may have had an effect
  hanging: 17, // as 15, and its handler still runs on the node that wrote this
  hangEnded: 18, // the handler of 17 has ended, and nobody knows whether it had an effect
  passedBy: 19, // its record is a letter of another consumer group
} as const;
export type End = (typeof End)[keyof typeof End];

/** What a row says about its task id. If several rows have the same id, the highest word counts (J3). */
export const Word = {
  failed: 1, // nothing happened
  unknown: 2,
  executed: 3,
} as const;
export type Word = (typeof Word)[keyof typeof Word];

const WORDS: Readonly<Record<keyof typeof End, Word>> = {
  executed: Word.executed,
  checked: Word.executed,
  duplicate: Word.executed,
  dropped: Word.unknown,
  dead: Word.failed,
  deadUnclear: Word.unknown,
  parked: Word.unknown,
  conflict: Word.failed,
  executedElsewhere: Word.executed,
  failedElsewhere: Word.failed,
  unclearElsewhere: Word.unknown,
  invalid: Word.failed,
  failedForGood: Word.failed,
  poison: Word.unknown,
  postponed: Word.failed,
  postponedUnclear: Word.unknown,
  hanging: Word.unknown,
  hangEnded: Word.unknown,
  passedBy: Word.failed,
};

const WORD_OF = new Uint8Array(256);
for (const [name, word] of Object.entries(WORDS)) WORD_OF[End[name as keyof typeof End]] = word;

/** An end that only a later version knows counts as unknown. */
export function wordOf(end: number): Word {
  return (WORD_OF[end] || Word.unknown) as Word;
}

/** Returns what row `i` says. If the column `ends` is empty, every task of these rows was executed. */
export function wordAt(ends: Uint8Array, i: number): Word {
  return ends.length === 0 ? Word.executed : wordOf(ends[i]!);
}

const DEAD: ReadonlySet<number> = new Set([End.dead, End.deadUnclear, End.invalid, End.failedForGood]);
const PARKED: ReadonlySet<number> = new Set([End.parked, End.poison, End.conflict]);

export type LetterKind = "dead" | "parked" | "later";

/** Returns which topic has the task's letter, or undefined if the task has no letter. */
export function letterOf(end: number): LetterKind | undefined {
  if (end === End.executed) return undefined;
  if (DEAD.has(end)) return "dead";
  if (end >= End.postponed && end <= End.hangEnded) return "later";
  return PARKED.has(end) ? "parked" : undefined;
}

/** Whether another node finished the task. */
export function isElsewhere(end: number): boolean {
  return end >= End.executedElsewhere && end <= End.unclearElsewhere;
}
