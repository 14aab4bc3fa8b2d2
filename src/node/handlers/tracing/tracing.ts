/**
 * Makes one OpenTelemetry span for each attempt and each check, if the user has registered an SDK. `Attempts` and
 * `Checks` start and end the spans.
 *
 * Guarantees: a span ends once. No error of the SDK leaves this class. Without an SDK, nothing is allocated for a task.
 */
import {
  type Context,
  context,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
  type Tracer,
  type TracerProvider,
} from "@opentelemetry/api";
import { type CheckResult, AttemptResult } from "../../../core/protocol/events.ts";
import { describeError } from "../../../util/errors.ts";
import { LogThrottle } from "../../../util/log-throttle.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import type { TaskMaker } from "../../../tasks/decoding/task-maker.ts";
import type { RuntimeLog } from "../../../util/log.ts";
import type { Attempt } from "../attempt.ts";
import { registeredSdk, findTooOldApiVersion } from "./sdk.ts";
import { buildAttributes, toSpanException, operationOf, type SpanException, type SpanSource } from "./span-fields.ts";
import { parseProducerSpan } from "./trace-context.ts";

export interface TracingOptions extends SpanSource {
  readonly version: string;
  readonly now: () => number;
  readonly log: RuntimeLog;
}

/** How a span ends: with the result of a handler or of a check, or because its handler hangs. */
type End = AttemptResult | "hangs" | CheckResult;

const OUTCOME_NAMES: Readonly<Record<AttemptResult, string>> = {
  [AttemptResult.success]: "executed",
  [AttemptResult.failure]: "failed",
  [AttemptResult.threw]: "in-doubt",
  [AttemptResult.returnedError]: "in-doubt",
  [AttemptResult.threwForGood]: "in-doubt",
  [AttemptResult.failedForGood]: "failed-for-good",
  [AttemptResult.unknown]: "unknown",
  [AttemptResult.aborted]: "unknown",
  [AttemptResult.invalid]: "invalid",
  [AttemptResult.notYet]: "not-decoded",
  [AttemptResult.notStarted]: "not-started",
  [AttemptResult.snoozed]: "snoozed",
  [AttemptResult.snoozedInDoubt]: "snoozed",
};
const NO_ERRORS: ReadonlySet<End> = new Set([
  AttemptResult.success,
  AttemptResult.notStarted,
  AttemptResult.snoozed,
  AttemptResult.snoozedInDoubt,
  "executed",
  "not-executed",
  "unknown",
]);
/** The conventions' `error.type` for an error that has no class. */
const OTHER: SpanException = { name: "_OTHER" };

interface OpenSpan {
  readonly span: Span;
  readonly context: Context;
  /** The first error, which is the cause of the later ones. */
  error: SpanException | null;
}

export class Tracing {
  readonly #options: TracingOptions;
  readonly #throttle: LogThrottle;
  /** Not a field of `Attempt`, because user code gets that object, and may log it. */
  readonly #open = new Map<Attempt, OpenSpan>();
  #sdk: TracerProvider | null = null;
  #tracer: Tracer | null = null;
  #hasWarnedOfOldApi = false;

  constructor(options: TracingOptions) {
    this.#options = options;
    this.#throttle = new LogThrottle(options.now);
  }

  /** Call this before each batch, so that an SDK is noticed whenever it is registered. */
  findSdk(): void {
    try {
      const sdk = registeredSdk();
      if (sdk === null) this.#warnOfOldApi();
      if (sdk === this.#sdk) return;
      this.#tracer = null;
      this.#tracer = sdk?.getTracer("vouch", this.#options.version) ?? null;
      this.#sdk = sdk;
    } catch (thrown) {
      this.#sdkThrew(thrown);
    }
  }

  start(attempt: Attempt, maker: TaskMaker, record: TaskRecord): void {
    if (this.#tracer !== null) this.#start(this.#tracer, attempt, maker, record);
  }

  /** True if the attempt has a span that has not ended. */
  has(attempt: Attempt): boolean {
    return this.#open.size > 0 && this.#open.has(attempt);
  }

  /** Calls `run` with the attempt's span active. Calls it once, whatever the SDK's context manager does. */
  callInSpan(attempt: Attempt, run: () => unknown): unknown {
    const call: { state: "waits" | "returned" | "threw"; value: unknown } = { state: "waits", value: undefined };
    const runOnce = (): void => {
      if (call.state !== "waits") return;
      call.state = "returned";
      try {
        call.value = run();
      } catch (thrown) {
        call.state = "threw";
        call.value = thrown;
      }
    };
    this.#guarded(() => context.with(this.#open.get(attempt)!.context, runOnce));
    runOnce();
    if (call.state === "threw") throw call.value;
    return call.value;
  }

  /** Adds an error to the span, which goes on. */
  recordError(attempt: Attempt, thrown: unknown): void {
    const open = this.#open.get(attempt);
    if (open !== undefined) this.#recordErrors(open, attempt, thrown);
  }

  /** Does nothing if the span has ended. */
  end(attempt: Attempt, end: End, thrown?: unknown): void {
    if (this.has(attempt)) this.#end(attempt, end, thrown);
  }

  #start(tracer: Tracer, attempt: Attempt, maker: TaskMaker, record: TaskRecord): void {
    this.#guarded(() => {
      const operation = operationOf(attempt);
      const producer = parseProducerSpan(record);
      const options = {
        kind: operation === "process" ? SpanKind.CONSUMER : SpanKind.INTERNAL,
        attributes: buildAttributes(attempt, maker, record, this.#options),
        links: producer === null ? [] : [{ context: producer }],
      };
      const span = tracer.startSpan(`${operation} ${maker.type.topic}`, options, ROOT_CONTEXT);
      this.#open.set(attempt, { span, context: trace.setSpan(ROOT_CONTEXT, span), error: null });
    });
  }

  #end(attempt: Attempt, end: End, thrown: unknown): void {
    const open = this.#open.get(attempt)!;
    const { span } = open;
    this.#open.delete(attempt);
    const isError = thrown !== undefined || !NO_ERRORS.has(end);
    if (isError) this.#recordErrors(open, attempt, thrown);
    this.#guarded(() => {
      const name = operationOf(attempt) === "check" ? "vouch.check.answer" : "vouch.outcome";
      span.setAttribute(name, typeof end === "string" ? end : OUTCOME_NAMES[end]);
      if (!isError) return;
      const { name: type, message } = open.error ?? OTHER;
      span.setAttribute("error.type", type);
      span.setStatus({ code: SpanStatusCode.ERROR, ...(message !== undefined && { message }) });
    });
    this.#guarded(() => span.end());
  }

  /** The reason of an abort comes first, because what user code throws after an abort only follows from it. */
  #recordErrors(open: OpenSpan, attempt: Attempt, thrown: unknown): void {
    const reason: unknown = attempt.aborted ? attempt.signal.reason : undefined;
    if (reason !== undefined && open.error === null) this.#record(open, reason);
    if (thrown !== undefined && thrown !== reason) this.#record(open, thrown);
  }

  #record(open: OpenSpan, thrown: unknown): void {
    this.#guarded(() => {
      const exception = toSpanException(thrown, this.#options);
      open.error ??= exception;
      open.span.recordException(exception);
    });
  }

  #guarded(useSdk: () => void): void {
    try {
      useSdk();
    } catch (thrown) {
      this.#sdkThrew(thrown);
    }
  }

  #sdkThrew(thrown: unknown): void {
    const message = "the OpenTelemetry SDK threw an error: spans may be missing, and tasks go on";
    const held = this.#throttle.pass(message);
    if (held === null) return;
    this.#options.log("warn", message, { error: describeError(thrown), ...(held > 0 && { repeated: held }) });
  }

  #warnOfOldApi(): void {
    const version = this.#hasWarnedOfOldApi ? null : findTooOldApiVersion();
    if (version === null) return;
    this.#hasWarnedOfOldApi = true;
    const message = `tasks get no spans: expected an SDK on @opentelemetry/api 1.9 or later, got ${version}`;
    this.#options.log("warn", message, {});
  }
}
