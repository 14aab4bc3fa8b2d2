/** The links below a list. */
import type { ComponentChildren, VNode } from "preact";

export const TASKS_PER_PAGE = 50;

interface Props {
  readonly first: string | false;
  readonly next: string | false;
  readonly nextLabel?: string;
  readonly children?: ComponentChildren;
}

export function Pager({ first, next, nextLabel = "Next page", children }: Props): VNode {
  const link = (label: string, href: string | false): VNode | false =>
    href !== false && (
      <a class="button" href={href}>
        {label}
      </a>
    );
  return (
    <div class="pager">
      {children}
      {link("First page", first)}
      {link(nextLabel, next)}
    </div>
  );
}
