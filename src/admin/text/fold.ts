/**
 * Folds what repeats in a list, for people to read. A task whose service is down goes round a cycle of steps:
 *
 *     sent, attempt, check, attempt, check, attempt, check, executed   ->   sent, attempt × 3, check × 3, executed
 *
 * Only neighbouring rounds are folded, so a step that differs, such as a new error, keeps its place in the order.
 */

/** The longest cycle: an attempt, a move to `<topic>.later`, a check, and another move. */
const STEPS_MAX = 4;
const ROUNDS_MIN = 3;

/** Returns groups of items, each in the list's order. Items are alike if they have the same key. */
export function foldRepeats<Item>(items: readonly Item[], keyOf: (item: Item, index: number) => string): Item[][] {
  const keys = items.map(keyOf);
  const groups: Item[][] = [];
  for (let from = 0; from < items.length;) {
    const { steps, rounds } = findCycle(keys, from);
    for (let step = from; step < from + steps; step++)
      groups.push(Array.from({ length: rounds }, (_, round) => items[step + round * steps]!));
    from += steps * rounds;
  }
  return groups;
}

/** The shortest cycle that begins at `from`; one round of one step if there is none. */
function findCycle(keys: readonly string[], from: number): { readonly steps: number; readonly rounds: number } {
  for (let steps = 1; steps <= STEPS_MAX; steps++) {
    let end = from + steps;
    while (end < keys.length && keys[end] === keys[end - steps]) end++;
    const rounds = Math.floor((end - from) / steps);
    if (rounds >= ROUNDS_MIN) return { steps, rounds };
  }
  return { steps: 1, rounds: 1 };
}

/** A key for a sentence of Vouch: it lacks the times, counts and offsets that differ from round to round. */
export function withoutNumbers(text: string): string {
  return text.replaceAll(/\d[\d.,]*( (ms|s|min|h|days|failed attempts?|runs? (is|are)|times?)\b)?/g, "#");
}

/** A key for an error: it lacks ids and times, but keeps a number of three digits, which may be an HTTP status. */
export function withoutIds(error: string): string {
  return error.replaceAll(/\w+/g, (word) => (/\d/.test(word) && !/^\d{3}$/.test(word) ? "#" : word));
}
