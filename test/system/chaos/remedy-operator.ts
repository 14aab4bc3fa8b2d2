/** Takes each task of `remedies.ts` through its steps. A request that a fault interrupts is repeated. */
import type { Action, ActionOutcome, ActionProgress } from "../../../src/admin/api/actions.ts";
import type { TaskStory } from "../../../src/admin/api/task-story.ts";
import type { ChaosTask } from "./features.ts";
import type { TaskEvent, TaskRecord } from "./record.ts";
import { errorMarkOf, type Remedy } from "./remedies.ts";

const ROUND_MS = 1_000;
/** A period begins this long before the event that it is about, so it also has ordinary tasks. */
const MARGIN_MS = 300;
/** After these, the manual says to repeat the command. */
const REPEATED: readonly ActionOutcome[] = ["pending", "stale", "refused", "unconfirmed"];

export interface CellAccess {
  /** Sends the request twice at once. An entry is null if its response was cut off. */
  readonly act: (topic: string, action: Action) => Promise<(ActionProgress | null)[]>;
  /** Returns the JSON of a route, or null if a fault has hit the node. */
  readonly get: <Json>(path: string) => Promise<Json | null>;
}

/** The run is over, or crashes have parked the task as poison. */
class GivenUp extends Error {}

const STEPS: Readonly<Record<Remedy, (task: RemediedTask) => Promise<void>>> = {
  async "closed by onFailed"(task) {
    await task.awaitOnFailed();
    await task.awaitStory(({ timeline }) => timeline.some(({ text }) => text.startsWith("closed by onFailed")));
    task.note("closed");
    await task.rerunByError();
  },
  "closed by closeDead": cancelAndRerun,
  "parked, and marked by closeDead": cancelAndRerun,
  async "paid by hand, and in a period"(task) {
    await task.awaitOnFailed();
    const closedFrom = Date.now();
    await task.closeAsHappened();
    task.note("closed");
    await task.replaySince(closedFrom);
  },
  async "replay closed by closeDead"(task) {
    await task.awaitSuccess();
    task.note("replay");
    await task.replayById();
    await task.awaitEvent(({ type }) => type === "replay-failed");
    await task.cancelWithCloseDead();
    task.note("closed");
    await task.rerunByError();
  },
  async "rerun by its error"(task) {
    await task.awaitOnFailed();
    task.note("rerun");
    await task.rerunByErrorUntilPaid();
  },
  async "replayed by its id"(task) {
    await task.awaitSuccess();
    await task.replayById();
  },
  async "replayed in a period"(task) {
    await task.replaySince(await task.awaitSuccess());
  },
};

async function cancelAndRerun(task: RemediedTask): Promise<void> {
  await task.awaitOnFailed();
  await task.cancelWithCloseDead();
  task.note("closed");
  await task.rerunByError();
}

export class RemediedTask {
  readonly #task: ChaosTask;
  readonly #id: string;
  readonly #record: TaskRecord;
  readonly #cell: CellAccess;
  readonly #stop: AbortSignal;

  constructor(task: ChaosTask, record: TaskRecord, cell: CellAccess, stop: AbortSignal) {
    this.#task = task;
    this.#id = `task-${task.task}`;
    this.#record = record;
    this.#cell = cell;
    this.#stop = stop;
  }

  /** False if its send has failed. */
  get isInCell(): boolean {
    return this.#history.some(({ type }) => type !== "sent");
  }

  get #history(): TaskEvent[] {
    return this.#record.historyOf(this.#task.task);
  }

  async carryOut(): Promise<void> {
    try {
      await STEPS[this.#task.remedy!](this);
      this.note("remedied");
    } catch (error) {
      if (!(error instanceof GivenUp)) throw error;
    }
  }

  note(type: "closed" | "replay" | "rerun" | "remedied"): void {
    this.#record.add(this.#task.task, { type });
  }

  async awaitEvent(isWanted: (event: TaskEvent) => boolean): Promise<TaskEvent> {
    await this.#repeatUntil(() => this.#history.some(isWanted));
    return this.#history.find(isWanted)!;
  }

  async awaitOnFailed(): Promise<void> {
    await this.awaitEvent((event) => event.type === "on-failed" && !event.throws);
  }

  /** Returns when the handler has skipped the effect. */
  async awaitSuccess(): Promise<number> {
    const { at } = await this.awaitEvent(({ type }) => type === "skipped");
    await this.awaitStory(({ state }) => state === "executed" || state === "checked");
    return at;
  }

  awaitStory(isWanted: (story: TaskStory) => boolean): Promise<void> {
    return this.#repeatUntil(async () => {
      const story = await this.#readStory();
      return story !== null && isWanted(story);
    });
  }

  cancelWithCloseDead(): Promise<void> {
    return this.#actById({ action: "cancel", ids: [this.#id], force: true, closeDead: true });
  }

  /** The answer to the close that has counted can be lost, so the task's state decides. */
  async closeAsHappened(): Promise<void> {
    await this.#repeatUntil(async () => {
      await this.#cell.act(this.#task.topic, { action: "close", ids: [this.#id], happened: true });
      return (await this.#readStory())?.state === "closed";
    });
  }

  replayById(): Promise<void> {
    return this.#actById({ action: "replay", ids: [this.#id] });
  }

  replaySince(fromMs: number): Promise<void> {
    const [since, until] = [new Date(fromMs - MARGIN_MS).toISOString(), new Date().toISOString()];
    return this.#act({ action: "replay", since, until }, () => true);
  }

  rerunByError(): Promise<void> {
    return this.#act({ action: "rerun", all: true, error: errorMarkOf(this.#task.task) }, () => true);
  }

  /** A crash can lose the error, and the list can be late. Then the operator uses the id. */
  async rerunByErrorUntilPaid(): Promise<void> {
    await this.rerunByError();
    await this.#repeatUntil(async () => {
      if (this.#history.some(({ type }) => type === "effect")) return true;
      await this.#cell.act(this.#task.topic, { action: "rerun", ids: [this.#id] });
      return false;
    });
  }

  #readStory(): Promise<TaskStory | null> {
    return this.#cell.get(`/task/story?topic=${this.#task.topic}&id=${this.#id}`);
  }

  #actById(action: Action): Promise<void> {
    return this.#act(
      action,
      ({ tasks }) => tasks.length > 0 && !tasks.some(({ outcome }) => REPEATED.includes(outcome)),
    );
  }

  #act(action: Action, isFinal: (end: ActionProgress) => boolean): Promise<void> {
    return this.#repeatUntil(async () => {
      const ends = await this.#cell.act(this.#task.topic, action);
      return ends.some((end) => end?.state === "done" && isFinal(end));
    });
  }

  /** @throws GivenUp */
  async #repeatUntil(isOver: () => boolean | Promise<boolean>): Promise<void> {
    for (; !(await isOver()); await Bun.sleep(ROUND_MS)) {
      const isPoison = this.#history.some((event) => event.type === "parked" && event.reason === "poison");
      if (isPoison || this.#stop.aborted) throw new GivenUp();
    }
  }
}
