/** The first step of `vouch run` and of a worker, before the node's code and the task modules are loaded. */
import { Console } from "node:console";
import { exitOnStopSignal } from "./stop-signals.ts";

export function takeOverProcess(): void {
  exitOnStopSignal();
  // Without a listener, a full disk or a closed pipe would be an uncaught error of whichever task has printed.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);
  if (process.versions["bun"] !== undefined) sendConsoleThroughStreams();
}

/**
 * Bun's `console` blocks the event loop while a pipe is full, so a stalled log collector would freeze the node until it
 * is killed. `process.stdout` and `process.stderr` queue what they cannot write yet, as they do for the node's own log.
 */
function sendConsoleThroughStreams(): void {
  // The global object stays, because it also has Bun's own members, such as `write`.
  Object.assign(console, new Console(process.stdout, process.stderr));
}
