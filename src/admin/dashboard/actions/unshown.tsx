/**
 * Keeps an action from taking more than its dialog shows.
 *
 * A cancel or a reschedule takes every waiting record of an id. Say that inv-7 was sent with 45,000 cents for next year,
 * and again with 450 for tomorrow. The operator may see only the second: the first is on another page, or the list is
 * older than it. So a dry run counts the records right before the action is sent.
 */
import type { VNode } from "preact";
import type { ActionRequest } from "../../api/actions.ts";
import { Notice } from "../parts/layout.tsx";
import { Id } from "../parts/text.tsx";
import type { WaitingSelection } from "../proposal.ts";
import { linkTo } from "../route.ts";
import { dryRun } from "./dry-run.ts";

export interface Unshown {
  readonly count: number;
  /** Their ids, as far as the node's answer lists them. */
  readonly ids: readonly string[];
}

/** Returns null if the action would take no more records than `tasks` has. */
export async function findUnshown(
  { tasks }: WaitingSelection,
  asked: ActionRequest,
  signal: AbortSignal,
): Promise<Unshown | null> {
  const { state, text, outcomes, tasks: results } = await dryRun(asked, signal);
  if (state === "failed") throw new Error(text);
  const shown = Map.groupBy(tasks, ({ id }) => id);
  const taken = Map.groupBy(
    results.filter(({ outcome }) => outcome === "pending"),
    ({ id }) => id,
  );
  const surplus = [...taken]
    .map(([id, { length }]) => [id, length - (shown.get(id)?.length ?? 0)] as const)
    .filter(([, more]) => more > 0);
  const count = Math.max(
    surplus.reduce((sum, [, more]) => sum + more, 0),
    (outcomes.pending ?? 0) - tasks.length,
  );
  return count > 0 ? { count, ids: surplus.map(([id]) => id) } : null;
}

export function UnshownNotice({ of: { count, ids }, topic }: { readonly of: Unshown; readonly topic: string }): VNode {
  return (
    <Notice tone="warning">
      Nothing has changed. An action takes all waiting records of an id, and that is {count} more than you see here.
      Select them together in the list{ids.length === 0 ? "." : ":"}
      {ids.map((id) => (
        <span key={id}>
          {" "}
          <a href={linkTo("list", { topic, prefix: id })}>
            <Id of={id} />
          </a>
        </span>
      ))}
    </Notice>
  );
}
