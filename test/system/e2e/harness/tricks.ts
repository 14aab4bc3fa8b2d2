/** How handlers and checks misbehave. */
import { EventEmitter } from "node:events";
import { type EffectLine, formatLine } from "../../../../src/cli/demo/effect-record.ts";
import { NothingHappened, OutcomeUnknown } from "../../../../src/definitions.ts";

export type HandlerTrick = keyof typeof HANDLER_TRICKS;
export type CheckTrick = keyof typeof CHECK_TRICKS;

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

export function blockFor(ms: number): void {
  const until = performance.now() + ms;
  while (performance.now() < until);
}

const thrown = (value: unknown) => (): never => {
  throw value;
};

export const HANDLER_TRICKS = {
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

export const CHECK_TRICKS = {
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
export function sendCourier(path: string, line: EffectLine, afterMs: number): void {
  const effect = formatLine({ ...line, kind: "effect" });
  const script = `while kill -0 ${process.pid} 2>/dev/null; do sleep 0.02; done; sleep ${afterMs / 1_000}; printf %s "$0" >> "$1"`;
  Bun.spawn(["setsid", "sh", "-c", script, effect, path], { stdio: ["ignore", "ignore", "ignore"] }).unref();
}
