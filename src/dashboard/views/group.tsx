/** The view of one group of failures (same topic, reason and error), with its tasks in pages. */
import type { VNode } from "preact";
import type { FailedPage } from "../../http-api/failures.ts";
import { counted } from "../../text/words.ts";
import { DeadLetterButtons } from "../actions/buttons.tsx";
import { useCell } from "../cell.ts";
import { count } from "../format.ts";
import { usePolling } from "../node/polling.ts";
import { selectGroup, reasonText, ReportNotices, useFailedReport } from "../parts/failure-facts.tsx";
import { KeyLink } from "../parts/key-link.tsx";
import { Badge, RequestStatus, Empty, Fact, Head, Section, useTitle } from "../parts/layout.tsx";
import { Ago, Clock, Lines, ListedId, Text } from "../parts/text.tsx";
import { linkTo, type ViewProps, withQuery } from "../route.ts";

const TASKS_PER_PAGE = 25;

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
    return (
      <>
        <Head above={above}>One kind of failure</Head>
        <ReportNotices asked={asked} />
        {report?.complete && report.troubles.length === 0 && <Empty>No task of this kind is unresolved.</Empty>}
      </>
    );
  }
  return (
    <>
      <Head above={above} actions={<DeadLetterButtons of={selectGroup(group, report)} isMain />}>
        {counted(group.count, `${group.kind} task`)}
      </Head>
      <ReportNotices asked={asked} />
      <div class="card stack padded">
        {group.error !== "" && <Lines of={group.error} />}
        <dl class="facts">
          <Fact name="Why">
            <Text of={reasonText(group)} />
          </Fact>
          <Fact name="Oldest">
            <Ago at={group.oldestAt} />
          </Fact>
          <Fact name="Newest">
            <Ago at={group.newestAt} />
          </Fact>
        </dl>
      </div>
      <Section title="Tasks, the oldest first">
        <Tasks topic={topic} group={key} from={from} />
      </Section>
    </>
  );
}

function Tasks({ topic, group, from }: Readonly<Record<"topic" | "group" | "from", string>>): VNode {
  const path = withQuery("failed/tasks", { topic, group, from, limit: TASKS_PER_PAGE });
  const asked = usePolling<FailedPage>(path, () => 10_000);
  const seesKeys = useCell().seesPayloads;
  const { tasks = [], next = null } = asked.response ?? {};
  return (
    <>
      <RequestStatus asked={asked} />
      {asked.response !== null && tasks.length === 0 && <Empty>No task of this page is unresolved.</Empty>}
      {tasks.length > 0 && (
        <table class="card tasks">
          <thead>
            <tr>
              <th>Task</th>
              {seesKeys && <th class="key">Key</th>}
              <th>Error</th>
              <th class="number attempts">Attempts</th>
              <th class="number time">Failed at</th>
            </tr>
          </thead>
          <tbody>
            {tasks.map((task) => (
              <tr key={`${task.origin} ${task.id}`}>
                <th scope="row">
                  <ListedId id={task.id} topic={topic} failedTask={task.failedTask} />{" "}
                  {task.cancelled && <Badge tone="plain">cancelled</Badge>}
                </th>
                {seesKeys && (
                  <td class="key" data-name="Key">
                    <KeyLink of={task.key} />
                  </td>
                )}
                <td class="cut">
                  <Text of={task.error} />
                </td>
                <td class="number" data-name="Attempts">
                  {count(task.attempts)}
                </td>
                <td class="number" data-name="Failed at">
                  <Clock at={task.at} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {(from !== "" || next !== null) && (
        <nav class="pager" aria-label="Pages">
          {from !== "" && (
            <a class="button" href={linkTo("group", { topic, key: group })}>
              First page
            </a>
          )}
          {next !== null && (
            <a class="button" href={linkTo("group", { topic, key: group, from: next })}>
              Next page
            </a>
          )}
        </nav>
      )}
    </>
  );
}
