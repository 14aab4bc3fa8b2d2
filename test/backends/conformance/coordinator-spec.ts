/**
 * Describes how a process opens the coordinator under test. A spec is plain data, because child processes get it as
 * JSON.
 */
import type { Coordinator, MemberInfo } from "../../../src/backends/coordinator/coordinator.ts";
import { PROTOCOL_REVISION } from "../../../src/node/peers/wire/limits.ts";
import { openEmbeddedCoordinator } from "../../../src/backends/coordinator/embedded/embedded-coordinator.ts";
import { openKafkaCoordinator } from "../../../src/backends/coordinator/kafka/kafka-coordinator.ts";
import { openZooKeeperCoordinator } from "../../../src/backends/coordinator/zookeeper/zookeeper-coordinator.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { openKafkaTaskLog } from "../../../src/backends/task-log/kafka/index.ts";
import type { TaskLog } from "../../../src/backends/task-log/task-log.ts";

export interface EmbeddedSpec {
  readonly kind: "embedded";
  readonly directory: string;
  readonly cell: string;
  readonly sessionMs: number;
}

export interface ZooKeeperSpec {
  readonly kind: "zookeeper";
  readonly connectString: string;
  readonly root: string;
  readonly leaseMs?: number | undefined;
  readonly cell: string;
  readonly sessionMs: number;
}

/** The Kafka coordinator, on real brokers or on the embedded task log in a folder. `cell` is also its topic. */
export interface KafkaSpec {
  readonly kind: "kafka";
  readonly log: { readonly brokers: readonly string[] } | { readonly directory: string };
  readonly leaseMs?: number | undefined;
  readonly cell: string;
  readonly sessionMs: number;
}

export type CoordinatorSpec = EmbeddedSpec | ZooKeeperSpec | KafkaSpec;

export function openTaskLog(log: KafkaSpec["log"]): TaskLog {
  return "brokers" in log
    ? openKafkaTaskLog({ ...log, clientId: "coordinator-test", onWarning: () => undefined })
    : openEmbeddedTaskLog(log);
}

function openWithOwnLog(spec: KafkaSpec): Coordinator {
  const taskLog = openTaskLog(spec.log);
  const coordinator = openKafkaCoordinator({ ...spec, taskLog, topic: spec.cell });
  const close = coordinator.close.bind(coordinator);
  return Object.assign(coordinator, { close: () => close().then(() => taskLog.close()) });
}

export function openFromSpec(spec: CoordinatorSpec): Coordinator {
  if (spec.kind === "kafka") return openWithOwnLog(spec);
  return spec.kind === "embedded" ? openEmbeddedCoordinator(spec) : openZooKeeperCoordinator(spec);
}

let bootIds = 0;

/** The boot id is unique, also among the test's processes. */
export function memberInfo(nodeId: string): MemberInfo {
  bootIds += 1;
  return {
    nodeId,
    bootId: `${process.pid.toString(16)}${bootIds.toString(16).padStart(8, "0")}`.padStart(32, "0"),
    peerAddress: "127.0.0.1:7400",
    httpAddress: "",
    protocolVersion: 1,
    protocolRevision: PROTOCOL_REVISION,
    process: { kernelBootId: "kernel", pidNamespace: "pid:[1]", pid: process.pid, startTime: "1" },
  };
}

export interface Standing {
  readonly remainingMs: number;
  readonly states: readonly string[];
}

export interface ChildRequest {
  readonly id: number;
  readonly call: string;
  readonly parameters: readonly unknown[];
}

export interface ChildReply {
  readonly id: number;
  readonly result: unknown;
  readonly error: string | null;
}
