/** The view of one task, from `/task/story`: one sentence, its payload, the time line of its runs, and its follow-ups. */
import type { VNode } from "preact";
import { idForUrl } from "../../requests/id-for-url.ts";
import { findMainSend } from "../../api/sends.ts";
import type { TaskStory } from "../../api/task-story.ts";
import { callText } from "../../text/call-text.ts";
import { buildStoryEvents, findScheduledTime, missingRunsText } from "../../text/story-events.ts";
import { idText } from "../../../util/escape.ts";
import { useCell } from "../cell.ts";
import { type Polled, usePolling } from "../node/polling.ts";
import { Activity } from "../parts/activity.tsx";
import { FollowUps } from "../parts/follow-ups.tsx";
import { Empty, Head, Notice, Notices, RequestStatus, Section, useTitle } from "../parts/layout.tsx";
import { Id, Text, TopicLink } from "../parts/text.tsx";
import { linkTo, type ViewProps, withQuery } from "../route.ts";
import { KeyTasks } from "./key.tsx";
import { TaskRecord } from "./task/record.tsx";
import { Summary } from "./task/summary.tsx";
import { Timeline } from "./task/timeline.tsx";
import { UnresolvedCard } from "./task/unresolved.tsx";

/**
 * The polling interval. Each request reaches all nodes, so a task that has ended or waits long is polled less often.
 */
function askAgainMs({ state, complete, open, followUpStates = [], onFailed = [] }: TaskStory): number {
  const related = [...followUpStates, ...onFailed];
  // Each follow-up costs a look-up of its own.
  if (related.some((each) => each.state === "running" || each.state === "waiting"))
    return Math.max(2_000, 100 * related.length);
  // A task that has just failed gets its entry, and so its buttons, a moment later.
  const lacksEntry = (state === "dead" || state === "parked" || state === "later") && open.length === 0;
  const isDue = state === "later" && open.every(({ dueAt }) => Date.parse(dueAt ?? "") < Date.now() + 10_000);
  return !complete || lacksEntry || isDue || ["in-flight", "adopted", "doubtful", "finished", "decided"].includes(state)
    ? 2_000
    : 10_000;
}

export function TaskView({ query }: ViewProps): VNode {
  const id = query.get("id") ?? "";
  const topic = query.get("topic") ?? "";
  const asked = useStory(id, topic, askAgainMs);
  const story = asked.response;
  const { seesPayloads } = useCell();
  const failedTask = story?.sent?.[0]?.failedTask ?? story?.open[0]?.failedTask;
  useTitle(failedTask ? callText(failedTask) : id);
  // The search field gives no topic, and takes an id or a key.
  if (topic === "" && story !== null && buildStoryEvents(story).length === 0)
    return (
      <>
        <Head above="Search">
          <Id of={id} />
        </Head>
        <Section title="Tasks with this key">
          <KeyTasks typed={idText(id)} topic="" />
        </Section>
        <Section title="No task with this id">
          <Story asked={asked} id={id} />
        </Section>
      </>
    );
  return (
    <>
      <Head
        above={topic === "" ? "Task" : <>Task of {<TopicLink topic={topic} />}</>}
        actions={
          topic === "" && seesPayloads && <a href={linkTo("key", { key: idText(id) })}>Search for this as a key</a>
        }
      >
        {failedTask ? (
          <>
            onFailed of{" "}
            <a href={linkTo("task", { ...failedTask })}>
              <Id of={failedTask.id} />
            </a>
          </>
        ) : (
          <Id of={id} />
        )}
      </Head>
      <Story asked={asked} id={id} />
    </>
  );
}

export function useStory(id: string, topic: string, againMs: (story: TaskStory) => number): Polled<TaskStory> {
  return usePolling<TaskStory>(withQuery("task/story", { id: idForUrl(id), topic }), againMs);
}

export function Story({ asked, id }: { readonly asked: Polled<TaskStory>; readonly id: string }): VNode {
  const story = asked.response;
  if (story === null) return <RequestStatus asked={asked} />;
  const { open, troubles = [] } = story;
  const events = buildStoryEvents(story);
  const missing = missingRunsText(story);
  const topics = [...new Set(events.map(({ topic }) => topic))];
  return (
    <>
      <RequestStatus asked={asked} />
      {topics.map((topic) => (
        <Summary key={topic} story={story} task={{ topic, id }} />
      ))}
      {!story.complete && (
        <Notice tone="warning">
          This may not be all: a node did not answer, none leads, or the journal is not read yet.
        </Notice>
      )}
      <Notices tone="warning" of={troubles} />
      {topics.map((topic) => {
        const { content, sent } = findMainSend(story, topic);
        return (
          <section key={topic} class="card stack padded">
            {topics.length > 1 && <TopicLink topic={topic} />}
            {content === null && sent === undefined && findScheduledTime(story, topic) !== undefined ? (
              <p class="muted">This is a scheduled run. Its key and payload are those of its schedule.</p>
            ) : (
              <TaskRecord of={content} />
            )}
          </section>
        );
      })}
      {story.activity?.map((each) => (
        <Activity key={each.topic} of={each} namesTopic={topics.length > 1} />
      ))}
      {events.length > 0 ? <Timeline events={events} missing={missing} /> : <Unknown story={story} id={id} />}
      <FollowUps of={story} />
      {open.map((task) => (
        <UnresolvedCard
          key={`${task.kind} ${task.origin}`}
          story={story}
          task={task}
          isMain={task === findMainSend(story, task.topic).open}
        />
      ))}
    </>
  );
}

function Unknown({ story: { text, topic }, id }: { readonly story: TaskStory; readonly id: string }): VNode {
  // The node's text is also written for terminals. Remove the commands that it suggests: the link replaces them.
  const message = text.replace(/ \(`vouch [^)]*\)|; [^;`]*`vouch status`[^;]*$/g, "");
  return (
    <Empty>
      <Text of={message} />
      <br />
      <a href={linkTo("list", { topic, prefix: id })}>Search for tasks whose id begins like this</a>
    </Empty>
  );
}
