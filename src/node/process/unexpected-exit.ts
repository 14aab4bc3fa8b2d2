/** Handles the uncaught errors of a node's process, and says why the process ends if nobody has stopped the node. */
import { writeSync } from "node:fs";
import { classOf, codeOf, describeError, formatStack, summarizeError } from "../../util/errors.ts";
import { escapeText } from "../../util/escape.ts";
import type { Logger } from "../../util/log.ts";
import { currentAttempt } from "../handlers/handler-context.ts";
import { keepContextOfRejections, reportRejection, withdrawRejection } from "../lifecycle/rejections.ts";
import { rejectionText } from "../handlers/stray-errors.ts";
import { RunningNode } from "../lifecycle/running-node.ts";
import { ExitCode } from "../../util/exit-code.ts";

/** A listener first flushes its own log, and then exits. winston takes 3 s. */
const LISTENER_EXIT_MS = 30_000;
/** How many listeners `UnexpectedExit` has for each kind of uncaught error. */
const OWN_LISTENERS = 2;
const TASK_UNKNOWN =
  "machine code cannot name the task of a rejection that was passed on, as by Promise.all or by an async function " +
  'that returns a promise; to do: find the handler by the stack, or use "vouch build --no-aot", which names the task';

/** An uncaught error that a listener of the task modules has got too. */
interface SharedError {
  readonly event: "uncaughtException" | "unhandledRejection";
  readonly text: string;
  readonly atMs: number;
}

/**
 * Watches for ends of the process that are no orderly stop of the node. After `process.exit(0)` in a handler, a
 * supervisor such as systemd would not restart the node. This class logs such an end, and makes the exit code nonzero.
 */
export class UnexpectedExit implements Disposable {
  node: RunningNode | null = null;
  readonly #logger: Logger;
  readonly #keptContext = keepContextOfRejections();
  #lastSharedError: SharedError | null = null;
  /** The runs of handlers and checks that have thrown such an error. Its listeners run in their async context. */
  readonly #throwers = new WeakSet<object>();
  /** These two come before all other listeners, because those may exit at once. */
  readonly #beforeException = (thrown: unknown): void => this.#noteIfShared("uncaughtException", thrown);
  readonly #beforeRejection = (thrown: unknown): void => this.#noteIfShared("unhandledRejection", thrown);
  /**
   * While a program awaits the node at its top level, Bun by itself would print an uncaught error and go on.
   * But the core's state may be half changed, so the process must end.
   */
  readonly #onException = (thrown: unknown): void => {
    // The error came from a handler or a check, and the node has dealt with it.
    if (this.node?.blame(thrown) === true) return;
    this.#logger.error(`an error was thrown that nobody caught: ${describeError(thrown)}`, {
      stack: formatStack(thrown),
    });
    if (isAbortByTimeout(thrown)) return;
    this.#lastSharedError = null; // this exit is no other listener's
    process.exit(ExitCode.gaveUp);
  };
  /** It usually comes from a promise that a handler did not await, so all tasks can go on. */
  readonly #onRejection = (thrown: unknown, promise: Promise<unknown>): void => {
    if (!reportRejection(thrown, promise, RunningNode.straysOf(this.node)))
      this.#logger.error(rejectionText(thrown), { stack: formatStack(thrown) });
    if (this.#keptContext.isPartial && currentAttempt() === undefined) this.#logger.log("warn", TASK_UNKNOWN);
  };
  readonly #onExit = (code: number): void => {
    const busyWith = this.node?.busyWith() ?? "";
    const ran = busyWith === "" ? "" : ` while ${busyWith} ran`;
    const ends =
      busyWith === ""
        ? ""
        : " What ran ends unknown: another node asks its check, and after --unknown-max such ends it is parked.";
    try {
      const { why, cure } = this.#explainExit();
      writeSync(2, `vouch: this process ends${ran}, and nobody stopped the node: ${why}.${ends} To do: ${cure}\n`);
    } catch {
      // standard error is closed
    }
    if (code === ExitCode.done) process.exitCode = ExitCode.gaveUp;
  };

  constructor(logger: Logger) {
    this.#logger = logger;
    process.on("exit", this.#onExit);
    process.on("uncaughtException", this.#onException);
    process.on("unhandledRejection", this.#onRejection);
    process.on("rejectionHandled", withdrawRejection);
    process.prependListener("uncaughtException", this.#beforeException);
    process.prependListener("unhandledRejection", this.#beforeRejection);
  }

  #noteIfShared(event: SharedError["event"], thrown: unknown): void {
    if (process.listenerCount(event) <= OWN_LISTENERS) return;
    this.#lastSharedError = { event, text: escapeText(summarizeError(thrown)), atMs: performance.now() };
    const run = currentAttempt();
    if (run !== undefined) this.#throwers.add(run);
  }

  /** Call this in the listener of `exit`, which runs in the async context of whoever has called `process.exit`. */
  #explainExit(): { readonly why: string; readonly cure: string } {
    const run = currentAttempt();
    const error = this.#lastSharedError;
    const isRecent = error !== null && performance.now() - error.atMs < LISTENER_EXIT_MS;
    if (isRecent && (run === undefined || this.#throwers.has(run)))
      return {
        why: `another listener of "${error.event}" got an error (${error.text}), and then process.exit() was called`,
        cure: "let no such listener end the process, because the node can go on. In winston, set exitOnError: false",
      };
    run?.log.error("a handler or a check has called process.exit()");
    return {
      why: "process.exit() was called, or something was thrown that nobody caught",
      cure: "if a task cannot be done, throw in its handler, also when a callback or a timer fails",
    };
  }

  /** The process may end from now on. Uncaught errors are still handled. */
  allowExit(): void {
    process.off("exit", this.#onExit);
  }

  [Symbol.dispose](): void {
    this.allowExit();
    process.off("uncaughtException", this.#onException);
    process.off("unhandledRejection", this.#onRejection);
    process.off("rejectionHandled", withdrawRejection);
    this.#keptContext[Symbol.dispose]();
    process.off("uncaughtException", this.#beforeException);
    process.off("unhandledRejection", this.#beforeRejection);
  }
}

/**
 * True for the error that a child process or a stream emits when a handler's own `AbortSignal.timeout` fires. Bun runs
 * that timer without an async context, so no task can be blamed. But no code of the node was interrupted either.
 */
function isAbortByTimeout(thrown: unknown): boolean {
  return codeOf(thrown) === "ABORT_ERR" && classOf((thrown as Error).cause) === "TimeoutError";
}
