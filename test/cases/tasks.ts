/** The payload of a record says what its handler does. No two tasks of a topic have the same name. */
import { appendFileSync, existsSync } from "node:fs";
import { EffectReader, EffectWriter } from "../../src/cli/demo/effect-record.ts";
import { defineTasks, FailedForGood, type TaskDefinition, type TaskRecord } from "../../src/index.ts";

export interface TaskPayload {
  readonly name: string;
  readonly ms?: number;
  /** The number of attempts that fail before one succeeds. */
  readonly throws?: number;
  readonly failsForGood?: boolean;
  /** After its wait, the handler blocks the event loop for this time. */
  readonly computeMs?: number;
  readonly id?: string;
  /** The first run never ends, and ignores its signal. */
  readonly hangs?: boolean;
}

/** A handler throws this if its payload tells it to fail. */
export class ToldToFail extends Error {}

export interface TaskSetting {
  readonly node: string;
  readonly record: string; // file with the starts and effects
  readonly topics: readonly string[];
  readonly onUnknown: "execute" | "drop" | "park";
  readonly startAt?: "earliest" | "latest" | "committed";
  /** The `concurrency` of the first topics' definitions. */
  readonly concurrency?: readonly number[];
  /** Each handler sends a request to this URL before its effect. */
  readonly service?: string;
  /** "truth": the check looks for the effect in the file `record`. "service": it first asks the service. */
  readonly check: "truth" | "service" | "none";
  readonly checks: string; // file that grows by one byte with each check
  readonly checkMs: number;
  readonly idInPayload: boolean;
  /** Once this file exists, no handler fails, whatever its payload says. */
  readonly fixed: string;
  /** If not null, every handler takes this time, whatever its payload says. */
  readonly handlerMs: number | null;
  /** How often a waiting handler looks at the clock. 0: the handler sleeps instead. */
  readonly lookMs: number;
}

export const SETTING_ENVIRONMENT = "CASE_SETTING";

export const LINGERS = "CASE_LINGERS";

export function taskKey(topic: string, name: string): string {
  return `${topic}/${name}`;
}

function compute(ms: number): void {
  for (const until = performance.now() + ms; performance.now() < until;);
}

export function caseTasks(setting: TaskSetting): TaskDefinition<TaskPayload>[] {
  const writer = new EffectWriter(setting.record);
  const reader = new EffectReader(setting.record);
  const done = new Set<string>();
  const readNew = (): void => {
    for (const { kind, taskId } of reader.readNew()) if (kind === "effect") done.add(taskId);
  };
  // Read the file regularly. Otherwise the first check after a crash reads the whole file and blocks the event loop.
  if (setting.check !== "none") setInterval(readNew, 250).unref();

  const wait = async (ms: number): Promise<void> => {
    if (setting.lookMs === 0) return Bun.sleep(ms);
    const until = performance.now() + ms;
    while (performance.now() < until) await Bun.sleep(setting.lookMs);
  };
  const execute: TaskDefinition<TaskPayload>["execute"] = async ({ topic, payload }, { attempt, signal, token }) => {
    const { name, ms = 0, throws = 0, hangs = false, failsForGood = false, computeMs = 0 } = payload;
    const line = { taskId: taskKey(topic, name), node: setting.node, pid: process.pid, token: token.toString() };
    writer.append({ ...line, kind: "start" });
    const takesMs = setting.handlerMs ?? ms;
    if (hangs) await new Promise(() => undefined);
    if (takesMs > 0) await wait(takesMs);
    if (computeMs > 0) compute(computeMs);
    if (setting.service !== undefined) await fetch(setting.service, { method: "POST", signal });
    if (failsForGood && !existsSync(setting.fixed)) throw new FailedForGood(`${name} was told to fail`);
    if (attempt <= throws && !existsSync(setting.fixed))
      throw new ToldToFail(`attempt ${attempt} of ${name} was told to fail`);
    signal.throwIfAborted();
    writer.append({ ...line, kind: "effect" });
  };
  const check: TaskDefinition<TaskPayload>["check"] = async ({ topic, payload }, { signal }) => {
    appendFileSync(setting.checks, ".");
    if (setting.check === "service") await fetch(setting.service!, { signal });
    if (setting.checkMs > 0) await Bun.sleep(setting.checkMs);
    readNew();
    return done.has(taskKey(topic, payload.name)) ? "executed" : "not-executed";
  };
  const taskId = ({ value }: TaskRecord): string => JSON.parse(new TextDecoder().decode(value!)).id;
  const { topics, onUnknown, startAt, concurrency = [] } = setting;
  return topics.map((topic, index) =>
    defineTasks({
      topic,
      onUnknown,
      execute,
      ...(startAt === undefined ? {} : { startAt }),
      ...(index < concurrency.length ? { concurrency: concurrency[index]! } : {}),
      ...(setting.check === "none" ? {} : { check }),
      ...(setting.idInPayload ? { taskId } : {}),
    }),
  );
}
