/**
 * Reports on replays that another command has asked for. A repeated command sends nothing for these, and gives the
 * outcome of the first: to call them all done would hide those that are dead or parked.
 */
import { JournalOutcome } from "../../../../core/protocol/outcomes.ts";
import type { TaskActionResult } from "../../../../admin/api/actions.ts";
import { idText } from "../../../../util/escape.ts";
import type { ActionContext } from "../markers/cancel-marker-store.ts";
import { catchUp } from "../markers/catch-up.ts";
import type { JournalRows, Row } from "./journal-rows.ts";
import { deriveReplayState, type ReplayState } from "./replay-state.ts";
import { commandText } from "../../../../util/shell.ts";

interface Followed {
  readonly name: string;
  readonly replayId: string;
  /** The journal offset of the success that it repeats. */
  readonly from: number;
  /** The action is also about the replay itself, so its text counts the two as one task. */
  readonly isCountedAsReplay?: boolean;
  /** The id to name for one more run, if the replay has been replayed itself. */
  readonly newestId?: string;
}

const POLL_MS = 250;
const UNFINISHED = "another command has asked for its replay, which has not ended";

export function describeFailure(replayId: string): string {
  return `its replay has failed, or nobody can say whether it ran: see \`${commandText("task", [replayId])}\`, and rerun or close that id`;
}

export const TAKEN_BACK = "its replay was taken back";
export const CANCELLED_MEANWHILE = "it was cancelled since the command began";

function toResult(
  state: ReplayState,
  { replayId, newestId = replayId }: Followed,
): Pick<TaskActionResult, "outcome" | "text"> | null {
  switch (state) {
    case "done":
      return { outcome: "checked", text: `it was replayed before; to do that once more, name ${idText(newestId)}` };
    case "failed":
      return { outcome: "failed", text: describeFailure(replayId) };
    case "delayed":
      return { outcome: "delayed", text: "its replay waits for its next attempt" };
    case "taken back":
      return { outcome: "cancelled", text: TAKEN_BACK };
    case "closed":
      return { outcome: "cancelled", text: "its replay has failed, and was closed" };
    case "id taken":
      return { outcome: "refused", text: `another task has the id of its replay, ${idText(replayId)}` };
    default:
      return null;
  }
}

export class EarlierReplays {
  /** The id of one replay that had succeeded before, and for which the action has done nothing. */
  exampleOfDone: string | null = null;
  /** How many follow-ups those replays have held back. `Replay` adds those of its own. */
  heldBack = 0;
  readonly #context: ActionContext;
  readonly #journal: JournalRows;
  readonly #isDryRun: boolean;
  #unfinished: Followed[] = [];

  constructor(context: ActionContext, journal: JournalRows, isDryRun: boolean) {
    this.#context = context;
    this.#journal = journal;
    this.#isDryRun = isDryRun;
  }

  /** Counts the task now if the `rows` of its replay show an outcome, or else in `settle`. */
  add(task: Followed, rows: readonly Row[]): void {
    const { tally } = this.#context;
    const result = toResult(deriveReplayState(rows), task);
    if (result?.outcome === "checked" && task.isCountedAsReplay === true)
      tally.count(task.name, result.outcome, result.text, { countedAs: null });
    else if (result?.outcome === "checked") {
      const hasRun = rows.some(({ outcome }) => outcome === JournalOutcome.executed);
      const countedAs = hasRun ? "ran in an earlier replay" : "ended in an earlier replay without a run";
      tally.count(task.name, result.outcome, result.text, { countedAs });
      this.exampleOfDone ??= task.newestId ?? task.replayId;
      this.heldBack += Math.max(...rows.map(({ note }) => note?.heldBack ?? 0));
    } else if (result !== null) tally.count(task.name, result.outcome, result.text);
    // Its only order was stale, so no other command came first.
    else if (rows.length > 0 && deriveReplayState(rows) === "none")
      tally.count(task.name, "stale", CANCELLED_MEANWHILE);
    else if (this.#isDryRun) tally.count(task.name, "stale", UNFINISHED);
    else this.#unfinished.push(task);
  }

  /** Counts the tasks without an outcome as pending. */
  giveUp(): void {
    for (const { name } of this.#unfinished.splice(0)) this.#context.tally.count(name, "pending", UNFINISHED);
  }

  /** Waits for outcomes until at most `leftMax` are missing, as long as some come. */
  async settle(leftMax: number): Promise<void> {
    const { view } = this.#context;
    for (let lastResultMs = performance.now(); this.#unfinished.length > leftMax; await Bun.sleep(POLL_MS)) {
      await catchUp(this.#context);
      const rows = await this.#journal.ofReplays(
        this.#unfinished.map(({ replayId }) => replayId),
        this.#unfinished.reduce((first, { from }) => Math.min(first, from), Infinity),
      );
      const tasks = this.#unfinished.splice(0);
      for (const task of tasks) this.add(task, rows.get(task.replayId)!);
      if (this.#unfinished.length < tasks.length) lastResultMs = performance.now();
      else if (view.node.parts.pauses.has(view.topic) || performance.now() > lastResultMs + view.patienceMs)
        this.giveUp();
    }
  }
}
