/**
 * Finds why tasks are dead or parked, for the callers of `status` and `wait` that ask with `withError`.
 *
 * The note of the task's journal row has the error as soon as the task has ended. But a note can be dropped, a task can
 * end without a run, and it can be older than its rows. Then the dead letter is asked, which is listed a moment later.
 */
import { RecentMap } from "../../../core/collections/recent-map.ts";
import { positionText } from "../../../admin/api/task-end.ts";
import { answerWithin } from "../../../util/waiting.ts";
import type { FailedTasks } from "../failed/failed-tasks.ts";
import type { TaskStates } from "./task-states.ts";

interface Sources {
  readonly states: TaskStates;
  readonly failed: Pick<FailedTasks, "findErrors">;
}

const KNOWN_MAX = 10_000;
const REREAD_MS = 30_000;
/** The dead letter of a task without an error may not have been listed yet. */
const RESEARCH_MS = 1_000;
/** For each of the two places. A slow search costs the error, and not the whole answer. */
const SEARCH_MS = 1_000;

export class LastErrors {
  readonly #sources: Sources;
  /** The errors of dead letters, by topic, id and failed record. `until` is by `performance.now`. */
  readonly #known = new RecentMap<string, { readonly error: string; readonly until: number }>(KNOWN_MAX);

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  /** `outcomes` has the state of each id. Returns each id's error, or "" if it has not failed or none is known. */
  async find(topic: string, ids: readonly string[], outcomes: readonly (string | undefined)[]): Promise<string[]> {
    const { states, failed } = this.#sources;
    const failedIds = ids.filter((_, at) => isFailed(outcomes[at]));
    const found = await answerWithin(states.find(topic, failedIds, { wants: "rows" }), SEARCH_MS).catch(() => []);
    const errors = new Map<string, string>();
    const lacking = [...found].flatMap(([id, { row }]) => {
      const failure = isFailed(row?.outcome) ? row : null;
      const position = failure && positionText(failure);
      const key = `${topic} ${position} ${id}`;
      const [noted, known] = [failure && states.rowSources.get(failure)!.error, this.#known.get(key)];
      errors.set(id, noted || (known?.error ?? ""));
      return noted || performance.now() < (known?.until ?? 0) ? [] : { id, position, key };
    });
    const ofDeadLetters = lacking.length === 0 ? null : await failed.findErrors(topic, lacking, SEARCH_MS);
    for (const { id, key } of lacking) {
      const error = ofDeadLetters!.get(id) ?? "";
      errors.set(id, error);
      this.#known.set(key, { error, until: performance.now() + (error === "" ? RESEARCH_MS : REREAD_MS) });
    }
    return ids.map((id) => errors.get(id) ?? "");
  }
}

/** Adds an error of `LastErrors.find` to a status or a result. */
export function addError<Answer>(answer: Answer, error: string | undefined): Answer {
  return answer && error ? { ...answer, error } : answer;
}

function isFailed(state: string | undefined): boolean {
  return state === "dead" || state === "parked";
}
