/** What a client asks a node about single tasks. */
import { hostname } from "node:os";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { ActionOutcome, ActionProgress, TaskActionResult } from "../inspect/actions.ts";
import { askedId } from "../inspect/task/asked-id.ts";
import type { TaskState } from "../inspect/task/task-answer.ts";
import type { TaskStory } from "../inspect/task/task-story.ts";
import { VouchError } from "../support/errors.ts";
import type { Nodes } from "./nodes.ts";
import type { TaskName } from "../tasks/task-id.ts";

export interface Cancellation {
  /**
   * - cancelled: the task will not run.
   * - too-late: it has begun or ended.
   * - not-found: the cell knows no task with this id.
   */
  readonly outcome: "cancelled" | "too-late" | "not-found";
  /** One sentence for a person. */
  readonly text: string;
}

export interface Rescheduling {
  /**
   * - rescheduled: only the new time holds.
   * - too-late: the task is no longer delayed: it has begun, has ended, or is cancelled.
   * - not-found: the cell knows no task with this id.
   */
  readonly outcome: "rescheduled" | "too-late" | "not-found";
  /** One sentence for a person. */
  readonly text: string;
}

export type Change = TaskName &
  ({ readonly action: "cancel" } | { readonly action: "reschedule"; readonly runAt: string });
type Answer = Cancellation | Rescheduling;

interface Batch {
  readonly ids: Set<string>;
  readonly answer: Promise<ActionProgress>;
  deadlineMs: number;
}

/** Another process may be sending the task. */
const UNKNOWN_FOR_MS = 5_000;
const LOOK_MIN_MS = 50;
const LOOK_MAX_MS = 1_000;
/** An answer lists 100 records, and a repeated send makes two for one id. */
const IDS_MAX = 50;
const REQUESTS_MAX = 8;
const OPEN: ReadonlySet<TaskState> = new Set(["in-flight", "adopted", "doubtful", "finished", "later", "decided"]);
const NOT_KNOWN = {
  cancel: "the task is not known to be cancelled, and may still run",
  reschedule: "the task is not known to be rescheduled, and runs at its old time or at the new one",
} as const;

export function askForStory(nodes: Nodes, { topic, id }: TaskName, deadlineMs: number): Promise<TaskStory> {
  const path = `task/story?${new URLSearchParams({ id: askedId(id), topic }).toString()}`;
  return nodes.ask(
    { path, read: (story) => ("timeline" in story ? { ...(story as unknown as TaskStory), id } : undefined) },
    deadlineMs,
  );
}

/** Cancels and reschedules tasks. Calls that differ only in the id share a request. */
export class Changes {
  readonly #nodes: Nodes;
  /** The batches that still take ids, by the rest of their request. */
  readonly #filling = new Map<string, Batch>();
  readonly #waiting: (() => void)[] = [];
  #requests = 0;

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  /**
   * @param isStored true if the caller knows that the task exists
   * @throws VouchError if the outcome is not known by `deadlineMs`
   */
  async make(change: Change, isStored: boolean, deadlineMs: number): Promise<Answer> {
    const unknownUntilMs = performance.now() + Math.min(UNKNOWN_FOR_MS, (deadlineMs - performance.now()) / 2);
    let known: string = NOT_KNOWN[change.action];
    for (let pauseMs = LOOK_MIN_MS; ; pauseMs = Math.min(LOOK_MAX_MS, 2 * pauseMs)) {
      const answer = await this.#look(change, deadlineMs).catch((error: unknown) => {
        // The deadline often falls into a request, whose error alone says nothing about the task.
        if (!(error instanceof VouchError && error.retriable)) throw error;
        throw new VouchError(error.code, `${known} (the last request: ${error.message})`);
      });
      const mayTurnUp = isStored || performance.now() < unknownUntilMs;
      if (typeof answer !== "string" && !(answer.outcome === "not-found" && mayTurnUp)) return answer;
      known = `${NOT_KNOWN[change.action]}: ${typeof answer === "string" ? answer : answer.text}`;
      if (performance.now() + pauseMs >= deadlineMs) throw new VouchError("unavailable", known);
      await sleep(pauseMs);
    }
  }

  /** Returns the reason if it is too early to tell. */
  async #look(change: Change, deadlineMs: number): Promise<Answer | string> {
    const progress = await this.#ask(change, deadlineMs);
    const results = progress.tasks.filter(({ id }) => id === change.id);
    const resultOf = (...outcomes: ActionOutcome[]): TaskActionResult | undefined =>
      results.find(({ outcome }) => outcomes.includes(outcome));
    const tooLate = resultOf("too-late");
    if (tooLate !== undefined) return { outcome: "too-late", text: tooLate.text };
    const mayLackOne = progress.tasks.length < progress.total && progress.outcomes.pending !== undefined;
    if (progress.state !== "done" || results.length === 0 || mayLackOne) return progress.text;
    const unsure = resultOf("pending", "stale") ?? results.find(({ mayStillRun }) => mayStillRun);
    if (unsure !== undefined) return unsure.text;
    // Those that did not go as asked come first.
    const { outcome, text, was } = results[0]!;
    if (outcome === "cancelled" || outcome === "rescheduled") return { outcome, text };
    // A node of an older release does not say what became of the task.
    const story = was === undefined ? await askForStory(this.#nodes, change, deadlineMs) : null;
    if (story?.records.some(({ live }) => live !== null && live.runsOn !== ""))
      return { outcome: "too-late", text: story.text };
    if (story !== null && (OPEN.has(story.state) || (story.state === "unknown" && !story.complete)))
      return `${text}; ${story.text}`;
    const state = story?.state ?? was;
    // "cancelled" can be the work of an earlier request whose answer was lost.
    const isCancelled = state === "cancelled" && change.action === "cancel";
    return {
      outcome: isCancelled ? "cancelled" : state === "unknown" ? "not-found" : "too-late",
      text: story?.text ?? text,
    };
  }

  #ask({ id, ...shared }: Change, deadlineMs: number): Promise<ActionProgress> {
    const key = JSON.stringify(shared);
    const send = async (): Promise<ActionProgress> => {
      if (this.#filling.get(key) === batch) this.#filling.delete(key);
      const body = { ...shared, ids: [...batch.ids], by: `a client on ${hostname()}`.slice(0, 200) };
      const read = (last: Readonly<Record<string, unknown>>): ActionProgress | undefined =>
        Array.isArray(last["tasks"]) ? (last as unknown as ActionProgress) : undefined;
      return this.#nodes.ask({ path: "actions", body, read }, batch.deadlineMs);
    };
    const batch: Batch = this.#filling.get(key) ?? { ids: new Set(), deadlineMs, answer: this.#inTurn(send) };
    batch.deadlineMs = Math.max(batch.deadlineMs, deadlineMs);
    if (batch.ids.add(id).size < IDS_MAX) this.#filling.set(key, batch);
    else this.#filling.delete(key);
    return batch.answer;
  }

  async #inTurn(send: () => Promise<ActionProgress>): Promise<ActionProgress> {
    await (++this.#requests <= REQUESTS_MAX ? nextTurn() : new Promise<void>((resolve) => this.#waiting.push(resolve)));
    try {
      return await send();
    } finally {
      this.#requests--;
      this.#waiting.shift()?.();
    }
  }
}
