/** The section of a topic's view with the median and the slow end of its waits and runs. */
import type { VNode } from "preact";
import type { Percentiles, TopicTimes } from "../../api/overview.ts";
import { counted, durationText } from "../../text/words.ts";
import { timeRange } from "../format.ts";
import { Fact, Section } from "./layout.tsx";

export function Times({ of: { periodMs, waits, runs } }: { readonly of: TopicTimes }): VNode {
  return (
    <Section title="How long it takes" aside={<span class="muted">Whole cell, last {durationText(periodMs)}</span>}>
      <div class="times">
        <Card name="Wait" meaning="until the first start" noun="task" of={waits} />
        <Card name="Run" meaning="of one attempt" noun="attempt" of={runs} />
      </div>
    </Section>
  );
}

interface CardProps extends Readonly<Record<"name" | "meaning" | "noun", string>> {
  readonly of: Percentiles | null;
}

function Card({ name, meaning, noun, of }: CardProps): VNode {
  return (
    <div class="card padded">
      <h3>
        {name}{" "}
        <span class="muted">
          {meaning}
          {of !== null && ` · ${counted(of.count, noun)}`}
        </span>
      </h3>
      {of === null ? (
        <p class="muted">No {noun} in this time.</p>
      ) : (
        <dl class="wrap facts">
          <Fact name="Median">{timeRange(of.median)}</Fact>
          <Fact name="99th percentile">{timeRange(of.p99)}</Fact>
        </dl>
      )}
    </div>
  );
}
