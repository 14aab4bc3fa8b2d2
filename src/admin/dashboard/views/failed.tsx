/** The view "Failures": the unresolved dead and parked tasks, grouped by topic and by error. */
import type { VNode } from "preact";
import type { FailedReport, FailureGroup } from "../../api/failures.ts";
import { counted, numberText } from "../../text/words.ts";
import { ActionButton, DeadLetterButtons } from "../actions/buttons.tsx";
import type { Proposal } from "../proposal.ts";
import { useKeptState } from "../kept-state.ts";
import { selectGroup, reasonText, ReportNotices, useFailedReport } from "../parts/failure-facts.tsx";
import { Empty, Head, Section, useTitle } from "../parts/layout.tsx";
import { StatusBadge } from "../parts/status.tsx";
import { Ago, Text, TopicLink } from "../parts/text.tsx";
import { CallsBadge } from "../parts/topic-facts.tsx";
import { linkTo, type ViewProps } from "../route.ts";
import { DEAD_LETTER_GONE } from "../../../util/stored-texts.ts";

const GROUPS_AT_ONCE = 20;

interface TopicProps {
  readonly topic: string;
  readonly groups: readonly FailureGroup[];
  readonly report: FailedReport;
}

function tasksIn(groups: readonly FailureGroup[]): number {
  return groups.reduce((sum, group) => sum + group.count, 0);
}

export function FailedView({ query }: ViewProps): VNode {
  const topic = query.get("topic") ?? "";
  const asked = useFailedReport(topic);
  useTitle("Failures");
  const { groups = [], complete = false, counting, troubles = [] } = asked.response ?? {};
  return (
    <>
      <Head above={topic !== "" && <a href={linkTo("failed")}>All failures</a>}>
        {groups.length === 0
          ? "Failures"
          : `${counted(tasksIn(groups), "unresolved failure")} of ${counted(groups.length, "kind")}`}
      </Head>
      <ReportNotices asked={asked} />
      {complete && !counting && groups.length + troubles.length === 0 && (
        <Empty>
          No task <Text of={topic === "" ? "" : `of ${topic} `} />
          is dead or parked.
        </Empty>
      )}
      {[...Map.groupBy(groups, (group) => group.topic)].map(([name, its]) => (
        <TopicGroups key={name} topic={name} groups={its} report={asked.response!} />
      ))}
    </>
  );
}

function TopicGroups({ topic, groups, report }: TopicProps): VNode {
  const [shown, setShown] = useKeptState(`groups of ${topic}`, GROUPS_AT_ONCE);
  // "Run all" counts only the groups that can run again without a further decision.
  const ready = groups.filter(({ rerunNeeds, error }) => rerunNeeds === "nothing" && error !== DEAD_LETTER_GONE);
  const cancelled = ready.reduce((sum, { cancelledCount = 0 }) => sum + cancelledCount, 0);
  const all: Proposal = {
    action: "rerun",
    topic,
    selection: { all: true, asOf: Math.max(...groups.map(({ asOf }) => asOf)) },
    isPartial: !report.complete,
    count: tasksIn(ready),
    cancelled,
    refused: tasksIn(groups) - tasksIn(ready),
    kind: "failed",
    error: "",
    rerunNeeds: "nothing",
  };
  return (
    <Section
      title={
        <>
          <TopicLink topic={topic} /> <CallsBadge topic={topic} />
        </>
      }
      aside={
        ready.length > 1 &&
        all.count > cancelled && (
          <ActionButton proposal={all} label={`Run all ${numberText(all.count - cancelled)} again`} />
        )
      }
    >
      <ul class="card groups">
        {groups.slice(0, shown).map((group) => (
          <li key={group.key}>
            <p class="group-count">
              <b>{numberText(group.count)}</b> <StatusBadge word={group.kind} />
            </p>
            <div>
              <a class="group-error" href={linkTo("group", { topic, key: group.key })}>
                <Text of={group.error || reasonText(group)} />
              </a>
              <p class="muted">
                {group.error !== "" && <Text of={`${reasonText(group)} · `} />}
                newest <Ago at={group.newestAt} /> · oldest <Ago at={group.oldestAt} />
                {group.cancelledCount !== undefined && ` · ${numberText(group.cancelledCount)} marked as cancelled`}
              </p>
            </div>
            <div class="buttons">
              {group.rerunNeeds === "did-not-happen" ? (
                // Some of these tasks may have happened and others not, so no button decides for all.
                <a class="button" href={linkTo("group", { topic, key: group.key })}>
                  Decide for each task
                </a>
              ) : (
                <DeadLetterButtons of={selectGroup(group, report)} />
              )}
            </div>
          </li>
        ))}
      </ul>
      {groups.length > shown && (
        <p class="pager">
          <span class="muted">{counted(groups.length - shown, "smaller kind")} not shown</span>
          <button type="button" onClick={() => setShown(shown + GROUPS_AT_ONCE)}>
            Show more
          </button>
        </p>
      )}
    </Section>
  );
}
