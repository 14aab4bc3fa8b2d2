/** The totals by state of a search by prefix. */
import type { VNode } from "preact";
import { countQuery, type CountRequest, type TaskCount } from "../../api/task-count.ts";
import { countLines, noMatchText } from "../../text/count-text.ts";
import { numberText } from "../../text/words.ts";
import { usePolling } from "../node/polling.ts";
import { requestJson } from "../node/request.ts";
import { Badge, Empty, Notices, RequestStatus, Section } from "./layout.tsx";
import { toneOf } from "./status.tsx";
import { Text } from "./text.tsx";

const AGAIN_MS_MIN = 5_000;
/** A count reads the whole journal. So an open page waits this many times as long as the last one took. */
const PAUSE_FACTOR = 50;

interface TimedCount {
  readonly count: TaskCount;
  readonly tookMs: number;
}

export function Totals(request: CountRequest): VNode {
  const asked = usePolling<TimedCount>(
    `list/count?${countQuery(request)}`,
    ({ tookMs }) => Math.max(AGAIN_MS_MIN, PAUSE_FACTOR * tookMs),
    async (path, signal) => {
      const beganAt = performance.now();
      return { count: await requestJson<TaskCount>(path, signal), tookMs: performance.now() - beganAt };
    },
  );
  return (
    <Section title="Totals">
      <RequestStatus asked={asked} />
      {asked.response !== null && <Counted count={asked.response.count} prefix={request.prefix} />}
    </Section>
  );
}

function Counted({ count, prefix }: { readonly count: TaskCount; readonly prefix: string }): VNode {
  const lines = countLines(count);
  const reach = <Text of={`Searched ${count.searched}.`} />;
  return (
    <>
      <Notices tone="warning" of={count.troubles} />
      {lines.length === 0 ? (
        <Empty>
          <Text of={noMatchText(count, prefix).replace(/^n/, "N")} />. {reach}
        </Empty>
      ) : (
        <div class="card totals">
          {lines.map(({ topic, total, states }, index) => (
            <p key={index} class="wrap">
              <strong>
                <Text of={`${topic}: ${total}`} />
              </strong>
              {states.map(([state, number]) => (
                <Badge key={state} tone={toneOf(state)}>{`${numberText(number)} ${state}`}</Badge>
              ))}
            </p>
          ))}
          <small>Each id counts once. {reach}</small>
        </div>
      )}
    </>
  );
}
