/** One start of a node: the real `RunningNode` in a simulated process. */
import type { NodeConfig } from "../../../src/config/option-table.ts";
import type { Coordinator } from "../../../src/backends/coordinator/coordinator.ts";
import type { CoreEffect } from "../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../src/core/protocol/events.ts";
import { toIncarnation } from "../../../src/core/protocol/identity.ts";
import { NodeCore } from "../../../src/core/node.ts";
import { describeError } from "../../../src/util/errors.ts";
import type { LockedFile } from "../../../src/util/files/locked-file.ts";
import type { TaskType } from "../../../src/tasks/definition/task-type.ts";
import { assemble } from "../../../src/node/lifecycle/assemble.ts";
import type { ProcessState } from "../../../src/node/membership/process-identity.ts";
import type { AdminServices } from "../../../src/node/operations/admin-services.ts";
import { FAULT, startRuntime, type RunningNode } from "../../../src/node/lifecycle/running-node.ts";
import type { TaskLog } from "../../../src/backends/task-log/task-log.ts";
import type { SimulatedNode, SimulationSettings, WorldLimits } from "./observer.ts";
import type { SimulatedProcess } from "./virtual-time.ts";
import { createCoreQueries } from "../../../src/node/inspect/core-queries.ts";

interface NodeDependencies {
  readonly config: NodeConfig;
  readonly limits: WorldLimits;
  readonly snapshotLimits: SimulationSettings["laterSnapshots"];
  readonly isSealed: boolean;
  readonly tasks: readonly TaskType[];
  readonly coordinator: Coordinator;
  readonly taskLog: TaskLog;
  readonly readProcess: (pid: number, host: string) => ProcessState;
  readonly lockFile: () => LockedFile;
  readonly onStep: (node: SimulatedNode, event: CoreEvent, effects: readonly CoreEffect[], now: number) => void;
  readonly onNote: (node: SimulatedNode, message: string) => void;
  readonly onExit: (node: SimulatedNode, reason: string) => void;
  readonly onCrash: (node: SimulatedNode, error: unknown) => void;
}

/** The challenges of the handshake are truly random, but nothing that a node does depends on their values. */
const SECRETS = ["0".repeat(64)];

export class NodeInProcess implements SimulatedNode {
  readonly name: string;
  readonly process: SimulatedProcess;
  readonly incarnation: string;
  /** Whether its version of the tasks has the new topic. */
  readonly knowsNew: boolean;
  core: NodeCore | null = null;
  running: RunningNode | null = null;
  operator: AdminServices | null = null;
  readonly #stopping = new AbortController();

  constructor(process: SimulatedProcess, knowsNew: boolean) {
    this.knowsNew = knowsNew;
    this.name = process.name;
    this.process = process;
    this.#bootId = process.random.uuid();
    this.incarnation = toIncarnation(this.name, this.#bootId);
  }

  readonly #bootId: string;

  start(dependencies: NodeDependencies): void {
    this.process.enter(() => void this.#start(dependencies));
  }

  drain(): void {
    this.process.enter(() => {
      if (this.running === null) this.#stopping.abort();
      else void this.running.stop();
    });
  }

  async #start(dependencies: NodeDependencies): Promise<void> {
    const { process } = this;
    const host = process.host;
    const options = assemble(
      dependencies.config,
      dependencies.tasks,
      (_level, message) => dependencies.onNote(this, message),
      {
        self: {
          bootId: this.#bootId,
          process: { kernelBootId: host, pidNamespace: host, pid: process.pid, startTime: String(process.pid) },
          readProcess: (pid) => dependencies.readProcess(pid, host),
          lockFile: dependencies.lockFile,
          uptimeMs: () => performance.now(), // no simulated machine is ever suspended
          wallMs: () => Date.now(),
        },
        coordinator: dependencies.coordinator,
        taskLog: dependencies.taskLog,
      },
    );
    const { unsentBytesMax, ...limits } = dependencies.limits;
    try {
      const running = await startRuntime(
        {
          ...options,
          cellSecrets: dependencies.isSealed ? () => SECRETS : undefined,
          links: { ...options.links, unsentBytesMax, frameBytesMax: limits.frameBytesMax },
          snapshotLimits: dependencies.snapshotLimits,
          signal: this.#stopping.signal,
          core: (settings, random, now) =>
            this.#watch(new NodeCore({ ...settings, limits }, random, now), dependencies),
        },
        (operator) => (this.operator = operator),
      );
      this.running = running;
      const end = await running.ended;
      if (end.reason === FAULT) dependencies.onCrash(this, end.error);
      dependencies.onExit(this, end.error === null ? end.reason : describeError(end.error));
    } catch (error) {
      dependencies.onExit(this, describeError(error));
    }
  }

  #isDead(): boolean {
    return this.process.state === "dead";
  }

  /** Wraps the core, so that the simulation sees each step before its effects are carried out. */
  #watch(core: NodeCore, dependencies: NodeDependencies): ReturnType<ReturnType<typeof assemble>["core"]> {
    this.core = core;
    return {
      step: (event, now, more) => {
        if (this.#isDead()) return [];
        let effects: readonly CoreEffect[];
        try {
          effects = core.step(event, now, more);
        } catch (error) {
          dependencies.onCrash(this, error);
          throw error;
        }
        dependencies.onStep(this, event, effects, now);
        // If a fault has killed the process in this step, the effects must not happen.
        return this.#isDead() ? [] : effects;
      },
      ...createCoreQueries(core),
    };
  }
}
