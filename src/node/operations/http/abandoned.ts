/**
 * Tells whether a caller has given up on its request. Such a request must have no effect, because it could undo what
 * the caller has done since.
 *
 * Example: a send reaches a frozen node, and waits in its socket. After 10 s the client closes that connection, sends
 * the task to another node, and later cancels it. The node wakes. If it stored the task now, the task would run: the id
 * of a cancelled task may be used again.
 *
 * Only a request with `SENT_AT_HEADER` can be abandoned. Other callers may close their side right after the body, and
 * still rely on its effect.
 */
import { SENT_AT_HEADER } from "../../../admin/api/sent-at.ts";
import { yieldToEventLoop } from "../../../util/waiting.ts";
import type { Call } from "./route.ts";

/**
 * A request up to this age is not delayed to look for its close. The age only saves that time, and is never a reason
 * to drop a request, because the caller's clock can be wrong.
 */
const FRESH_MS = 100;
/** A close that waits in the socket aborts the signal only after up to two turns on Bun, and three on Node.js. */
const TURNS_UNTIL_CLOSE = 5;

export async function isAbandoned({ request, signal }: Pick<Call, "request" | "signal">): Promise<boolean> {
  const sentAt = request.headers.get(SENT_AT_HEADER);
  if (sentAt === null) return false;
  const isFresh = Math.abs(Date.now() - Number(sentAt)) <= FRESH_MS;
  if (!isFresh) for (let turn = 0; turn < TURNS_UNTIL_CLOSE; turn++) await yieldToEventLoop();
  return signal.aborted;
}
