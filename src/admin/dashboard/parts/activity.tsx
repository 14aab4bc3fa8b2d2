/** The progress bar and the last log lines of a running attempt. */
import type { VNode } from "preact";
import type { TaskActivity, TaskProgress } from "../../api/task-activity.ts";
import { lastLinesText } from "../../text/activity-text.ts";
import { percentText } from "../../text/percent.ts";
import { Section } from "./layout.tsx";
import { Clock, Text } from "./text.tsx";

export function ProgressBar({ of }: { readonly of: TaskProgress }): VNode {
  return (
    <div class="task-progress">
      <progress value={of.fraction} aria-label="Progress" />
      <strong>{percentText(of)}</strong> <Text of={of.text} />
    </div>
  );
}

export function Activity({ of, namesTopic }: { readonly of: TaskActivity; readonly namesTopic: boolean }): VNode {
  const { topic, node, progress, log, earlierLines } = of;
  return (
    <Section title={<Text of={`Running on ${node}${namesTopic ? `, in ${topic}` : ""}`} />}>
      <div class="card stack padded">
        {progress !== null && <ProgressBar of={progress} />}
        {log.length > 0 && (
          <div>
            <h3>
              Log <small>{lastLinesText(of)}</small>
            </h3>
            <ol class="inset task-log">
              {log.map(({ at, level, text }, index) => (
                <li key={earlierLines + index} data-level={level}>
                  <Clock at={at} /> <span>{level}</span> <Text of={text} />
                </li>
              ))}
            </ol>
          </div>
        )}
      </div>
    </Section>
  );
}
