/** The field `topic` of a search form. A choice submits the form. */
import type { VNode } from "preact";
import { useCell } from "../cell.ts";

export function TopicSelect({ value }: { readonly value: string }): VNode {
  const { topics } = useCell().overview;
  return (
    <select
      name="topic"
      aria-label="Topic"
      value={value}
      onChange={(event) => event.currentTarget.form!.requestSubmit()}
    >
      <option value="">All topics</option>
      {topics.map((each) => (
        <option key={each.topic}>{each.topic}</option>
      ))}
    </select>
  );
}
