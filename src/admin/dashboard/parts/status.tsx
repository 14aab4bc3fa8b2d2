/** The badge for what became of a task, in the tasks of a key and in the follow-ups of a story. */
import type { VNode } from "preact";
import type { TaskStatus } from "../../api/task-story.ts";
import { statusWord } from "../../text/story-events.ts";
import { Badge, type Tone } from "./layout.tsx";

const TONES: Readonly<Record<string, Tone>> = {
  executed: "good",
  checked: "good",
  dead: "error",
  parked: "warning",
  dropped: "warning",
  unclear: "warning",
  "in-doubt": "warning",
  running: "busy",
  waiting: "busy",
  delayed: "busy",
  retrying: "busy",
};

/** `word` is an outcome, or the state of an unfinished task. */
export function toneOf(word: string): Tone {
  return TONES[word] ?? "plain";
}

export function StatusBadge({ of }: { readonly of: TaskStatus }): VNode {
  const word = statusWord(of);
  return <Badge tone={toneOf(word)}>{word === "in-doubt" ? "in doubt" : word}</Badge>;
}
