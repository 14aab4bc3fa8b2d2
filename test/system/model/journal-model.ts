/**
 * How the journal lets the cell recognise a task id after the grant table has dropped its entry. The model has two
 * nodes, two partitions and up to three records. The table is lost only if all nodes die.
 *
 * Covers: J2 to J11.
 *
 * Does not cover: how the table is replicated (grant-model, merge-model), which tasks a commit reserves
 * (may-run-model), attempts (attempt-model), tasks without an id and dedup epochs (dead-letter-model), failed writes to the
 * journal.
 *
 * Differs from the code in two repairs, so its results about them prove nothing about the product:
 *
 * - J10: here each row points to the row before it, and a partition's owner writes lost rows again. In the code, every
 *   node keeps the newest records of the journal and writes them again.
 * - J11: here a node that stops writes rows for its tasks in doubt. The code writes none.
 *
 * In the steps, a "letter" is a task's record in a side topic, and a row's "word" is its `DedupClass`.
 */
import type { ViolationKind } from "./explore.ts";
import { faultMoves, operatorMoves } from "./journal-faults.ts";
import { indexMoves } from "./journal-index.ts";
import { type Bounds, type Kind, PROOFS, RULES } from "./journal-rules.ts";
import {
  Committed,
  copyOf,
  journalLayout,
  type JournalState,
  kindOf,
  Letter,
  Life,
  nodes,
  Phase,
  recordsOf,
} from "./journal-state.ts";
import { workMoves } from "./journal-work.ts";
import { defineModel } from "./model.ts";

const DELIVERED_AT_ONCE: readonly (Kind | undefined)[] = [undefined, "duplicate", "foreign", "conflict", "stranger"];

export const journalModel = defineModel({
  name: "journal",
  layout: journalLayout,
  rules: RULES,
  proofs: PROOFS,
  start(state, bounds) {
    state.journal.complete = 1;
    state.partition(1).owner = 1;
    for (const i of nodes) state.node(i).life = Life.up;
    for (const k of recordsOf(bounds)) {
      state.record(k).delivered = DELIVERED_AT_ONCE.includes(kindOf(bounds, k)) ? 1 : 0;
    }
  },
  moves(all) {
    const records = recordsOf(all.bounds);
    const turn = { ...all, records };
    faultMoves(turn);
    operatorMoves(turn);
    indexMoves(turn);
    for (const i of nodes) {
      if (all.from.node(i).life !== Life.down) for (const k of records) workMoves(turn, i, k);
    }
  },
  violation: violationOf,
  isSettled: (state, bounds) =>
    recordsOf(bounds).every(
      (k) => !isOpen(state, k) && (state.record(k).committed !== Committed.yes || state.record(k).passed),
    ),
});

const isOpen = ({ record }: JournalState, k: number): boolean =>
  record(k).delivered === 1 && record(k).committed === Committed.no;

function violationOf(state: JournalState, bounds: Bounds): ViolationKind | undefined {
  const { effects, forgiven, misjudged } = state.world;
  const records = recordsOf(bounds);
  if (!forgiven && (effects > 1 || records.some((k) => state.truth(k).effects > 1))) return "double";
  if (misjudged) return "broken";
  const isUnderWay = (k: number): boolean =>
    isOpen(state, k) || nodes.some((i) => copyOf(state, i, k).phase === Phase.lettering);
  if (records.some(isUnderWay)) return undefined;
  const isLost = (task: string): boolean => {
    const those = records.filter((k) => state.record(k).delivered && taskOf(bounds, k) === task);
    const isOver = (k: number): boolean => state.truth(k).effects === 0 && state.truth(k).letter !== Letter.open;
    return those.length > 0 && those.every(isOver);
  };
  return ["first", "stranger", "conflict"].some(isLost) ? "loss" : undefined;
}

/** Returns the task that the record belongs to. A conflict is a separate task, unless `onConflict` is "drop". */
function taskOf(bounds: Bounds, k: number): string {
  const kind = kindOf(bounds, k);
  return kind === "stranger" || (kind === "conflict" && bounds.onConflict !== "drop") ? kind : "first";
}
