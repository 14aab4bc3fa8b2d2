/** A task's Kafka key, which leads to all tasks with that key. */
import type { VNode } from "preact";
import type { ShownBytes } from "../../api/failures.ts";
import { isCut, keyText } from "../../text/key-text.ts";
import { linkTo } from "../route.ts";
import { ListedLink } from "./text.tsx";

/** In a list, a longer key may lose its middle. */
const SHORT_LENGTH = 14;

interface Props {
  /** null if the record has no key, and undefined if the node could not read the record. */
  readonly of: ShownBytes | null | undefined;
  readonly isListed?: boolean;
}

export function KeyLink({ of, isListed = false }: Props): VNode {
  if (of === null) return <span class="muted">–</span>;
  if (of === undefined) return <span class="muted">not known</span>;
  const text = keyText(of);
  // The beginning of a key would find nothing, so it gets no link.
  const href = isCut(of) ? undefined : linkTo("key", { key: text });
  if (isListed)
    return <ListedLink text={text} href={href} keepsTail={of.encoding === "utf8" && text.length > SHORT_LENGTH} />;
  return (
    <a class="task-link" href={href} title={text}>
      <bdi class="id" dir="ltr">
        {text}
      </bdi>
    </a>
  );
}
