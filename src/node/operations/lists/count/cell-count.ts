/**
 * One count of task ids by state. It reads the lists of unfinished tasks and the journal into an `IdTally`, and notes
 * each reason why a task may be missing.
 *
 * Tasks move while the lists are read, and one can be on none of them: it may go from "running" back to "waiting", or
 * have ended without a row so far. So the count begins with the records that are not committed, and ends with the
 * journal. A record is committed only after its row is written.
 *
 * The invariant: a task that was sent before the count began is in the first step or in the last. The lists in between
 * say more exactly what an unfinished task does.
 *
 * Once the retention has deleted rows, nothing tells whether one of them had the prefix. Only the caller knows when its
 * first task was sent. So such a count is complete only with a `sinceMs` to which the journal still reaches.
 */
import { LATER_FROM } from "../../../../core/protocol/identity.ts";
import type { CountRequest, TaskCount } from "../../../../admin/api/task-count.ts";
import { DISPLAY_OUTCOMES, positionText, recordKey, type TaskEnd } from "../../../../admin/api/task-end.ts";
import { LIST_LIMIT_MAX, type ListedTask, type ListRequest, type ListState } from "../../../../admin/api/task-list.ts";
import { WAITING_PARTITION } from "../../../../tasks/records/later.ts";
import { hashedTaskId, idFromPosition, isDigest } from "../../../../tasks/records/task-id.ts";
import type { SeenRecord } from "../../../../admin/task-state/id-state.ts";
import { timeText } from "../../../../admin/text/words.ts";
import { describeError } from "../../../../util/errors.ts";
import { readUncommitted, uncommittedRange } from "../../actions/lookup/backlog-index.ts";
import type { FailedTasks } from "../../failed/failed-tasks.ts";
import type { NodeWith } from "../../node-handle.ts";
import { idMatcher } from "../../../../tasks/records/task-id.ts";
import { type ListSources, unfinishedTasks } from "../unfinished-tasks.ts";
import { IdTally, TallyFull } from "./id-tally.ts";

export interface CountSources extends ListSources {
  readonly node: ListSources["node"] & NodeWith<"status", "journal" | "identityOf" | "learnIdentity" | "coordination">;
  readonly failed: Pick<FailedTasks, "handles" | "offsetsOf">;
}

/** In the order in which a task passes them, so that it is last seen in its newest state. */
const LISTS: readonly ListState[] = ["delayed", "waiting", "in-doubt", "running"];
/** A record that the cell has skipped is no task. */
const OUTCOMES = DISPLAY_OUTCOMES.filter((outcome) => outcome !== "passed-by");
/** A step that took longer than this has waited for Kafka, and needs no longer rest. */
const REST_MS_MAX = 50;

export class CellCount {
  readonly #sources: CountSources;
  /** Ends the count at its next step. */
  readonly #signal: AbortSignal;
  readonly #request: Pick<CountRequest, "topic" | "prefix">;
  readonly #sinceMs: number;
  readonly #topics: readonly string[];
  readonly #tally: IdTally;
  readonly #hasPrefix: (id: string) => boolean;
  readonly #troubles = new Set<string>();
  #searched = "a part of the unfinished tasks, and nothing of the journal";
  /** How much of the journal's offsets the count has passed; null before it reads the journal. */
  #journalPercent: number | null = null;
  #restedAt = performance.now();

  constructor(sources: CountSources, { sinceMs = -Infinity, ...request }: CountRequest, signal: AbortSignal) {
    const { names, options } = sources.node;
    this.#sources = sources;
    this.#signal = signal;
    this.#request = request;
    this.#sinceMs = sinceMs;
    this.#topics = request.topic === "" ? [...names.topics] : [request.topic];
    this.#tally = new IdTally(this.#topics, options.dedupEpoch);
    this.#hasPrefix = idMatcher(request.prefix);
  }

  /** For people: how far the count is. */
  get progress(): string {
    const percent = this.#journalPercent;
    return percent === null ? "the unfinished tasks" : `${percent} % of the journal`;
  }

  /** Never rejects: whatever stops the count is among its troubles. */
  async read(): Promise<void> {
    try {
      for (const topic of this.#topics) await this.#readUncommitted(topic);
      for (const list of LISTS) await this.#readList(list);
      await this.#readJournal();
    } catch (error) {
      if (this.#signal.aborted) return;
      this.#troubles.add(
        error instanceof TallyFull
          ? `the count has stopped at its limit of ${error.message}: give a longer prefix`
          : `the count has stopped: ${describeError(error)}`,
      );
    }
  }

  /** Call it when `read` has ended, or `signal` is aborted. */
  async result(): Promise<TaskCount> {
    const troubles = [...this.#troubles, ...(this.#signal.aborted ? [describeError(this.#signal.reason)] : [])];
    return { topics: await this.#tally.totals(), complete: troubles.length === 0, searched: this.#searched, troubles };
  }

  async #readUncommitted(topic: string): Promise<void> {
    const { node, failed, decisions } = this.#sources;
    await node.parts.learnIdentity(topic); // for the ids of tasks that have none of their own
    const offsets = await failed.offsetsOf(topic);
    if (!failed.handles(topic)) {
      // Only a topic's definition says which id a record has.
      if (offsets.map(uncommittedRange).some(([from, to]) => from < to))
        this.#troubles.add(`unfinished tasks of ${topic} may be missing: ask a node that has its handler`);
      return;
    }
    const view = decisions.viewOf(topic);
    using _ = view.lazyIndex.hold();
    for await (const part of readUncommitted(view.lazyIndex.open(topic), offsets, this.#signal)) {
      await this.#rest();
      const markers = node.parts.pauses.markersOf(topic);
      for (const { partition, record } of part) {
        // An older record may have a row that is not read, and would seem to wait. If it does wait, a list has it.
        if (record.timestampMs < this.#sinceMs || !view.isTask(record)) continue;
        const id = view.idOf(record, partition);
        if (!this.#matches(id)) continue;
        // A cancelled task gets its row only when a node reads it. If it has started, a list or a row says so.
        const state = markers.findMarker(record, partition)?.isConfirmed === true ? "cancelled" : "waiting";
        const position = positionText({ topic, partition, offset: record.offset });
        this.#tally.addRecord(topic, this.#storedId(id), { position, state });
      }
    }
  }

  async #readList(list: ListState): Promise<void> {
    for (let from: string | null = ""; from !== null;) {
      const question: ListRequest = { ...this.#request, state: list, from, limit: LIST_LIMIT_MAX };
      const page = await unfinishedTasks(this.#sources, question, this.#signal);
      await this.#rest();
      for (const trouble of page.troubles) this.#troubles.add(trouble);
      for (const { task, position } of page.rows)
        this.#tally.addRecord(task.topic, this.#storedId(task.id), {
          position: positionText(position),
          state: stateOnList(list, task),
          isEntry: position.partition === LATER_FROM + WAITING_PARTITION,
        });
      from = page.next;
    }
  }

  async #readJournal(): Promise<void> {
    const { journal } = this.#sources.node.parts;
    const sinceMs = this.#sinceMs;
    const matches = (id: string): boolean => this.#matches(id);
    const wanted = { topic: this.#request.topic, outcomes: OUTCOMES, sinceMs, matches };
    this.#searched = "the unfinished tasks, and nothing of the journal";
    const { logStart, logEnd } = await journal.scan.ends();
    for await (const { from, records } of journal.search.backwards(wanted, Infinity)) {
      this.#journalPercent = Math.floor((100 * Math.max(0, logEnd - from)) / Math.max(1, logEnd - logStart));
      await this.#rest();
      for (const { atMs, ends } of records) {
        this.#searched = `the unfinished tasks, and the journal back to ${timeText(atMs)}`;
        for (const row of ends.toReversed()) this.#tally.addRow(this.#idOfRow(row), row);
      }
    }
    // Only now, because the retention may have deleted records meanwhile.
    const { first, hasLostOlder } = await journal.search.beginning();
    // Rounded up, so that it can be given as `--since`.
    const begin = first === undefined ? "now" : timeText(Math.ceil(first.atMs / 1_000) * 1_000);
    const coversSince = first !== undefined && first.atMs <= sinceMs;
    this.#searched = coversSince
      ? `the unfinished tasks, and the journal back to ${timeText(sinceMs)}`
      : `the unfinished tasks, and the whole journal${first === undefined ? "" : `, back to ${begin}`}`;
    if (hasLostOlder && !coversSince)
      this.#troubles.add(
        `tasks that ended before ${begin} are missing: the journal's retention has deleted them; ` +
          "if yours were all sent later, count with --since",
      );
    if (journal.isLost || this.#sources.node.status().core.lacksRows)
      this.#troubles.add("tasks may be missing: the journal has lost rows (see vouch status)");
  }

  /**
   * A task without an id goes by one made from its position. Some of its rows have that id, such as those written after
   * a takeover, and the others have none. Under an earlier epoch or generation, the position was another task's.
   */
  #idOfRow(row: TaskEnd): string {
    if (row.taskId !== null) return this.#storedId(row.taskId);
    const { topic, partition, offset, dedupEpoch = 0, topicGeneration = 1 } = row;
    const { options, parts } = this.#sources.node;
    const generation = parts.coordination.generations.get(topic) ?? 1;
    const isCurrent = dedupEpoch === options.dedupEpoch && topicGeneration === generation;
    return isCurrent ? idFromPosition(topic, parts.identityOf(topic), partition, offset) : recordKey(row);
  }

  /** Also notes an id of which nobody can tell whether it has the prefix. */
  #matches(id: string): boolean {
    if (this.#hasPrefix(id)) return true;
    if (isDigest(id)) this.#troubles.add(HASHED_IDS);
    return false;
  }

  /** After a switch to `--journal-ids hashed`, one task can have rows with both forms of its id. */
  #storedId(id: string): string {
    return this.#sources.node.options.journalIds === "hashed" ? hashedTaskId(id) : id;
  }

  /** Rests as long as the last step took, which leaves at least half of the node's time to its tasks. */
  async #rest(): Promise<void> {
    await Bun.sleep(Math.min(performance.now() - this.#restedAt, REST_MS_MAX));
    this.#restedAt = performance.now();
    this.#signal.throwIfAborted();
  }
}

const HASHED_IDS =
  "tasks may be missing: some ids are stored as hashes (--journal-ids hashed, or long or binary ids), and match no prefix";

/** Translates a list into the states of `client.status`. */
function stateOnList(list: ListState, { attempts, at }: ListedTask): SeenRecord["state"] {
  if (list === "running") return "running";
  if (attempts > 0) return "retrying";
  // A task without a due time waits for its key.
  return list === "delayed" && at !== null ? "delayed" : "waiting";
}
