/** Gives the dry run of `vouch replay` for the selected period. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { ReplayTerms } from "../../api/throughput.ts";
import { HAS_CHECK, HAS_NO_CHECK } from "../actions/replay.tsx";
import { useCell } from "../cell.ts";
import { usePolling } from "../node/polling.ts";
import { CopyButton } from "../parts/copy-button.tsx";
import { ExecutedByList } from "../parts/executed-by.tsx";
import { RequestStatus } from "../parts/layout.tsx";
import { Clock, Text } from "../parts/text.tsx";
import { withQuery } from "../route.ts";
import { type Period, replayCommand } from "./periods.ts";

const POLL_MS = 30_000;
/** Each can repeat an effect, so neither is chosen at first. */
const WITHOUT_CHECK = [
  ["--did-not-happen", "None of them had its effect"],
  ["--again", "Each shall have a second effect"],
] as const;

interface OfferProps {
  /** "" lets the user choose. */
  readonly topic: string;
  /** What is offered until the user chooses. */
  readonly busiest: string;
  readonly period: Period;
  readonly onClear: () => void;
}

export function ReplayOffer({ topic, busiest, period, onClear }: OfferProps): VNode {
  // The calls of `onFailed` cannot be replayed.
  const topics = useCell().overview.topics.flatMap((each) => (each.failuresOf === undefined ? each.topic : []));
  const [picked, choose] = useState(topic);
  const chosen = picked || (topics.includes(busiest) ? busiest : "");
  const isReplayable = topics.some((name) => topic === "" || name === topic);
  return (
    <div class="replay-offer">
      <p>
        {isReplayable && "To replay the tasks of "}
        {isReplayable && topic !== "" && <Text of={topic} />}
        {isReplayable && topic === "" && (
          <select aria-label="Topic to replay" value={chosen} onChange={(event) => choose(event.currentTarget.value)}>
            {chosen === "" && <option value="">Choose a topic</option>}
            {topics.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        )}
        {isReplayable ? " that succeeded from " : "From "}
        <Clock at={new Date(period.sinceMs).toISOString()} /> to <Clock at={new Date(period.untilMs).toISOString()} />
        {isReplayable && ", begin with this dry run"}.{" "}
        <button class="link" onClick={onClear}>
          Clear
        </button>
      </p>
      {isReplayable && chosen !== "" && <Command key={chosen} topic={chosen} period={period} />}
    </div>
  );
}

function Command({ topic, period }: Pick<OfferProps, "topic" | "period">): VNode {
  const asked = usePolling<ReplayTerms>(withQuery("replay-terms", { topic }), () => POLL_MS);
  const [flag, setFlag] = useState("");
  const { needsToken } = useCell();
  const terms = asked.response;
  if (terms === null) return <RequestStatus asked={asked} />;
  const sinceMs = Math.max(period.sinceMs, 1_000 * Math.ceil(terms.sinceMs / 1_000));
  const begins = <Clock at={new Date(sinceMs).toISOString()} />;
  if (sinceMs >= period.untilMs)
    return <p class="muted">There is nothing to replay: the journal begins at {begins}.</p>;
  const node = (location.origin + location.pathname).replace(/\/$/, "");
  const command = replayCommand(topic, { ...period, sinceMs }, { node, flag, needsToken });
  return (
    <>
      {sinceMs > period.sinceMs && <p class="muted">The journal, and so the command, begins only at {begins}.</p>}
      {terms.hasCheck && <p>{HAS_CHECK} Each task runs again only if the check finds no effect.</p>}
      {!terms.hasCheck && (
        <>
          <ExecutedByList of={{ topic, sinceMs, untilMs: period.untilMs }} />
          <p class="muted">
            While a good node ran beside a bad one, its tasks had their effect. Replay that time by task ids.
          </p>
        </>
      )}
      {!terms.hasCheck && (
        <fieldset class="wrap">
          <legend>{HAS_NO_CHECK} So every task would run. Which is true?</legend>
          {WITHOUT_CHECK.map(([value, label]) => (
            <label key={value} class="choice">
              <input type="radio" name="replay" checked={flag === value} onChange={() => setFlag(value)} />
              {label}
            </label>
          ))}
        </fieldset>
      )}
      {(terms.hasCheck || flag !== "") && (
        <div class="command">
          <code class="inset">{command}</code>
          <CopyButton text={command} label="Copy" />
        </div>
      )}
    </>
  );
}
