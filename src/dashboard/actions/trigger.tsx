/** The fields of the dialog that triggers a schedule, and the request that they make. */
import type { VNode } from "preact";
import type { Action } from "../../http-api/actions.ts";
import { typedTime } from "../format.ts";
import { readField, VERBATIM } from "../forms.ts";
import { Id } from "../parts/text.tsx";
import type { Proposal } from "../proposal.ts";

type TriggerProposal = Extract<Proposal, { action: "trigger" }>;

export function TriggerFields({ of: { schedule } }: { readonly of: TriggerProposal }): VNode {
  return (
    <>
      <p class="subject">
        <Id of={schedule} />
      </p>
      <p>This sends one more tick now, or the regular tick of a past time.</p>
      <label class="field">
        Time? Optional, in {new Intl.DateTimeFormat().resolvedOptions().timeZone} unless it ends in Z or an offset
        <input type="text" name="at" placeholder="2027-01-31 03:00" maxLength={100} {...VERBATIM} />
      </label>
    </>
  );
}

export function triggerAction({ schedule }: TriggerProposal, form: FormData): Action {
  const at = readField(form, "at");
  return { action: "trigger", schedule, ...(at !== "" && { at: typedTime(at) }) };
}
