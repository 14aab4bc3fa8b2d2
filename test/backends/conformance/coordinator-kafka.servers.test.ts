/** The coordinator that needs only Kafka: on a real broker, and on the embedded task log. */
import { expect } from "bun:test";
import { openKafkaCoordinator, readCell } from "../../../src/backends/coordinator/kafka/kafka-coordinator.ts";
import { encodeStep } from "../../../src/backends/coordinator/kafka/steps.ts";
import type { DirectTopic, TaskLog } from "../../../src/backends/task-log/task-log.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { type CoordinatorService, coordinatorConformance } from "./coordinator.ts";
import { cellOf } from "./coordinator-nodes.ts";
import { type KafkaSpec, openTaskLog } from "./coordinator-spec.ts";

const SESSION_MS = 2_400;

/** Other tests share the broker, so it cannot be frozen. Instead, appends wait for `gate`, and then land late. */
function behindGate(log: TaskLog, gate: () => Promise<void>): Pick<TaskLog, "journal" | "admin"> {
  return {
    admin: () => log.admin(),
    journal(...parameters): DirectTopic {
      const topic = log.journal(...parameters);
      const append = topic.append.bind(topic);
      return Object.assign(topic, { append: (values: readonly Uint8Array[]) => gate().then(() => append(values)) });
    },
  };
}

function serviceOn(log: KafkaSpec["log"], cleanUp: () => Promise<void>): CoordinatorService {
  const shared = openTaskLog(log);
  const run = crypto.randomUUID().slice(0, 8);
  let gate = Promise.withResolvers<void>();
  gate.resolve();
  const taskLog = behindGate(shared, () => gate.promise);
  return {
    sessionMs: SESSION_MS,
    replacesLeaders: true,
    cell(name, sessionMs, leaseMs) {
      const cell = `${name}-${run}`;
      return {
        ...cellOf({ kind: "kafka", log, cell, sessionMs, leaseMs }),
        open: () => openKafkaCoordinator({ taskLog, topic: cell, cell, sessionMs, leaseMs }),
      };
    },
    pause: async () => void (gate = Promise.withResolvers()),
    resume: async () => gate.resolve(),
    async removeLeader(topic) {
      const found = await readCell({ taskLog, topic, sessionMs: 30_000 });
      expect(found?.leader).not.toBeNull();
      const header = { writer: "operator", seq: 1, after: [0, ""] } as const;
      await shared.journal(topic).append(encodeStep(header, { type: "resign", epoch: found!.epoch }));
    },
    [Symbol.asyncDispose]: () => shared.close().then(cleanUp),
  };
}

// The gate has the failures in virtual time, in `test/system/simulation/kafka-coordinator.isolated.test.ts`.
coordinatorConformance(
  "Kafka",
  async () => {
    const { kafka } = await sharedServers();
    return serviceOn({ brokers: [kafka.brokers] }, () => Promise.resolve());
  },
  "failures [long]",
);

coordinatorConformance("Kafka's, on the embedded task log [long]", async () => {
  const folder = await temporaryFolder("vouch-coordinator");
  return serviceOn({ directory: folder.path }, () => folder.remove());
});
