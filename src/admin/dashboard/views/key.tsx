/**
 * The view of all tasks that have one Kafka key, from `/tasks/search`. A search reads the topics, so it is not repeated
 * unless the user asks for that, or has acted on its tasks.
 */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { FailedReport } from "../../api/failures.ts";
import type { Overview } from "../../api/overview.ts";
import { type FoundTask, joinRecordsOfTasks, mergePages, type SearchPage } from "../../api/task-search.ts";
import { sampleKeyLines } from "../../text/key-text.ts";
import { statusWord } from "../../text/story-events.ts";
import { counted } from "../../text/words.ts";
import { useCell } from "../cell.ts";
import { readField, submitTo, VERBATIM } from "../forms.ts";
import type { Row } from "../lists/row.ts";
import { TaskTable } from "../lists/task-table.tsx";
import { describeRequestError, Refused, request, requestJson } from "../node/request.ts";
import { parseAnswer } from "../node/parse-answer.ts";
import { sleep } from "../node/while-visible.ts";
import { Empty, Head, Notices, useTitle } from "../parts/layout.tsx";
import { toneOf } from "../parts/status.tsx";
import { Text } from "../parts/text.tsx";
import { TopicSelect } from "../parts/topic-select.tsx";
import { linkTo, type ViewProps, withQuery } from "../route.ts";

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
  const narrow = (form: FormData): void => {
    location.hash = linkTo("key", { key: readField(form, "key"), topic: readField(form, "topic") });
  };
  return (
    <>
      <div class="list-bar">
        <Head above={<a href={linkTo("list", { topic })}>Tasks</a>}>Tasks of a key</Head>
        <form onSubmit={submitTo(narrow)}>
          <TopicSelect value={topic} />
          <input name="key" aria-label="Key" placeholder="The whole key" defaultValue={key} {...VERBATIM} />
          <button type="submit">Search</button>
        </form>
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

function Results({ typed, topic }: { readonly typed: string; readonly topic: string }): VNode {
  // Each press of a button makes a new object, which starts a round.
  const [round, startRound] = useState<{ readonly after: SearchPage | null }>({ after: null });
  const [found, setFound] = useState<SearchPage | null>(null);
  const [report, setReport] = useState<FailedReport | null>(null);
  const { actionsEnded, overview } = useCell();
  const [isSearching, setIsSearching] = useState(true);
  const [errorText, setErrorText] = useState("");
  useEffect(() => {
    const stop = new AbortController();
    const search = async (): Promise<void> => {
      const before = round.after === null ? await fetchReport(overview, topic, stop.signal) : report;
      const endsAt = performance.now() + ROUND_MS;
      let all = round.after;
      const wanted = (all?.tasks.length ?? 0) + TASKS_PER_ROUND;
      do {
        const body = { key: typed, topic, from: all?.next ?? "", limit: wanted - (all?.tasks.length ?? 0) };
        all = mergePages(all, await requestPage({ ...body, previews: true }, stop.signal));
        setFound(all);
        setReport(before);
      } while (all.next !== null && all.tasks.length < wanted && performance.now() < endsAt);
    };
    setIsSearching(true);
    setErrorText("");
    void search()
      .catch((error: unknown) => setErrorText(`The search has stopped: ${describeRequestError(error)}`))
      .then(() => setIsSearching(false));
    return () => stop.abort();
  }, [round]);
  useEffect(() => {
    if (found !== null) startRound({ after: null });
  }, [actionsEnded]);
  const button = (label: string, after: SearchPage | null): VNode => (
    <button type="button" onClick={() => isSearching || startRound({ after })} aria-disabled={isSearching}>
      {label}
    </button>
  );
  const tasks = joinRecordsOfTasks(found?.tasks ?? []);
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
          rows={tasks.map((task) => toRow(task, report))}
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
              of={`${counted(tasks.length, "task")} in ${counted(found.records, "record")}. Searched ${found.searched}. `}
            />
          )}
          {isSearching && "Searching…"}
        </small>
        {button("Search again", null)}
        {found?.next && button("Search further", found)}
      </div>
    </section>
  );
}

/** Without a report, dead and parked tasks are found all the same, but cannot be selected. */
async function fetchReport({ topics }: Overview, topic: string, signal: AbortSignal): Promise<FailedReport | null> {
  const searched = topics.filter((each) => topic === "" || each.topic === topic);
  if (searched.every(({ open }) => open?.dead.count === 0 && open.parked.count === 0)) return null;
  return requestJson<FailedReport>(withQuery("failed", { topic }), signal).catch(() => null);
}

async function requestPage(body: object, signal: AbortSignal): Promise<SearchPage> {
  for (let retries = 0; ; retries++) {
    try {
      return parseAnswer<SearchPage>(await (await request("tasks/search", signal, body)).text());
    } catch (error) {
      if (!(error instanceof Refused && error.status === 429) || retries === BUSY_RETRIES) throw error;
      await sleep(BUSY_PAUSE_MS);
    }
  }
}

/**
 * The search does not say as of when a task has failed, nor what its rerun needs. So both are taken from the topic's
 * groups in `report`, which is from before the search: an action leaves out a task that has failed since.
 */
function toRow(task: FoundTask, report: FailedReport | null): Row {
  const { topic, outcome, state } = task;
  const word = task.failedTask && outcome === "executed" ? "finished" : statusWord(task);
  const groups = report?.groups.filter((group) => group.topic === topic && group.kind === outcome) ?? [];
  const isInDoubt = groups.some(({ rerunNeeds }) => rerunNeeds === "did-not-happen");
  // A rerun by id overrules a cancel, and the search does not say which tasks have one.
  const kind = groups.some(({ cancelledCount }) => cancelledCount !== undefined) ? undefined : groups[0]?.kind;
  const asOf = Math.max(...groups.map((group) => group.asOf));
  return {
    ...task,
    at: task.sentAt,
    state: { word: word.replace("-", " "), tone: toneOf(word) },
    canCancel: state === "waiting" || state === "delayed" || state === "in-doubt",
    canReschedule: state === "delayed",
    ...(kind && { failure: { kind, rerunNeeds: isInDoubt ? "did-not-happen" : "nothing", asOf } }),
  };
}
