/** A choice that a dialog requires before it acts. */
import type { ComponentChildren, VNode } from "preact";

interface Props {
  readonly type: "checkbox" | "radio";
  readonly name: string;
  readonly value: string;
  /** Only for an answer that the operator has already given. */
  readonly isChosen?: boolean;
  readonly children: ComponentChildren;
}

export function Choice({ type, name, value, isChosen = false, children }: Props): VNode {
  const field = { name, value, required: true, defaultChecked: isChosen };
  return (
    <label class="choice">
      {type === "radio" ? <input type="radio" {...field} /> : <input type="checkbox" {...field} />}
      <span>{children}</span>
    </label>
  );
}
