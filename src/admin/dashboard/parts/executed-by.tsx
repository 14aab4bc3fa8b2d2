/** Lists the runs of nodes that have executed the tasks of a replay. */
import type { VNode } from "preact";
import type { ExecutedBy } from "../../api/executed-by.ts";
import { executedByText, GOOD_RUNS_REPEAT } from "../../text/executed-by-text.ts";
import { clockTime } from "../format.ts";
import { useCell } from "../cell.ts";
import { usePolling } from "../node/polling.ts";
import { withQuery } from "../route.ts";
import { RequestStatus } from "./layout.tsx";
import { Text } from "./text.tsx";

/** The answer is about the past, and costs a search of the journal. */
const POLL_MS = 3_600_000;

type Selection = { readonly topic: string } & (
  { readonly id: string } | { readonly sinceMs: number; readonly untilMs: number }
);

export function ExecutedByList({ of }: { readonly of: Selection }): VNode {
  const path = withQuery("executed-by", of);
  // With the key, the counts of an earlier selection are never shown beside this one.
  return <Runs key={path} path={path} />;
}

function Runs({ path }: { readonly path: string }): VNode | null {
  const { nowMs } = useCell();
  const asked = usePolling<readonly ExecutedBy[]>(path, () => POLL_MS);
  const runs = asked.response;
  if (runs === null) return <RequestStatus asked={asked} />;
  if (runs.length === 0) return null;
  const timeText = (ms: number): string => clockTime(new Date(ms).toISOString(), nowMs);
  return (
    <div class="executed-by">
      <p>Executed so far:</p>
      <ul>
        {runs.map((run) => (
          <li key={`${run.startedMs} ${run.node}`}>
            <Text of={executedByText(run, timeText)} />
          </li>
        ))}
      </ul>
      {runs.length > 1 && <p>{GOOD_RUNS_REPEAT}</p>}
    </div>
  );
}
