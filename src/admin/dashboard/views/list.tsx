/** The view "Tasks": a tab for each state, and a search by the beginning of an id. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { LIST_NAMES } from "../../api/task-list.ts";
import { useCell } from "../cell.ts";
import { typedId } from "../format.ts";
import { FailedList } from "../lists/failed-list.tsx";
import { StateList } from "../lists/state-list.tsx";
import { TAB_NAMES, Tabs, TABS } from "../lists/tabs.tsx";
import { ReportNotices, useFailedReport } from "../parts/failure-facts.tsx";
import { Head, useTitle } from "../parts/layout.tsx";
import { TopicLink } from "../parts/text.tsx";
import { SearchForm } from "../parts/search-form.tsx";
import { Totals } from "../parts/totals.tsx";
import { linkTo, type ViewProps } from "../route.ts";

export function ListView({ query }: ViewProps): VNode {
  const topic = query.get("topic") ?? "";
  const prefix = query.get("prefix") ?? "";
  const from = query.get("from") ?? "";
  const asked = TABS.filter((each) => query.get("state")?.split(",").includes(each));
  const tab = asked.length === 1 ? asked[0] : undefined;
  const states = LIST_NAMES.filter((each) => asked.includes(each));
  const [rowCount, setRowCount] = useState<number>();
  useTitle(`${tab === undefined ? "Tasks" : TAB_NAMES[tab]}${topic && ` in ${topic}`}`);
  return (
    <section>
      <div class="row list-bar">
        <Head>Tasks{topic !== "" && <> of {<TopicLink topic={topic} />}</>}</Head>
        {useCell().seesPayloads && <a href={linkTo("key", { topic })}>Search by key</a>}
        <SearchForm
          topic={topic}
          aria-label="Id begins with"
          placeholder="Id begins with"
          defaultValue={prefix}
          linkOf={(topic, typed) => linkTo("list", { topic, state: asked.join(), prefix: typedId(typed) })}
        />
      </div>
      <Tabs topic={topic} prefix={prefix} current={asked.join()} rowCount={rowCount} />
      {prefix !== "" && from === "" && <Totals topic={topic} prefix={prefix} />}
      {tab === "dead" || tab === "parked" ? (
        <>
          <FailureNotices topic={topic} />
          <FailedList
            topic={topic}
            kind={tab}
            prefix={prefix}
            onCounted={setRowCount}
            from={from}
            linkFrom={(from) => linkTo("list", { topic, state: tab, prefix, from })}
          />
        </>
      ) : (
        <StateList
          states={states.length === 0 ? LIST_NAMES : states}
          topic={topic}
          prefix={prefix}
          from={from}
          onCounted={setRowCount}
        />
      )}
    </section>
  );
}

/** A page of failures does not say why tasks may be missing, but the report does. */
function FailureNotices({ topic }: { readonly topic: string }): VNode | null {
  const asked = useFailedReport(topic);
  return asked.response && <ReportNotices asked={asked} />;
}
