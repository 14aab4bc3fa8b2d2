/** The view of one group of failures (same topic, reason and error), with its tasks in pages. */
import type { VNode } from "preact";
import { counted } from "../../text/words.ts";
import { FailedList } from "../lists/failed-list.tsx";
import { selectGroup, reasonText, ReportNotices, useFailedReport } from "../parts/failure-facts.tsx";
import { Empty, Head, useTitle } from "../parts/layout.tsx";
import { Ago, Lines, Text } from "../parts/text.tsx";
import { linkTo, type ViewProps } from "../route.ts";

export function GroupView({ query }: ViewProps): VNode {
  const topic = query.get("topic") ?? "";
  const key = query.get("key") ?? "";
  const from = query.get("from") ?? "";
  const asked = useFailedReport(topic);
  const report = asked.response;
  const group = report?.groups.find((each) => each.key === key);
  useTitle(`Failures of ${topic}`);
  const above = (
    <a href={linkTo("failed", { topic })}>
      Failures of <Text of={topic} />
    </a>
  );
  if (report === null || group === undefined) {
    const isEmpty = report?.complete === true && report.troubles.length === 0;
    return (
      <>
        <Head above={above}>{isEmpty ? "No tasks left" : "Failed tasks"}</Head>
        <ReportNotices asked={asked} />
        {isEmpty && <Empty>No task of this kind is unresolved.</Empty>}
      </>
    );
  }
  return (
    <section class="group">
      <Head above={above}>{counted(group.count, `${group.kind} task`)}</Head>
      <ReportNotices asked={asked} />
      <p class="muted">
        <Text of={reasonText(group)} /> · oldest <Ago at={group.oldestAt} /> · newest <Ago at={group.newestAt} />
      </p>
      {group.error !== "" && <Lines of={group.error} />}
      <FailedList
        topic={topic}
        kind={group.kind}
        group={selectGroup(group, report)}
        from={from}
        linkFrom={(from) => linkTo("group", { topic, key, from })}
      />
    </section>
  );
}
