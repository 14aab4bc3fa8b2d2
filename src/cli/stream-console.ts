/**
 * Bun's `console` blocks the event loop while a pipe is full, so a stalled log collector would freeze the node until it
 * is killed. `process.stdout` and `process.stderr` queue what they cannot write yet, as they do for the node's own log.
 */
import { Console } from "node:console";

export function sendConsoleThroughStreams(): void {
  // The global object stays, because it also has Bun's own members, such as `write`.
  Object.assign(console, new Console(process.stdout, process.stderr));
}
