/** The time line of a task. Events that repeat have one entry, which opens to show them all. */
import type { VNode } from "preact";
import type { TaskEvent } from "../../../api/task-story.ts";
import { foldEvents, repeatsText, type StoryEvent } from "../../../text/story-events.ts";
import { Section, Sign, type Tone } from "../../parts/layout.tsx";
import { Ago, Clock, Text, TopicLink } from "../../parts/text.tsx";

const TONES: Readonly<Record<TaskEvent["kind"], Tone>> = {
  done: "good",
  failed: "error",
  waiting: "busy",
  running: "busy",
  decision: "warning",
  skipped: "plain",
};

interface Props {
  readonly events: readonly StoryEvent[];
  /** A sentence about the runs that have no events; "" if there are none. */
  readonly missing: string;
}

export function Timeline({ events, missing }: Props): VNode {
  const hasSeveralTopics = events.some(({ topic }) => topic !== events[0]!.topic);
  return (
    <Section title="Time line">
      <ol class="card timeline">
        {foldEvents(events).map((alike, index) => {
          const event = alike.at(-1)!;
          return (
            <li key={index}>
              <Sign tone={TONES[event.kind]} />
              <div>
                {hasSeveralTopics && (
                  <>
                    <TopicLink topic={event.topic} /> ·{" "}
                  </>
                )}
                <EventText of={event} />
                {alike.length > 1 && <Repeats of={alike} />}
              </div>
              {event.at !== null && (
                <p class="muted">
                  <Clock at={event.at} /> · <Ago at={event.at} />
                </p>
              )}
            </li>
          );
        })}
      </ol>
      {missing !== "" && <p class="muted missing-runs">{missing}.</p>}
    </Section>
  );
}

function Repeats({ of }: { readonly of: readonly StoryEvent[] }): VNode {
  const since = of[0]!.at;
  return (
    <details>
      <summary>
        {repeatsText(of)} {since !== null && <>since {<Clock at={since} />}</>}
      </summary>
      {of.map((event, index) => (
        <p key={index}>
          {event.at !== null && <Clock at={event.at} />} <EventText of={event} />
        </p>
      ))}
    </details>
  );
}

/** Shows an event with its first words, the outcome, in bold: for example "dead" in "dead: its handler said…". */
function EventText({ of: { text, error } }: { readonly of: StoryEvent }): VNode {
  const outcome = /^(attempt \d+(?: of \d+)?|[a-z -]{1,24}(?=:|$)|[a-z]+(?=,| by | after ))/.exec(text)?.[0] ?? "";
  return (
    <>
      <b>{outcome}</b>
      <Text of={text.slice(outcome.length)} />
      {error && (
        <code>
          <Text of={error} />
        </code>
      )}
    </>
  );
}
