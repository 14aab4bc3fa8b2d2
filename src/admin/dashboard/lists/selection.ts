/**
 * Which rows of a list the operator has selected.
 *
 * From the first selected row on, a list that polls stands still, until nothing is selected. So no row moves under the
 * pointer, and a dialog shows the rows as they were ticked. An action takes its tasks out of the selection and the list.
 */
import { useCell } from "../cell.ts";
import { useKeptState } from "../kept-state.ts";
import type { DeadLetterSelection, Proposal } from "../proposal.ts";
import { isSelectable, type Row, targetOf } from "./row.ts";

export interface Listing {
  readonly rows: readonly Row[];
  /** Only if the rows are a page of an error group: all tasks of that group. */
  readonly group?: DeadLetterSelection | undefined;
  /** The rows change only at the operator's request, so they need not stand still. */
  readonly isOnRequest?: boolean;
}

interface Chosen extends Listing {
  /** The `keyOf` each selected row. */
  readonly keys: ReadonlySet<string>;
  /** How many actions had ended before. */
  readonly actionsEnded: number;
  /** Also the group's tasks on other pages are selected. */
  readonly isWholeGroup: boolean;
  /** The index of the last row that was clicked. A range begins there. */
  readonly anchor: number;
}

export interface RowSelection extends Listing, Pick<Chosen, "isWholeGroup"> {
  readonly selected: ReadonlySet<Row>;
  /** Every row that can be selected is. */
  readonly isAll: boolean;
  /** Selects the rows between two indexes, both included, or takes them out. `from` is by default the last `to`. */
  readonly set: (isSelected: boolean, to: number, from?: number) => void;
  readonly selectWholeGroup: () => void;
  readonly clear: () => void;
}

export function useSelection(live: Listing): RowSelection {
  const { endedActions, actionsEnded } = useCell();
  const [kept, choose] = useKeptState<Chosen | null>("selection", null);
  const chosen = kept && withoutTasksOf(endedActions.slice(kept.actionsEnded), kept);
  const { rows, group } = chosen === null || live.isOnRequest ? live : chosen;
  const selectable = rows.filter(isSelectable);
  const selected = new Set(selectable.filter((row) => chosen?.keys.has(keyOf(row))));
  const { anchor = -1, isWholeGroup = false } = chosen ?? {};
  const select = (some: readonly Row[], more: Pick<Chosen, "anchor" | "isWholeGroup">): void =>
    choose(some.length === 0 ? null : { rows, group, keys: new Set(some.map(keyOf)), actionsEnded, ...more });
  const set = (isSelected: boolean, to: number, from = anchor < 0 ? to : anchor): void => {
    const clicked = rows.slice(Math.min(from, to), Math.max(from, to) + 1).filter(isSelectable);
    const targets = new Set(clicked.map(targetOf));
    const next = selectable.filter((row) => (targets.has(targetOf(row)) ? isSelected : selected.has(row)));
    select(next, { anchor: to, isWholeGroup: false });
  };
  return {
    ...live,
    rows,
    group,
    selected,
    isWholeGroup,
    isAll: selected.size > 0 && selected.size === selectable.length,
    set,
    selectWholeGroup: () => select(selectable, { anchor, isWholeGroup: true }),
    clear: () => choose(null),
  };
}

/** Returns null if nothing stays selected. An action on a whole group can be about any row. */
function withoutTasksOf(actions: readonly Proposal[], chosen: Chosen): Chosen | null {
  if (actions.length === 0) return chosen;
  if (chosen.isWholeGroup || actions.some((each) => "selection" in each && each.selection.all)) return null;
  const tasks = actions.flatMap((each) => ("tasks" in each ? (each.tasks ?? []) : []));
  const origins = new Set(tasks.map(({ origin }) => origin));
  const rows = chosen.rows.filter(({ origin = "" }) => !origins.has(origin));
  const keys = new Set(rows.map(keyOf).filter((key) => chosen.keys.has(key)));
  return keys.size === 0 ? null : { ...chosen, rows, keys, anchor: -1 };
}

/** A task that has failed again is another row. */
function keyOf({ origin, failure }: Row): string {
  return `${origin} ${failure?.asOf}`;
}
