/**
 * Logs refused tokens, and the use of routes that ask for it. A line has nothing that the caller has written: no token,
 * no query and no body.
 */
import { LogThrottle } from "../../../util/log-throttle.ts";
import type { RuntimeLog } from "../../../util/log.ts";

export type CallerName = `${"admin" | "read" | "client" | "unknown"} token` | "local";

interface Entry {
  readonly caller: CallerName;
  readonly path: string;
  readonly address: string;
}

export class AccessLog {
  readonly #log: RuntimeLog | undefined;
  readonly #throttle = new LogThrottle(() => performance.now());

  constructor(log: RuntimeLog | undefined) {
    this.#log = log;
  }

  /** All addresses share one throttle, so that strangers with many addresses cannot fill the log. */
  refused(entry: Entry): void {
    this.#write("warn", `a token was refused: ${entry.caller}`, entry, entry.caller);
  }

  admitted(message: string, entry: Entry): void {
    this.#write("info", message, entry, `${entry.caller} ${entry.path} ${entry.address}`);
  }

  #write(level: "info" | "warn", message: string, entry: Entry, throttleKey: string): void {
    const repeated = this.#throttle.pass(throttleKey);
    if (repeated !== null) this.#log?.(level, message, { ...entry, ...(repeated > 0 && { repeated }) });
  }
}
