/** The view of one topic: its figures, why its tasks wait, its schedules, its times, its chart, and its failures. */
import type { VNode } from "preact";
import type { ScheduleStatus } from "../../api/schedules.ts";
import { counted } from "../../text/words.ts";
import type { TopicOverview } from "../../api/overview.ts";
import { ActionButton, PauseButton } from "../actions/buttons.tsx";
import { useCell } from "../cell.ts";
import { History } from "../history/history.tsx";
import { Badge, Empty, Fact, Head, Notice, Section, Sign, useTitle } from "../parts/layout.tsx";
import { Ago, Clock, TaskLink, Text } from "../parts/text.tsx";
import { CallsBadge, waitReasonItems, deadLetterLinks, TOPIC_FACTS } from "../parts/topic-facts.tsx";
import { Times } from "../parts/topic-times.tsx";
import { linkTo, type ViewProps } from "../route.ts";
import { Advice } from "./health.tsx";
import { LastRuns } from "./scheduled-runs.tsx";

/** A tick counts as late only after this time, because a node learns of another node's tick with a delay of seconds. */
const LATE_MS = 5_000;

export function TopicView({ query }: ViewProps): VNode {
  const name = query.get("name") ?? "";
  const { topics, problems } = useCell().overview;
  const topic = topics.find((each) => each.topic === name);
  useTitle(name);
  const above = <a href={linkTo("")}>Topics</a>;
  if (topic === undefined) {
    return (
      <>
        <Head above={above}>No such topic</Head>
        <Empty>
          No node of this cell runs a topic “<Text of={name} />
          ”.
        </Empty>
      </>
    );
  }
  const held = waitReasonItems(topic);
  const failureLinks = deadLetterLinks([topic]);
  const shared = problems.find(({ failing }) => failing?.includes(name));
  const failure = shared?.parts?.find(({ failing }) => failing?.includes(name)) ?? shared;
  const { error } = topic;
  const errorIntro =
    topic.failingShare > 0 ? "The commonest error of the latest attempts is" : "Tasks are retrying after";
  const namesError = error === undefined || `${failure?.text} ${failure?.advice}`.includes(error);
  return (
    <>
      <Head
        above={above}
        actions={
          <>
            <PauseButton of={topic} />
            <LimitButtons of={topic} />
          </>
        }
      >
        <Text of={name} /> <CallsBadge topic={topic.topic} />{" "}
        {topic.pause !== null && <Badge tone="warning">paused</Badge>}{" "}
        {topic.limit !== undefined && <Badge tone="busy">limited</Badge>}
      </Head>
      {(failure !== undefined || !namesError) && (
        <Notice tone={failure?.level === "error" ? "error" : "warning"}>
          {failure !== undefined && (
            <>
              <b>
                <Text of={failure.text} />
              </b>
              <Advice of={failure} />
            </>
          )}
          {!namesError && <Text of={`${errorIntro} ${error}`} />}
        </Notice>
      )}
      <dl class="card facts large">
        {TOPIC_FACTS.map(({ name, Value }) => (
          <Fact key={name} name={name}>
            <Value of={topic} />
          </Fact>
        ))}
      </dl>
      <History topic={name} />
      <Section
        title="What holds it up"
        aside={<a href={linkTo("list", { topic: name, state: "waiting" })}>Waiting tasks</a>}
      >
        {held.length === 0 ? <Empty>Nothing.</Empty> : <ul class="card signed">{held}</ul>}
      </Section>
      {topic.schedules !== undefined && (
        <Section title="Schedules">
          <ul class="card signed">
            {topic.schedules.map((schedule) => (
              <Schedule key={schedule.name} of={schedule} topic={name} />
            ))}
          </ul>
        </Section>
      )}
      <Times of={topic.times} />
      <Section title="What failed">
        {failureLinks.length > 0 ? (
          <div class="cards">{failureLinks}</div>
        ) : (
          <Empty>{topic.open === null ? "Not counted yet." : "No task is dead or parked."}</Empty>
        )}
      </Section>
    </>
  );
}

function Schedule({ of, topic }: { readonly of: ScheduleStatus; readonly topic: string }): VNode {
  const { name, cron, timeZone, next, blocked } = of;
  const isLate = next.inMs < -LATE_MS;
  return (
    <li class="schedule">
      <Sign tone={isLate || blocked !== undefined ? "warning" : "plain"} />
      <div>
        <b>
          <Text of={name} />
        </b>{" "}
        {isLate ? "was due" : "is due"} <Ago at={next.at} />, at <Clock at={next.at} />{" "}
        <span class="muted">
          (<Text of={`${cron} in ${timeZone}`} />)
        </span>
        <LastRuns of={of} topic={topic} />
        {blocked !== undefined && (
          <div class="wrap last-tick">
            It has skipped {counted(blocked.skipped, "tick")}, because <TaskLink id={blocked.by} topic={topic} /> is
            unfinished.
          </div>
        )}
      </div>
      <ActionButton proposal={{ action: "trigger", topic, schedule: name }} label="Trigger" />
    </li>
  );
}

function LimitButtons({ of: { topic, limit } }: { readonly of: TopicOverview }): VNode {
  return (
    <>
      <ActionButton proposal={{ action: "limit", topic, present: limit }} label={limit ? "Change limit" : "Limit"} />
      {limit !== undefined && (
        <ActionButton proposal={{ action: "clear-limit", topic, present: limit }} label="Clear limit" />
      )}
    </>
  );
}
