/**
 * The view of all tasks that have one Kafka key, from `/tasks/search`. A search reads the topics, so it is not repeated
 * unless the user asks for that, or has acted on its tasks.
 */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { LIST_LIMIT_MAX } from "../../api/task-list.ts";
import { type FoundTask, mergePages, type SearchPage } from "../../api/task-search.ts";
import { sampleKeyLines } from "../../text/key-text.ts";
import { counted } from "../../text/words.ts";
import { useCell } from "../cell.ts";
import { sleep, useAbortable } from "../hooks.ts";
import { useKeptState } from "../kept-state.ts";
import { type Row, taskRow } from "../lists/row.ts";
import { TaskTable } from "../lists/task-table.tsx";
import { describeRequestError, Refused, requestJson } from "../node/request.ts";
import { Empty, Head, Notices, useTitle } from "../parts/layout.tsx";
import { Text } from "../parts/text.tsx";
import { SearchForm } from "../parts/search-form.tsx";
import { linkTo, type ViewProps } from "../route.ts";

/** One press of a button searches until it has found this many more tasks, or for this long. */
const TASKS_PER_ROUND = 25;
const ROUND_MS = 3_000;
/** A node serves only a few searches at once, and answers a further one with 429. */
const BUSY_RETRIES = 6;
const BUSY_PAUSE_MS = 1_000;

export function KeyView({ query }: ViewProps): VNode {
  const key = query.get("key") ?? "";
  const topic = query.get("topic") ?? "";
  useTitle("Tasks of a key");
  return (
    <>
      <div class="row list-bar">
        <Head above={<a href={linkTo("list", { topic })}>Tasks</a>}>Tasks of a key</Head>
        <SearchForm
          topic={topic}
          aria-label="Key"
          placeholder="The whole key"
          defaultValue={key}
          linkOf={(topic, key) => linkTo("key", { key, topic })}
        />
      </div>
      {key === "" ? <Empty>Type a key, such as a customer's address.</Empty> : <KeyTasks typed={key} topic={topic} />}
    </>
  );
}

/** `typed` is the key as `keyText` shows it. */
export function KeyTasks({ typed, topic }: { readonly typed: string; readonly topic: string }): VNode {
  const { seesPayloads } = useCell();
  return seesPayloads ? <Results typed={typed} topic={topic} /> : <Empty>A search by key needs a token.</Empty>;
}

interface Kept {
  readonly found: SearchPage;
  /** How many actions had ended when the search began. */
  readonly actionsEnded: number;
}

interface Round {
  /** The pages to go on from; null to begin anew. */
  readonly after: SearchPage | null;
  /** A search that is repeated goes on until it has this many tasks again. Only then does it replace the rows. */
  readonly tasksMin: number;
}

function Results({ typed, topic }: { readonly typed: string; readonly topic: string }): VNode {
  const { actionsEnded } = useCell();
  const [kept, keep] = useKeptState<Kept | null>("key search", null);
  const found = kept?.found ?? null;
  // Each new object starts a round.
  const [round, startRound] = useState<Round | null>(null);
  const [isSearching, setIsSearching] = useState(false);
  const [errorText, setErrorText] = useState("");
  const searchAgain = (): void => startRound({ after: null, tasksMin: found?.tasks.length ?? 0 });
  useEffect(() => {
    if (kept?.actionsEnded !== actionsEnded || kept.found.tasks.length === 0) searchAgain();
  }, [actionsEnded]);
  const search = async ({ after, tasksMin }: Round, signal: AbortSignal): Promise<void> => {
    const endsAt = performance.now() + ROUND_MS;
    const wanted = Math.max(tasksMin, (after?.tasks.length ?? 0) + TASKS_PER_ROUND);
    for (let all = after; ;) {
      const limit = Math.min(wanted - (all?.tasks.length ?? 0), LIST_LIMIT_MAX);
      const body = { key: typed, topic, from: all?.next ?? "", limit, previews: true };
      all = mergePages(all, await requestPage(body, signal));
      if (all.next !== null && all.tasks.length < tasksMin) continue;
      keep({ found: all, actionsEnded });
      if (all.next === null || all.tasks.length >= wanted || performance.now() >= endsAt) return;
    }
  };
  const runRound = async (signal: AbortSignal): Promise<void> => {
    if (round === null) return;
    setIsSearching(true);
    setErrorText("");
    await search(round, signal).catch((error: unknown) => {
      if (!signal.aborted) setErrorText(`The search has stopped: ${describeRequestError(error)}`);
    });
    if (!signal.aborted) setIsSearching(false);
  };
  useAbortable(runRound, [round]);
  const button = (label: string, start: () => void): VNode => (
    <button type="button" onClick={() => isSearching || start()} aria-disabled={isSearching}>
      {label}
    </button>
  );
  const tasks = found?.tasks ?? [];
  const none =
    found?.next === null && found.troubles.length === 0
      ? "No task has this key. It must match exactly, also in upper and lower case."
      : "None found so far.";
  return (
    <section>
      <Notices tone="error" of={[errorText]} />
      <Notices tone="warning" of={found?.troubles ?? []} />
      {found !== null && (
        <TaskTable
          rows={tasks.map(toRow)}
          isOnRequest
          topic={topic}
          headings={{ text: "What became of it", time: "Sent" }}
          empty={<Empty>{none}</Empty>}
        />
      )}
      {sampleKeyLines(found?.sampleKeys ?? []).map((line) => (
        <p key={line}>
          <Text of={line} />
        </p>
      ))}
      <div class="pager">
        <small role="status">
          {found !== null && (
            <Text
              of={`${counted(tasks.length, "task")} in ${counted(found.records, "record")}${found.next === null ? "" : " so far: older records can have more"}. Searched ${found.searched}. `}
            />
          )}
          {isSearching && "Searching…"}
        </small>
        {button("Search again", searchAgain)}
        {found?.next && button("Search further", () => startRound({ after: found, tasksMin: 0 }))}
      </div>
    </section>
  );
}

async function requestPage(body: object, signal: AbortSignal): Promise<SearchPage> {
  for (let retries = 0; ; retries++) {
    try {
      return await requestJson<SearchPage>("tasks/search", signal, body);
    } catch (error) {
      if (!(error instanceof Refused && error.status === 429) || retries === BUSY_RETRIES) throw error;
      await sleep(BUSY_PAUSE_MS);
    }
  }
}

function toRow(task: FoundTask): Row {
  const { place: origin, sentAt: at, dueAt = null, state, failedTask } = task;
  return taskRow({ ...task, origin, at, dueAt, canReschedule: state === "delayed" }, failedTask !== undefined);
}
