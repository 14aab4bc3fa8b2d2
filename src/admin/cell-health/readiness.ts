/** Decides from a node's status whether `GET /readyz` reports the node as ready, and gives the reasons if it is not. */
import type { AlarmName } from "../api/alarms.ts";
import { type NodeStatus, stoppedPartitions } from "../api/node-status.ts";
import { topicWaitTexts } from "../text/node-notes.ts";

/** One condition of readiness. `detail` is "" if it is met. */
export interface ReadinessCheck {
  readonly name: string;
  readonly ok: boolean;
  readonly detail: string;
}

/** Scripts wait a minute for `/readyz`. So the journal keeps a node from being ready only in its first so many ms. */
const JOURNAL_WAIT_MS = 30_000;

/** `node` is null while the node is starting, and `startingOn` is then what it waits for. */
export function readiness(node: NodeStatus | null, startingOn = ""): readonly ReadinessCheck[] {
  if (node === null) return [{ name: "started", ok: false, detail: startingText(startingOn) }];
  const { core, standby = false } = node;
  const check = (name: string, ok: boolean, detail: string): ReadinessCheck => ({ name, ok, detail: ok ? "" : detail });
  const serving = core.role === "leader" || core.role === "member";
  const waiting = core.waitingFor === "" ? `${core.role}, not a member` : core.waitingFor;
  const problems = [...stoppedPartitions(node).map(({ name, why }) => `${name}: ${why}`), ...node.unreadable];
  const reading = journalReadText(node);
  const withoutAlarm = (name: string, alarm: AlarmName): ReadinessCheck => {
    const messages = messagesOf(node, alarm);
    return check(name, messages.length === 0, messages.join("; "));
  };
  return [
    // `member`: the node is in the set of nodes that acknowledge the leader's grants.
    check("in-sync", standby || core.member, waiting),
    check("lease", standby || (serving && core.leaseRemainingMs > 0), waiting),
    check("group", standby || node.groupJoined, groupText(node.groupTrouble)),
    check("partitions", problems.length === 0, problems.join("; ")),
    check("handlers", node.hanging.length === 0, node.hanging.join("; ")),
    // Writes to the side topics: `.dead`, `.parked` and `.later`.
    check("set-aside", node.setAsideTrouble === "", node.setAsideTrouble),
    withoutAlarm("nodes", "too-few-nodes"),
    withoutAlarm("starts", "stalled"),
    // A rolling deploy must not stop the last node that has read the journal. An error of it has its own alarm.
    check(
      "journal",
      reading === "" || node.uptimeMs >= JOURNAL_WAIT_MS || messagesOf(node, "journal").length > 0,
      reading,
    ),
  ];
}

/** Why tasks wait although this node may be ready. */
export function readinessNotes(node: NodeStatus | null): readonly string[] {
  if (node === null) return [];
  const standby = node.standby ? ["this node stands by, and takes over when the leader stops"] : [];
  const reading = node.uptimeMs >= JOURNAL_WAIT_MS ? [journalReadText(node)].filter((text) => text !== "") : [];
  return [...standby, ...reading, ...messagesOf(node, "no-handler"), ...topicWaitTexts([node])];
}

function messagesOf({ raised }: NodeStatus, name: AlarmName): readonly string[] {
  return raised.filter(({ alarm }) => alarm === name).map(({ message }) => message);
}

function journalReadText({ journalReadPercent: percent }: NodeStatus): string {
  return percent === undefined ? "" : `reading the task ids in the journal: ${percent} %`;
}

function groupText(reason: string): string {
  return reason === "" ? "not in the consumer group" : `not in the consumer group: ${reason}`;
}

export function startingText(startingOn: string): string {
  return startingOn === "" ? "starting" : `starting: ${startingOn}`;
}
