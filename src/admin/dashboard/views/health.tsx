/** The headline of the overview, the other problems, and what to do about each. */
import type { VNode } from "preact";
import { type Problem, type TopicOverview, isWell } from "../../api/overview.ts";
import { ActionButton } from "../actions/buttons.tsx";
import { useCell } from "../cell.ts";
import { type Hint, splitHint, splitRunHint } from "../hint.ts";
import { linkTo } from "../route.ts";
import { Sign, type Tone } from "../parts/layout.tsx";
import { Text } from "../parts/text.tsx";
import { retryingNotice } from "../../text/retrying-text.ts";
import { RunHintControl } from "./scheduled-runs.tsx";
import { openFailuresText } from "../../text/words.ts";

/** An outage can give each of 40 topics a problem. The chart and the topics must still be on the first screen. */
const UNFOLDED_MAX = 4;

export function Health(): VNode {
  const { overview, isLive } = useCell();
  const { sentence, topics } = overview;
  const retrying = retryingNotice(topics, overview.problems);
  // The overview shows the other notices in its section "For you".
  const problems = overview.problems.filter((each) => each.level !== "notice" || each.code === "backlog");
  // The headline is the problem that the cell's summary sentence names, if there is one.
  const first =
    problems.find(({ text }) => text === sentence) ??
    problems.find(({ text }) => sentence.startsWith(`${text}. `)) ??
    (isWell(overview) ? (unresolvedFailuresNotice(topics, sentence) ?? retrying) : undefined);
  const others = [...problems, ...(retrying ? [retrying] : [])].filter((problem) => problem !== first);
  const toneOf = (problem: Problem): Tone =>
    problem === retrying ? "busy" : problem.level === "error" ? "error" : "warning";
  const unfolded = others.length > UNFOLDED_MAX + 1 ? UNFOLDED_MAX : others.length;
  const listOf = (some: readonly Problem[]): VNode => (
    <ul class="signed">
      {some.map((problem, index) => (
        <li key={index}>
          <Sign tone={toneOf(problem)} />
          <div>
            <Text of={problem.text} />
            <Advice of={problem} />
          </div>
        </li>
      ))}
    </ul>
  );
  return (
    <div class="health">
      <Sign tone={!isLive ? "plain" : first === undefined ? "good" : toneOf(first)} />
      <div>
        <h1>
          {!isLive && "Last heard: "}
          <Text of={first?.text ?? sentence} />
        </h1>
        {first !== undefined && <Advice of={first} isOpen={first.level === "error"} />}
        {others.length > 0 && listOf(others.slice(0, unfolded))}
        {others.length > unfolded && (
          <details class="more-problems">
            <summary>{others.length - unfolded} more problems</summary>
            {listOf(others.slice(unfolded))}
          </details>
        )}
      </div>
    </div>
  );
}

/** A headline about unresolved failures: the cell can be healthy while old failed tasks still wait for an operator. */
function unresolvedFailuresNotice(topics: readonly TopicOverview[], sentence: string): Problem | undefined {
  const total = (kind: "dead" | "parked"): number =>
    topics.reduce((sum, { open }) => sum + (open?.[kind].count ?? 0), 0);
  // A topic without slots has no handler, so no node is going to count it.
  const uncounted = topics.flatMap(({ topic, open, slots }) => (open === null && slots > 0 ? topic : []));
  const headline = openFailuresText(sentence, total, uncounted);
  return headline && { level: "notice", detail: "", ...headline };
}

export function Advice({
  of: { detail, advice },
  isOpen = false,
}: {
  readonly of: Problem;
  readonly isOpen?: boolean;
}): VNode {
  return (
    <>
      {advice !== "" && (
        <p class="muted">
          <WithHint of={advice} />
        </p>
      )}
      {detail !== "" && (
        <details class="muted" open={isOpen}>
          <summary>What the node says</summary>
          <WithHint of={detail} />
        </details>
      )}
    </>
  );
}

function WithHint({ of }: { readonly of: string }): VNode {
  const { text, hint } = splitHint(of);
  const run = splitRunHint(of);
  return (
    <>
      <Text of={run?.text ?? text} />
      {run !== null && <RunHintControl of={run.hint} />}
      {hint !== null && <HintControl of={hint} />}
    </>
  );
}

function HintControl({ of: { label, action, topic, state } }: { readonly of: Hint }): VNode {
  const present = useCell().overview.topics.find((each) => each.topic === topic)?.limit;
  if (action === "failed" || action === "list") return <a href={linkTo(action, { topic, state })}>{label}</a>;
  if (action === "pause" || action === "resume") return <ActionButton proposal={{ action, topic }} label={label} />;
  return <ActionButton proposal={{ action, topic, present }} label={label} />;
}
