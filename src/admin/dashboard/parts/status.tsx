/** The tone and the badge for what became of a task. */
import type { VNode } from "preact";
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

export function StatusBadge({ word }: { readonly word: string }): VNode {
  return <Badge tone={toneOf(word)}>{word === "in-doubt" ? "in doubt" : word}</Badge>;
}
