/**
 * Describes how a process opens the task log under test. A spec is plain data, because child processes get it as JSON.
 */
import { fileURLToPath } from "node:url";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { openKafkaTaskLog } from "../../../src/backends/task-log/kafka/index.ts";
import type { TaskLog } from "../../../src/backends/task-log/task-log.ts";
import { startProcess } from "../../support/servers/processes.ts";
import type { LoneMember } from "./task-log-lone-member.ts";
import type { TaskLogService } from "./task-log-member.ts";

export type TaskLogSpec =
  | { readonly kind: "embedded"; readonly directory: string }
  | { readonly kind: "kafka"; readonly brokers: readonly string[] };

/** The first argument of a child process, as JSON. */
export interface ChildMemberSpec {
  readonly log: TaskLogSpec;
  readonly member: LoneMember;
}

export function openFromSpec(spec: TaskLogSpec): TaskLog {
  if (spec.kind === "embedded") return openEmbeddedTaskLog({ directory: spec.directory });
  return openKafkaTaskLog({ brokers: spec.brokers, clientId: "conformance", onWarning: () => undefined });
}

export function serviceFromSpec(spec: TaskLogSpec, close: () => Promise<void>): TaskLogService {
  return {
    openLog: () => openFromSpec(spec),
    startMember(member) {
      const childSpec: ChildMemberSpec = { log: spec, member };
      const path = fileURLToPath(new URL("./task-log-child.ts", import.meta.url));
      return startProcess("member", [process.execPath, path, JSON.stringify(childSpec)]);
    },
    [Symbol.asyncDispose]: close,
  };
}
