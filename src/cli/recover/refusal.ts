/** The errors with which `vouch recover` declines to act, because a person must judge what has happened. */
import { formatAcl } from "../../backends/task-log/acls.ts";
import { VouchError } from "../../util/errors.ts";

export const Runbook = {
  lostJournal: '"The journal lost records" in docs/operate/data-loss.md',
  byHand: '"Restoring a cell by hand" in docs/operate/data-loss.md',
  otherCluster: '"Moving to another Kafka cluster" in docs/operate/changes.md',
} as const;

export function refusal(reason: string): VouchError {
  return new VouchError("refused", `nothing was changed: ${reason}`);
}

/** A mirror gives every topic a new id, and its old records must not run again. */
export function otherJournalRefusal(journalTopic: string, sign: string): VouchError {
  return refusal(
    `the journal ${journalTopic} is not the one that the cell wrote (${sign}). Check --kafka-brokers, ` +
      `--kafka-group-id and --journal-topic. For a mirrored cluster, see ${Runbook.otherCluster}. ` +
      `Otherwise, see ${Runbook.lostJournal}, and if the coordinator is lost too, "Restoring a cell by hand" there`,
  );
}

/** Kafka does not even say whether such a topic exists, so it cannot be left out. */
export function aclRefusal(topics: readonly string[]): VouchError {
  const acls = topics.toSorted().map((name) => formatAcl({ operation: "Read", type: "topic", name }));
  return refusal(
    `the Kafka user lacks the ACL ${acls.join(", and ")}. The command reads each topic that the cell has had, also one ` +
      `that is out of use or deleted. Allow that with kafka-acls.sh until the recovery is done, and repeat the command`,
  );
}

export function runningRefusal(nodes: readonly string[]): VouchError {
  return refusal(
    `the cell is not stopped: ${nodes.join(", ")}. Stop all nodes, and repeat the command. A node that was killed ` +
      `stays listed until its session ends (--kafka-session-ms)`,
  );
}
