/** A task's Kafka key, which leads to all tasks with that key. */
import type { VNode } from "preact";
import type { ShownBytes } from "../../api/failures.ts";
import { isCut, keyText } from "../../text/key-text.ts";
import { linkTo } from "../route.ts";

/** `of` is null if the record has no key, and undefined if the node could not read the record. */
export function KeyLink({ of }: { readonly of: ShownBytes | null | undefined }): VNode {
  if (of === null) return <span class="muted">–</span>;
  if (of === undefined) return <span class="muted">not known</span>;
  const text = keyText(of);
  // The beginning of a key would find nothing, so it gets no link.
  return (
    <a class="task-link" href={isCut(of) ? undefined : linkTo("key", { key: text })} title={text}>
      <bdi class="id" dir="ltr">
        {text}
      </bdi>
    </a>
  );
}
