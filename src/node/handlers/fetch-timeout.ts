/**
 * Bun's `fetch` gives up on a connection that is silent for five minutes, whatever the handler's own time limit is. Its
 * error does not say so. A node leaves that limit on, because it also ends the handlers that ignore their signal.
 */
import { causeChain } from "../../util/errors.ts";

const IDLE_SECONDS = Number(process.env["BUN_CONFIG_HTTP_IDLE_TIMEOUT"] || 300) || Infinity;
/** `AbortSignal.timeout` has the same message, so the remedy is worded as a possibility. */
const BUN_MESSAGE = "The operation timed out.";
const REMEDY = `If you have not set this limit: Bun's fetch ends after ${IDLE_SECONDS} s of silence; pass it { timeout: false }`;

/** Adds the remedy to the error's message. The error stays the same object, so its outcome does not change. */
export function explainFetchTimeout(thrown: unknown, ranMs: number): void {
  if (ranMs < IDLE_SECONDS * 1_000) return;
  try {
    const error = causeChain(thrown).find((each) => each instanceof DOMException && each.message === BUN_MESSAGE);
    if (error !== undefined) Object.defineProperty(error, "message", { value: `${BUN_MESSAGE} ${REMEDY}` });
  } catch {
    // User code can throw a proxy, or a frozen error.
  }
}
