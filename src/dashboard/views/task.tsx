/** The view of one task, from `/task/story`: its state, its record, the time line of its runs, and its follow-ups. */
import type { VNode } from "preact";
import type { OpenTask, ShownBytes } from "../../http-api/failures.ts";
import { idForUrl } from "../../http-api/id-for-url.ts";
import type { SentRecord, TaskEvent, TaskStory } from "../../http-api/task-story.ts";
import { callText } from "../../text/call-text.ts";
import { counted, isWaitingDuplicate } from "../../text/words.ts";
import { ActionButton, DeadLetterButtons, WaitingButtons } from "../actions/buttons.tsx";
import { useCell, useHasCalls } from "../cell.ts";
import { count, indentJson } from "../format.ts";
import { type Polled, usePolling } from "../node/polling.ts";
import { Activity } from "../parts/activity.tsx";
import { Kind, reasonText } from "../parts/failure-facts.tsx";
import {
  RequestStatus,
  Badge,
  Empty,
  Fact,
  Head,
  Notice,
  Section,
  Sign,
  type Tone,
  Notices,
  useTitle,
} from "../parts/layout.tsx";
import { Ago, Clock, Id, Lines, Related, Text, TopicLink } from "../parts/text.tsx";
import { FailureCalls, FollowUps } from "../parts/follow-ups.tsx";
import { KeyLink } from "../parts/key-link.tsx";
import { toneOf } from "../parts/status.tsx";
import { idText } from "../../util/escape.ts";
import { KeyTasks } from "./key.tsx";
import { linkTo, type ViewProps, withQuery } from "../route.ts";
import {
  buildStoryEvents,
  failureCallsText,
  findScheduledTime,
  followUpsText,
  lacksFollowUps,
  mainRecords,
  missingRunsText,
  statusWord,
  type StoryEvent,
  waitText,
} from "../../text/story-events.ts";
import { operatorText } from "../../text/task-end-text.ts";
import { failedReplayText } from "../../text/task-text.ts";
import type { RelatedTask } from "../../http-api/task-runs.ts";
import { DEAD_LETTER_GONE, HISTORY_HINT, IF_UNREAD } from "../../util/released-texts.ts";

const SHOWN_BYTES_MAX = 64 * 1_024;

const TONES: Readonly<Record<TaskEvent["kind"], Tone>> = {
  done: "good",
  failed: "error",
  waiting: "busy",
  running: "busy",
  decision: "warning",
  skipped: "plain",
};

/** The label and the tone for each state. The labels are those that the view "Tasks" uses. */
const STATES: Readonly<Record<TaskStory["state"], readonly [words: string, tone: Tone]>> = {
  "in-flight": ["waiting", "busy"],
  adopted: ["in doubt", "warning"],
  doubtful: ["in doubt", "warning"],
  finished: ["finished", "plain"],
  executed: ["executed", "good"],
  checked: ["executed", "good"],
  closed: ["closed", "plain"],
  cancelled: ["cancelled", "plain"],
  parked: ["parked", "warning"],
  unclear: ["unclear", "warning"],
  dropped: ["dropped", "warning"],
  dead: ["dead", "error"],
  duplicate: ["duplicate", "plain"],
  later: ["delayed", "busy"],
  "passed-by": ["skipped", "plain"],
  decided: ["decided", "busy"],
  unknown: ["unknown", "plain"],
};

/**
 * The polling interval. Each request reaches all nodes, so a task that has ended or waits long is polled less often.
 */
function askAgainMs({ state, complete, open, followUpStates = [], onFailed = [] }: TaskStory): number {
  const related = [...followUpStates, ...onFailed];
  // Each follow-up costs a look-up of its own.
  if (related.some((each) => each.state === "running" || each.state === "waiting"))
    return Math.max(2_000, 100 * related.length);
  const isDue = state === "later" && open.every(({ dueAt }) => Date.parse(dueAt ?? "") < Date.now() + 10_000);
  return !complete || isDue || ["in-flight", "adopted", "doubtful", "finished", "decided"].includes(state)
    ? 2_000
    : 10_000;
}

export function TaskView({ query }: ViewProps): VNode {
  const id = query.get("id") ?? "";
  const topic = query.get("topic") ?? "";
  const asked = useStory({ id, topic, againMs: askAgainMs });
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
          <RequestStatus asked={asked} />
          <StoryContent story={story} id={id} />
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
      <RequestStatus asked={asked} />
      {story !== null && <StoryContent story={story} id={id} />}
    </>
  );
}

interface StoryProps {
  readonly id: string;
  readonly topic: string;
  readonly againMs: (story: TaskStory) => number;
}

function useStory({ id, topic, againMs }: StoryProps): Polled<TaskStory> {
  return usePolling<TaskStory>(withQuery("task/story", { id: idForUrl(id), topic }), againMs);
}

export function Story({ id, topic, againMs }: StoryProps): VNode {
  const asked = useStory({ id, topic, againMs });
  const story = asked.response;
  return (
    <>
      <RequestStatus asked={asked} />
      {story !== null && <StoryContent story={story} id={id} />}
    </>
  );
}

function StoryContent({ story, id }: { readonly story: TaskStory; readonly id: string }): VNode {
  const { open, troubles = [] } = story;
  const events = buildStoryEvents(story);
  const missing = missingRunsText(story);
  const sent = mainRecords(story);
  const topics = [...new Set(events.map(({ topic }) => topic))];
  const sentTo = (name: string): SentRecord | undefined => sent.find(({ topic }) => topic === name);
  return (
    <>
      {topics.map((topic) => (
        <Summary key={topic} story={story} task={{ topic, id }} sent={sentTo(topic)} />
      ))}
      {story.activity?.map((each) => (
        <Activity key={each.topic} of={each} namesTopic={topics.length > 1} />
      ))}
      {events.length > 0 ? <Timeline events={events} missing={missing} /> : <Unknown story={story} id={id} />}
      {!story.complete && (
        <Notice tone="warning">
          This may not be all: a node did not answer, none leads, or the journal is not read yet.
        </Notice>
      )}
      <Notices tone="warning" of={troubles} />
      <FollowUps of={story} />
      <FailureCalls of={story} />
      {open.map((task) => (
        <UnresolvedCard
          key={`${task.kind} ${task.origin}`}
          task={task}
          hasButtons={task !== mainUnresolvedRecord(story, task.topic)}
        />
      ))}
      {topics
        .filter((name) => mainUnresolvedRecord(story, name) === undefined)
        .map((topic) => (
          <Section key={topic} title={topics.length > 1 ? <Text of={`Record in ${topic}`} /> : "Record"}>
            <div class="card stack padded">
              {sentTo(topic) === undefined && findScheduledTime(story, topic) !== undefined ? (
                <p class="muted">This is a scheduled run. Its key and payload are those of its schedule.</p>
              ) : (
                <TaskRecord of={sentTo(topic)?.record ?? null} />
              )}
            </div>
          </Section>
        ))}
    </>
  );
}

function Unknown({ story: { text, topic }, id }: { readonly story: TaskStory; readonly id: string }): VNode {
  // The node's text is also written for terminals. Remove the commands that it suggests: the link replaces them.
  const message = text.replace(HISTORY_HINT, "").replace(new RegExp(`${IF_UNREAD}.*`), "");
  return (
    <Empty>
      <Text of={message} />
      <br />
      <a href={linkTo("list", { topic, prefix: id })}>Search for tasks whose id begins like this</a>
    </Empty>
  );
}

interface SummaryProps {
  readonly story: TaskStory;
  readonly task: RelatedTask;
  readonly sent: SentRecord | undefined;
}

function Summary({ story, task: { topic, id }, sent }: SummaryProps): VNode {
  const record = story.records.find((each) => each.topic === topic);
  const open = mainUnresolvedRecord(story, topic);
  const state =
    sent?.isUnread === true || (record !== undefined && isWaitingDuplicate(record))
      ? "in-flight"
      : (record?.state ?? (open?.kind === "delayed" ? "later" : open?.kind) ?? story.state);
  const isRunning = Boolean(record?.runsOn);
  // Only the node with the grant knows whether the task has started. If that node did not respond, show "in doubt".
  const isUnheard =
    Boolean(record?.holder) && !story.nodes.some(({ nodeId, answer }) => nodeId === record?.holder && answer !== null);
  const isUnfinished = ["in-flight", "later", "adopted", "doubtful"].includes(state);
  const key = (sent ?? open)?.record?.key;
  const wait = story.waits?.find((each) => each.topic === topic);
  const isCall = useHasCalls()(topic);
  const isFinishedCall = isCall && state === "executed";
  const hasSucceeded = state === "executed" || state === "checked" || record?.end?.end === "happened";
  const failedReplay = hasSucceeded ? failedReplayText(story, topic) : "";
  const [words, tone] = STATES[isUnheard ? "doubtful" : isFinishedCall ? "finished" : state];
  return (
    <div class="card padded summary">
      <dl class="facts">
        <Fact name="State">
          <Badge tone={failedReplay === "" ? tone : "warning"}>
            {(isRunning ? "running" : record?.stopped ? "stopped" : words) + failedReplay}
          </Badge>
        </Fact>
        {open?.cancelled && (
          <Fact name="Cancelled by">
            <Text of={operatorText(open.cancelled.by, open.cancelled.why)} />
          </Fact>
        )}
        {story.records.some((each) => each.topic === topic && each.end?.reranAfterUnknown) && (
          <Fact name="Runs">
            <Badge tone="warning">may have run twice</Badge>
          </Fact>
        )}
        {record === story.records[0] && <FollowUpsFact of={story} />}
        {record === story.records[0] && story.onFailed && <Fact name="onFailed">{failureCallsText(story)}</Fact>}
        <Fact name="Topic">
          <TopicLink topic={topic} />
        </Fact>
        {key && (
          <Fact name="Key">
            <KeyLink of={key} />
          </Fact>
        )}
        {sent?.at && (
          <Fact name="Sent">
            <Clock at={sent.at} />
          </Fact>
        )}
        {wait !== undefined && <Fact name="Waited">{waitText(wait)}</Fact>}
        {sent?.parent && (
          <Fact name={sent.parentFailedTask ? "Sent by onFailed of" : "Sent by"}>
            <Related of={sent.parentFailedTask ?? sent.parent} />
          </Fact>
        )}
      </dl>
      {open !== undefined && <UnresolvedButtons task={open} />}
      {hasSucceeded && !isCall && (
        <div class="buttons">
          <ActionButton proposal={{ action: "replay", topic, id: record?.taskId || id }} label="Replay" />
        </div>
      )}
      {(isRunning || (isUnfinished && open?.kind !== "delayed")) && (
        <div class="buttons">
          {isRunning && (
            <ActionButton proposal={{ action: "abort", topic, id: record?.taskId || id }} label="Abort task" />
          )}
          <WaitingButtons topic={topic} id={record?.taskId || id} isDelayed={false} />
        </div>
      )}
    </div>
  );
}

/** Stands beside the task's own state, so that a task which has succeeded does not hide a follow-up which has not. */
function FollowUpsFact({ of }: { readonly of: TaskStory }): VNode | null {
  const { followUpStates = [] } = of;
  if (followUpStates.length === 0) return null;
  const tones = followUpStates.map((each) => toneOf(statusWord(each)));
  const worst = (["error", "warning", "busy", "plain"] as const).find((tone) => tones.includes(tone));
  return (
    <Fact name="Follow-ups">
      <Badge tone={worst ?? (lacksFollowUps(of) ? "plain" : "good")}>{followUpsText(of)}</Badge>
    </Fact>
  );
}

function Timeline({ events, missing }: { readonly events: readonly StoryEvent[]; readonly missing: string }): VNode {
  const hasSeveralTopics = events.some(({ topic }) => topic !== events[0]!.topic);
  return (
    <Section title="Time line">
      <ol class="card timeline">
        {events.map(({ at, topic, kind, text, error }, index) => (
          <li key={index}>
            <Sign tone={TONES[kind]} />
            <p>
              {hasSeveralTopics && (
                <>
                  <TopicLink topic={topic} /> ·{" "}
                </>
              )}
              <EventText of={text} />
              {error && (
                <code>
                  <Text of={error} />
                </code>
              )}
            </p>
            {at !== null && (
              <p class="muted">
                <Clock at={at} /> · <Ago at={at} />
              </p>
            )}
          </li>
        ))}
      </ol>
      {missing !== "" && <p class="muted missing-runs">{missing}.</p>}
    </Section>
  );
}

/** Shows an event with its first words, the outcome, in bold: for example "dead" in "dead: its handler said…". */
function EventText({ of }: { readonly of: string }): VNode {
  const outcome = /^(attempt \d+(?: of \d+)?|[a-z -]{1,24}(?=:|$)|[a-z]+(?=,| by | after ))/.exec(of)?.[0] ?? "";
  return (
    <>
      <b>{outcome}</b>
      <Text of={of.slice(outcome.length)} />
    </>
  );
}

/**
 * Returns the unresolved record whose buttons the summary shows, above the time line, which can be long. A conflict
 * does not qualify: it is a different task that has the same id.
 */
function mainUnresolvedRecord({ open }: TaskStory, topic: string): OpenTask | undefined {
  return open.findLast((each) => each.topic === topic && each.reason !== "conflict");
}

function UnresolvedButtons({ task }: { readonly task: OpenTask }): VNode {
  const { id, topic, kind, rerunNeeds, group, asOf, waitsForKey } = task;
  const error = task.deadLetterGone ? DEAD_LETTER_GONE : task.error;
  const cancelled = task.cancelled === undefined ? 0 : 1;
  return (
    <div class="buttons">
      {kind === "delayed" ? (
        <WaitingButtons topic={topic} id={id} isDelayed={!waitsForKey} />
      ) : (
        <DeadLetterButtons
          of={{ topic, selection: { ids: [id], group, asOf }, count: 1, cancelled, kind, error, rerunNeeds }}
          isMain
        />
      )}
    </div>
  );
}

/** A card for one unresolved record of the task: a dead letter, or a delayed record in `.later`. */
function UnresolvedCard({ task, hasButtons }: { readonly task: OpenTask; readonly hasButtons: boolean }): VNode {
  const { topic, kind, error, stack, waitsForKey, record } = task;
  const dueAt = waitsForKey ? null : task.dueAt;
  return (
    <section class="card stack padded">
      <div class="section-head">
        <h2>
          <Kind of={kind} />{" "}
          {dueAt === null ? (
            <Text of={waitsForKey ? "Due when its key has room" : reasonText(task)} />
          ) : (
            <>Due {<Ago at={dueAt} />}</>
          )}
        </h2>
        {hasButtons && <UnresolvedButtons task={task} />}
      </div>
      <dl class="facts">
        <Fact name="Record">
          <Id of={task.origin} />
        </Fact>
        {/* A run can fail and use no attempt, as after an abort. Then "0" would contradict the time line. */}
        {task.attempts > 0 && (
          <Fact name="Failed attempts">
            {count(task.attempts)}
            {task.attemptsMax !== undefined && ` of ${task.attemptsMax}`}
          </Fact>
        )}
        <Fact name={dueAt === null ? "Since" : "Due at"}>
          <Clock at={dueAt ?? task.at} />
        </Fact>
        {kind !== "delayed" && (
          <Fact name="Others">
            <a href={linkTo("group", { topic, key: task.group })}>All of this kind</a>
          </Fact>
        )}
      </dl>
      {error + stack !== "" && (
        <div>
          <h3>Error</h3>
          <Lines of={stack.includes(error) ? stack : `${error}\n${stack}`.trimEnd()} />
        </div>
      )}
      <TaskRecord of={record} />
    </section>
  );
}

function bytesText(bytes: ShownBytes | null): string {
  return bytes === null ? "(none)" : bytes.encoding === "base64" ? `${bytes.text} (base64)` : bytes.text;
}

function TaskRecord({ of }: { readonly of: OpenTask["record"] }): VNode {
  const { seesPayloads } = useCell();
  if (of === null)
    return (
      <p class="muted">{seesPayloads ? "The topic has no record of this task now." : "The payload needs a token."}</p>
    );
  const { key, value, headers } = of;
  return (
    <>
      <div>
        <h3>
          Payload{" "}
          {value !== null && (
            <small>
              {counted(value.bytes, "byte")}
              {value.bytes > SHOWN_BYTES_MAX && ", of which this is the beginning"}
              {value.encoding === "base64" && ", in base64"}
            </small>
          )}
        </h3>
        {value === null ? <p class="muted">The record has no value.</p> : <Lines of={indentJson(value.text)} />}
      </div>
      <details>
        <summary>Key and {counted(headers.length, "header")}</summary>
        <dl class="headers">
          {[["Key", key] as const, ...headers].map(([name, bytes], index) => (
            <div key={index}>
              <dt>
                <Text of={name} />
              </dt>
              <dd>
                <Text of={bytesText(bytes)} />
              </dd>
            </div>
          ))}
        </dl>
      </details>
    </>
  );
}
