/** The dashboard's start view: the cell's health, unresolved failures, the topics, why tasks wait, and the nodes. */
import type { VNode } from "preact";
import { hasOnlyFinishedCalls, type NodeOverview, type TopicOverview } from "../../api/overview.ts";
import { counted, numberText } from "../../text/words.ts";
import { PauseButton } from "../actions/buttons.tsx";
import { useCell } from "../cell.ts";
import { duration, percent, wholeSecond } from "../format.ts";
import { History } from "../history/history.tsx";
import { Sparkline } from "../parts/curves.tsx";
import { Health } from "./health.tsx";
import { ScheduledRuns } from "./scheduled-runs.tsx";
import { Badge, Empty, Section, Sign, useTitle } from "../parts/layout.tsx";
import { Clock, Text, TopicLink } from "../parts/text.tsx";
import { CallsBadge, waitReasonItems, deadLetterLinks, PerMinute, TOPIC_FACTS } from "../parts/topic-facts.tsx";
import { linkTo } from "../route.ts";

/** How many reasons for waiting are shown for each topic. The topic's own view shows all. */
const WAIT_REASONS_MAX = 3;

export function OverviewView(): VNode {
  const { topics: all, nodes } = useCell().overview;
  const topics = all.filter((topic) => !hasOnlyFinishedCalls(topic));
  useTitle("Overview");
  const failureLinks = deadLetterLinks(topics);
  const uncounted = topics.filter(({ open }) => open === null).length;
  const held = topics.filter(({ pause, limit, waits }) => pause !== null || limit !== undefined || waits.length > 0);
  return (
    <>
      <Health />
      {failureLinks.length + uncounted > 0 && (
        <Section title="For you">
          <div class="cards">
            {failureLinks}
            {uncounted > 0 && (
              <a class="card letters" href={linkTo("failed")}>
                <Sign tone="plain" />
                <span>
                  <b>Failures</b> in {counted(uncounted, "topic")} <small>cannot be counted just now</small>
                </span>
              </a>
            )}
          </div>
        </Section>
      )}
      <History topic="" />
      <Section title="Topics">
        {topics.length === 0 ? <Empty>No node has named a topic yet.</Empty> : <Topics topics={topics} />}
      </Section>
      <ScheduledRuns topics={topics} />
      {held.length > 0 && (
        <Section title="What holds it up">
          <dl class="card held">
            {held.map((topic) => (
              <div key={topic.topic}>
                <dt>
                  <TopicLink topic={topic.topic} />
                </dt>
                <dd>
                  <ul class="signed">{waitReasonItems(topic).slice(0, WAIT_REASONS_MAX)}</ul>
                </dd>
              </div>
            ))}
          </dl>
        </Section>
      )}
      <Section title="Nodes">
        <ul class="cards">
          {nodes.map((node) => (
            <Node key={`${node.nodeId} ${node.url}`} of={node} />
          ))}
        </ul>
      </Section>
    </>
  );
}

function Topics({ topics }: { readonly topics: readonly TopicOverview[] }): VNode {
  return (
    <table class="card topics">
      <thead>
        <tr>
          <th>Topic</th>
          {TOPIC_FACTS.map(({ name, layout }) => (
            <th key={name} class={layout}>
              {name}
            </th>
          ))}
          <th>
            <span class="unseen">Action</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {topics.map((topic) => (
          <tr key={topic.topic}>
            <th scope="row">
              <TopicLink topic={topic.topic} /> <CallsBadge topic={topic.topic} />{" "}
              {topic.pause !== null && <Badge tone="warning">paused</Badge>}{" "}
              {topic.limit !== undefined && <Badge tone="busy">limited</Badge>}
            </th>
            {TOPIC_FACTS.map(({ name, Value, layout }) => (
              <td key={name} class={layout} data-name={name}>
                {Value === PerMinute ? <Speed of={topic} /> : <Value of={topic} />}
              </td>
            ))}
            <td class="action">
              <PauseButton of={topic} />
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Speed({ of }: { readonly of: TopicOverview }): VNode {
  return (
    <span class="speed">
      <PerMinute of={of} />
      <Sparkline curve={of.curve} />
    </span>
  );
}

function Node({ of }: { readonly of: NodeOverview }): VNode {
  const { nodeId, role, version, busyShare, running, stall, notes } = of;
  return (
    <li class="stack card node">
      <p class="node-head">
        <b>
          <Text of={nodeId} />
        </b>
        <Badge tone={role === "" ? "error" : role === "leader" ? "busy" : "plain"}>{role || "no answer"}</Badge>
        <small>
          <Text of={version} />
        </small>
      </p>
      {busyShare !== null && (
        <svg class="meter" aria-hidden="true">
          <rect width={`${Math.min(100, 100 * busyShare)}%`} height="100%" />
        </svg>
      )}
      {role !== "" && (
        <p class="muted">
          {busyShare !== null && `${percent(busyShare)} busy, `}
          <a href={linkTo("list", { state: "running" })}>{numberText(running)} running</a>
        </p>
      )}
      {stall !== null && (
        <p class="warning">
          The event loop stood still for {duration(stall.ms)} at <Clock at={wholeSecond(stall.at)} />
        </p>
      )}
      {notes.map((note, index) => (
        <p key={index} class="muted">
          <Text of={note} />
        </p>
      ))}
    </li>
  );
}
