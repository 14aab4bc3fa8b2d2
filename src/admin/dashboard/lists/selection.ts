/**
 * Which rows of a list the operator has selected.
 *
 * The invariant: from the first selected row on, the list stands still, until nothing is selected or an action has
 * ended. So no row moves under the pointer, and all selected rows are of one answer of the node.
 *
 * An action needs the latter, because it has one `asOf` for all its tasks. Example: mail-1 is selected with its failure
 * at the journal offset 10. A colleague reruns it, and it is parked again at 50. If a poll could now add mail-2 at 60,
 * "did not happen as of 60" would cover a run of mail-1 that the operator has never seen.
 */
import { useLayoutEffect, useState } from "preact/hooks";
import { useCell } from "../cell.ts";
import type { DeadLetterSelection } from "../proposal.ts";
import { isSelectable, type Row, targetOf } from "./row.ts";

export interface Listing {
  readonly rows: readonly Row[];
  /** Only if the rows are a page of an error group: all tasks of that group. */
  readonly group?: DeadLetterSelection | undefined;
}

interface Chosen extends Listing {
  readonly selected: ReadonlySet<Row>;
  /** Also the group's tasks on other pages are selected. */
  readonly isWholeGroup: boolean;
  /** The index of the last row that was clicked. A range begins there. */
  readonly anchor: number;
}

export interface RowSelection extends Omit<Chosen, "anchor"> {
  /** Every row that can be selected is. */
  readonly isAll: boolean;
  /** Selects the rows between two indexes, both included, or takes them out. `from` is by default the last `to`. */
  readonly set: (isSelected: boolean, to: number, from?: number) => void;
  readonly selectWholeGroup: () => void;
  readonly clear: () => void;
}

export function useSelection(live: Listing): RowSelection {
  const [chosen, choose] = useState<Chosen | null>(null);
  const clear = (): void => choose(null);
  useLayoutEffect(clear, [useCell().actionsEnded]);
  const shown = chosen ?? { ...live, selected: new Set<Row>(), isWholeGroup: false, anchor: -1 };
  const set = (isSelected: boolean, to: number, from = shown.anchor < 0 ? to : shown.anchor): void => {
    const selected = new Set(shown.selected);
    const clicked = shown.rows.slice(Math.min(from, to), Math.max(from, to) + 1).filter(isSelectable);
    const targets = new Set(clicked.map(targetOf));
    for (const row of shown.rows.filter((each) => isSelectable(each) && targets.has(targetOf(each))))
      if (isSelected) selected.add(row);
      else selected.delete(row);
    choose(selected.size === 0 ? null : { ...shown, selected, isWholeGroup: false, anchor: to });
  };
  const isAll = chosen !== null && shown.selected.size === shown.rows.filter(isSelectable).length;
  return { ...shown, isAll, set, selectWholeGroup: () => choose({ ...shown, isWholeGroup: true }), clear };
}
