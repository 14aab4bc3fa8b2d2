import { EventEmitter } from "node:events";
import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { type EffectLine, EffectReader, EffectWriter, formatLine } from "../../src/cli/demo/effect-record.ts";
import type { CheckAnswer } from "../../src/core/protocol/events.ts";
import type { TaskDefinition } from "../../src/api/define.ts";
import { decodeJson } from "../../src/tasks/decode-json.ts";
import { NothingHappened, OutcomeUnknown } from "../../src/api/outcome-errors.ts";
import type { CheckLine, TaskSetting } from "./cluster-tasks.ts";
import { taskName } from "./task-name.ts";

/** A handler has its effect at the end. So a handler that throws or hangs has no effect. */
export interface Misbehaviour {
  readonly handler?: HandlerTrick;
  /** The number of runs that misbehave, counted over all processes. Default: all runs. */
  readonly runs?: number;
  readonly check?: CheckTrick;
  /** The effect happens this long after the process of the handler has died. The test must kill the process. */
  readonly courierMs?: number;
  readonly ms?: number;
  /** The handler waits until the test opens this gate. Then it throws if its signal was aborted. */
  readonly gate?: string;
}

export type HandlerTrick = keyof typeof handlers;
export type CheckTrick = keyof typeof checks;

export type MisbehavingSetting = Omit<TaskSetting, "check" | "onUnknown">;

/** A short interval, so that the handlers of a node that wakes up go on before the node's own timers. */
const GATE_POLL_MS = 2;

const hostile = (): unknown =>
  new Proxy(
    {},
    {
      get() {
        throw new Error("no property of this may be read");
      },
      getPrototypeOf() {
        throw new Error("nor its prototype");
      },
    },
  );

const withHostileText = {
  toString() {
    throw new Error("no text");
  },
  toJSON() {
    throw new Error("no JSON");
  },
};

function blockFor(ms: number): void {
  const until = performance.now() + ms;
  while (performance.now() < until);
}

const thrown = (value: unknown) => (): never => {
  throw value;
};

const handlers = {
  "throws-string": thrown("the provider said no"),
  "throws-nothing": thrown(undefined),
  "throws-nil": thrown(null),
  "throws-symbol": thrown(Symbol("no")),
  "throws-bigint": thrown(7n),
  "throws-hostile-text": thrown(withHostileText),
  "throws-proxy": () => {
    throw hostile();
  },
  "throws-error-without-text": () => {
    throw Object.defineProperty(new Error(), "message", { get: thrown(new Error("no message")) });
  },
  "throws-its-own-cause": () => {
    const error: Error = new Error("round");
    error.cause = error;
    throw error;
  },
  "says-unknown": () => Promise.reject(new OutcomeUnknown("no answer from the provider")),
  "says-nothing-happened": () => Promise.reject(new NothingHappened("the provider is closed")),
  "rejects-nothing": () => Promise.reject(undefined),
  "never-ends": () => new Promise(() => undefined),
  "ignores-its-signal": async () => {
    for (;;) await Bun.sleep(20);
  },
  blocks: () => blockFor(60_000),
  "exits-with-0": () => process.exit(0),
  "kills-itself": () => process.kill(process.pid, "SIGKILL"),
  "throws-in-a-timer": async () => {
    setTimeout(thrown(new Error("thrown in a timer of a handler")), 20);
    await Bun.sleep(300);
  },
  "emits-an-error": () => void setTimeout(() => new EventEmitter().emit("error", new Error("nobody listens"))),
  "leaves-a-rejection": () => void Promise.reject(new Error("a rejection that nobody handles")),
} as const satisfies Record<string, () => unknown>;

const checks = {
  hangs: () => new Promise(() => undefined),
  throws: thrown(new Error("the provider is down")),
  "throws-nothing": thrown(undefined),
  "rejects-hostile": () => Promise.reject(hostile()),
  "answers-true": () => true,
  "answers-yes": () => "yes",
  "answers-nothing": () => undefined,
  "answers-an-object": () => ({ executed: true }),
  "answers-hostile": () => hostile(),
  blocks: () => blockFor(60_000),
  "says-unknown": () => "unknown",
} as const satisfies Record<string, () => unknown>;

/** Appends the effect `afterMs` after this process has died, like a request that was already sent. */
function sendCourier(path: string, line: EffectLine, afterMs: number): void {
  const effect = formatLine({ ...line, kind: "effect" });
  const script = `while kill -0 ${process.pid} 2>/dev/null; do sleep 0.02; done; sleep ${afterMs / 1_000}; printf %s "$0" >> "$1"`;
  Bun.spawn(["setsid", "sh", "-c", script, effect, path], { stdio: ["ignore", "ignore", "ignore"] }).unref();
}

/** A record without a value has the payload `{}`. With this header it cannot be decoded. */
export const READS_PAYLOAD = "reads-payload";

export function misbehavingTasks(setting: MisbehavingSetting): TaskDefinition<Misbehaviour> {
  const writer = new EffectWriter(setting.record);
  const reader = new EffectReader(setting.record);
  const starts = new Map<string, number>();
  const done = new Set<string>();
  const readNew = (): void => {
    for (const { kind, taskId } of reader.readNew()) {
      if (kind === "effect") done.add(taskId);
      else starts.set(taskId, (starts.get(taskId) ?? 0) + 1);
    }
  };
  return {
    topic: setting.topic,
    onUnknown: "park",
    decode: (record) =>
      record.value === null && record.headers[READS_PAYLOAD] === undefined ? {} : (decodeJson(record) as Misbehaviour),
    async execute(task, { signal, token }) {
      const taskId = taskName(task);
      const line = { taskId, node: setting.node, pid: process.pid, token: token.toString() };
      const { handler, runs = Number.POSITIVE_INFINITY, courierMs, ms = 0, gate } = task.payload;
      writer.append({ ...line, kind: "start" });
      readNew();
      if ((starts.get(taskId) ?? 0) <= runs) {
        if (courierMs !== undefined) sendCourier(setting.record, { ...line, kind: "effect" }, courierMs);
        if (handler !== undefined) await handlers[handler]();
      }
      if (ms > 0) await Bun.sleep(ms);
      if (gate !== undefined) {
        while (!existsSync(join(setting.gates, gate))) await Bun.sleep(GATE_POLL_MS);
        signal.throwIfAborted();
      }
      writer.append({ ...line, kind: "effect" });
    },
    check(task) {
      const { check } = task.payload;
      const line: CheckLine = { taskId: task.id, node: setting.node, answer: check ?? "truth" };
      appendFileSync(setting.checks, `${JSON.stringify(line)}\n`);
      if (check !== undefined) return checks[check]() as CheckAnswer;
      readNew();
      return done.has(task.id) ? "executed" : "not-executed";
    },
  };
}
