/** The sections of a story that show what became of each follow-up and each call of `onFailed`, and of their follow-ups. */
import type { VNode } from "preact";
import type { FollowUpState, TaskStory } from "../../api/task-story.ts";
import { callWord } from "../../text/story-events.ts";
import { linkTo } from "../route.ts";
import { Badge, Section } from "./layout.tsx";
import { StatusBadge, toneOf } from "./status.tsx";
import { Related, Text } from "./text.tsx";

/** Deeper follow-ups are not indented further, so that a long chain fits a phone. */
const DEPTH_MAX = 4;

export function FollowUps({ of }: { readonly of: TaskStory }): VNode | null {
  const { followUpStates = [], hasMoreFollowUps } = of;
  if (followUpStates.length === 0) return null;
  const own = followUpStates.filter(({ depth }) => depth === 1).length;
  return (
    <Section title={hasMoreFollowUps === true ? `The first ${own} follow-ups` : "Follow-ups"}>
      <ul class="card follow-ups">
        {followUpStates.map((task) => (
          <FollowUp key={`${task.topic} ${task.id}`} of={task} />
        ))}
      </ul>
    </Section>
  );
}

export function FailureCalls({ of: { onFailed } }: { readonly of: TaskStory }): VNode | null {
  if (onFailed === undefined) return null;
  return (
    <Section title="After the failure">
      <ul class="card follow-ups">
        {onFailed.map((task) => (
          <FollowUp key={`${task.topic} ${task.id}`} of={task} isCall={task.depth === 1} />
        ))}
      </ul>
    </Section>
  );
}

function FollowUp({ of, isCall = false }: { readonly of: FollowUpState; readonly isCall?: boolean }): VNode {
  return (
    <li class={`depth-${Math.min(of.depth, DEPTH_MAX)}`}>
      <div>
        {of.depth > 1 && <span class="unseen">Follow-up of a task above: </span>}
        {isCall ? <a href={linkTo("task", { id: of.id, topic: of.topic })}>Call of onFailed</a> : <Related of={of} />}
        <p class="muted">
          <Text of={`${of.text}${of.hasMoreFollowUps ? "; it has sent more follow-ups" : ""}`} />
        </p>
      </div>
      {isCall ? <Badge tone={toneOf(callWord(of))}>{callWord(of)}</Badge> : <StatusBadge of={of} />}
    </li>
  );
}
