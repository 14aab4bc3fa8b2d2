/** The form above a list of tasks: a topic, and one text to search for. The choice of a topic submits it. */
import type { InputHTMLAttributes, VNode } from "preact";
import { useCell } from "../cell.ts";
import { readField, submitTo, VERBATIM } from "../forms.ts";
import { showResults } from "../route.ts";

interface Props extends Pick<InputHTMLAttributes, "aria-label" | "placeholder" | "defaultValue"> {
  readonly topic: string;
  /** Returns the link to the results. */
  readonly linkOf: (topic: string, typed: string) => string;
}

export function SearchForm({ topic, linkOf, ...input }: Props): VNode {
  const { topics } = useCell().overview;
  return (
    <form onSubmit={submitTo((form) => showResults(linkOf(readField(form, "topic"), readField(form, "typed"))))}>
      <select
        name="topic"
        aria-label="Topic"
        value={topic}
        onChange={(event) => event.currentTarget.form!.requestSubmit()}
      >
        <option value="">All topics</option>
        {topics.map((each) => (
          <option key={each.topic}>{each.topic}</option>
        ))}
      </select>
      <input name="typed" {...input} {...VERBATIM} />
      <button type="submit">Search</button>
    </form>
  );
}
