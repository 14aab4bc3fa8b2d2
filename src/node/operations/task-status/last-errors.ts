/**
 * Finds why tasks are dead or parked, for the callers of `status` and `wait` that ask with `withError`.
 *
 * The note of the task's journal row has the error as soon as the task has ended. But a note can be dropped, a task can
 * end without a run, and it can be older than its rows. Then the dead letter is asked, which is listed a moment later.
 */
import { RecentMap } from "../../../core/collections/recent-map.ts";
import { offsetAt } from "../../../core/protocol/offsets.ts";
import { positionText, type TaskEnd } from "../../../admin/api/task-end.ts";
import { deriveIdState } from "../../../admin/task-state/id-state.ts";
import { answerWithin } from "../../../util/waiting.ts";
import { noteAt } from "../../journal/format/journal-notes.ts";
import type { FailedTasks } from "../failed/failed-tasks.ts";
import { type IndexedTask, type IndexingNode, lookUpInIndex, readRows } from "./indexed-rows.ts";

interface Sources {
  readonly node: IndexingNode;
  readonly failed: Pick<FailedTasks, "findErrors">;
}

interface Known {
  /** "" if there is none. */
  readonly error: string;
  /** By the node's clock. */
  readonly until: number;
}

const KNOWN_MAX = 10_000;
const REREAD_MS = 30_000;
/** The dead letter of a task without an error may not have been listed yet. */
const RESEARCH_MS = 1_000;
/** For each of the two places. A slow search costs the error, and not the whole answer. */
const SEARCH_MS = 1_000;

export class LastErrors {
  readonly #sources: Sources;
  /** By `IndexedTask.key`, so a task that fails again is looked at again. */
  readonly #known = new RecentMap<string, Known>(KNOWN_MAX);

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  /** `states` has the state of each id. Returns each id's error, or "" if it has not failed or none is known. */
  async find(topic: string, ids: readonly string[], states: readonly (string | undefined)[]): Promise<string[]> {
    const { node } = this.#sources;
    const tasks = ids.map((id, at) => (isFailed(states[at]) ? lookUpInIndex(node, topic, id) : null));
    const due = tasks.flatMap((task) => (task && node.now() >= (this.#known.get(task.key)?.until ?? 0) ? task : []));
    // If the search fails, the next poll tries again.
    if (due.length > 0) await this.#search(topic, due).catch(() => undefined);
    return tasks.map((task) => (task && this.#known.get(task.key)?.error) ?? "");
  }

  async #search(topic: string, tasks: readonly IndexedTask[]): Promise<void> {
    const { node, failed } = this.#sources;
    const keep = ({ key }: IndexedTask, error: string = ""): void =>
      this.#known.set(key, { error, until: node.now() + (error === "" ? RESEARCH_MS : REREAD_MS) });
    const journalOffsets = new Map<TaskEnd, number>();
    const rowsOfTasks = await answerWithin(readRows(node, topic, tasks, journalOffsets), SEARCH_MS);
    const ends = rowsOfTasks.map((rows) => deriveIdState(rows).row).map((row) => (isFailed(row?.outcome) ? row : null));
    const offsets = ends.flatMap((row) => (row === null ? [] : journalOffsets.get(row)!));
    const noted = await answerWithin(this.#readNotes(topic, offsets, tasks), SEARCH_MS);
    const lacking = tasks.flatMap((task, at) => {
      const position = ends[at] ? positionText(ends[at]) : null;
      const error = noted.get(position ?? "");
      if (error !== undefined) keep(task, error);
      return error === undefined ? { ...task, position } : [];
    });
    if (lacking.length === 0) return;
    const ofDeadLetters = await failed.findErrors(topic, lacking, SEARCH_MS);
    for (const task of lacking) keep(task, ofDeadLetters.get(task.id));
  }

  /** Returns the error of the last run in each row of the tasks at these journal offsets, by the row's position. */
  async #readNotes(
    topic: string,
    offsets: readonly number[],
    tasks: readonly IndexedTask[],
  ): Promise<Map<string, string>> {
    const wanted = new Set(tasks.flatMap(({ stored }) => stored));
    const rising = [...new Set(offsets)].sort((a, b) => a - b);
    const errors = new Map<string, string>();
    for await (const { record } of this.#sources.node.parts.journal.search.recordsAt(rising))
      for (const rows of record.rows)
        for (let i = 0; rows.topic === topic && i < rows.ids.length; i++) {
          if (!wanted.has(rows.ids[i]!)) continue;
          // Attempt 0 is a check.
          const [, , , , error] = noteAt(rows.notes, i)?.calls?.findLast(([, , attempt]) => attempt > 0) ?? [];
          if (error) errors.set(positionText({ ...rows, offset: offsetAt(rows.offsets, i) }), error);
        }
    return errors;
  }
}

/** Adds an error of `LastErrors.find` to a status or a result. */
export function addError<Answer>(answer: Answer, error: string | undefined): Answer {
  return answer && error ? { ...answer, error } : answer;
}

function isFailed(state: string | undefined): boolean {
  return state === "dead" || state === "parked";
}
