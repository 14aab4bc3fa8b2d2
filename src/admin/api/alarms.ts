/**
 * All alarms that a node can raise, what each means, and what to do about it. `src/node/operations/alarms` raises them,
 * and each is a series of the metric `vouch_alarm`. The overview shows the headline and the advice. `npm run generate`
 * writes docs/reference/alarms.md from this table, and the levels into deploy/alerts.yaml.
 */
import type { Problem } from "./overview.ts";
import { OTHER_GROUP_WARNING } from "../../backends/task-log/group-warning.ts";

export interface RaisedAlarm {
  readonly alarm: AlarmName;
  /** The topic, partition or node that the alarm is about; "" for an alarm that has no subjects. */
  readonly subject: string;
  readonly message: string;
}

export interface AlarmSummary {
  readonly level: Problem["level"];
  /** `{nodes}` is replaced by the nodes that have raised the alarm, and `{subjects}` by its subjects. */
  readonly headline: string;
  /** `{errors}` is replaced by advice for the errors of the subjects. */
  readonly advice: string;
}

/** These fields are Markdown, and only the manual has them. */
interface AlarmDescription extends AlarmSummary {
  readonly cause: string;
  /** Each begins with a quoted log line. */
  readonly messages?: readonly string[];
  /** Continues `advice`. */
  readonly moreAdvice?: string;
}

/** Gives all entries one type, and keeps their names as a type of its own. */
function byName<Name extends string>(table: Record<Name, AlarmDescription>): Readonly<Record<Name, AlarmDescription>> {
  return table;
}

/** The most serious alarm is first. */
export const ALARMS = byName({
  "ids-deleted": {
    level: "error",
    headline: "Tasks can run twice: the journal has lost task ids",
    advice: "Raise the journal's retention.",
    cause:
      "Within the last 10 minutes, the journal's retention has deleted task ids that the cell should still " +
      "remember. **Their duplicates can run**, because a node that starts has forgotten these ids.",
    moreAdvice: "The message says by how much.",
  },
  "copies-gone": {
    level: "error",
    headline: "Delayed tasks may be lost",
    advice:
      "If the .later topic is a copy, its tasks will run. Otherwise set cleanup.policy=compact, and go on as the message says.",
    cause:
      "`<topic>.later` is deleted. Or, within the last 10 minutes, it was replaced or has lost waiting tasks. " +
      "Losses in `.dead` and `.parked` raise no alarm.",
    moreAdvice:
      "If the topic is missing, restart the nodes. `vouch history --outcome later --since 30d` lists the tasks that" +
      " moved there; let `--since` cover your longest delay. Send again only those that `vouch task` calls gone, " +
      "each with its own id. One without an id may still run if it was due already. Take the payloads from the " +
      "original topic or from your producer.",
  },
  "too-few-nodes": {
    level: "error",
    headline: "No task starts: too few nodes run",
    advice: "Start more nodes.",
    cause: "Fewer nodes run than `--min-in-sync`, so no task starts.",
    moreAdvice: "Or restart the only one with `--single-node`.",
  },
  journal: {
    level: "error",
    headline: "The journal fails on {nodes}, so tasks wait",
    advice: "Repair what the message names.",
    cause:
      "The journal cannot be written or read. Without writes, nothing is committed. Without reads, tasks with an id" +
      " wait. The node keeps trying, and no task is lost.",
    moreAdvice:
      "The journal needs `cleanup.policy=delete`, and each cell needs its own. If records are lost or damaged, see " +
      "[data loss](../operate/data-loss.md#the-journal-lost-records).",
  },
  truncated: {
    level: "error",
    headline: "{subjects} stopped: records that the cell has read are gone",
    advice:
      "If the topic was created again, stop all nodes and run vouch recover. " +
      'Otherwise see "A topic lost its end" in docs/operate/data-loss.md.',
    cause:
      "Records that this cell has read are gone, and others get their offsets, so the partition stops. The topic " +
      "[lost its end](../operate/data-loss.md#a-topic-lost-its-end), was created again, or is [in another " +
      "cluster](../operate/changes.md#moving-to-another-kafka-cluster).",
    messages: ["`… stopped: the partition's leader epoch fell from … to …`"],
  },
  order: {
    level: "warning",
    headline: "Order by key needs attention in {subjects}",
    advice:
      "Repair the task that keeps its key, or split a key with a large backlog. After new partitions, look at the keys that have moved.",
    cause:
      "In a topic with [an order](../tasks/ordering.md), one task or the backlog of one key has held up later tasks" +
      " for 30 s. Or a topic with `order` or `coalesce` has gained partitions within the last 10 minutes, so a " +
      "key's new tasks can run before and beside those in its old partition.",
    moreAdvice: "To give up on the task, deploy a handler that throws `FailedForGood` for it.",
  },
  "out-of-range": {
    level: "error",
    headline: "Records of {subjects} were deleted before they were read",
    advice: "Go on as the message says, and end the topic's retention: vouch doctor says how.",
    cause:
      "The topic's retention was shorter than its backlog, so records are gone. The node still runs those that it " +
      "has in memory, and then the partition stops. **A restart or a rebalance loses these too.** So first resume a" +
      " paused topic, and keep all nodes running until each partition has caught up or stopped. If the offsets " +
      "have expired too, it goes on.",
    moreAdvice:
      "After you have set the group's offset, the tasks that are left are in doubt, although they have not run. So " +
      'do not start the nodes with `onUnknown: "drop"`.',
  },
  "commit-fatal": {
    level: "error",
    headline: "{subjects} stopped: the broker refuses commits",
    advice: "Correct what the broker names, and restart the node.",
    cause:
      "The broker refuses the commits of a partition, which stops. Usually `offset.metadata.max.bytes` is below " +
      "4,096.",
    messages: ["`… stopped: the task log refuses commits: …`"],
  },
  "takeover-refused": {
    level: "error",
    headline: "{subjects} stopped: the group's offset is not this cell's",
    advice:
      "If the coordinator has lost its data, stop all nodes and run vouch recover. Otherwise " +
      `give the cell a consumer group of its own, or set startAt: "committed". ${OTHER_GROUP_WARNING}.`,
    cause: "The group's offset is another program's or another cell's, so the partition stops.",
    messages: [
      "`… stopped: takeover refused: the group has committed offset …, which is not Vouch's; …`",
      "`… stopped: takeover refused: committed offset … is another cell's: either two cells share this consumer group, …; or ZooKeeper's data of the cell was lost, …`",
    ],
    moreAdvice: "For `startAt`, first stop the other program and all nodes.",
  },
  "position-below-from": {
    level: "error",
    headline: "{subjects} stopped: the group's offset was set back too far",
    advice: "Set the offset to where the cell stood.",
    cause:
      "The group's offset was set to before the one at which this cell began. The cell does not know whether those " +
      "older tasks were done, so the partition stops.",
    messages: ["`… stopped: committed offset … lies below …, where this cell began to read; …`"],
    moreAdvice: "Or [rewind](../operate/recovery.md#replaying-on-purpose).",
  },
  unreadable: {
    level: "error",
    headline: "{subjects} stopped: the log is damaged",
    advice: "Repair the log, or move the group's offset past the damage.",
    cause:
      "A record batch is damaged or of an unknown kind. The node finishes the records before it, and tries again " +
      "every 10 s.",
    messages: ["`… reads no further: the task log cannot be read from offset … on`"],
    moreAdvice: "Stop all nodes before you move the offset.",
  },
  "partition-unavailable": {
    level: "error",
    headline: "{nodes} cannot read some partitions",
    advice: "Repair the broker or the ACLs, or end the open transaction.",
    cause:
      "A partition has no leader that answers, the node may not read its topic, or a producer has left a " +
      "transaction open. The other partitions continue.",
  },
  rights: {
    level: "error",
    headline: "The Kafka user of {nodes} lacks {subjects}",
    advice: "Add the ACL; vouch doctor --print gives the commands.",
    cause:
      "The node's Kafka user lacks an [ACL](../operate/security.md#kafka-acls). Tasks that need it wait. A node " +
      "checks its ACLs every 30 s, and needs no restart.",
  },
  "set-aside-refused": {
    level: "error",
    headline: "{nodes} cannot write dead, parked or delayed tasks",
    advice: "Create the topic, raise its record size, or grant the ACL to write it.",
    cause:
      "A dead, parked or delayed record cannot be written, so its partition cannot commit past it. Nothing is lost.",
  },
  later: {
    level: "error",
    headline: "Delayed tasks cannot be moved on {nodes}",
    advice: "Repair the .later topic, its brokers or the ACLs.",
    cause: "`<topic>.later` cannot be read or written, so due tasks wait. The node keeps trying.",
  },
  outbox: {
    level: "error",
    headline: "Tasks wait in the outbox: {subjects}",
    advice: "Repair what the message names. docs/tasks/outbox.md says how to retry or remove a refused row.",
    cause:
      "Tasks wait in [the outbox](../tasks/outbox.md), and none is lost. The relay cannot use the database or a " +
      "topic, rows are refused, or a row has waited for over a minute.",
    moreAdvice:
      "If the message names only a row's age, and the backlog does not shrink, give the nodes of that topic a " +
      "relay.",
  },
  schedule: {
    level: "error",
    headline: "No tick of {subjects} is sent",
    advice: "Repair what the message names. The newest tick then runs.",
    cause:
      "A [scheduled run](../tasks/schedules.md) is late. Or the clock has gone back, and the schedule waits so that" +
      " nothing runs twice.",
    moreAdvice: "If the clock was wrong before and is right now, wait, or give the schedule another name.",
  },
  stalled: {
    level: "error",
    headline: "No task of {subjects} starts on {nodes}, and nothing explains it",
    advice: "Save /status, restart the node, and report the bug.",
    cause: "Tasks have waited for 30 s although slots are free, and nothing explains it. This is a bug in Vouch.",
  },
  "no-handler": {
    level: "error",
    headline: "No node has a handler for {subjects}",
    advice: "Start a node with the handler. Deleting the topic would lose these tasks.",
    cause: "A topic has due, delayed, dead or parked tasks, and no node has a handler for it.",
    moreAdvice: "If it is no longer needed, [retire it](../operate/changes.md#retiring-a-topic).",
  },
  "start-at": {
    level: "error",
    headline: "A new topic is not read, because it has older records or can lose tasks",
    advice: "Do what the message says. After a change of the definition, restart the nodes.",
    cause:
      "A topic has records from before this cell, and no [`startAt`](../operate/deploying.md#changing-a-cell). " +
      "Another program may have done these tasks, so the topic waits. So does a new topic with " +
      "[a retention or compaction](../operate/kafka.md#retention).",
  },
  retention: {
    level: "error",
    headline: "Kafka deletes unfinished tasks of {subjects}",
    advice: "Run the command in the message, or raise the retention. Then find out why its tasks wait.",
    cause:
      "The oldest unfinished record of a task topic has used half of the topic's [`retention.ms`](../operate/kafka.md#retention). " +
      "Once such records are deleted, the alarm says so, and lasts until the cell has gone past them.",
  },
  "topic-fails": {
    level: "error",
    headline: "All tasks of {subjects} fail",
    advice: "{errors}",
    cause:
      "All tasks of a topic fail on this node, so it [slows the topic](../tasks/retries.md#outages) until one" +
      " succeeds. The alarm also comes when 20 tasks in a row are invalid or fail for good. Those are dead at once.",
    moreAdvice:
      "Repair the handler, its service or the producer, and then `vouch rerun` the dead tasks. While tasks die, " +
      "[pause the topic](../operate/actions.md#pausing-a-topic). If the alarm keeps returning, the topic may need [a key for each " +
      "receiver](../tasks/retries.md#topics-without-a-key-for-each-receiver).",
  },
  "check-outage": {
    level: "error",
    headline: "The check of {subjects} gives no answer, and no task succeeds",
    advice: "Repair the check or its service. To park a bad record that holds its key: vouch cancel TOPIC ID --force.",
    cause:
      "A [check](../concepts/checks.md) has thrown or timed out for a minute, and no task of its topic has succeeded " +
      "meanwhile. Its tasks wait for up to a day, and an ordered one holds up its key.",
    moreAdvice: "That takes effect once the check has failed for as long as `retry` lasts.",
  },
  "check-misses": {
    level: "error",
    headline: "The check of {subjects} does not find tasks that have succeeded",
    advice: "Repair the check or handler. Once a new task has ended this alarm, rerun parked tasks.",
    cause: "The check has failed [its test](../concepts/checks.md#how-a-check-is-tested), so it could repeat effects.",
  },
  "check-follow-ups": {
    level: "error",
    headline: "The check of {subjects} does not send the handler's follow-ups",
    advice: "Call context.send in the check too. Then rerun the parked tasks.",
    cause: "The check has failed [its test](../concepts/checks.md#how-a-check-is-tested), so it could lose follow-ups.",
  },
  "handler-hangs": {
    level: "error",
    headline: "A handler or a check hangs on {nodes}",
    advice: "Pass the abort signal to everything that it waits for.",
    cause:
      "A handler or a check ignores its time limit and its abort signal. It keeps its slot, and no other node runs " +
      "its task. [With too many such handlers](../tasks/retries.md#hanging-handlers), the node stops, and your " +
      "supervisor restarts it. It also stops if checks fill their slots for a minute, or one hangs for " +
      "`--hang-max-ms`.",
  },
  "stray-errors": {
    level: "error",
    headline: "Tasks count as executed, but something that they did not await has failed",
    advice: "Catch a promise whose failure does not matter. vouch task shows each task's error.",
    cause:
      "Within the last 10 minutes, a successful handler left [an uncaught error](../tasks/retries.md#uncaught-errors).",
  },
  "topic-settings": {
    level: "warning",
    headline: "Topic settings will lose tasks, or stop the next start",
    advice: "Correct them, also in a topic operator that manages them. vouch doctor says how.",
    cause:
      "The [settings](../operate/kafka.md#topics) of `<topic>.later` delete tasks that wait, those of `.dead` or `.parked` " +
      "delete payloads, a task topic has [a retention or compaction](../operate/kafka.md#retention), or no node would start with those of " +
      "`<group>.cell`. Often a topic operator has reset them " +
      "to the broker's defaults. A `retention.ms` that you set on `.dead` or `.parked` raises no alarm.",
  },
  file: {
    level: "warning",
    headline: "A certificate or a secret of {nodes} is not valid, or expires soon",
    advice: "Replace the file. The node follows it without a restart.",
    cause:
      "A file with a certificate, a key or a secret is invalid. The node keeps the last valid content, but would " +
      "not start again. While a token's file is invalid, the node accepts no such token. The alarm also comes in " +
      "the last tenth of a certificate's life, at most 14 days before its end.",
  },
  "ticks-skipped": {
    level: "warning",
    headline: "Ticks of {subjects} are skipped: an earlier one is unfinished",
    advice: "Repair what that tick waits for, or cancel it. To find it: vouch list.",
    cause:
      'A [schedule](../tasks/schedules.md) with `overlap: "skip"` has skipped three or more runs in a row, because ' +
      "an earlier one is unfinished.",
    moreAdvice: "If runs often take this long, give the schedule a longer period.",
  },
  "foreign-commit": {
    level: "warning",
    headline: "Another program moved the offset of {subjects}",
    advice: "Stop that program, and look whether it skipped records.",
    cause:
      "Within the last 10 minutes, a node has found that another program moved the group's offset. Nodes read the " +
      "offsets only when they join the group.",
    messages: [
      "`…: committed offset … was not written by this cell (watermark …)` It was moved back, which is harmless.",
      "`…: … offsets were skipped by a commit that is not this cell's; continues at …` These records do not run.",
    ],
    moreAdvice: "To run those, [rewind](../operate/recovery.md#replaying-on-purpose) to the offset before them.",
  },
  "dedup-window": {
    level: "warning",
    headline: "Task ids of {subjects} are forgotten too early",
    advice: "Raise --remember and the journal's retention, or lower dedupWindowMs.",
    cause: "A topic forgets task ids that are younger than its `dedupWindowMs`, so their duplicates run.",
    moreAdvice:
      "First raise the journal's [`retention.bytes`](../operate/kafka.md#topics) to 400 × the `--remember` that the message " +
      "names. Then restart the nodes one by one with that option. Beyond 50,000,000 ids or a node's memory, use " +
      "more cells.",
  },
  "twins-apart": {
    level: "warning",
    headline: "Tasks of one key of {subjects} can run on two nodes",
    advice: "Restart all nodes.",
    cause:
      "In a topic with `order`, `coalesce` or `limits.perKey`, a partition and its counterpart in `<topic>.later` have been on " +
      "different nodes for 30 s. So a key's delayed tasks and reruns do not count together with its other tasks. " +
      "The cause is that `<topic>.later` has gained partitions.",
  },
  coalesce: {
    level: "warning",
    headline: "Tasks of {subjects} are dropped, because their ids equal their keys",
    advice: "Send these tasks with a key and without an id.",
    cause:
      "In the last ten minutes, a topic with `coalesce` has dropped a task as a duplicate whose id equals its key. " +
      "An id runs once, so every later send for that key is dropped too, although its state reads as executed.",
  },
  clock: {
    level: "warning",
    headline: "The clock of {subjects} is wrong",
    advice: "Set the clock, and run a time service.",
    cause:
      "A node's clock differs by more than 3 s from the median of all nodes' clocks, by which delayed tasks are " +
      "due.",
  },
  "kafka-login": {
    level: "error",
    headline: "Authentication at Kafka fails on {nodes}",
    advice: "Correct the certificate, the password or the source of tokens.",
    cause:
      "New connections to Kafka fail because of a certificate, a password or a token. When the open ones end, the " +
      "node waits as in an outage. A TLS proxy whose broker is down can look like a refused client certificate.",
    moreAdvice: "The node needs no restart.",
  },
  trimming: {
    level: "warning",
    headline: "Old records of {subjects} are not deleted",
    advice: "The topic grows. Remove the cause that the message names before the brokers' disks are full.",
    cause:
      "The leader cannot delete the records of a task topic that are older than its [keeping time](../operate/kafka.md#retention). " +
      "It lacks the ACL `Delete`, its requests keep failing, or a cell has not finished such a record.",
    moreAdvice: "Delete the group of a cell that is gone for good.",
  },
  quota: {
    level: "warning",
    headline: "A Kafka quota throttles {nodes}",
    advice: "Raise the quota, and give the nodes a Kafka user of their own.",
    cause:
      "A broker throttles this node, so tasks run only as fast as [the quota](../operate/kafka.md#quotas) " +
      "allows. The journal and `<topic>.later` count towards it.",
  },
  "event-loop": {
    level: "warning",
    headline: "The event loop of {nodes} stood still",
    advice:
      "Await context.yieldTurn() before a handler computes, move that work into a Worker, or give the node more CPU.",
    cause:
      "The event loop stood still within the last minute, usually because a handler computes without awaiting. " +
      "Meanwhile the node answers nobody. If it leads, all nodes wait for it.",
    moreAdvice: "See [handlers that compute](../operate/sizing.md#handlers-that-compute).",
  },
  verdicts: {
    level: "warning",
    headline: "The leader's answers are slow",
    advice: "Look at the CPU and the network of the slowest node.",
    cause:
      "A node asks the leader before it runs tasks, and the answers are slow. Each waits for the slowest member, " +
      "which the overview names if it stands out.",
    moreAdvice: "If none is named, begin with the leader. You can stop a slow node if `--min-in-sync` nodes remain.",
  },
  "calls-lost": {
    level: "warning",
    headline: "Dead letters were deleted, so some failures may get no call of onFailed",
    advice: "Look at the failed tasks whose dead letter is gone. Later failures get their calls.",
    cause:
      "Within the last 10 minutes, dead letters were deleted before [`onFailed`](../tasks/on-failed.md) was called " +
      "for them.",
    moreAdvice: "`vouch failed` lists these tasks. Do for them what `onFailed` has not done.",
  },
  "offsets-lost": {
    level: "warning",
    headline: "The committed offset of {subjects} was lost",
    advice:
      "Raise offsets.retention.minutes on the brokers. Tasks that this has put in doubt may be parked. To see them: vouch failed.",
    cause:
      "The group's offset has expired or was deleted. The cell [continues from its own " +
      "record](../operate/data-loss.md#the-groups-offsets-are-lost). The alarm ends after 10 minutes.",
    messages: ["`…: the group's committed offset is gone; …`"],
  },
});

export type AlarmName = keyof typeof ALARMS;
export const ALARM_NAMES: readonly AlarmName[] = (Object.keys(ALARMS) as AlarmName[]).sort();
