/** The fields of the dialog that replays one task, and what the dashboard says about a topic's check. */
import type { VNode } from "preact";
import type { ReplayTerms } from "../../api/throughput.ts";
import { usePolling } from "../node/polling.ts";
import { ExecutedByList } from "../parts/executed-by.tsx";
import { withQuery } from "../route.ts";
import { Choice } from "./choice.tsx";

const POLL_MS = 30_000;
const CHECK_IS = "code that looks up whether a task's effect has happened";
export const HAS_CHECK = `This topic has a check: ${CHECK_IS}.`;
export const HAS_NO_CHECK = `This topic has no check (${CHECK_IS}).`;

export function ReplayFields({ topic, id }: { readonly topic: string; readonly id: string }): VNode {
  const hasCheck = usePolling<ReplayTerms>(withQuery("replay-terms", { topic }), () => POLL_MS).response?.hasCheck;
  return (
    <>
      <p>{hasCheck === undefined ? `A check is ${CHECK_IS}.` : hasCheck ? HAS_CHECK : HAS_NO_CHECK}</p>
      {hasCheck === false && <ExecutedByList of={{ topic, id }} />}
      <fieldset>
        <legend>When shall its handler run again?</legend>
        {hasCheck !== false && (
          <Choice type="radio" name="kind" value="check">
            <b>Only if the check finds no effect.</b>
          </Choice>
        )}
        <Choice type="radio" name="kind" value="didNotHappen">
          I have looked: <b>it did not happen</b>.
        </Choice>
        <Choice type="radio" name="kind" value="again">
          <b>For a second effect</b>, under a new reference and with new follow-ups.
        </Choice>
      </fieldset>
    </>
  );
}
