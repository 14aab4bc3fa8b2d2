/**
 * Drains a node on SIGTERM, SIGINT or SIGHUP, and delays the task modules' own signal handlers until the drain has
 * ended.
 *
 * A task module, or a framework such as NestJS, may register a handler that closes its database pool or exits. If that
 * ran at once, the running tasks would fail or be left in doubt. So this class moves every other listener of these
 * signals from `process` to a private emitter, also those that are added later, and patches `process.off` so that their
 * owners can still remove them. `runStoppable` in `run-node.ts` calls `runDeferredListeners` when the node has stopped.
 */
import { EventEmitter } from "node:events";
import { describeError, formatStack } from "../../util/errors.ts";
import type { Logger } from "../../util/log.ts";
import { endsWithin } from "../../util/waiting.ts";
import { ExitCode } from "../../util/exit-code.ts";

/** A supervisor and npm may both forward the same signal. So a second signal within this time is ignored. */
const SAME_SIGNAL_MS = 2_000;
const SIGNALS = ["SIGTERM", "SIGINT", "SIGHUP"] as const;
/** How long the modules' signal handlers may take, if they return a promise. */
const DEFERRED_LISTENERS_MS = 5_000;

type StopSignal = (typeof SIGNALS)[number];
type Listener = (signal: StopSignal) => unknown;

/** Marks the listener of `exitOnStopSignal`. In Node.js, `StopSignals` is in another copy of this module. */
const EARLY = Symbol.for("vouch.earlySignalListener");

/**
 * Ends the process on these signals, until a `StopSignals` takes over. Without this, a signal is lost while the task
 * modules load: process 1 of a container ignores it, and a listener of a module takes it for itself.
 */
export function exitOnStopSignal(): void {
  const exit = Object.assign((): void => process.exit(), { [EARLY]: true });
  for (const signal of SIGNALS) process.prependListener(signal, exit);
}

export interface StopSignalsOptions {
  readonly logger: Logger;
  /** How long the node may take to stop. A supervisor must wait that long before it kills the process. */
  readonly stopMsMax: number;
  readonly stop: () => void;
  /** A second signal ends the process at once. This is called right before. */
  readonly beforeExit: () => void;
}

export class StopSignals implements Disposable {
  readonly #options: StopSignalsOptions;
  /** The signal listeners that were taken off `process`. */
  readonly #deferredListeners = new EventEmitter().setMaxListeners(0);
  readonly #off = (process as EventEmitter).off.bind(process);
  readonly #removeAll = (process as EventEmitter).removeAllListeners.bind(process);
  #signal: StopSignal | null = null;
  #ignoreUntil = Infinity;
  readonly #onSignal = (signal: StopSignal): void => this.#handleSignal(signal);
  /** "newListener" fires before the listener is added, so the listener can only be moved in a microtask. */
  readonly #onNewListener = (): void => queueMicrotask(() => this.#deferOtherListeners());

  constructor(options: StopSignalsOptions) {
    this.#options = options;
    for (const signal of SIGNALS) process.on(signal, this.#onSignal);
    this.#deferOtherListeners();
    process.on("newListener", this.#onNewListener);
    // A listener that its owner removes must not run: Nest would close the application a second time. Ours stays, also
    // if a module removes all listeners of a signal to get rid of a library's.
    const off = (event: string, listener: Listener): unknown => {
      this.#deferredListeners.off(event, listener);
      return listener === this.#onSignal ? process : this.#off(event, listener);
    };
    const removeAllListeners = (...event: [string?]): unknown => {
      if (!SIGNALS.includes(event[0] as StopSignal)) return this.#removeAll(...event);
      this.#deferOtherListeners();
      this.#deferredListeners.removeAllListeners(event[0]);
      return process;
    };
    Object.assign(process, { off, removeListener: off, removeAllListeners });
  }

  #deferOtherListeners(): void {
    for (const signal of SIGNALS) {
      for (const listener of process.listeners(signal) as Listener[]) {
        if (listener === this.#onSignal) continue;
        this.#off(signal, listener);
        if (!(EARLY in listener)) this.#deferredListeners.on(signal, listener);
      }
    }
  }

  #handleSignal(signal: StopSignal): void {
    const { logger, stopMsMax, stop, beforeExit } = this.#options;
    if (this.#signal === null) {
      this.#signal = signal;
      this.#ignoreUntil = performance.now() + SAME_SIGNAL_MS;
      const seconds = Math.ceil(stopMsMax / 1_000);
      logger.info(
        `${signal}: draining. This can take ${seconds} s, so do not kill the process earlier. ` +
          `Another signal after ${SAME_SIGNAL_MS / 1_000} s ends it at once`,
      );
      stop();
    } else if (performance.now() > this.#ignoreUntil) {
      logger.error(`${signal} again: ending at once`);
      beforeExit();
      process.exit(ExitCode.gaveUp);
    }
  }

  /** Call this when the node has stopped. Runs the modules' handlers of the signal that came. */
  async runDeferredListeners(code: ExitCode): Promise<void> {
    const signal = this.#signal;
    const others = signal === null ? [] : (this.#deferredListeners.listeners(signal) as Listener[]);
    if (signal === null || others.length === 0) return;
    // Some libraries send the signal again when they are done.
    this.#ignoreUntil = performance.now() + DEFERRED_LISTENERS_MS;
    // A handler may end the process with 0, although the node did not drain.
    process.once("exit", (given) => {
      if (given === ExitCode.done) process.exitCode = code;
    });
    const results = others.map(async (listener) => {
      try {
        await listener.call(process, signal);
      } catch (thrown) {
        const message = `a task module's handler of ${signal} failed: ${describeError(thrown)}`;
        this.#options.logger.error(message, { stack: formatStack(thrown) });
      }
    });
    await endsWithin(Promise.all(results), DEFERRED_LISTENERS_MS);
  }

  [Symbol.dispose](): void {
    Object.assign(process, { off: this.#off, removeListener: this.#off, removeAllListeners: this.#removeAll });
    this.#off("newListener", this.#onNewListener);
    for (const signal of SIGNALS) this.#off(signal, this.#onSignal);
  }
}
