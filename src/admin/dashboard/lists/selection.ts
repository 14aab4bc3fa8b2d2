/**
 * Which rows of a list the operator has selected.
 *
 * From the first selected row on, a list that polls stands still, until nothing is selected. So no row moves under the
 * pointer, and a dialog shows the rows as they were ticked. An action takes its tasks out of the selection and the list.
 * After one that has ended half way, only the node knows which tasks are left. So the list moves again, and the ticks
 * stay on the rows that it still has.
 */
import { useCell } from "../cell.ts";
import { useKeptState } from "../kept-state.ts";
import type { DeadLetterSelection, EndedAction } from "../proposal.ts";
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
  /** An action has ended half way. */
  readonly followsList?: boolean;
}

export interface RowSelection extends Listing, Pick<Chosen, "isWholeGroup"> {
  readonly selected: ReadonlySet<Row>;
  /** Every row that can be selected is. */
  readonly isAll: boolean;
  readonly standsStill: boolean;
  /** Selects the rows between two indexes, both included, or takes them out. `from` is by default the last `to`. */
  readonly set: (isSelected: boolean, to: number, from?: number) => void;
  readonly selectWholeGroup: () => void;
  readonly clear: () => void;
}

export function useSelection(live: Listing): RowSelection {
  const { endedActions, actionsEnded } = useCell();
  const [kept, choose] = useKeptState<Chosen | null>("selection", null);
  const chosen = kept && withoutTasksOf(endedActions.slice(kept.actionsEnded), kept);
  const standsStill = chosen !== null && !chosen.followsList && !live.isOnRequest;
  const { rows, group } = standsStill ? chosen : live;
  const selectable = rows.filter(isSelectable);
  // A group with a later `asOf` has failures that the operator has not selected.
  const asOf = chosen?.group?.selection.asOf ?? -1;
  const isWholeGroup = chosen?.isWholeGroup === true && (group?.selection.asOf ?? Infinity) <= asOf;
  const isChosen = (row: Row): boolean =>
    chosen !== null &&
    (chosen.keys.has(keyOf(row)) || (chosen.isWholeGroup && (row.failure?.asOf ?? Infinity) <= asOf));
  const selected = new Set(selectable.filter(isChosen));
  const anchor = chosen?.anchor ?? -1;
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
    standsStill,
    isAll: selected.size > 0 && selected.size === selectable.length,
    set,
    selectWholeGroup: () => select(selectable, { anchor, isWholeGroup: true }),
    clear: () => choose(null),
  };
}

/** Returns null if nothing stays selected. An action on a whole group can be about any row. */
function withoutTasksOf(ended: readonly EndedAction[], chosen: Chosen): Chosen | null {
  if (ended.length === 0) return chosen;
  const actions = ended.filter(({ isComplete }) => isComplete);
  const followsList = actions.length < ended.length;
  if (actions.length === 0) return { ...chosen, followsList, anchor: -1 };
  if (chosen.isWholeGroup || actions.some((each) => "selection" in each && each.selection.all)) return null;
  const tasks = actions.flatMap((each) => ("tasks" in each ? (each.tasks ?? []) : []));
  const origins = new Set(tasks.map(({ origin }) => origin));
  const rows = chosen.rows.filter(({ origin = "" }) => !origins.has(origin));
  const keys = new Set(rows.map(keyOf).filter((key) => chosen.keys.has(key)));
  return keys.size === 0 ? null : { ...chosen, rows, keys, followsList, anchor: -1 };
}

/** A task that has failed again is another row. */
function keyOf({ origin, failure }: Row): string {
  return `${origin} ${failure?.asOf}`;
}
