/**
 * Measures how far the list of unresolved tasks is behind the journal. A dead or parked task gets its entry in that
 * list some time after its row, from the owner of partition 0 of `<topic>.later`. Reports use the lag to say that they
 * are incomplete, and actions use it to wait.
 */
import { isSecondHand } from "../../../admin/api/task-end.ts";
import type { NodeWith } from "../node-handle.ts";

type ListingNode = NodeWith<"options", "coordination" | "unresolvedTasks" | "journal" | "topics">;

/**
 * While tasks keep failing, a few are always not listed yet. That is the "usual" lag, and a report is still complete.
 */
export type ListingLag = "none" | "usual" | "large";

export interface Listing {
  /** Returns the journal offset below which all of the topic's failures are listed. */
  listedTo(topic: string): Promise<number>;
  /** Judges the lag by the failures in the journal from `listedTo` on. */
  lagFrom(topic: string, listedTo: number): Promise<ListingLag>;
}

const USUAL_TASKS = 100;
const USUAL_MS = 5_000;

export function createListing({ parts, options }: ListingNode): Listing {
  return {
    listedTo: async (topic) => (await parts.unresolvedTasks.stored(topic)).listedTo,
    async lagFrom(topic, from) {
      const handlers = parts.topics.handlers(parts.coordination.registered ?? []);
      const isHandled =
        options.tasks.some((task) => task.topic === topic) ||
        handlers.some((each) => each.topic === topic && each.isHandled);
      if (!isHandled) return "none"; // without a handler, no node lists the topic's failures
      const always = { sinceMs: 0, untilMs: Number.MAX_SAFE_INTEGER };
      const { tasks, next } = await parts.journal.search.page({
        ...always,
        topic,
        outcomes: ["dead", "parked"],
        page: { from, skip: 0 },
      });
      // A second-hand row is from another node than the one that finished the task, and does not count.
      const unlisted = tasks.filter((end) => !isSecondHand(end));
      if (unlisted.length === 0) return next === null ? "none" : "usual";
      const ageMs = options.self.wallMs() - Date.parse(unlisted[0]!.at);
      return unlisted.length > USUAL_TASKS || ageMs > USUAL_MS ? "large" : "usual";
    },
  };
}
