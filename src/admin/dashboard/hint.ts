/**
 * The nodes' advice is also written for terminals, so it can end with a command, such as "To go on: vouch resume
 * mails". The dashboard shows a link or a button in its place. Only the end counts, because the rest can quote an error.
 */
const COMMAND =
  /To ([a-z ]+): vouch (failed|list|pause|resume|limit)(?:\.|(?: ([\w.-]+))??(?: --([\w-]+) ?([\w,-]*))?)$/;

export interface Hint {
  readonly label: string;
  readonly action: "failed" | "list" | "pause" | "resume" | "limit" | "clear-limit";
  /** "" for all topics. */
  readonly topic: string;
  /** The states of a list, with commas between them; "" for all. */
  readonly state: string;
}

export function splitHint(advice: string): { readonly text: string; readonly hint: Hint | null } {
  const found = COMMAND.exec(advice);
  if (found === null) return { text: advice, hint: null };
  const [, purpose = "", command, topic = "", flag, value = ""] = found;
  const action = flag === "clear" ? "clear-limit" : (command as Hint["action"]);
  const words = action === "pause" || action === "resume" ? `${action} ${topic}` : purpose;
  const label = words[0]!.toUpperCase() + words.slice(1);
  return { text: advice.slice(0, found.index), hint: { label, action, topic, state: flag === "state" ? value : "" } };
}

const RUN_COMMAND = /To ([a-z ]+): vouch (?:task (\S+) --topic ([\w.-]+)|trigger ([\w.-]+) ([\w.-]+) --at (\S+))$/;

/** A command about one run of a schedule: to show it, or to send it. */
export type RunHint = { readonly label: string; readonly topic: string } & (
  { readonly id: string } | { readonly schedule: string; readonly time: string }
);

export function splitRunHint(advice: string): { readonly text: string; readonly hint: RunHint } | null {
  const found = RUN_COMMAND.exec(advice);
  if (found === null) return null;
  const [, purpose = "", id, ofTask = "", topic = "", schedule = "", time = ""] = found;
  const label = purpose[0]!.toUpperCase() + purpose.slice(1);
  const hint = id === undefined ? { label, topic, schedule, time } : { label, topic: ofTask, id };
  return { text: advice.slice(0, found.index), hint };
}
