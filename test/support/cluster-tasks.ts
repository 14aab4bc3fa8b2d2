/** The payload of a task says what its handler does. */
import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { EffectReader, EffectWriter } from "../../src/cli/demo/effect-record.ts";
import { defineTasks, type TaskDefinition } from "../../src/api/define.ts";
import { NothingHappened } from "../../src/api/outcome-errors.ts";
import { taskName } from "./task-name.ts";

export interface TaskWork {
  /** The number of attempts that fail before one succeeds. */
  readonly fail?: number;
  /** The handler waits until the test opens the gate with this name. */
  readonly gate?: string;
  readonly ms?: number;
  /** After its effect the handler waits until the test opens the gate with this name. */
  readonly linger?: string;
  readonly check?: "unknown";
}

/** "truth": the check looks for the effect in the file `record`. "none": the tasks have no check. */
export type CheckMode = "truth" | "throws" | "unknown" | "none";

export interface TaskSetting {
  readonly topic: string;
  readonly node: string;
  readonly record: string; // file with the starts and effects
  readonly checks: string; // file with the answers of the checks
  readonly journal: string; // file with the starts and aborts on all nodes, in order
  readonly gates: string; // folder with one file per open gate
  readonly check: CheckMode;
  readonly onUnknown: "execute" | "drop" | "park";
}

export const SETTING_ENVIRONMENT = "TEST_CLUSTER_TASKS";

const GATE_POLL_MS = 5;

export function readSetting(): TaskSetting {
  const text = process.env[SETTING_ENVIRONMENT];
  if (text === undefined) throw new Error(`${SETTING_ENVIRONMENT} is not set: only a test's cell starts this`);
  return JSON.parse(text) as TaskSetting;
}

export function clusterTasks(setting: TaskSetting): TaskDefinition<TaskWork> {
  const writer = new EffectWriter(setting.record);
  const reader = new EffectReader(setting.record);
  const done = new Set<string>();
  const truth = (id: string): "executed" | "not-executed" => {
    for (const line of reader.readNew()) if (line.kind === "effect") done.add(line.taskId);
    return done.has(id) ? "executed" : "not-executed";
  };
  const journal = (what: JournalLine["what"], taskId: string): void =>
    appendFileSync(setting.journal, `${JSON.stringify({ what, taskId, node: setting.node })}\n`);
  const passGate = async (gate: string, signal: AbortSignal): Promise<void> => {
    while (!existsSync(join(setting.gates, gate))) {
      signal.throwIfAborted();
      await Bun.sleep(GATE_POLL_MS);
    }
  };
  const definition: TaskDefinition<TaskWork> = {
    topic: setting.topic,
    onUnknown: setting.onUnknown,
    async execute(task, { attempt, signal, token }) {
      const { fail = 0, gate, ms = 0, linger } = task.payload;
      const taskId = taskName(task);
      journal("start", taskId);
      signal.addEventListener("abort", () => journal("abort", taskId), { once: true });
      const line = { taskId, node: setting.node, pid: process.pid, token: token.toString() };
      writer.append({ ...line, kind: "start" });
      if (attempt <= fail) throw new NothingHappened(`attempt ${attempt} was told to fail`);
      if (gate !== undefined) await passGate(gate, signal);
      if (ms > 0) await Bun.sleep(ms);
      signal.throwIfAborted();
      writer.append({ ...line, kind: "effect" });
      while (linger !== undefined && !existsSync(join(setting.gates, linger))) await Bun.sleep(GATE_POLL_MS);
    },
  };
  const mode = setting.check;
  if (mode === "none") return defineTasks(definition);
  return defineTasks<TaskWork>({
    ...definition,
    check(task) {
      const taskId = taskName(task);
      const answer = task.payload.check ?? (mode === "truth" ? truth(taskId) : mode);
      appendFileSync(setting.checks, `${JSON.stringify({ taskId, node: setting.node, answer })}\n`);
      if (answer === "throws") throw new Error("the check was told to throw");
      return answer;
    },
  });
}

export interface CheckLine {
  readonly taskId: string;
  readonly node: string;
  readonly answer: string;
}

export interface JournalLine {
  readonly what: "start" | "abort";
  readonly taskId: string;
  readonly node: string;
}
