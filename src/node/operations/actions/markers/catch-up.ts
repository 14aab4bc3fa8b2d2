/** An action reads a task's rows through this node's index of the journal, which can be behind. */
import { VouchError } from "../../../../util/errors.ts";
import { ACTION_TIMEOUT_MS, type ActionContext, backOff } from "./cancel-marker-store.ts";

/** Waits until this node has read the journal up to `end`. By default, that is where it ends now. */
export async function catchUp({ view, signal }: Pick<ActionContext, "view" | "signal">, end?: number): Promise<void> {
  const { core, parts } = view.node;
  const logEnd = end ?? (await parts.journal.scan.end());
  const beganAtMs = performance.now();
  while (core.ids.readTo < logEnd) {
    signal.throwIfAborted();
    if (performance.now() > beganAtMs + ACTION_TIMEOUT_MS)
      throw new VouchError("unavailable", "this node is behind the journal");
    parts.journal.pace.skipPauses();
    await backOff(beganAtMs);
  }
}
