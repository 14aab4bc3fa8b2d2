/** A task's records that are dead, parked or waiting in `.later`: their errors, and the buttons that resolve them. */
import type { VNode } from "preact";
import type { OpenTask } from "../../../api/failures.ts";
import { listCancellable } from "../../../api/named-tasks.ts";
import type { TaskStory } from "../../../api/task-story.ts";
import { isRetrying } from "../../../text/task-headline.ts";
import { DEAD_LETTER_GONE } from "../../../../util/stored-texts.ts";
import { ActionButton, DeadLetterButtons } from "../../actions/buttons.tsx";
import { numberText } from "../../../text/words.ts";
import { reasonText } from "../../parts/failure-facts.tsx";
import { Badge, Fact } from "../../parts/layout.tsx";
import { StatusBadge } from "../../parts/status.tsx";
import { Ago, Clock, Id, Lines, Text } from "../../parts/text.tsx";
import { selectTasks } from "../../proposal.ts";
import { linkTo } from "../../route.ts";
import { TaskRecord } from "./record.tsx";

interface Props {
  readonly story: TaskStory;
  readonly task: OpenTask;
}

export function UnresolvedButtons({ story, task }: Props): VNode {
  const { id, topic, origin, kind, rerunNeeds, group, asOf, waitsForKey, isMoving } = task;
  const error = task.deadLetterGone ? DEAD_LETTER_GONE : task.error;
  const cancelled = task.cancelled === undefined ? 0 : 1;
  const named = { id, origin, preview: task.record?.value ?? null };
  const tasks = [{ ...named, asOf, isCancelled: cancelled > 0 }];
  const delayed = [{ ...named, dueAt: task.dueAt ?? undefined }];
  const selection = { ...selectTasks(tasks), group, asOf };
  return (
    <div class="buttons">
      {kind === "delayed" ? (
        <>
          {!waitsForKey && !isMoving && (
            <ActionButton proposal={{ action: "run-now", topic, tasks: delayed }} label="Run now" />
          )}
          <ActionButton
            proposal={{ action: "cancel", topic, tasks: listCancellable(story, topic, id, origin) }}
            label="Cancel task"
          />
        </>
      ) : (
        <DeadLetterButtons of={{ topic, selection, tasks, count: 1, cancelled, kind, error, rerunNeeds }} isMain />
      )}
    </div>
  );
}

interface CardProps extends Props {
  /** The page has the buttons and the payload of this record at its top. */
  readonly isMain: boolean;
}

/** A card for one unresolved record of the task: a dead letter, or a record in `.later`. */
export function UnresolvedCard({ story, task, isMain }: CardProps): VNode {
  const { topic, kind, error, stack, waitsForKey, isMoving, record } = task;
  const dueAt = waitsForKey || isMoving ? null : task.dueAt;
  return (
    <section class="card stack padded">
      <div class="row section-head">
        <h2>
          {kind === "delayed" && isRetrying(task) ? (
            <Badge tone="warning">retrying</Badge>
          ) : (
            <StatusBadge word={isMoving ? "waiting" : kind} />
          )}{" "}
          {dueAt === null ? (
            <Text
              of={
                waitsForKey ? "Due when its key has room" : isMoving ? "On its way to an idle node" : reasonText(task)
              }
            />
          ) : (
            <>Due {<Ago at={dueAt} />}</>
          )}
        </h2>
        {!isMain && <UnresolvedButtons story={story} task={task} />}
      </div>
      <dl class="wrap facts">
        <Fact name="Record">
          <Id of={task.origin} />
        </Fact>
        {/* A run can fail and use no attempt, as after an abort. Then "0" would contradict the time line. */}
        {task.attempts > 0 && (
          <Fact name="Failed attempts">
            {numberText(task.attempts)}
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
      {!isMain && <TaskRecord of={record} />}
    </section>
  );
}
