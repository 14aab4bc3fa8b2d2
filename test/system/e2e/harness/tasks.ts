/** The handler and the check of every cell. The payload of a record says what they do. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { EffectReader, EffectWriter } from "../../../../src/cli/demo/effect-record.ts";
import type { CheckAnswer } from "../../../../src/core/protocol/events.ts";
import {
  defineTasks,
  FailedForGood,
  NothingHappened,
  type Task,
  type TaskDefinition,
} from "../../../../src/definitions.ts";
import { decodeJson } from "../../../../src/tasks/decoding/decode-json.ts";
import { QUICK_RETRY } from "../../../support/retry.ts";
import type { Attempt } from "../../../../src/node/handlers/attempt.ts";
import { blockFor, CHECK_TRICKS, type CheckTrick, HANDLER_TRICKS, type HandlerTrick, sendCourier } from "./tricks.ts";

/** A handler has its effect at the end. So a handler that throws or hangs has no effect. */
export interface TaskWork {
  /** With it, the task is recorded under `taskKey(topic, name)`. Without it, under its id. */
  readonly name?: string;
  /** The task id, if the setting says `idInPayload`. */
  readonly id?: string;
  readonly ms?: number;
  /** After its wait, the handler blocks the event loop for this time. */
  readonly computeMs?: number;
  /** This many attempts report at once that nothing happened. */
  readonly fail?: number;
  /** This many attempts throw an ordinary error at their end. */
  readonly throws?: number;
  readonly failsForGood?: boolean;
  /** The handler waits until the test opens this gate. */
  readonly gate?: string;
  /** After its effect, the handler waits until the test opens this gate. */
  readonly linger?: string;
  readonly handler?: HandlerTrick;
  /** The number of runs with the handler's trick, counted over all processes. Default: all runs. */
  readonly runs?: number;
  /** The effect happens this long after the process of the handler has died. The test must kill the process. */
  readonly courierMs?: number;
  readonly check?: CheckTrick;
  /** The check plays its trick once in each process, and then answers "unknown". */
  readonly checkRecovers?: boolean;
}

export interface TaskSetting {
  readonly node: string;
  /** Has the `FILES`, and a file for each open gate. */
  readonly folder: string;
  readonly topics: readonly string[];
  readonly onUnknown?: "execute" | "drop" | "park";
  /** Default: `QUICK_RETRY`. */
  readonly retry?: TaskDefinition["retry"];
  readonly startAt?: "earliest" | "latest" | "committed";
  /** The `concurrency` of the first topics' definitions. */
  readonly concurrency?: readonly number[];
  readonly limits?: TaskDefinition["limits"];
  readonly order?: TaskDefinition["order"];
  /** Handlers write down when they start and end. */
  readonly isTimed?: boolean;
  /** Each handler sends a request to this URL before its effect. */
  readonly service?: string;
  /** "truth", the default: the check looks for the recorded effect. "service": it first asks the service. */
  readonly check?: "truth" | "service" | "none" | CheckTrick;
  readonly checkMs?: number;
  readonly idInPayload?: boolean;
  /** A record without a value has the payload `{}`, unless it has the header `READS_PAYLOAD`. */
  readonly needsNoValue?: boolean;
  /** Every handler takes this time, whatever its payload says. */
  readonly handlerMs?: number;
  /** How often a waiting handler looks at the clock or at its gate. */
  readonly pollMs?: number;
  /** A handler has its effect also after it was aborted. */
  readonly ignoresSignal?: boolean;
}

export interface CheckLine {
  readonly taskId: string;
  readonly node: string;
  readonly answer: string;
}

export interface GatedLine {
  readonly what: "start" | "abort";
  readonly taskId: string;
  readonly node: string;
}

export interface TimeLine {
  readonly what: "start" | "end";
  /** Names one attempt. */
  readonly run: string;
  readonly node: string;
  /** Since 1970. */
  readonly atMs: number;
}

export const FILES = {
  effects: "effects.log",
  samples: "samples.log",
  checks: "checks.log",
  gated: "gated.log",
  times: "times.log",
} as const;
export const SETTING_ENVIRONMENT = "TEST_TASK_SETTING";
export const READS_PAYLOAD = "reads-payload";
/** Once this gate is open, `throws` and `failsForGood` count no more. */
export const FIXED = "fixed";
/** With this variable, the module has a timer that never ends, and ends the process on SIGTERM. */
export const LINGERS = "TEST_LINGERS";

const GATE_POLL_MS = 10;

class ToldToFail extends Error {}

export const taskKey = (topic: string, name: string): string => `${topic}/${name}`;
export const gateFile = (folder: string, gate: string): string => join(folder, `gate-${gate}`);

export function readSetting(): TaskSetting {
  const file = process.env[SETTING_ENVIRONMENT];
  if (file === undefined) throw new Error(`${SETTING_ENVIRONMENT} is not set: only a test's cell starts this module`);
  return JSON.parse(readFileSync(file, "utf8")) as TaskSetting;
}

/** Tests do not know the topic id in a default task id, so they name such a task by its position. */
function nameOf({ topic, partition, offset, id, payload: { name } }: Task<TaskWork>): string {
  if (name !== undefined) return taskKey(topic, name);
  return id.startsWith(`${topic}@`) ? `${topic}:${partition}:${offset}` : id;
}

type Definition = TaskDefinition<TaskWork>;

export function testTasks(setting: TaskSetting): Definition[] {
  const { topics, onUnknown = "park", retry = QUICK_RETRY, startAt, concurrency = [] } = setting;
  const check = setting.check === "none" ? undefined : checkOf(setting);
  const taskId: Definition["taskId"] = (record) => (decodeJson(record) as TaskWork).id!;
  const decode: Definition["decode"] = (record) =>
    record.value === null && record.headers[READS_PAYLOAD] === undefined ? {} : (decodeJson(record) as TaskWork);
  return topics.map((topic, index) =>
    defineTasks<TaskWork>({
      topic,
      onUnknown,
      onError: "retry",
      retry,
      execute: setting.isTimed ? timed(setting, handlerOf(setting, topic)) : handlerOf(setting, topic),
      ...(check && { check }),
      ...(setting.limits && { limits: setting.limits }),
      ...(setting.order && { order: setting.order }),
      ...(startAt && { startAt }),
      ...(index < concurrency.length && { concurrency: concurrency[index]! }),
      ...(setting.idInPayload && { taskId }),
      ...(setting.needsNoValue && { decode }),
    }),
  );
}

function note({ folder, node }: TaskSetting, file: string, line: object): void {
  appendFileSync(join(folder, file), `${JSON.stringify({ ...line, node })}\n`);
}

function timed(setting: TaskSetting, execute: Definition["execute"]): Definition["execute"] {
  return async (task, context) => {
    const run = `${context.token.toString()} ${context.attempt}`;
    note(setting, FILES.times, { what: "start", run, atMs: Date.now() });
    try {
      await execute(task, context);
    } finally {
      note(setting, FILES.times, { what: "end", run, atMs: Date.now() });
    }
  };
}

function handlerOf(setting: TaskSetting, topic: string): Definition["execute"] {
  const { node, folder, service, pollMs } = setting;
  const effects = join(folder, FILES.effects);
  const writer = new EffectWriter(effects);
  const isOpen = (gate: string): boolean => existsSync(gateFile(folder, gate));
  const until = async (holds: () => boolean): Promise<void> => {
    while (!holds()) await sleep(pollMs ?? GATE_POLL_MS);
  };
  const startsOf = (id: string): number => {
    using reader = new EffectReader(effects);
    return reader.readNew().filter(({ kind, taskId }) => kind === "start" && taskId === id).length;
  };
  return async (task, { attempt, signal, token }) => {
    const { computeMs = 0, fail = 0, throws = 0, failsForGood, gate, linger, handler, runs, courierMs } = task.payload;
    const taskId = nameOf(task);
    const line = { taskId, node, pid: process.pid, token: token.toString() };
    if (gate !== undefined) {
      note(setting, FILES.gated, { what: "start", taskId });
      signal.addEventListener("abort", () => note(setting, FILES.gated, { what: "abort", taskId }), { once: true });
    }
    writer.append({ ...line, kind: "start" });
    if (task.topic !== topic) throw new Error(`a task of ${task.topic} came to the handler of ${topic}`);
    if (attempt <= fail) throw new NothingHappened(`attempt ${attempt} was told to fail`);
    if (handler !== undefined && (runs === undefined || startsOf(taskId) <= runs)) {
      if (courierMs !== undefined) sendCourier(effects, { ...line, kind: "effect" }, courierMs);
      await HANDLER_TRICKS[handler]();
    }
    if (gate !== undefined) {
      await until(() => isOpen(gate) || signal.aborted);
      signal.throwIfAborted();
    }
    const ms = setting.handlerMs ?? task.payload.ms ?? 0;
    const end = performance.now() + ms;
    if (ms > 0) await (pollMs === undefined ? sleep(ms) : until(() => performance.now() >= end));
    if (computeMs > 0) blockFor(computeMs);
    if (service !== undefined) await fetch(service, { method: "POST", signal });
    if (failsForGood && !isOpen(FIXED)) throw new FailedForGood("it was told to fail");
    if (attempt <= throws && !isOpen(FIXED)) throw new ToldToFail(`attempt ${attempt} was told to fail`);
    if (!setting.ignoresSignal) signal.throwIfAborted();
    writer.append({ ...line, kind: "effect" });
    if (linger !== undefined) await until(() => isOpen(linger));
  };
}

function checkOf(setting: TaskSetting): NonNullable<Definition["check"]> {
  const reader = new EffectReader(join(setting.folder, FILES.effects));
  const done = new Set<string>();
  const readNew = (): void => {
    for (const { kind, taskId } of reader.readNew()) if (kind === "effect") done.add(taskId);
  };
  // Read the file regularly. Otherwise the first check after a crash reads the whole file and blocks the event loop.
  setInterval(readNew, 250).unref();
  const lookUp = async (taskId: string, signal: AbortSignal, file: string): Promise<CheckAnswer> => {
    let answer: CheckAnswer = "unknown";
    try {
      if (setting.check === "service") await fetch(setting.service!, { signal });
      if (setting.checkMs !== undefined) await sleep(setting.checkMs);
      readNew();
      answer = done.has(taskId) ? "executed" : "not-executed";
      return answer;
    } finally {
      note(setting, file, { taskId, answer });
    }
  };
  const recovered = new Set<string>();
  // Not async: an async wrapper would turn a misbehaving handler's synchronous throw into a rejection.
  return (task, context) => {
    const { signal, isSample } = context as Attempt;
    const file = isSample ? FILES.samples : FILES.checks;
    const kind = recovered.has(nameOf(task)) ? "says-unknown" : (task.payload.check ?? setting.check ?? "truth");
    if (task.payload.checkRecovers === true) recovered.add(nameOf(task));
    if (kind === "truth" || kind === "service" || kind === "none") return lookUp(nameOf(task), signal, file);
    note(setting, file, { taskId: nameOf(task), answer: kind });
    return CHECK_TRICKS[kind]() as CheckAnswer;
  };
}
