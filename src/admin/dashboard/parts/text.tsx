/**
 * Components for text that comes from users or nodes, and for times. Control characters are escaped, and `<bdi>` keeps
 * right-to-left text from reordering what stands around it.
 */
import type { VNode } from "preact";
import type { ListedTask } from "../../api/task-list.ts";
import { callText } from "../../text/call-text.ts";
import type { RelatedTask } from "../../api/task-runs.ts";
import { escapeText, idText } from "../../../util/escape.ts";
import { useCell } from "../cell.ts";
import { clockTime, relativeTime } from "../format.ts";
import { linkTo } from "../route.ts";

const TAIL_LENGTH = 8;

export function Text({ of }: { readonly of: string }): VNode {
  return <bdi dir="ltr">{escapeText(of)}</bdi>;
}

export function Id({ of }: { readonly of: string }): VNode {
  return (
    <bdi class="id" dir="ltr">
      {idText(of)}
    </bdi>
  );
}

/** A long id is cut at the end of its line. */
export function TaskLink({ id, topic }: { readonly id: string; readonly topic: string }): VNode {
  return (
    <a class="task-link" href={linkTo("task", { id, topic })} title={idText(id)}>
      <Id of={id} />
    </a>
  );
}

/** Like `TaskLink`, for a list. */
export function ListedId({ id, topic, failedTask }: Pick<ListedTask, "id" | "topic" | "failedTask">): VNode {
  const text = failedTask === undefined ? idText(id) : callText(failedTask);
  const isLong = Array.from(idText(failedTask?.id ?? id)).length > 2 * TAIL_LENGTH;
  return <ListedLink text={text} href={linkTo("task", { id, topic })} keepsTail={isLong} />;
}

interface ListedLinkProps {
  readonly text: string;
  readonly href: string | undefined;
  /** The ids and keys of a list often differ only at their ends, so a long one loses its middle. */
  readonly keepsTail: boolean;
}

export function ListedLink({ text, href, keepsTail }: ListedLinkProps): VNode {
  const characters = Array.from(text);
  const tail = keepsTail ? characters.splice(-TAIL_LENGTH).join("") : "";
  return (
    <a class="task-link one-line" href={href} title={text}>
      <bdi class="id" dir="ltr">
        {tail === "" ? text : <span>{characters.join("")}</span>}
        {tail}
      </bdi>
    </a>
  );
}

export function Related({ of: { topic, id } }: { readonly of: RelatedTask }): VNode {
  return (
    <span class="wrap related">
      <TaskLink id={id} topic={topic} />
      <span class="muted">
        in <Text of={topic} />
      </span>
    </span>
  );
}

export function TopicLink({ topic }: { readonly topic: string }): VNode {
  return (
    <a href={linkTo("topic", { name: topic })}>
      <Text of={topic} />
    </a>
  );
}

/** Keeps line breaks and tabs. It takes the focus, so that a keyboard can scroll it. */
export function Lines({ of }: { readonly of: string }): VNode {
  return <pre tabIndex={0}>{of.replace(/[^\n\t]+/g, escapeText)}</pre>;
}

export function Ago({ at }: { readonly at: string }): VNode {
  const { nowMs } = useCell();
  return (
    <time dateTime={at} title={clockTime(at, nowMs)}>
      {relativeTime(at, nowMs)}
    </time>
  );
}

export function Clock({ at }: { readonly at: string }): VNode {
  const { nowMs } = useCell();
  return <time dateTime={at}>{clockTime(at, nowMs)}</time>;
}
