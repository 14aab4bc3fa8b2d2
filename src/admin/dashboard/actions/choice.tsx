/** A radio button or a checkbox with its label. By default, its form requires an answer. */
import type { InputHTMLAttributes, VNode } from "preact";

export function Choice({ children, ...input }: InputHTMLAttributes<HTMLInputElement>): VNode {
  return (
    <label class="choice">
      <input required {...input} />
      <span>{children}</span>
    </label>
  );
}
