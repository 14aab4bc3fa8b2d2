/**
 * The options that the commands in `../actions.ts` share. Those that choose tasks or decide about them are flags only,
 * so that a forgotten variable or config file cannot make such a decision.
 */
import { hostname, userInfo } from "node:os";
import { type Option, option, type OptionValues, switchFlag, valueFlag } from "../../../config/option.ts";
import { integer, text } from "../../../config/option-types.ts";
import { type Selection, WHY_LENGTH_MAX } from "../../../admin/api/actions.ts";
import { BY_LENGTH_MAX, TEXT_LENGTH_MAX } from "../../../node/operations/http/action-request.ts";
import { askOptions } from "../cell-client.ts";

export const ACTION = "Action";
export const WHICH = "Which tasks";

export function textFlag(group: string, description: string, lengthMax: number = TEXT_LENGTH_MAX): Option<string> {
  const pattern = new RegExp(`^(?=.*\\S).{1,${lengthMax}}$`, "s");
  return valueFlag(
    group,
    text("TEXT", pattern, `a text of 1 to ${lengthMax} characters, not only spaces`),
    description,
  );
}

export const actOptions = {
  by: { ...textFlag(ACTION, "who acts, for the journal", BY_LENGTH_MAX), defaultText: "user@host" },
  ...askOptions,
};

export const why = textFlag(
  ACTION,
  `the reason, for the journal; at most ${WHY_LENGTH_MAX} characters`,
  WHY_LENGTH_MAX,
);

export const selectionOptions = {
  all: switchFlag(WHICH, "all unresolved dead and parked tasks of the topic"),
  error: textFlag(WHICH, "only those whose error contains this text"),
  group: textFlag(WHICH, "only those of this group of `vouch failed`"),
  asOf: option({
    type: integer(0),
    default: -1, // not given
    defaultText: "now",
    group: WHICH,
    description: "only those that had failed when `vouch failed` printed this number",
    flagOnly: true,
  }),
  dryRun: switchFlag(WHICH, "only say what would be done"),
};

/** `--error` and `--group` choose among the ids, or without ids among all tasks. */
export function parseSelection(
  { all, error, group, asOf, dryRun }: OptionValues<typeof selectionOptions>,
  ids: readonly string[],
  violations: string[],
): Selection & { readonly dryRun: boolean } {
  if (all && ids.length > 0) violations.push("expected task ids or --all, got both");
  if (!all && ids.length === 0 && error === "" && group === "")
    violations.push("which tasks? expected task ids, --all, --error or --group; got none");
  return {
    ...(ids.length > 0 ? { ids } : { all: true }),
    ...(error && { error }),
    ...(group && { group }),
    ...(asOf >= 0 && { asOf }),
    dryRun,
  };
}

/** The default of `--by`: "user@host". */
export function localOperatorName(): string {
  let user = `uid ${process.getuid?.() ?? "unknown"}`;
  try {
    const { username } = userInfo();
    if (username !== "" && username !== "unknown") user = username;
  } catch {
    // The user of a container may have no name.
  }
  return `${user}@${hostname()}`.slice(0, BY_LENGTH_MAX);
}
