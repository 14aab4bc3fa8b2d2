/**
 * The child process of `vouch dev`. It loads the task modules once, and runs the node until the supervisor
 * (`supervisor.ts`) stops it or dies. The two processes exchange these IPC messages:
 *
 *   child       "hello"    it is ready for messages
 *   supervisor  "plan"     the node's configuration, and the task modules
 *   child       "files"    the source files to watch, with their current versions
 *   child       "loaded"   the modules are imported
 *   supervisor  "start"    from now on, the supervisor asks for a drain instead of killing the child
 *   child       "working"  the node runs, with this incarnation
 *   supervisor  "stop"     drain and exit
 *
 * The type of a message is in its field `vouch`, because a task module may send IPC messages of its own.
 */
import { relative, resolve } from "node:path";
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import type { NodeConfig } from "../../config/option-table.ts";
import { loggerTo } from "../../util/log.ts";
import { type RunningNode, runtimeOptions, startWithApps } from "../../node/lifecycle/node.ts";
import { hasDrained } from "../../node/lifecycle/running-node.ts";
import type { AdminServices } from "../../node/operations/admin-services.ts";
import { describeError, TaskModuleError } from "../../util/errors.ts";
import { ExitCode } from "../../util/exit-code.ts";
import { localUrl } from "../../util/address.ts";
import { nextCommands } from "../operate/next-command.ts";
import { runStoppable } from "../../node/process/run-node.ts";
import { loadTasks, type TaskSource } from "../task-source.ts";
import type { DevLog } from "./dev-log.ts";
import { DEV_FOLDER, readDeadNodes } from "../dev-folder.ts";
import { makeRetriesDue } from "./due-retries.ts";
import { hideInspectorFromChildren, type Inspector } from "./inspector.ts";
import { withPausingClock } from "../../node/process/pausing-clock.ts";
import { findSourceFiles, type Versions } from "./source-files.ts";
import { TaskLines } from "./task-lines.ts";

/** The argument that makes `vouch dev` run as the child. The executable has only one entry point. */
export const NODE_ARGUMENT = "vouch:dev-node";

export interface DevPlan {
  readonly config: NodeConfig;
  readonly source: TaskSource;
  readonly inspector: Inspector | null;
}

export type ToNode =
  | (DevPlan & { readonly vouch: "plan"; readonly isRestart: boolean })
  | { readonly vouch: "start" }
  | { readonly vouch: "stop" };

export type FromNode =
  | { readonly vouch: "hello" | "loaded" }
  | { readonly vouch: "working"; readonly incarnation: string }
  | { readonly vouch: "files"; readonly versions: Versions };

/** If a stop takes longer than this, the node logs which handlers it waits for. */
const SLOW_MS = 1_000;
/** If the node has not joined the consumer group this long after a start that follows a crash, it logs why. */
const JOIN_MS = 2_000;

export async function runDevNode(log: DevLog): Promise<never> {
  hideInspectorFromChildren();
  const supervisor = new SupervisorLink();
  const plan = await supervisor.request({ vouch: "hello" }, "plan");
  // Bun adds its first breakpoint when it transpiles the entry point, which the executable never does.
  // oxlint-disable-next-line no-debugger
  if (Bun.isStandaloneExecutable && plan.inspector?.flag === "inspect-brk") debugger;
  supervisor.send({ vouch: "files", versions: findSourceFiles(plan.source.modules) });
  // `code` is the exit code in case the next step throws: a module that does not load is a usage error.
  let code: ExitCode = ExitCode.usage;
  try {
    const tasks = await loadTasks(plan.source, plan.config);
    await supervisor.request({ vouch: "loaded" }, "start");
    code = ExitCode.gaveUp;
    code = await work(plan, tasks, supervisor, log);
  } catch (error) {
    const texts = error instanceof TaskModuleError ? error.violations : [describeError(error)];
    for (const line of texts.flatMap((text) => text.split("\n"))) log.print(line, "error");
  }
  log.flush();
  await new Promise((written) => process.stderr.write("", written));
  process.exit(code);
}

function work(
  { config, inspector, isRestart }: Extract<ToNode, { vouch: "plan" }>,
  tasks: readonly TaskType[],
  supervisor: SupervisorLink,
  log: DevLog,
): Promise<ExitCode> {
  const lines = new TaskLines(tasks, log, nextCommands(folderFlags(config)));
  const logger = loggerTo("info", (...line) => log.logNodeMessage(...line));
  return runStoppable(logger, 0, async (stopping, exit) => {
    supervisor.enableDrain();
    try {
      const usual = runtimeOptions(config, tasks, { logger, signal: stopping });
      const options = inspector === null ? usual : withPausingClock(usual);
      const dead = readDeadNodes(config.dataDir);
      const admin = options.taskLog.admin();
      for (const { topic, initialPartitions = 1 } of tasks) await admin.createTopic(topic, initialPartitions);
      const core: typeof options.core = (settings, ...rest) =>
        options.core({ ...settings, skipsStoredDelays: true }, ...rest);
      const node = await startWithApps(lines.instrument({ ...options, core, isDev: true }), (services) => {
        lines.attach(services.node);
        for (const incarnation of dead) services.node.post({ type: "death-proven", incarnation });
        for (const { topic } of tasks) void retryNow(services, topic, stopping, log);
      });
      exit.node = node;
      stopping.addEventListener("abort", () => setTimeout(() => logRunningTasks(node, log), SLOW_MS));
      const topics = tasks.filter(isUserDefined).map(({ topic }) => topic);
      log.print(`working on ${topics.join(", ")}`, "strong");
      if (!isRestart) logLocations(config, log);
      if (dead.length > 0) setTimeout(() => logWhyIdle(node, config, log), JOIN_MS);
      supervisor.send({ vouch: "working", incarnation: node.incarnation });
      const end = await node.ended;
      const { reason, error } = end;
      const clean = hasDrained(end);
      if (!clean && error === null) log.print(`stopped, not drained: ${reason}`, "error");
      return clean ? ExitCode.done : ExitCode.gaveUp;
    } catch (error) {
      if (!stopping.aborted) throw error;
      return ExitCode.done;
    }
  });
}

async function retryNow(services: AdminServices, topic: string, stopping: AbortSignal, log: DevLog): Promise<void> {
  try {
    const count = await makeRetriesDue(services, topic, stopping);
    if (count > 0) log.print(`${count} waiting ${count === 1 ? "retry" : "retries"} of ${topic} made due`, "dim");
  } catch (error) {
    if (!stopping.aborted) log.print(`the retries of ${topic} keep their times: ${describeError(error)}`, "warning");
  }
}

/** The other commands find the node by themselves only in the default folder. */
function folderFlags({ dataDir }: NodeConfig): readonly string[] {
  return dataDir === resolve(DEV_FOLDER) ? [] : ["--data-dir", dataDir];
}

function logLocations({ httpListen, dataDir }: NodeConfig, log: DevLog): void {
  if (httpListen !== null) log.print(`send a task, or see what happened: ${localUrl(httpListen)}`);
  log.print(`tasks are kept in ${relative(process.cwd(), dataDir) || "."}; Ctrl-C stops`, "dim");
}

/** A node that crashed stays in the consumer group until its session expires. The new one gets no tasks until then. */
function logWhyIdle(node: RunningNode, { kafkaSessionMs }: NodeConfig, log: DevLog): void {
  if (node.status()?.groupJoined !== false || node.status()?.core.role === "draining") return;
  log.print(`the last node did not drain: tasks wait up to ${kafkaSessionMs / 1_000} s after its end`, "warning");
}

function logRunningTasks(node: RunningNode, log: DevLog): void {
  const busyWith = node.busyWith();
  if (busyWith !== "") log.print(`waiting for ${busyWith} to end; Ctrl-C twice stops at once`, "warning");
}

/** The child's end of the IPC channel. */
class SupervisorLink {
  readonly #awaitedResponses = new Map<string, (message: ToNode) => void>();
  #drains = false;
  #isStopped = false;

  constructor() {
    process.on("message", (message) => {
      const { vouch } = message as ToNode;
      if (vouch === "stop") this.#stop();
      else this.#awaitedResponses.get(vouch)?.(message as ToNode);
    });
    process.on("disconnect", () => {
      // The supervisor has died. So this process must kill its own process group, with all that the modules started.
      process.on("exit", () => process.kill(-process.pid, "SIGKILL"));
      if (this.#drains) this.#stop();
      else process.exit(ExitCode.gaveUp);
    });
  }

  send(message: FromNode): void {
    if (process.connected) process.send!(message);
  }

  request<Name extends ToNode["vouch"]>(message: FromNode, answer: Name): Promise<Extract<ToNode, { vouch: Name }>> {
    return new Promise((resolve) => {
      this.#awaitedResponses.set(answer, resolve as (message: ToNode) => void);
      this.send(message);
    });
  }

  /** Call this once the handler for SIGTERM is installed. A stop that was requested earlier takes effect now. */
  enableDrain(): void {
    this.#drains = true;
    if (this.#isStopped) process.kill(process.pid, "SIGTERM");
  }

  /** Stops the node with SIGTERM, so that the modules' own signal handlers run after the drain, as in production. */
  #stop(): void {
    if (this.#drains && !this.#isStopped) process.kill(process.pid, "SIGTERM");
    this.#isStopped = true;
  }
}
