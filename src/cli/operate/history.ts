/**
 * `vouch history`: lists the tasks that ended in a period, from the journal. It reads through a node, or from a data
 * folder.
 */
import { offByDefault, option } from "../../config/option.ts";
import { choices, integer, moment, parsePastMoment } from "../../config/option-types.ts";
import { VouchError } from "../../util/errors.ts";
import { memberUrl } from "../../admin/requests/node-request.ts";
import { byTime, FIRST_PAGE } from "../../admin/api/history.ts";
import { DISPLAY_OUTCOMES } from "../../admin/api/task-end.ts";
import { historyLine, pauseLine } from "../../admin/text/task-end-text.ts";
import { timeText } from "../../admin/text/words.ts";
import { storedHistory } from "../stored/stored-cell.ts";
import { escapedJson, escapeText } from "../../util/escape.ts";
import { CellClient, askOptions, withoutConnection } from "./cell-client.ts";
import type { CommandContext, Command } from "../command.ts";
import { ExitCode } from "../../util/exit-code.ts";
import { fromNodes, HistoryReader } from "./history-reader.ts";

const GROUP = "Which tasks";
const OTHER_EFFECTS_HINT =
  "a task has also had its effect if it is checked, or closed as happened: use --outcome executed,checked,closed\n";

const options = {
  since: option({
    type: moment,
    default: "1h",
    group: GROUP,
    description: "tasks that ended from this time on; for example 15m, 7d or 2026-12-23T21:40 (UTC)",
  }),
  until: option({ type: moment, default: "now", group: GROUP, description: "and up to this one" }),
  outcome: option({
    type: choices(DISPLAY_OUTCOMES),
    default: [],
    defaultText: "all",
    group: GROUP,
    description: `only some of ${DISPLAY_OUTCOMES.join(", ")}`,
  }),
  limit: option({
    type: integer(1, 100_000),
    default: 0, // no limit
    defaultText: "all",
    unit: "tasks",
    group: GROUP,
    description: "only this many tasks, the newest",
  }),
  ...askOptions,
  json: offByDefault("Output", "one JSON object per task"),
  pauses: offByDefault("Output", "with --json: also an object for each pause and resume of a topic"),
};

export const historyCommand: Command = {
  name: "history",
  summary: "lists tasks that ended, the newest last",
  details: "It reads the journal of the cell, which also has the tasks from before the last start.",
  positionals: ["[topic]"],
  options,
  mainOptions: withoutConnection(options),
  run: history,
};

async function history(context: CommandContext): Promise<ExitCode> {
  const { stream, err } = context;
  const loaded = context.load(options);
  const { values, positionals } = loaded;
  const nowMs = Date.now();
  const sinceMs = parsePastMoment(values.since, nowMs)!;
  const untilMs = parsePastMoment(values.until, nowMs)!;
  const backwards =
    sinceMs > untilMs ? [`--since ${values.since}: expected a time before --until ${values.until}`] : [];
  const cell = new CellClient(loaded, backwards, context.warn);

  const [topic = ""] = positionals;
  await using stored = await cell.openDataFolder();
  if (stored !== null) {
    const lack = stored.journal === null ? ", which has no journal" : "";
    err(`no node runs; read from ${escapeText(stored.folder)}${lack}\n`);
  }
  const reader = new HistoryReader(
    stored === null
      ? fromNodes(await findNodes(cell), cell.timeoutMs, cell.credentials)
      : storedHistory.bind(null, stored),
  );
  const question = { topic, outcomes: values.outcome, sinceMs, untilMs, page: FIRST_PAGE };
  const pages = values.limit === 0 ? reader.read(question) : [await reader.newest(question, values.limit)];
  let found = false;
  for await (const tasks of pages) {
    // If the limit has cut the list, leave out the pauses before its first task. "" sorts before every time.
    const from = values.limit > 0 && tasks.length === values.limit ? tasks[0]!.at : "";
    const pauses = values.json && !values.pauses ? [] : reader.takePauses().filter(({ at }) => at >= from);
    const lines = [...tasks, ...pauses].toSorted(byTime).map((entry) => {
      if (values.json) return `${escapedJson(entry)}\n`;
      return `${"end" in entry ? historyLine(entry) : pauseLine(entry)}\n`;
    });
    if (lines.length > 0) await stream(lines.join(""));
    found ||= lines.length > 0;
  }
  if (!found && topic !== "" && !reader.topics.includes(topic))
    throw new VouchError("usage", `no topic "${topic}" in this cell (it has ${reader.topics.join(", ")})`);
  if (!found) err(`no such task ended between ${timeText(sinceMs)} and ${timeText(untilMs)}\n`);
  if (values.outcome.includes("executed") && !(values.outcome.includes("checked") && values.outcome.includes("closed")))
    err(OTHER_EFFECTS_HINT);
  return ExitCode.done;
}

async function findNodes(cell: CellClient): Promise<readonly string[]> {
  if (cell.via !== "coordinator") return [await cell.onlyNode()];
  const { members } = await cell.observe();
  if (members.length === 0) throw new VouchError("unavailable", cell.noNodesText);
  const urls = members.map(memberUrl).filter((url) => url !== "");
  if (urls.length === 0) throw new VouchError("unavailable", "no node of this cell has an HTTP port (--http-listen)");
  return urls;
}
