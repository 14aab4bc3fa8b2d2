/** The payload, the key and the headers of a task's record. */
import type { VNode } from "preact";
import type { OpenTask, ShownBytes } from "../../../api/failures.ts";
import { withoutEscapes } from "../../../text/payload-text.ts";
import { counted } from "../../../text/words.ts";
import { useCell } from "../../cell.ts";
import { indentJson } from "../../format.ts";
import { CopyButton } from "../../parts/copy-button.tsx";
import { Lines, Text } from "../../parts/text.tsx";

const SHOWN_BYTES_MAX = 64 * 1_024;

function bytesText(bytes: ShownBytes | null): string {
  return bytes === null ? "(none)" : bytes.encoding === "base64" ? `${bytes.text} (base64)` : bytes.text;
}

export function TaskRecord({ of }: { readonly of: OpenTask["record"] }): VNode {
  const { seesPayloads } = useCell();
  if (of === null)
    return (
      <p class="muted">{seesPayloads ? "The topic has no record of this task now." : "The payload needs a token."}</p>
    );
  const { key, value, headers } = of;
  return (
    <>
      <div class="payload">
        <div class="row section-head">
          <h2>
            Payload{" "}
            {value !== null && (
              <small>
                {counted(value.bytes, "byte")}
                {value.bytes > SHOWN_BYTES_MAX && ", of which this is the beginning"}
                {value.encoding === "base64" && ", binary, shown in base64"}
              </small>
            )}
          </h2>
          {value !== null && (
            <CopyButton text={value.text} label={value.bytes > SHOWN_BYTES_MAX ? "Copy the beginning" : "Copy"} />
          )}
        </div>
        {value === null ? (
          <p class="muted">The record has no value.</p>
        ) : (
          <Lines of={indentJson(withoutEscapes(value.text))} />
        )}
      </div>
      <details>
        <summary>Key and {counted(headers.length, "header")}</summary>
        <dl class="headers">
          {[["Key", key] as const, ...headers].map(([name, bytes], index) => (
            <div key={index}>
              <dt>
                <Text of={name} />
              </dt>
              <dd>
                <Text of={bytesText(bytes)} />
              </dd>
            </div>
          ))}
        </dl>
      </details>
    </>
  );
}
