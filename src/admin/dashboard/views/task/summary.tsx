/** The top of a task's page: one sentence, the main facts, and the buttons. */
import type { VNode } from "preact";
import { listCancellable, nameRun } from "../../../api/named-tasks.ts";
import { findMainSend } from "../../../api/sends.ts";
import type { RelatedTask } from "../../../api/task-runs.ts";
import type { TaskStory } from "../../../api/task-story.ts";
import { failureCallsText, followUpsText, lacksFollowUps, statusWord, waitText } from "../../../text/story-events.ts";
import { findHeadline } from "../../../text/task-headline.ts";
import { operatorText } from "../../../text/words.ts";
import { ActionButton } from "../../actions/buttons.tsx";
import { useHasCalls } from "../../cell.ts";
import { inLocalTime } from "../../format.ts";
import { KeyLink } from "../../parts/key-link.tsx";
import { Badge, Fact, Sign } from "../../parts/layout.tsx";
import { toneOf } from "../../parts/status.tsx";
import { Clock, Related, Text, TopicLink } from "../../parts/text.tsx";
import { UnresolvedButtons } from "./unresolved.tsx";
import { isWaitingDuplicate } from "../../../api/live-report.ts";

interface SummaryProps {
  readonly story: TaskStory;
  readonly task: RelatedTask;
}

export function Summary({ story, task: { topic, id } }: SummaryProps): VNode {
  const record = story.records.find((each) => each.topic === topic);
  const { open, sent, content } = findMainSend(story, topic);
  const state =
    sent?.isUnread === true || (record !== undefined && isWaitingDuplicate(record))
      ? "in-flight"
      : (record?.state ?? (open?.kind === "delayed" ? "later" : open?.kind) ?? story.state);
  const isUnfinished = ["in-flight", "later", "adopted", "doubtful"].includes(state);
  const key = content?.key;
  const wait = story.waits?.find((each) => each.topic === topic);
  const isCall = useHasCalls()(topic);
  const hasSucceeded = state === "executed" || state === "checked" || record?.end?.end === "happened";
  const storedId = record?.taskId || id;
  const isHashed = storedId.startsWith("sha256:");
  const running = story.records.find((each) => each.topic === topic && each.live?.runsOn);
  const unfinished =
    running || (isUnfinished && open?.kind !== "delayed") ? listCancellable(story, topic, storedId) : [];
  const headline = findHeadline(story, topic);
  return (
    <div class="row card padded summary">
      <p class="task-headline">
        <Sign tone={headline?.tone ?? "plain"} />
        <span>
          {/* The success of a call of `onFailed` must not read like that of the failed task. */}
          <b>{isCall && state === "executed" ? "finished" : headline?.word}</b>
          <Text of={inLocalTime(headline?.rest ?? story.text)} />
        </span>
      </p>
      <dl class="wrap facts">
        {open?.cancelled && (
          <Fact name="Cancelled by">
            <Text of={operatorText(open.cancelled.by, open.cancelled.why)} />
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
      {open !== undefined && <UnresolvedButtons story={story} task={open} />}
      {hasSucceeded && !isCall && (
        <div class="buttons">
          {/* The record may have only the hash of its id, which does not tell the time of a scheduled run. */}
          <ActionButton proposal={{ action: "replay", topic, id: isHashed ? id : storedId }} label="Replay" />
        </div>
      )}
      {unfinished.length > 0 && (
        <div class="buttons">
          {running && (
            <ActionButton
              proposal={{
                action: "abort",
                topic,
                tasks: [nameRun(story, running, storedId)],
              }}
              label="Abort task"
            />
          )}
          <ActionButton proposal={{ action: "cancel", topic, tasks: unfinished }} label="Cancel task" />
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
