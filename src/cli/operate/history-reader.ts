/**
 * Reads the journal in pages for `vouch history`, and removes duplicate rows.
 *
 * The journal can have several rows about one record. A node that only learns that a task ended on another node writes
 * a "second-hand" row, which has no details. The node that ran the task writes the full row, earlier or later. The
 * reader should show one line, with the details if they exist. So it holds back a page with a second-hand row, and
 * reads on in search of the full row, up to a limit.
 */
import { VouchError } from "../../util/errors.ts";
import { RecentMap } from "../../core/collections/recent-map.ts";
import { JournalOutcome, toDedupClass } from "../../core/protocol/outcomes.ts";
import { type RequestOptions, getJson } from "../../admin/requests/node-request.ts";
import {
  byTime,
  type HistoryPage,
  type HistoryCursor,
  historyPath,
  type HistoryQuery,
  type PauseEntry,
} from "../../admin/api/history.ts";
import { isSecondHand, recordKey, type TaskEnd } from "../../admin/api/task-end.ts";
import { hashedTaskId } from "../../tasks/records/task-id.ts";

/** At least the newest so many tasks are remembered to recognise duplicates, and at most twice as many. */
const REMEMBERED = 100_000;
/** At most this many rows are held back while a full row is awaited. It never comes if its node has died. */
const HELD_MAX = 20_000;

type PageSource = (question: HistoryQuery) => Promise<HistoryPage>;

/** Reads from the first of several nodes. If that node fails, the next one gets the same request. */
export function fromNodes(nodes: readonly string[], timeoutMs: number, credentials?: RequestOptions): PageSource {
  const urls = [...nodes];
  return async (question) => {
    const failures: string[] = [];
    while (failures.length < urls.length) {
      const { url, body, error } = await getJson(urls[0]!, historyPath(question), timeoutMs, credentials);
      const page = body as HistoryPage | null;
      if (page !== null && Array.isArray(page.tasks)) return page;
      failures.push(`${url}: ${error || "its answer is not a history: does this node have another version?"}`);
      urls.push(urls.shift()!);
    }
    throw new VouchError("unavailable", `no node returns the history: ${failures.join("; ")}`);
  };
}

export class HistoryReader {
  /** The topics of the cell. Empty before the first response. */
  topics: readonly string[] = [];
  readonly #source: PageSource;
  /** By number and time, because the journal can have an entry twice. null: `takePauses` has already returned it. */
  readonly #pauses = new Map<string, PauseEntry | null>();

  constructor(source: PageSource) {
    this.#source = source;
  }

  /** Yields one or more pages at a time, the oldest tasks first. */
  async *read(question: HistoryQuery): AsyncGenerator<readonly TaskEnd[]> {
    const deduplicator = new HistoryDeduplicator();
    for (let page: HistoryCursor | null = question.page; page !== null;) {
      const answer = await this.#ask({ ...question, page });
      for (const task of answer.tasks) deduplicator.add(task);
      page = answer.next;
      if (page === null || !deduplicator.awaitsDetails) yield deduplicator.take();
    }
  }

  /** Returns the pauses and resumes that the pages since the last call have brought. */
  takePauses(): readonly PauseEntry[] {
    const pauses = [...this.#pauses.values()].filter((pause) => pause !== null);
    for (const key of this.#pauses.keys()) this.#pauses.set(key, null);
    return pauses;
  }

  /** Returns the last tasks of the journal, the oldest first. */
  async newest(question: HistoryQuery, limit: number): Promise<readonly TaskEnd[]> {
    let rows: readonly TaskEnd[] = [];
    let tasks: readonly TaskEnd[] = [];
    for (let page: HistoryCursor | null = question.page; page !== null && tasks.length < limit;) {
      const answer = await this.#ask({ ...question, page, newest: limit });
      rows = [...answer.tasks, ...rows];
      page = answer.next;
      if (rows.length < limit && page !== null) continue;
      const deduplicator = new HistoryDeduplicator();
      for (const row of rows) deduplicator.add(row);
      tasks = deduplicator.take();
    }
    return tasks.toSorted(byTime).slice(-limit);
  }

  async #ask(question: HistoryQuery): Promise<HistoryPage> {
    const page = await this.#source(question);
    this.topics = page.topics;
    for (const pause of page.pauses ?? []) {
      const key = `${pause.number} ${pause.at}`;
      if (!this.#pauses.has(key)) this.#pauses.set(key, pause);
    }
    return page;
  }
}

/** A full row says more than a second-hand one. If two nodes have run a record, only the later row says so. */
function rankOf(row: TaskEnd): number {
  return (isSecondHand(row) ? 0 : 2) + (row.reranAfterUnknown ? 1 : 0);
}

/**
 * Whether two rows with the same `recordKey` and class of outcome tell of different runs all the same.
 *
 * - They have different task ids. Releases before 0.9.0 store no topic generation, so only that shows their moves.
 * - The handler has returned on two nodes, for example after a check was wrong. A row that says "may have run twice"
 *   stands for both runs.
 */
function areDifferentRuns(a: TaskEnd, b: TaskEnd): boolean {
  if (a.taskId !== null && b.taskId !== null && a.taskId !== b.taskId)
    // `--journal-ids hashed` may have been switched on between the rows.
    if (hashedTaskId(a.taskId) !== hashedTaskId(b.taskId)) return true;
  return a.node !== b.node && [a, b].every(({ end, reranAfterUnknown }) => end === "executed" && !reranAfterUnknown);
}

/** What `vouch history` prints for the rows of one run. */
interface Line {
  row: TaskEnd;
}

/** Keeps one row for each run of a record and class of outcome: the first of the highest rank. */
class HistoryDeduplicator {
  /** The lines seen so far, by record and class. Nearly each key has one. */
  readonly #lines = new RecentMap<string, Line[]>(2 * REMEMBERED);
  /** The lines that `take` has not returned yet. */
  readonly #held = new Set<Line>();

  get awaitsDetails(): boolean {
    return this.#held.size < HELD_MAX && this.#held.values().some(({ row }) => isSecondHand(row));
  }

  add(task: TaskEnd): void {
    // The row of an operator's request has the same position as the row of its result, and often the same class. Both
    // must be shown, so a request gets a key of its own, as does the row that can follow a result.
    const isRequest = task.end === "decided" || task.end === "cancelling";
    const kind = isRequest || task.end === "doubtKept" ? task.end : toDedupClass(JournalOutcome[task.end]);
    const key = `${recordKey(task)}:${kind}`;
    const lines = this.#lines.get(key) ?? [];
    if (lines.length === 0) this.#lines.set(key, lines);
    let line = lines.find(({ row }) => !areDifferentRuns(row, task));
    if (line === undefined) lines.push((line = { row: task }));
    else if (rankOf(task) > rankOf(line.row)) line.row = task;
    else return;
    this.#held.add(line);
  }

  /** Returns the rows that were added since the last call, without duplicates. */
  take(): readonly TaskEnd[] {
    const tasks = Array.from(this.#held, ({ row }) => row);
    this.#held.clear();
    return tasks;
  }
}
