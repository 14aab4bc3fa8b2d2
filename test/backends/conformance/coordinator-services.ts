/** The three coordinators, as the shared suite needs them. */
import { Database } from "bun:sqlite";
import { expect } from "bun:test";
import { join } from "node:path";
import { openKafkaCoordinator, readCell } from "../../../src/backends/coordinator/kafka/kafka-coordinator.ts";
import { encodeStep } from "../../../src/backends/coordinator/kafka/steps.ts";
import type { DirectTopic, TaskLog } from "../../../src/backends/task-log/task-log.ts";
import type { TemporaryFolder } from "../../support/servers/processes.ts";
import type { ZooKeeperServer } from "../../support/servers/zookeeper.ts";
import type { CoordinatorService } from "./coordinator.ts";
import { cellOf } from "./coordinator-nodes.ts";
import { type EmbeddedSpec, type KafkaSpec, openTaskLog } from "./coordinator-spec.ts";
import { withClient } from "./zookeeper-client.ts";

export const SESSION_MS = 2_400;
const ZOOKEEPER_SESSION_MS = 1_500;
const ROOT = "/vouch-test/cells";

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

export function kafkaService(log: KafkaSpec["log"], cleanUp: () => Promise<void>): CoordinatorService {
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

export function embeddedService(folder: Pick<TemporaryFolder, "path" | "remove">): CoordinatorService {
  const specs = new Map<string, EmbeddedSpec>();
  const blockers: Database[] = [];
  return {
    sessionMs: SESSION_MS,
    cell(cell, sessionMs) {
      const spec = { kind: "embedded", directory: folder.path, cell, sessionMs } as const;
      specs.set(cell, spec);
      return cellOf(spec);
    },
    async pause() {
      // An open transaction blocks all other processes.
      for (const spec of specs.values()) {
        const blocker = new Database(join(folder.path, `coordinator-${spec.cell}.sqlite`), {
          readwrite: true,
          create: true,
        });
        blocker.run("PRAGMA busy_timeout = 2000");
        blocker.run("BEGIN IMMEDIATE");
        blockers.push(blocker);
      }
    },
    async resume() {
      for (const blocker of blockers.splice(0)) blocker.close();
    },
    async removeLeader(cell) {
      const database = new Database(join(folder.path, `coordinator-${cell}.sqlite`), { readwrite: true });
      database.run("PRAGMA busy_timeout = 2000");
      database.run("DELETE FROM leader");
      database.close();
    },
    [Symbol.asyncDispose]: () => folder.remove(),
  };
}

/** The server needs a tick of 100 ms. */
export function zooKeeperService(server: Pick<ZooKeeperServer, "address" | "kill" | "stop">): CoordinatorService {
  return {
    sessionMs: ZOOKEEPER_SESSION_MS,
    replacesLeaders: true,
    cell: (cell, sessionMs, leaseMs) =>
      cellOf({ kind: "zookeeper", connectString: server.address, root: ROOT, cell, sessionMs, leaseMs }),
    pause: () => server.kill("SIGSTOP"),
    resume: () => server.kill("SIGCONT"),
    async removeLeader(cell) {
      const reply = await withClient(server.address, (client) =>
        client.multi([{ type: "remove", path: `${ROOT}/${cell}/leader`, version: "any" }]),
      );
      expect(reply.kind).toBe("ok");
    },
    [Symbol.asyncDispose]: () => server.stop(),
  };
}
