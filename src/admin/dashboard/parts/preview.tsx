/** The beginning of a task's payload, on one line. */
import type { VNode } from "preact";
import type { ShownBytes } from "../../api/failures.ts";
import { withoutEscapes } from "../../text/payload-text.ts";
import { escapeText } from "../../../util/escape.ts";
import { Text } from "./text.tsx";
import { previewText } from "./preview-text.ts";

/** `of` is null if the record has no payload, and undefined if the node has not given it. */
export function Preview({ of }: { readonly of: ShownBytes | null | undefined }): VNode {
  if (!of) return <span class="muted">{of === null ? "–" : "not known"}</span>;
  if (of.encoding === "base64") return <span class="muted">{previewText(of)}</span>;
  return (
    <span class="id" title={escapeText(withoutEscapes(of.text))}>
      <Text of={previewText(of)} />
    </span>
  );
}
