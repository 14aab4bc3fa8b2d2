/** Names the tasks of an action in its dialog, so that the operator can compare them once more. */
import type { VNode } from "preact";
import type { NamedTask } from "../../api/named-tasks.ts";
import { Preview } from "../parts/preview.tsx";
import { Id } from "../parts/text.tsx";

/** It takes the focus if it can have more lines than fit, so that a keyboard can scroll it. */
export function Subjects({ of }: { readonly of: readonly NamedTask[] }): VNode {
  return (
    <ul class="inset subjects" aria-label="Tasks" tabIndex={of.length > 1 ? 0 : undefined}>
      {of.map(({ id, preview }, index) => (
        <li key={index} class="wrap">
          <Id of={id} /> {preview && <Preview of={preview} />}
        </li>
      ))}
    </ul>
  );
}
