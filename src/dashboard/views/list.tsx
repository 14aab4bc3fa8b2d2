/** The view "Tasks": the tasks of one state in pages, or the first few of several states. */
import type { VNode } from "preact";
import {
  LIST_STATES,
  type ListedTask,
  type ListPage,
  listPages,
  listQuery,
  type ListRequest,
  type ListState,
} from "../../http-api/task-list.ts";
import { WaitingButtons } from "../actions/buttons.tsx";
import { useCell, useHasCalls } from "../cell.ts";
import { typedId } from "../format.ts";
import { readField, submitTo, VERBATIM } from "../forms.ts";
import { usePolling } from "../node/polling.ts";
import { requestJson } from "../node/request.ts";
import { RequestStatus, Empty, Head, Section, Sign, Notices, useTitle } from "../parts/layout.tsx";
import { ProgressBar } from "../parts/activity.tsx";
import { KeyLink } from "../parts/key-link.tsx";
import { toneOf } from "../parts/status.tsx";
import { TopicSelect } from "../parts/topic-select.tsx";
import { Ago, Clock, ListedId, Text, TopicLink } from "../parts/text.tsx";
import { None } from "../parts/topic-facts.tsx";
import { Totals } from "../parts/totals.tsx";
import { linkTo, type ViewProps } from "../route.ts";

const TASKS_PER_PAGE = 25;
const TASKS_PER_STATE = 5;
const SEARCH_MS = 3_000;
const AGAIN_MS = 5_000;
/** A search that took more than two requests is costly, so it is repeated only after this time. */
const LONG_AGAIN_MS = 300_000;

const WORDS: Readonly<Record<ListState, Readonly<Record<"name" | "text" | "time", string>>>> = {
  running: { name: "Running", text: "Where", time: "Started" },
  waiting: { name: "Waiting", text: "Why", time: "Ready" },
  delayed: { name: "Delayed", text: "Why", time: "Due" },
  "in-doubt": { name: "In doubt", text: "Why", time: "Since" },
  finished: { name: "Finished", text: "Outcome", time: "Ended" },
};

export function ListView({ query }: ViewProps): VNode {
  const topic = query.get("topic") ?? "";
  const prefix = query.get("prefix") ?? "";
  const from = query.get("from") ?? "";
  const asked = LIST_STATES.filter((each) => query.get("state")?.split(",").includes(each));
  const state = asked.length === 1 ? asked[0] : undefined;
  useTitle(`${state === undefined ? "Tasks" : WORDS[state].name}${topic && ` in ${topic}`}`);
  const narrow = (form: FormData): void => {
    location.hash = linkTo("list", {
      topic: readField(form, "topic"),
      state: asked.join(),
      prefix: typedId(readField(form, "prefix")),
    });
  };
  return (
    <>
      <Head actions={useCell().seesPayloads && <a href={linkTo("key", { topic })}>Search by key</a>}>
        Tasks{topic !== "" && <> of {<TopicLink topic={topic} />}</>}
      </Head>
      <div class="list-bar">
        <nav class="tabs" aria-label="States">
          {[undefined, ...LIST_STATES].map((each) => (
            <a
              key={each}
              href={linkTo("list", { topic, state: each, prefix })}
              aria-current={(each ?? "") === asked.join() ? "page" : undefined}
            >
              {each === undefined ? "All" : WORDS[each].name}
            </a>
          ))}
        </nav>
        <form onSubmit={submitTo(narrow)}>
          <TopicSelect value={topic} />
          <input
            name="prefix"
            aria-label="Id begins with"
            placeholder="Id begins with"
            defaultValue={prefix}
            {...VERBATIM}
          />
          <button type="submit">Search</button>
        </form>
      </div>
      {prefix !== "" && from === "" && <Totals topic={topic} prefix={prefix} />}
      {state === undefined ? (
        (asked.length === 0 ? LIST_STATES : asked).map((each) => (
          <Section key={each} title={WORDS[each].name}>
            <Tasks topic={topic} state={each} prefix={prefix} from="" limit={TASKS_PER_STATE} />
          </Section>
        ))
      ) : (
        <section>
          <Tasks topic={topic} state={state} prefix={prefix} from={from} limit={TASKS_PER_PAGE} />
        </section>
      )}
    </>
  );
}

/**
 * A node's pages can be short. So this fetches pages until they fill one page of the view, or `SEARCH_MS` has passed.
 */
async function search(question: ListRequest, signal: AbortSignal): Promise<readonly ListPage[]> {
  const endsAt = performance.now() + SEARCH_MS;
  const pages: ListPage[] = [];
  for await (const page of listPages(question, (query) => requestJson<ListPage>(`list?${query}`, signal))) {
    pages.push(page);
    if (performance.now() >= endsAt) break;
  }
  return pages;
}

function Tasks(question: ListRequest): VNode {
  const { topic, state, prefix, from, limit } = question;
  const asked = usePolling<readonly ListPage[]>(
    listQuery(question),
    ({ length }) => (length > 2 ? LONG_AGAIN_MS : AGAIN_MS),
    (_, signal) => search(question, signal),
  );
  if (asked.response === null) return <RequestStatus asked={asked} />;
  const tasks = asked.response.flatMap((page) => page.tasks);
  const troubles = [...new Set(asked.response.flatMap((page) => page.troubles))];
  const { next, searched } = asked.response.at(-1)!;
  const isFull = tasks.length === limit;
  const link = (label: string, from?: string): VNode => (
    <a class="button" href={linkTo("list", { topic, state, prefix, from })}>
      {label}
    </a>
  );
  // For a search by prefix, or one that stopped early, show how far the node has looked.
  const reach = (prefix !== "" || (next !== null && !isFull)) && <Text of={`Searched ${searched}.`} />;
  return (
    <>
      <RequestStatus asked={asked} />
      <Notices tone="warning" of={troubles} />
      {tasks.length === 0 ? (
        <Empty>
          {next === null && troubles.length === 0 && prefix + from === "" ? "None." : "None found."} {reach}
        </Empty>
      ) : (
        <Table tasks={tasks} question={question} />
      )}
      <div class="pager">
        {tasks.length > 0 && reach && <small>{reach}</small>}
        {from !== "" && link("First page")}
        {next !== null && !isFull && link("Search further", next)}
        {next !== null && isFull && (limit === TASKS_PER_STATE ? link("Show more") : link("Next page", next))}
      </div>
    </>
  );
}

function Table({ tasks, question }: { readonly tasks: readonly ListedTask[]; readonly question: ListRequest }): VNode {
  const { state } = question;
  const { seesPayloads: seesKeys, isReader } = useCell();
  const hasCalls = useHasCalls();
  const hasButtons = !isReader && (state === "waiting" || state === "delayed" || state === "in-doubt");
  const Time = state === "finished" || state === "delayed" ? Clock : Ago;
  return (
    <table class="card tasks list">
      <thead>
        <tr>
          <th>Task</th>
          {seesKeys && <th class="key">Key</th>}
          <th class="time">{WORDS[state].time}</th>
          <th class="text">{WORDS[state].text}</th>
          {hasButtons && (
            <th class="actions">
              <span class="unseen">Actions</span>
            </th>
          )}
        </tr>
      </thead>
      <tbody>
        {tasks.map(({ topic, id, failedTask, key, text, at, outcome, progress, canReschedule = false }, index) => (
          <tr key={hasButtons ? `${topic} ${id}` : index}>
            <th scope="row">
              <ListedId id={id} topic={topic} failedTask={failedTask} />
              {question.topic === "" && (
                <small>
                  <Text of={topic} />
                </small>
              )}
            </th>
            {seesKeys && (
              <td class="key" data-name="Key">
                <KeyLink of={key} />
              </td>
            )}
            <td data-name={WORDS[state].time}>{at === null ? <None /> : <Time at={at} />}</td>
            <td class="text">
              <span>
                {outcome !== undefined && (
                  <Sign tone={outcome === "executed" && hasCalls(topic) ? "plain" : toneOf(outcome)} />
                )}
                <Text of={text} />
              </span>
              {progress !== undefined && <ProgressBar of={progress} />}
            </td>
            {hasButtons && (
              <td>
                <div class="buttons">
                  <WaitingButtons topic={topic} id={id} isDelayed={canReschedule} />
                </div>
              </td>
            )}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
