/**
 * The parent process of `vouch dev`. It starts the node's process (`dev-node.ts`, which lists the messages between the
 * two), and replaces it after a save. The old node drains first, so a restart leaves no task in doubt.
 */
import { relative } from "node:path";
import { endsWithin, WakeUp } from "../../util/waiting.ts";
import { bunVariables } from "../../config/bun-variables.ts";
import { ExitCode } from "../../util/exit-code.ts";
import type { DevLog } from "./dev-log.ts";
import { type DevPlan, type FromNode, NODE_ARGUMENT, type ToNode } from "./dev-node.ts";
import { hasDevFolder, recordDeadNode, lockFolder } from "../dev-folder.ts";
import { nodeLaunch, removeStaleSocket } from "./inspector.ts";
import { SaveMonitor } from "./source-files.ts";

const POLL_MS = 100;
const SLOW_STOP_MS = 2_000;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
/** The terminal and npm may both send the same Ctrl-C. Only a signal later than this after the first kills the node. */
const SAME_SIGNAL_MS = 500;

export class Supervisor {
  readonly #plan: DevPlan;
  readonly #log: DevLog;
  readonly #wakeUp = new WakeUp();
  /** The lock on the data folder. Without this reference, the garbage collector would release it. */
  #lock: Disposable;
  #saves = new SaveMonitor({});
  #node: NodeProcess | null = null;
  /** True once any node has started. Later starts count as restarts, and log less. */
  #hasWorked = false;
  #signalledAt: number | null = null;

  constructor(plan: DevPlan, log: DevLog, lock: Disposable) {
    this.#lock = lock;
    this.#plan = plan;
    this.#log = log;
  }

  /** Runs until a signal comes. With `--post` there are no files to watch, so it also ends when the node does. */
  async run(): Promise<ExitCode> {
    for (const signal of SIGNALS) process.on(signal, () => this.#onSignal());
    for (;;) {
      const node = (this.#node = await this.#start());
      let saved = await this.#nextSave(() => node.hasEnded);
      if (node.hasEnded && saved.length === 0 && !this.#isInterrupted()) {
        if (node.signal !== null) this.#log.print(`the node was ended by ${node.signal}`, "error");
        if (this.#plan.source.modules.length === 0) return node.isMisconfigured ? ExitCode.usage : ExitCode.gaveUp;
        this.#log.print("waiting for the next save", "warning");
        this.#node = null;
        saved = await this.#nextSave(() => false);
      }
      if (this.#signalledAt === null && this.#lacksFolder()) await this.#startAfresh();
      if (saved.length > 0) this.#log.print(`${describePaths(saved)} changed: restarting`, "dim");
      const isClean = await this.#stopNode();
      if (this.#signalledAt === null) continue;
      this.#log.print(isClean ? "stopped" : "stopped at once: a task that ran ends unknown");
      return isClean ? ExitCode.done : ExitCode.gaveUp;
    }
  }

  async #start(): Promise<NodeProcess> {
    this.#saves = new SaveMonitor({});
    const { inspector } = this.#plan;
    if (inspector !== null) {
      await removeStaleSocket(inspector);
      const what = inspector.flag === "inspect" ? "a debugger can attach" : "waiting for a debugger";
      this.#log.print(`${what} at ${inspector.url}`, "strong");
    }
    return new NodeProcess({ ...this.#plan, isRestart: this.#hasWorked }, (message) => {
      if (message.vouch === "files") this.#saves = new SaveMonitor(message.versions);
      else if (message.vouch === "working") this.#hasWorked = true;
    });
  }

  /** Returns false if the node did not drain. At a breakpoint, the node cannot say itself what it waits for. */
  async #stopNode(): Promise<boolean> {
    if (this.#node === null) return true;
    const stopped = this.#node.stop();
    if (this.#plan.inspector !== null && !(await endsWithin(stopped, SLOW_STOP_MS)))
      this.#log.print("if the node is at a breakpoint, let it continue; Ctrl-C twice stops at once", "warning");
    return stopped;
  }

  /** Waits for a save, and returns its files. Returns none after a signal, if the folder is deleted, or if `isOver`. */
  async #nextSave(isOver: () => boolean): Promise<readonly string[]> {
    while (!this.#isInterrupted() && !isOver()) {
      const saved = this.#saves.poll();
      if (saved.length > 0) return saved;
      await this.#wakeUp.wait(POLL_MS);
    }
    return [];
  }

  #isInterrupted(): boolean {
    return this.#signalledAt !== null || this.#lacksFolder();
  }

  #lacksFolder(): boolean {
    return !hasDevFolder(this.#plan.config.dataDir);
  }

  /**
   * Handles the deletion of the data folder. The node would keep working on deleted files that no other command can
   * see. Nothing is left to drain for, so it is killed, and the folder is created again.
   */
  async #startAfresh(): Promise<void> {
    this.#log.print(`${describePaths([this.#plan.config.dataDir])} was deleted: starting afresh`, "warning");
    this.#node?.kill();
    await this.#node?.stop();
    this.#node = null;
    this.#lock[Symbol.dispose]();
    await Bun.sleep(POLL_MS); // the deletion may not have ended
    this.#lock = await lockFolder(this.#plan.config);
  }

  #onSignal(): void {
    this.#signalledAt ??= performance.now();
    if (performance.now() - this.#signalledAt > SAME_SIGNAL_MS) this.#node?.kill();
    this.#wakeUp.wake();
  }
}

function describePaths(paths: readonly string[]): string {
  const first = relative(process.cwd(), paths[0]!);
  return paths.length === 1 ? first : `${first} and ${paths.length - 1} more`;
}

/**
 * The parent's handle on the child. The child has its own process group, so a Ctrl-C in the terminal reaches neither
 * the node nor the programs that its handlers run.
 */
class NodeProcess {
  hasEnded = false;
  readonly #child: Bun.Subprocess;
  readonly #ended: Promise<void>;
  /** True once the child was allowed to start its node. Before that it only loads modules, and has nothing to drain. */
  #mayStart = false;
  #isKilled = false;
  /** "" until the node runs. */
  #incarnation = "";

  constructor(plan: Omit<Extract<ToNode, { vouch: "plan" }>, "vouch">, onMessage: (message: FromNode) => void) {
    const { command, variables } = nodeLaunch(plan.inspector);
    this.#child = Bun.spawn([...command, "dev", NODE_ARGUMENT], {
      stdio: ["ignore", "inherit", "inherit"],
      env: { ...process.env, ...bunVariables(), ...variables },
      detached: true,
      // Messages without the field `vouch` come from a task module, for example for a process manager.
      ipc: (message: FromNode | null) => {
        if (message?.vouch === undefined || this.#isKilled) return;
        if (message.vouch === "hello") this.#send({ vouch: "plan", ...plan });
        else if (message.vouch === "loaded") this.#send({ vouch: "start" });
        this.#mayStart ||= message.vouch === "loaded";
        if (message.vouch === "working") this.#incarnation = message.incarnation;
        onMessage(message);
      },
    });
    this.#ended = this.#child.exited.then(() => {
      this.kill(); // ends the processes that the modules have started
      const hasCrashed = this.#incarnation !== "" && this.#child.exitCode !== ExitCode.done;
      if (hasCrashed) recordDeadNode(plan.config.dataDir, this.#incarnation);
      this.hasEnded = true;
    });
  }

  get signal(): string | number | null {
    return this.#child.signalCode;
  }

  get isMisconfigured(): boolean {
    return this.#child.exitCode === ExitCode.usage;
  }

  /** Returns false if the node did not drain. */
  async stop(): Promise<boolean> {
    if (this.#mayStart) this.#send({ vouch: "stop" });
    else this.kill();
    await this.#ended;
    return !this.#mayStart || this.#child.exitCode === ExitCode.done;
  }

  kill(): void {
    if (this.hasEnded) return;
    this.#isKilled = true;
    try {
      process.kill(-this.#child.pid, "SIGKILL");
    } catch {
      // no process is left in the group
    }
  }

  #send(message: ToNode): void {
    try {
      this.#child.send(message);
    } catch {
      // the process has just ended
    }
  }
}
