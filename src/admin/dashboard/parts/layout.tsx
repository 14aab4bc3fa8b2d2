/** The building blocks of all views: headings, sections, badges and notices. */
import type { ComponentChildren, VNode } from "preact";
import { useEffect } from "preact/hooks";
import { escapeText } from "../../../util/escape.ts";
import { useCell } from "../cell.ts";
import type { Polled } from "../node/polling.ts";
import { Text } from "./text.tsx";

export type Tone = "good" | "warning" | "error" | "busy" | "plain";

interface Parent {
  readonly children: ComponentChildren;
}

const SIGNS: Readonly<Record<Tone, string>> = {
  good: "m7 12.5 3.5 3.5 6.5-7.5",
  warning: "M12 7v6m0 4v.01",
  error: "m8.5 8.5 7 7m0-7-7 7",
  busy: "M12 7v5l3 2.5",
  plain: "M8 12h8",
};

/** A status icon. Each tone also has its own shape, for users who cannot distinguish the colours. */
export function Sign({ tone }: { readonly tone: Tone }): VNode {
  return (
    <svg class={`sign ${tone}`} viewBox="0 0 24 24" aria-hidden="true">
      <circle cx="12" cy="12" r="12" />
      <path d={SIGNS[tone]} />
    </svg>
  );
}

export function Badge({ tone, children }: Parent & { readonly tone: Tone }): VNode {
  return <span class={`badge ${tone}`}>{children}</span>;
}

export function useTitle(title: string): void {
  const { cell } = useCell().overview;
  useEffect(() => {
    document.title = escapeText(`${title} · ${cell} · Vouch`);
  }, [title, cell]);
}

interface HeadProps extends Parent {
  /** Links to the views above this one. */
  readonly above?: ComponentChildren;
  readonly actions?: ComponentChildren;
}

export function Head({ above, actions, children }: HeadProps): VNode {
  return (
    <div class="row head">
      <div>
        {above && <p class="above">{above}</p>}
        <h1>{children}</h1>
      </div>
      {actions && <div class="buttons">{actions}</div>}
    </div>
  );
}

interface SectionProps extends Parent {
  readonly title: ComponentChildren;
  readonly aside?: ComponentChildren;
}

export function Section({ title, aside, children }: SectionProps): VNode {
  return (
    <section>
      <div class="row section-head">
        <h2>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  );
}

export function Notice({ tone, children }: Parent & { readonly tone: Tone }): VNode {
  return (
    <div class={`notice ${tone}`} role={tone === "error" ? "alert" : "status"}>
      <Sign tone={tone} />
      <div>{children}</div>
    </div>
  );
}

/** A notice for each text that is not empty. */
export function Notices({ tone, of }: { readonly tone: Tone; readonly of: readonly string[] }): VNode[] {
  return of
    .filter((text) => text !== "")
    .map((text, index) => (
      <Notice key={index} tone={tone}>
        <Text of={text} />
      </Notice>
    ));
}

export function Empty({ children }: Parent): VNode {
  return <p class="card empty">{children}</p>;
}

/** One entry of a `<dl>`. */
export function Fact({ name, children }: Parent & { readonly name: string }): VNode {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

/** Shows that the first response is still missing, or why the last request failed. */
export function RequestStatus({ asked: { response, errorText } }: { readonly asked: Polled<unknown> }): VNode | null {
  if (errorText === "") return response === null ? <Empty>Asking the node…</Empty> : null;
  return <Notices tone="error" of={[`${response === null ? "No answer" : "This may be out of date"}: ${errorText}`]} />;
}
