import type { TaskContext } from "../../tasks/definition/define.ts";
import { FencingToken } from "../../tasks/definition/fencing-token.ts";

/**
 * Builds the context of a first attempt, for a test that calls a handler itself. `given` replaces any of its members.
 * The default `send` throws, so that no follow-up is lost unseen: give your own, or use a test cell.
 * @example
 * ```ts
 * import { createTestContext } from "vouch/test";
 *
 * export const context = createTestContext({ app: { currency: "EUR" }, isLastAttempt: true });
 * ```
 */
export function createTestContext<App = unknown>(given: Partial<TaskContext<App>> = {}): TaskContext<App> {
  const signal = given.signal ?? new AbortController().signal;
  return {
    signal,
    token: new FencingToken(1, 1),
    attempt: 1,
    isLastAttempt: false,
    log: { info() {}, warn() {}, error() {} },
    app: undefined as App,
    send(topic) {
      throw new Error(`createTestContext: expected a send for the follow-up to ${topic}, got none`);
    },
    progress() {},
    yieldTurn: async () => signal.throwIfAborted(),
    ...given,
  };
}
