/**
 * In a failing topic, a check uses up a start just as an attempt does, even if no handler follows it (R23d). This tracks
 * such checks, so that V6 can allow for them.
 */
import type { HistoryEventOf } from "../history.ts";
import type { Observer, World } from "../observer.ts";
import { shared } from "./checker.ts";
import { failingTopicsOf } from "./failing.ts";

interface PacedChecks extends Observer {
  /** The checks that began while their topic was failing on their node, and that no handler has followed. */
  readonly withoutHandler: ReadonlySet<HistoryEventOf<"check-start">>;
}

export const pacedChecksOf = shared((world: World): PacedChecks => {
  const withoutHandler = new Set<HistoryEventOf<"check-start">>();
  const failing = failingTopicsOf(world);
  /** By process and record. */
  const lastChecks = new Map<string, HistoryEventOf<"check-start">>();
  return {
    withoutHandler,
    onHistory(event) {
      if (event.type !== "check-start" && event.type !== "handler-start") return;
      const name = `${event.pid}|${event.partition}:${event.offset}`;
      const last = lastChecks.get(name);
      lastChecks.delete(name);
      if (event.type === "handler-start") {
        if (last !== undefined) withoutHandler.delete(last);
      } else if (failing.has(event)) {
        lastChecks.set(name, event);
        withoutHandler.add(event);
      }
    },
  };
});
