/**
 * Generates docs/reference/cli.md and docs/reference/http-api.md. The commands and options come from `src/cli`; all
 * other text of these pages is written here. Run `npm run generate` after a change.
 */
import { loadCommands } from "../../../src/cli/commands.ts";
import type { Command } from "../../../src/cli/command.ts";
import { ExitCode } from "../../../src/util/exit-code.ts";
import { flagName, type OptionTable } from "../../../src/config/option.ts";
import { askOptions } from "../../../src/cli/operate/cell-client.ts";
import { runOptions } from "../../../src/cli/task-source.ts";
import type { ActionOutcome } from "../../../src/admin/api/actions.ts";
import type { DisplayOutcome } from "../../../src/admin/api/task-end.ts";
import { codeCell, markdownList, markdownTable } from "./markdown-table.ts";
import { commandOptionList } from "./option-rows.ts";

const COMMANDS = await loadCommands();

const EXIT_CODES: Readonly<Record<keyof typeof ExitCode, string>> = {
  done: "success; for `run`, the node has drained",
  proofFailed:
    "`demo` could not show that every task was done once, `rehearse` has found a wrong check, or `doctor` or `build` has found a problem",
  usage: "the command line, the configuration, a task module or the data directory is wrong",
  gaveUp:
    "any other failure: a node stopped without a drain, no node answered, an action was refused or interrupted, a rehearsal has no verdict, or `health` got a 503",
  partly: "an action has ended, but not as asked for every task; or the answer of `failed` or `list` may lack tasks",
};

const OUTCOMES: Readonly<Record<DisplayOutcome, string>> = {
  executed: "the handler returned",
  checked: "the task may have run, and the check said that it was done",
  closed: "an operator closed the dead or parked task",
  cancelled: "an operator cancelled it while it waited",
  parked: "its record is in `<topic>.parked`",
  unclear: "it ended on another node or after a hang, and the journal does not say whether it had its effect",
  dropped: 'nobody knows whether it ran, and `onUnknown` is `"drop"`',
  dead: "its record is in `<topic>.dead`",
  duplicate: "another record with its task id was executed, or it was coalesced",
  later: "it moved to `<topic>.later`",
  "passed-by":
    "the filter returned false, or its record is the placeholder of an urgent task, a dead letter of another consumer group or an operator's decision of an earlier dedup epoch",
  decided: "an operator asked for a rerun, a close, a cancel or a reschedule, with or without success",
};

const ACTION_OUTCOMES: Readonly<Record<ActionOutcome, string>> = {
  executed: "it ran again, and succeeded",
  checked: "it did not run, because the check or the journal says that it was done",
  closed: "it is closed",
  cancelled: "it will not run unless it is sent again",
  rescheduled: "it will run at its new time",
  triggered: "the scheduled run is stored",
  aborted: "it is parked, and does not start again by itself",
  unconfirmed: "its signal is aborted, but it is not parked: it still runs, or may run again",
  failed: "it is dead or parked again",
  delayed: "it waits for its next attempt",
  pending: "the decision is stored and will take effect, for example after a pause. In a dry run: the task was chosen",
  "too-late": "it had begun or ended before it was cancelled or rescheduled, or it had ended before it was aborted",
  stale: "another decision came first, or the task has ended in another way since",
  "not-open": "no unresolved task has this id",
  refused: "the action does not apply to this task; the text says which one does",
};

/** Flags that several commands take as a whole. The page lists each group once. */
const FLAG_GROUPS = [
  { heading: "Kafka flags", keys: /^kafka(Brokers|Tls|Ca|Cert|Key|Sasl|Oauth)/ },
  { heading: "ZooKeeper flags", keys: /^zookeeper/ },
].map(({ heading, keys }) => ({ heading, entries: Object.entries(runOptions).filter(([key]) => keys.test(key)) }));

const RESULT_FIELDS: readonly (readonly [name: string, meaning: string])[] = [
  ["state", "`done`, or `failed` if the action ended early"],
  ["text", "a sentence for a person"],
  ["total", "how many tasks were chosen; for `pause`, `resume` and `limit`, how many nodes must confirm"],
  ["sent", "how many of them have a stored decision, or have confirmed"],
  ["outcomes", "how many tasks have each outcome"],
  ["tasks", "`id`, `outcome` and `text` of at most 100 tasks, first those that did not end as asked"],
];

const ACTION_FIELDS = [
  ["`rerun`", "`ids`, or `all: true`. Optional: `error`, `group`, `asOf`, `didNotHappen`, `rate`"],
  ["`replay`", "`ids`, or `since` and `until`. Optional: `didNotHappen`, `again`, `rate`"],
  ["`close`", "`happened`, and `ids` or `all: true`. Optional: `error`, `group`, `asOf`"],
  ["`cancel`", "`ids`. Optional: `force`, `closeDead`, `whys` (a `why` for each id)"],
  ["`cancel-waiting`", "optionally `key`, `delayed`, `reruns` (`also` or `only`)"],
  ["`reschedule`", "`ids`, and `runAt`: a time, `now`, or a list with one for each id"],
  ["`abort`", "`id`"],
  [
    "`trigger`",
    "`schedule`. Optional: `at`, a past time of the schedule. `missed: true` takes only missed runs: all, that of `at`, or those up to `until`",
  ],
  ["`pause`, `resume`", "a pause needs `why`"],
  [
    "`limit`",
    "`perSecond`, `concurrency` or both; or `clear: true`. With `limitedAt`, the `at` of a limit or null, it replaces no other limit",
  ],
];

const ROUTES: readonly (readonly [path: string, answer: string])[] = [
  ["/livez", "200, or 503 if the process must be restarted"],
  [
    "/readyz",
    "200 if the node takes part in the work, else 503 with the [checks](../operate/monitoring.md#probes) that fail",
  ],
  ["/metrics", "the [metrics](metrics.md), in Prometheus's text format"],
  ["/status", "the node's role, partitions, counters and raised alarms"],
  ["/task?id=…", "what this node and the journal know of a task. `topic` limits the search"],
  [
    "/history",
    "a page of tasks that ended. Takes `topic`, `outcome`, `since` and `until` (ISO 8601), and `newest` (a count)",
  ],
  ["/task/story?id=…", "what all nodes know of a task, its time line, and its unresolved records with their errors"],
  [
    "/failed",
    "the groups of unresolved dead and parked tasks. Takes `topic`. While `complete` is false, ask again. With `counting`, the newest failures are missing",
  ],
  [
    "/failed/tasks?topic=…",
    "a page of these tasks. Takes `group`, `limit` and `from`. A task with `deadLetterGone` can only be closed",
  ],
  [
    "/list?state=…",
    "a page of [a list](../operate/dashboard.md#lists): `tasks`, `next`, `searched` and `troubles`. Takes `topic`, `prefix`, `limit`, `without=retrying` and `from`",
  ],
  [
    "/list/count?prefix=…",
    "the totals (including `coalesced`) in `topics`, with `complete`, `searched` and `troubles`. Takes `topic`, `since`",
  ],
  ["/cell", "the status of all nodes, `sentence`, `problems`, and `counting` while failures are being counted"],
  ["/overview", "what the dashboard shows: problems, topics and nodes"],
  ["/events", "the overview about once a second, as server-sent events"],
  ["/samples", "this node's counters of the last hour, its backlogs and its latest errors, for the other nodes"],
  ["/access", "`mayAct`, and `why` if this caller may not. With the read token, also `isReader`"],
  ["/actions", "POST: [an action](http-api.md#post-actions)"],
  ["/tasks", "POST: [stores tasks](http-api.md#post-tasks)"],
  ["/tasks/search", "POST: [finds tasks by key](http-api.md#post-taskssearch)"],
  [
    "/tasks/results",
    "POST `{ topic, ids, withError? }`: `results` has [each id's end](../tasks/sending.md#waiting-for-a-task) or `null`. `?knownEnds` puts what a wait returns at its timeout into `knownEnds`, each valid for `dueInMs`. With `?holdMs=` (up to 5000), a line of JSON comes whenever the ids in its `indexes` end or change. A full node answers at once, without `indexes`",
  ],
  [
    "/tasks/status",
    "POST `{ topic, ids, withError? }`: `statuses` has, for each id, [its state and progress](../tasks/sending.md#status-and-progress)",
  ],
];

/** A command's section. Options that it shares with `run`, or with all commands that query a cell, are only linked. */
function commandSection({ name, summary, positionals, options }: Command): string {
  const takes = positionals.length === 0 ? "" : ` Arguments: \`${positionals.join(" ")}\`.`;
  const head = `## \`${name}\`\n\n\`vouch ${name}\` ${summary}.${takes}`;
  if (options === runOptions) return `${head}\n\nIts options are in [configuration](configuration.md).`;
  if (Object.keys(runOptions).every((key) => key in options)) {
    const own = Object.fromEntries(Object.entries(options).filter(([key]) => !(key in runOptions)));
    return `${head}\n\n${commandOptionList(own)}\n\nIt also takes all [options of \`run\`](configuration.md).`;
  }
  if ((options as OptionTable)["node"] !== askOptions.node) return `${head}\n\n${listAndFlags(options)}`;
  const own = Object.entries(options).filter(([key, entry]) => (askOptions as OptionTable)[key] !== entry);
  // An option of several commands is explained at the first of them.
  const homes = Map.groupBy(own, ([key, entry]) => COMMANDS.find((command) => command.options[key] === entry)!.name);
  const table = homes.has(name) ? `${commandOptionList(Object.fromEntries(homes.get(name)!))}\n\n` : "";
  homes.delete(name);
  const borrowed = [...homes].map(([home, entries]) => `${flagList(entries)} of [\`${home}\`](#${home}), and `);
  return `${head}\n\n${table}Plus ${borrowed.join("")}[the shared options](#whom-a-command-asks).`;
}

function flagList(entries: readonly (readonly [string, OptionTable[string]])[]): string {
  return entries.map(([key, entry]) => codeCell(`--${flagName(key, entry)}`)).join(", ");
}

function listAndFlags(options: OptionTable): string {
  const entries = Object.entries(options);
  const shared = entries.filter(([key, entry]) => (runOptions as OptionTable)[key] === entry);
  const own = Object.fromEntries(entries.filter((entry) => !shared.includes(entry)));
  const groups = FLAG_GROUPS.filter((group) => group.entries.every(([key]) => key in options));
  const single = shared.filter(([key]) => !groups.some((group) => group.entries.some(([each]) => each === key)));
  const links = groups.map(({ heading }) => `[the ${heading}](#${heading.toLowerCase().replace(" ", "-")})`);
  const flags = [flagList(single), ...links].filter((text) => text !== "").join(", and ");
  return `${commandOptionList(own)}${flags === "" ? "" : `\n\nIt also takes a node's ${flags}.`}`;
}

const named = ([name, meaning]: readonly [string, string]): string[] => [codeCell(name), meaning];

export function cliText(): string {
  const codes = Object.entries(EXIT_CODES).map(([name, meaning]) => [
    String(ExitCode[name as keyof typeof ExitCode]),
    meaning,
  ]);
  return `# Command line

_Generated by \`npm run generate\`; do not edit._

\`vouch --version\` prints the version, and each command's \`--help\` has examples. All commands read flags, variables, \`--env-file FILE\` and \`--config FILE\` [as a node does](configuration.md).
Only an option that has a variable has a key in the JSON file, such as \`idPrefix\`. Arguments that begin with a dash go last, after \`--\`.

[A time](configuration.md#values) is \`now\`, a span such as \`15m\`, or a date. A period includes both of its ends.

The output says \`<topic>.later\` even if \`laterTopic\` renames that topic. In JSON, \`partition\` 32768 + n means its partition n.

${COMMANDS.map(commandSection).join("\n\n")}

## While you develop

\`vouch dev\` watches your modules and their imports, except installed packages, computed paths and \`.env\`, whose changes need a restart. When you save or press Ctrl-C, running
handlers end first. A second Ctrl-C leaves their tasks in doubt. If a module does not load, or a handler ends the process, no node runs until the next
save. After such a crash, tasks wait for 18 s, and those that were running are in doubt.

While it runs, \`produce\` and the commands that ask a cell use its node if you call them in the same folder. They ignore variables such as \`KAFKA_BROKERS\`. Use a flag to
reach another cell. \`produce\` also writes to \`.vouch\` while no node runs, unless you name another log.

## While no node runs

\`task\` and \`history\` can read a \`--data-dir\` (by default \`.vouch\`) on which no node runs. They work on a temporary copy, and
\`task --json\` adds the field \`folder\`. They do not load your modules, so they find an unfinished task only by its header
\`task-id\` or its offset, and find no errors in renamed side topics.

## Whom a command asks

A command asks \`--node\`, or else the nodes that a named coordinator lists (\`--coordinator kafka\`, \`--zookeeper\` or \`--data-dir\`). Otherwise it asks the
node at \`--http-listen\`, which answers for the whole cell. As a flag, \`--http-listen\` wins over a coordinator, except for an action whose flags name both.

${listAndFlags(askOptions)}

${FLAG_GROUPS.map(({ heading, entries }) => `### ${heading}\n\n${flagList(entries)}.`).join("\n\n")}

## Actions

The commands from \`rerun\` to \`limit\` are actions. They print progress on standard error. Ctrl-C, SIGTERM and SIGHUP stop one. Stored decisions still take effect, and so does a stored \`cancel --waiting\`.

It is safe to repeat an action: tasks that it has already handled are \`not-open\` or \`stale\`, unless they have failed again.
But each \`trigger\` without \`--at\` or \`--missed\` makes a new run, each \`cancel --waiting\` also cancels newer tasks, and \`rerun\` also runs tasks whose rerun you have cancelled.

The exit code is 4 if any chosen task lacks the outcome that the action asks for: one of the first seven, or \`pending\` in a dry run.

${markdownList(Object.entries(ACTION_OUTCOMES).map(named))}

With \`--json\`, the result is one object:

${markdownList(RESULT_FIELDS.map(named))}

## Outcomes

\`task\` and \`history\` say how a task ended in these words:

${markdownList(Object.entries(OUTCOMES).map(named))}

## Exit codes

${markdownTable(["code", "meaning"], codes)}

A killed process ends with [137](../operate/troubleshooting.md#exit-code-137-without-a-message).
`;
}

export function httpText(): string {
  return `# HTTP API

_Generated by \`npm run generate\`; do not edit._

## Routes

A node serves the dashboard at \`/\` of \`--http-listen\`, and these routes. [Security](../operate/security.md#who-may-act) says who may call them, within [limits](limits.md#requests).

Answers are JSON unless the table says otherwise, and an error is \`{ "error": text }\`. While the node is starting, only the dashboard, \`/livez\`,
\`/metrics\` and \`/access\` answer 200.

${markdownTable(["route", "answer"], ROUTES.map(named))}

To get the next page, pass the last page's \`next\` as \`from\`. In \`/history\`, \`next\` contains both \`from\` and \`skip\`. A page can be
empty and still have a \`next\`. \`searched\` says how far the search has come, and \`troubles\` says why tasks may be missing.

\`/overview\` leaves out retired topics. \`/status\` has \`missingTopics\` (the node stays ready), a topic's \`cellSlots\` (its limit in the cell), the last ten
minutes' \`core.suspicions\`, and a partition's \`ceiling\` (the end of its reserved offsets, which can lie beyond the log's).

A task in \`/list\` has \`topic\`, \`id\`, \`text\`, \`at\` and \`attempts\`, and can have \`outcome\`, \`key\` and \`canReschedule\`.

## A task's end

In \`/history\` and in a task's details, a finished task can have these fields:

- \`dedupEpoch\` (above 0) and \`topicGeneration\` (above 1): offsets can repeat when either rises.
- \`runs\`: \`count\`, \`checkedNotExecuted\` and \`checkedUnknown\`, since the last rerun. With the outcome \`checked\`, \`attempts\` also counts all known runs.
- \`reranAfterUnknown\`: \`onUnknown: "execute"\` ran the task, although an earlier run may have had its effect.
- \`by\` and \`why\`: an operator's name and reason for a decision. An abort has \`abortedBy\` and \`abortedWhy\`.
- \`replay\`: \`of\`, the id of the replayed task, and \`effectId\`, the id in its reference.
- \`takenBack\`, \`stopped\`: \`{ by, why }\` of the cancel of a rerun, or of a task that still ended dead or parked.
- \`trigger\`: who has triggered a scheduled run, as \`{ by, why, at }\`. A task's details list these in \`triggers\`.

## GET /task/story

The answer is that of \`vouch task --json\`. Beside \`state\`, \`text\`, \`timeline\` and \`open\`, it has [the task's details](../operate/dashboard.md#task-details):

- \`sent\`: up to 8 records, with \`topic\`, \`place\`, \`at\`, \`runAt\` if it has one, \`placeholder\` (the true position, if an urgent task's \`place\` is made up), \`parent\`, \`isUnread\` (it waits in the backlog), and \`record\` if the caller may see payloads.
- \`runs\`: each with \`topic\`, \`kind\` (\`run\` or \`check\`), \`attempt\`, \`node\`, \`at\`, \`tookMs\`, \`error\` and \`result\`.
  A run's result is \`executed\`, \`failed\`, \`unknown\` or \`snoozed\`. A check's result is its answer, \`none\` or \`invalid\`.
- \`open[].attemptsMax\`: how many attempts the task gets in all.
- \`sent[].failedTask\`, \`parentFailedTask\`: the failed task, if this task or its parent is a call of \`onFailed\`. Lists and searches have the first too.
- \`records[].end.moved\`: why a task has moved to \`<topic>.later\`, with [\`reason\`](journal-format.md#notes) and \`dueAt\`. A plain delay has none.
- \`followUps\`: the \`topic\` and \`id\` of each. \`hasMoreFollowUps\` is true if the list is cut.
- \`followUpStates\`: the tree of follow-ups, depth first. Each has \`topic\`, \`id\`, \`depth\` (from 1), \`hasMoreFollowUps\`,
  and \`state\`, \`outcome\` and \`text\` as in [a search](#post-taskssearch).
- \`onFailed\`: the calls of \`onFailed\` for this task, and their follow-ups, in the same form.
- \`records[].stopped\`: who has cancelled a task that still waits in \`<topic>.later\`, as \`{ by, why }\`.
- \`activity\`, if the caller may see payloads: [what each running attempt has reported](../tasks/sending.md#progress-and-log).
  It has \`topic\`, \`node\`, \`progress\` (\`fraction\` and \`text\`, or null), \`log\` (each with \`at\`, \`level\` and \`text\`)
  and the number of \`earlierLines\`. A running task in \`/list\` has the same \`progress\`.
- \`waits\`: for each \`topic\`, the \`ms\` to the first start, \`since\` it was \`sent\` or \`due\`. While \`hasStarted\` is false, it is the wait so far.

If a task has several records, \`state\` describes a successful one, else an unfinished one, else the one that ended last. An
end has \`isGone\` if \`<topic>.later\` has lost the task's record.

## POST /tasks/search

This [finds tasks by key](../operate/dashboard.md#finding-tasks-by-key). The request has \`key\`, and may have \`topic\`, \`limit\` (at most 1000),
and \`from\`. The answer has \`tasks\`, \`next\`, \`searched\`, \`troubles\`, and the number of \`records\` read.

A task has \`topic\`, \`id\`, \`place\` (topic:partition:offset), \`sentAt\`, \`text\` and \`state\`: that of [a list](../operate/dashboard.md#lists), or \`unknown\`.
A finished task has its \`outcome\`. If the state comes from another record with the same id, \`statusFrom\` has that record's position. A task whose original record is gone can be on two pages, with the same \`place\`.

## POST /tasks

\`\`\`sh
curl http://localhost:7480/tasks -H 'Content-Type: application/json' \\
  -d '{"topic":"payments","tasks":[{"id":"order-1","value":{"account":"anna","cents":500}}]}'
\`\`\`

A task has one of \`value\` (JSON), \`text\` and \`base64\`. It may have \`id\`, \`key\`, \`runAt\` and \`headers\`, as in [the client](../tasks/sending.md#the-client).
A key or a header's value is a string, a whole number, \`null\` or \`{ "base64": text }\`. \`isIdGenerated: true\` lets the topic's own \`taskId\` overrule \`id\`.

The answer \`{ "ids": […] }\` means that all tasks are stored. After a 400, a 413, or an error with \`"mayBeStored": false\`, none is. A 404 means that the topic
is not the cell's, does not exist, or refuses the node's writes, and a 422 that the log refused a task. After a 503 or without an answer, send the request again.
A task without \`id\` can then run twice.

On the embedded log, a send creates a missing topic of the node, with 6 partitions.

## POST /actions

\`\`\`sh
curl -N http://localhost:7480/actions -H 'Content-Type: application/json' \\
  -d '{"action":"rerun","topic":"webhooks","by":"ann","all":true,"error":"timeout"}'
\`\`\`

Every request has \`action\`, \`topic\` and \`by\`, and may have \`dryRun\`. All but \`resume\` and \`limit\` take \`why\`. Times need a zone, and an unknown field is refused.

${markdownList(ACTION_FIELDS)}

To act only on the failures that you have seen, pass the \`asOf\` of their group in \`/failed\`. Tasks that failed later are then left out. For several groups of one topic, pass the highest \`asOf\`.

The answer has one [object](cli.md#actions) per line, at
least every 2 s. Its \`state\` is \`running\` in every line but the last. If the caller disconnects, the action stops as after Ctrl-C.

After a \`cancel\` or a \`reschedule\`, an item of \`tasks\` can have these fields:

- \`mayStillRun\` is true if a record with its id may run, because the action did not reach it or was too late.
- \`isRunning\` is true if an attempt still ran, or was within its \`effectSettleMs\`, when a \`cancel\` stopped [waiting for it](../tasks/delayed.md#a-task-that-runs). \`/actions?waitMs=N\` sets that wait: 5000 by default, at most 30000.
- \`was\` says what the cell remembers of the id, if no record waits: \`cancelled\`, \`ended\` or \`unknown\`.
`;
}
