/** The figures and notices about a topic that both the overview's table and the topic's own view show. */
import type { VNode } from "preact";
import { dueTasks, tasksDelayed, tasksLeft, type TopicOverview } from "../../api/overview.ts";
import { counted, limitText, numberText } from "../../text/words.ts";
import { useHasCalls } from "../cell.ts";
import { duration, percent } from "../format.ts";
import { linkTo } from "../route.ts";
import { Badge, Sign } from "./layout.tsx";
import { Ago, TaskLink, Text } from "./text.tsx";

interface Props {
  readonly of: TopicOverview;
}

const FAILING_SHARE_NOTABLE = 0.05;

interface TopicFact {
  readonly name: string;
  readonly Value: (props: Props) => VNode;
  /** The CSS class of its column in the overview. */
  readonly layout?: "number" | "wide";
}

export const TOPIC_FACTS: readonly TopicFact[] = [
  { name: "Left", Value: Left, layout: "number" },
  { name: "Done in", Value: DoneIn },
  { name: "Per minute", Value: PerMinute, layout: "number" },
  { name: "Failing", Value: Failing, layout: "number" },
  { name: "Running", Value: Running, layout: "number" },
  { name: "Retrying", Value: Retrying, layout: "number" },
  { name: "Delayed", Value: Delayed, layout: "number" },
  { name: "Oldest unfinished", Value: Oldest, layout: "wide" },
];

export function CallsBadge({ topic }: { readonly topic: string }): VNode | null {
  return useHasCalls()(topic) ? <Badge tone="plain">onFailed</Badge> : null;
}

export function None(): VNode {
  return <span class="muted">–</span>;
}

/** The number of tasks that are left. They may be running, waiting, retrying or in doubt, so the link lists all states. */
function Left({ of }: Props): VNode {
  const left = tasksLeft(of);
  return left === undefined ? <Unknown /> : <a href={linkTo("list", { topic: of.topic })}>{numberText(left)}</a>;
}

export function PerMinute({ of: { perMinute, topic } }: Props): VNode {
  return <a href={linkTo("list", { topic, state: "finished" })}>{numberText(perMinute)}</a>;
}

function DoneIn({ of }: Props): VNode {
  const { doneInMs, stuck, pause } = of;
  if (tasksLeft(of) === 0) return <None />;
  if (pause !== null) return <span class="warning">paused</span>;
  if (stuck) return <span class="error strong">never</span>;
  if (doneInMs === null || dueTasks(of) === 0) return <span class="muted">not known</span>;
  return <>{doneInMs < 1_000 ? "a moment" : `about ${duration(Math.round(doneInMs / 1_000) * 1_000)}`}</>;
}

function Failing({ of: { failingShare, retrying, topic } }: Props): VNode {
  if (failingShare === 0) return <None />;
  return (
    <a href={linkTo("list", retrying ? { topic, state: "retrying" } : { topic })}>
      <span class={failingShare >= FAILING_SHARE_NOTABLE ? "error strong" : ""}>{percent(failingShare)}</span>
    </a>
  );
}

function Running({ of: { running, slots, topic } }: Props): VNode {
  return (
    <a href={linkTo("list", { topic, state: "running" })}>
      {numberText(running)} <span class="muted">of {numberText(slots)}</span>
    </a>
  );
}

function Unknown(): VNode {
  return (
    <span class="muted" title="Not known just now">
      ?
    </span>
  );
}

function Retrying({ of: { retrying, topic } }: Props): VNode {
  if (retrying === undefined) return <Unknown />;
  if (retrying === 0) return <None />;
  return (
    <a href={linkTo("list", { topic, state: "retrying" })}>
      <span class="warning strong">{numberText(retrying)}</span>
    </a>
  );
}

function Delayed({ of }: Props): VNode {
  const delayed = tasksDelayed(of);
  if (delayed === undefined) return <Unknown />;
  if (delayed === 0) return <None />;
  return <a href={linkTo("list", { topic: of.topic, state: "delayed" })}>{numberText(delayed)}</a>;
}

function Oldest({ of: { oldest, topic, retrying, retryingOldestMs = 0, open } }: Props): VNode {
  if (retrying && retryingOldestMs >= (oldest?.ageMs ?? 0)) {
    return (
      <span class="oldest">
        <a href={linkTo("list", { topic, state: "retrying" })}>retrying</a>
        <span class="muted">{duration(retryingOldestMs)}</span>
      </span>
    );
  }
  // Any of the delayed tasks could be a retry.
  if (oldest === null && retrying === undefined && open?.delayed.count !== 0) return <Unknown />;
  if (oldest === null) return <None />;
  return (
    <span class="oldest">
      <TaskLink id={oldest.id} topic={topic} />
      <span class="muted">{duration(oldest.ageMs)}</span>
    </span>
  );
}

/**
 * Links to the dead and parked tasks of these topics. Parked ones come first, because they need an operator's decision.
 */
export function deadLetterLinks(topics: readonly TopicOverview[]): VNode[] {
  return (["parked", "dead"] as const).flatMap((kind) =>
    topics.flatMap(({ topic, open, failuresOf }) => {
      if (open === null || open[kind].count === 0) return [];
      return (
        <a key={`${kind} ${topic}`} class="card letters" href={linkTo("failed", { topic })}>
          <Sign tone={kind === "dead" ? "error" : "warning"} />
          <span>
            <b>
              {numberText(open[kind].count)} {kind}
            </b>{" "}
            {failuresOf && `${open[kind].count === 1 ? "call" : "calls"} of onFailed `}in <Text of={topic} />{" "}
            <small>oldest {duration(open[kind].oldestMs)}</small>
          </span>
        </a>
      );
    }),
  );
}

/** List items that explain why a topic's tasks wait: an operator's pause and limit, the scheduler's reasons, and retries. */
export function waitReasonItems({ topic, pause, limit, waits, retrying }: TopicOverview): VNode[] {
  const items = waits.map((wait, index) => (
    <li key={`${topic} ${index}`}>
      <Sign tone="busy" />
      <Text of={wait} />
    </li>
  ));
  if (retrying) {
    items.push(
      <li key={`${topic} retrying`}>
        <Sign tone="busy" />
        <a href={linkTo("list", { topic, state: "retrying" })}>
          {counted(retrying, "task")} {retrying === 1 ? "is" : "are"} retrying
        </a>
      </li>,
    );
  }
  if (limit !== undefined) {
    items.unshift(
      <li key={`${topic} limit`}>
        <Sign tone="busy" />
        <span>
          <Text of={limit.by} /> limited <Text of={topic} /> to {limitText(limit)}, <Ago at={limit.at} />
          {limit.defined && `, but its definition allows only ${limitText(limit.defined)}`}
        </span>
      </li>,
    );
  }
  if (pause === null) return items;
  const paused = (
    <li key={topic}>
      <Sign tone="warning" />
      <span>
        <Text of={pause.by} /> paused <Text of={topic} /> <Ago at={pause.at} />: <Text of={pause.why} />
      </span>
    </li>
  );
  return [paused, ...items];
}
