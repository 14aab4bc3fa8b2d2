/**
 * Finds the awaited tasks that a cancel marker covers, although they have no row.
 *
 * Example: the last of 25,000 waiting tasks is cancelled. Its owner reads only 20,000 records ahead, so the row
 * "cancelled" may be hours away. The marker has the record's position, and only the backlog has its id.
 *
 * Nearly every awaited id without a row is about to run, and must stay cheap. So the backlog is searched in the
 * background, only while a marker covers uncommitted offsets, and once for each id and change of the markers.
 */
import { toPartitionId } from "../../../core/protocol/identity.ts";
import type { CancelMarkers } from "../../pauses/cancel-markers.ts";
import { StatusRounds } from "../actions/lookup/rounds.ts";
import type { StateSources } from "./task-states.ts";

export interface MarkableTask {
  readonly id: string;
  /** The version of the topic's markers with which it was last searched for; 0 if it was not. */
  markersVersion: number;
  /** True during a look. */
  isSought: boolean;
  isMarked: boolean;
}

export class MarkedTasks {
  readonly #sources: StateSources;
  /** A task keeps only the number, because the markers themselves can be large. */
  readonly #versions = new WeakMap<CancelMarkers, number>();
  #lastVersion = 0;
  readonly #rounds: StatusRounds<boolean>;

  constructor(sources: StateSources, pauseMs: number) {
    this.#sources = sources;
    this.#rounds = new StatusRounds((topic, ids) => this.#search(topic, ids), pauseMs);
  }

  /** Returns those of these tasks without rows that need a `look`. */
  due<Task extends MarkableTask>(topic: string, tasks: readonly Task[]): Task[] {
    const { core, names, now, parts } = this.#sources.node;
    const index = names.topics.indexOf(topic);
    const isAhead = ([partition, end]: [number, number]): boolean =>
      end > (core.tableOf(toPartitionId(index, partition), now())?.watermark ?? 0);
    if (tasks.length === 0 || !parts.pauses.markersOf(topic).ends.entries().some(isAhead)) return [];
    const version = this.#versionOf(topic);
    return tasks.filter(
      ({ markersVersion, isSought, isMarked }) => !isSought && !isMarked && markersVersion !== version,
    );
  }

  /** Sets `isMarked` of each task. Never rejects: after a failure, the tasks are due again. */
  async look(topic: string, tasks: readonly MarkableTask[], bytes: number): Promise<void> {
    const version = this.#versionOf(topic);
    for (const task of tasks) task.isSought = true;
    const ids = tasks.map(({ id }) => id);
    const marked = await this.#rounds.ask(topic, ids, bytes).catch(() => null);
    for (const task of tasks) {
      task.isSought = false;
      task.isMarked = marked?.has(task.id) ?? false;
      if (marked !== null) task.markersVersion = version;
    }
  }

  #versionOf(topic: string): number {
    return this.#versions.getOrInsertComputed(
      this.#sources.node.parts.pauses.markersOf(topic),
      () => ++this.#lastVersion,
    );
  }

  async #search(topic: string, ids: readonly string[]): Promise<ReadonlyMap<string, boolean>> {
    const { backlog } = await this.#sources.decisions.findStored(topic, { inBacklog: ids, inLater: [] });
    if (backlog === null) throw new Error(`the backlog of ${topic} was not searched`);
    return new Map(backlog.filter(({ markedBy }) => markedBy !== undefined).map(({ id }) => [id, true]));
  }
}
