/**
 * Serves `POST /tasks/results`, which clients poll while they wait for tasks. It finds the results of many tasks at
 * once, from this node's index of the journal, and asks no other node.
 */
import { RecentMap } from "../../core/collections/recent-map.ts";
import { positionText } from "../../http-api/task-end.ts";
import { deriveResult } from "../../reports/task-state/task-result.ts";
import type { TaskResult } from "../../http-api/task-answer.ts";
import type { Decisions } from "../actions/decisions.ts";
import { type IndexingNode, lookUpInIndex, readRows, readsToEnd } from "./indexed-rows.ts";

const UNFINISHED_MAX = 50_000;
/** The rows of a task that has not ended are read again only after this time, or when the task gets another row. */
const REREAD_MS = 10_000;

export class ResultSearch {
  readonly #node: IndexingNode;
  readonly #decisions: Pick<Decisions, "inBacklog">;
  /** A cache of the tasks that were found unfinished: when that was, by `IndexedTask.key`. */
  readonly #unfinished = new RecentMap<string, number>(UNFINISHED_MAX);

  constructor(node: IndexingNode, decisions: Pick<Decisions, "inBacklog">) {
    this.#node = node;
    this.#decisions = decisions;
  }

  /** Returns the results of the tasks that have ended. The other ids are missing from the map. */
  async find(topic: string, ids: readonly string[]): Promise<ReadonlyMap<string, TaskResult>> {
    const { parts, now } = this.#node;
    await parts.journal.pace.catchUp();
    const tasks = ids
      .map((id) => lookUpInIndex(this.#node, topic, id))
      .filter(({ offsets, key }) => offsets.length > 0 && now() - (this.#unfinished.get(key) ?? -Infinity) > REREAD_MS);
    const rows = await readRows(this.#node, topic, tasks);
    const results = new Map<string, TaskResult>();
    for (const [index, { id, key }] of tasks.entries()) {
      const result = deriveResult(rows[index]!);
      if (result === null) this.#unfinished.set(key, now());
      else results.set(id, result);
    }

    // Only a success is final. After any other end, the id may have been sent again. Then the new record is either
    // found in the backlog, or it has a row by the time that search ends. So the result is withheld unless both are
    // ruled out.
    const failed = tasks.filter(({ id }) => results.has(id) && results.get(id)!.outcome !== "executed");
    if (failed.length === 0) return results;
    const found = await this.#decisions.inBacklog(
      topic,
      failed.map(({ id }) => id),
    );
    const ended = new Set(rows.flat().map(positionText));
    // A record in the backlog is a new one unless it has a row or is cancelled. `found` is null if the search timed
    // out.
    const sentAgain = new Set(
      found?.flatMap(({ position, id, cancelledBy }) => (ended.has(position) || cancelledBy !== null ? [] : [id])),
    );
    const hasRead = await readsToEnd(this.#node);
    for (const { id, key } of failed) {
      if (sentAgain.has(id)) this.#unfinished.set(key, now());
      if (sentAgain.has(id) || found === null || !hasRead || lookUpInIndex(this.#node, topic, id).key !== key)
        results.delete(id);
    }
    return results;
  }
}
