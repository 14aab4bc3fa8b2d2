/** The sections of a story that show what became of each follow-up and each call of `onFailed`, and of their follow-ups. */
import type { VNode } from "preact";
import type { FollowUpState, TaskStory } from "../../api/task-story.ts";
import { callWord, statusWord } from "../../text/story-events.ts";
import { linkTo } from "../route.ts";
import { Section } from "./layout.tsx";
import { StatusBadge } from "./status.tsx";
import { Related, Text } from "./text.tsx";

/** Deeper follow-ups are not indented further, so that a long chain fits a phone. */
const DEPTH_MAX = 4;

export function FollowUps({ of }: { readonly of: TaskStory }): VNode {
  const { followUpStates = [], hasMoreFollowUps, onFailed = [] } = of;
  const own = followUpStates.filter(({ depth }) => depth === 1).length;
  const section = (title: string, tasks: readonly FollowUpState[]): VNode | false =>
    tasks.length > 0 && (
      <Section title={title}>
        <ul class="card follow-ups">
          {tasks.map((task) => (
            <FollowUp key={`${task.topic} ${task.id}`} of={task} isCall={tasks === onFailed && task.depth === 1} />
          ))}
        </ul>
      </Section>
    );
  return (
    <>
      {section(hasMoreFollowUps === true ? `The first ${own} follow-ups` : "Follow-ups", followUpStates)}
      {section("After the failure", onFailed)}
    </>
  );
}

function FollowUp({ of, isCall }: { readonly of: FollowUpState; readonly isCall: boolean }): VNode {
  return (
    <li class={`depth-${Math.min(of.depth, DEPTH_MAX)}`}>
      <div>
        {of.depth > 1 && <span class="unseen">Follow-up of a task above: </span>}
        {isCall ? <a href={linkTo("task", { id: of.id, topic: of.topic })}>Call of onFailed</a> : <Related of={of} />}
        <p class="muted">
          <Text of={`${of.text}${of.hasMoreFollowUps ? "; it has sent more follow-ups" : ""}`} />
        </p>
      </div>
      <StatusBadge word={isCall ? callWord(of) : statusWord(of)} />
    </li>
  );
}
