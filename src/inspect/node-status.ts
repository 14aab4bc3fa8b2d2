import { type PartitionId, logPlace, partitionOf, topicIndexOf } from "../core/identity.ts";
import type { RaisedAlarm } from "./alarm-names.ts";
import type { CoreStatus } from "./core-status.ts";

export interface NodeStatus {
  readonly nodeId: string;
  readonly cell: string;
  readonly version: string;
  readonly pid: number; // process id
  readonly peerAddress: string;
  readonly httpAddress: string;
  readonly uptimeMs: number;
  readonly groupJoined: boolean;
  readonly groupTrouble: string;
  readonly setAsideTrouble: string;
  readonly hanging: readonly string[]; // handlers that do not end
  /** How many tasks wait in each `<topic>.later` until they are due. Only the node that moves the records knows it. */
  readonly waitingTasks: Readonly<Record<string, number>>;
  readonly topics: readonly string[];
  readonly partitionCounts: readonly number[];
  readonly core: CoreStatus;
  /** `heldBack`: how many partitions fetch nothing until memory is free. */
  readonly records: { readonly bytes: number; readonly heldBack: number };
  readonly edges: Readonly<Record<string, number>>;
  readonly unreadable: readonly string[];
  /** The messages of `raised`. */
  readonly alarms: readonly string[];
  /** Nodes of older releases lack this field. */
  readonly raised?: readonly RaisedAlarm[];
}

export interface Check {
  readonly name: string;
  readonly ok: boolean;
  readonly detail: string;
}

export function partitionName(topics: readonly string[], pid: PartitionId): string {
  return logPlace(topics[topicIndexOf(pid)] ?? "?", partitionOf(pid), "/");
}

export function readiness(node: NodeStatus | null, startingOn = ""): readonly Check[] {
  if (node === null) return [{ name: "started", ok: false, detail: startingText(startingOn) }];
  const { core } = node;
  const check = (name: string, ok: boolean, detail: string): Check => ({ name, ok, detail: ok ? "" : detail });
  const serving = core.role === "leader" || core.role === "member";
  const waiting = core.waitingFor === "" ? `${core.role}, not a member` : core.waitingFor;
  const stopped = core.partitions.filter((partition) => partition.stopped !== "");
  const troubles = [
    ...stopped.map(({ pid, stopped: why }) => `${partitionName(node.topics, pid)}: ${why}`),
    ...node.unreadable,
  ];
  return [
    check("in-sync", core.member, waiting),
    check("lease", serving && core.leaseRemainingMs > 0, waiting),
    check("group", node.groupJoined, groupText(node.groupTrouble)),
    check("partitions", troubles.length === 0, troubles.join("; ")),
    check("handlers", node.hanging.length === 0, node.hanging.join("; ")),
    check("set-aside", node.setAsideTrouble === "", node.setAsideTrouble),
  ];
}

function groupText(trouble: string): string {
  return trouble === "" ? "not in the consumer group" : `not in the consumer group: ${trouble}`;
}

export function startingText(startingOn: string): string {
  return startingOn === "" ? "starting" : `starting: ${startingOn}`;
}
