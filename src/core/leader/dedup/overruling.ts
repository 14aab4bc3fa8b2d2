/**
 * The two ways in which an operator overrules rows of a task. Each function adds those rows to `overruled`, so that
 * `settle.ts` ignores their entries in the grant table too.
 */
import { DedupClass } from "../../protocol/outcomes.ts";
import { type InRecord, type Known, type OverruledRow, strongest } from "./row-reader.ts";
import { isOverruledByOperator, putsInDoubt, type TaskRow } from "./task-rows.ts";

/**
 * J8: a parked record was redriven with the decision to run it. That overrules its first row and all that is older.
 * Newer rows count, also if the parked record gets a second row later (J2).
 *
 * Returns what the newer rows show, or null if `records`, which have the journal's order, lack the parked record's row.
 */
export function overruleByRedrive(records: readonly InRecord[], overruled: OverruledRow[]): Known | null {
  const parked = records.findIndex(({ sinceDecided }) => sinceDecided !== null);
  if (parked < 0) return null;
  for (const { untilDecided } of records.slice(0, parked + 1)) for (const row of untilDecided) overruled.push(row);
  return strongest(records.slice(parked + 1), records[parked]!.sinceDecided!);
}

/** J14: "did not happen" overrules the rows in doubt that the operator has seen. Returns whether no other is left. */
export function overruleByDenial(rows: readonly TaskRow[], overruled: OverruledRow[]): boolean {
  const unknown = rows.filter(putsInDoubt);
  const denied = unknown.filter((row) => isOverruledByOperator(row, rows));
  for (const row of denied) overruled.push({ ...row, outcomeClass: DedupClass.unknown });
  return denied.length === unknown.length;
}
