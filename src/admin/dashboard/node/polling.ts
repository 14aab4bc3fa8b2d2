/** The hook with which a view polls a route of the node. */
import { useState } from "preact/hooks";
import { useCell } from "../cell.ts";
import { requestJson, describeRequestError } from "./request.ts";
import { sleep, useWhileVisible } from "../hooks.ts";

const RETRY_MS = 3_000;

export interface Polled<Answer> {
  /** The latest response; null until the first has come. It is kept when a later request fails. */
  readonly response: Answer | null;
  /** Why the last request failed; "" if it did not. */
  readonly errorText: string;
}

/**
 * Fetches `path` repeatedly while the tab is visible and the node is reachable. `againMs` gives the delay after each
 * response. When an action ends, it fetches again at once.
 */
export function usePolling<Answer>(
  path: string,
  againMs: (answer: Answer) => number,
  ask: (path: string, signal: AbortSignal) => Promise<Answer> = requestJson,
): Polled<Answer> {
  const { actionsEnded, isLive } = useCell();
  const [asked, setAsked] = useState<Polled<Answer>>({ response: null, errorText: "" });
  useWhileVisible(
    async (signal) => {
      while (isLive && !signal.aborted) {
        try {
          const response = await ask(path, signal);
          setAsked({ response, errorText: "" });
          await sleep(againMs(response));
        } catch (error) {
          if (signal.aborted) return;
          setAsked(({ response }) => ({ response, errorText: describeRequestError(error) }));
          await sleep(RETRY_MS);
        }
      }
    },
    [path, actionsEnded, isLive],
  );
  return asked;
}
