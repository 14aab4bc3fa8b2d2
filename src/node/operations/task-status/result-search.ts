/** Finds out how task ids have ended, for the clients that wait for them. */
import { RecentMap } from "../../../core/collections/recent-map.ts";
import { split } from "../../../backends/task-log/split.ts";
import { STATUS_REQUEST_LIMITS } from "../../../admin/api/polled-status.ts";
import type { TaskResult } from "../../../admin/api/task-answer.ts";
import { deriveIdState, isEndWithoutSuccess, isUnfinished, withoutEnded } from "../../../admin/task-state/id-state.ts";
import { endText } from "../../../admin/text/task-end-text.ts";
import { storedRecordText } from "../../../admin/text/task-text.ts";
import { garbage } from "../../../util/garbage.ts";
import { candidateTaskIds, TASK_ID_BYTES_MAX } from "../../../tasks/records/task-id.ts";
import { StatusRounds } from "../actions/lookup/rounds.ts";
import { type MarkableTask, MarkedTasks } from "./marked-tasks.ts";
import { certainlyWaits, type FoundState, type StateSources, type TaskStates } from "./task-states.ts";

export interface FoundResult {
  /** Null unless the id has ended. */
  readonly result: TaskResult | null;
  /** How the id's last try has ended, while an earlier record waits in `<topic>.later`. For a wait that times out. */
  readonly knownEnd: TaskResult | null;
  /** After a death: no record of the id is due before this time, so a shorter wait can take `knownEnd` at once. */
  readonly plannedForMs?: number | null;
}

type Sources = StateSources & { readonly states: TaskStates };

/**
 * Clients ask about their open waits again every few seconds. This spares each repeat the hashing and the search, whose
 * garbage would make a node with 10,000 waits 100 MB larger. The times are by the node's clock.
 */
export interface AwaitedTask extends MarkableTask {
  /** The two words of the hash of each form that the journal can have of the id. */
  readonly hashes: readonly (readonly [hi: number, lo: number])[];
  readonly since: number;
  /** When its entries are looked for next; Infinity during a look. */
  lookAt: number;
  hasFailed: boolean;
  /** The last answer, if that was no result. It holds until `until`, or until the id has another newest row. */
  open: { readonly answer: FoundResult; readonly newestRow: number; readonly until: number } | null;
}

export const NO_ROW = Number.MIN_SAFE_INTEGER;
/** For all topics together. */
const KEPT_MAX = 50_000;
/** A task that only one of its records keeps open is searched again after this time. That record can go without a row. */
const RESEARCH_MS = 1_000;
/** Most tasks end before the first look at the entries. It is repeated, because their owner may have been away. */
const LOOK_AFTER_MS = 5_000;
/** The time between two looks doubles up to this. */
const LOOK_AGAIN_MS_MAX = 60_000;
/** The ids that become due during this pause share the next look. */
const LOOK_PAUSE_MS = 200;
/** The search for an id leaves as much garbage as this many records. */
const GARBAGE_PER_ID = 5;
const NOT_ENDED: FoundResult = { result: null, knownEnd: null };

export class ResultSearch {
  readonly #sources: Sources;
  /** By the topic's index and the id. */
  readonly #tasks = new RecentMap<string, AwaitedTask>(KEPT_MAX);
  readonly #marked: MarkedTasks;
  readonly #entries = new StatusRounds(
    (topic, ids) => this.#sources.states.findInMemory(topic, ids, ids.length),
    LOOK_PAUSE_MS,
  );

  constructor(sources: Sources) {
    this.#sources = sources;
    this.#marked = new MarkedTasks(sources, LOOK_PAUSE_MS);
  }

  tasksOf(topic: string, ids: readonly string[]): AwaitedTask[] {
    const { names, now, parts } = this.#sources.node;
    const [index, since] = [names.topics.indexOf(topic), now()];
    const add = (id: string): AwaitedTask => {
      const hashes = candidateTaskIds(id).map((form) => parts.hasher.taskIdPair(index, form));
      const lookAt = since + LOOK_AFTER_MS;
      const task = {
        id,
        hashes,
        since,
        lookAt,
        hasFailed: false,
        open: null,
        markersVersion: 0,
        isSought: false,
        isMarked: false,
      };
      this.#tasks.set(`${index} ${id}`, task, Math.ceil(id.length / TASK_ID_BYTES_MAX));
      garbage.scanned(1);
      return task;
    };
    return ids.map((id) => this.#tasks.get(`${index} ${id}`) ?? add(id));
  }

  /** The journal offset of the task's newest row in this node's index, or `NO_ROW`. */
  newestRowOf({ hashes }: AwaitedTask): number {
    let newest = NO_ROW;
    for (const pair of hashes)
      for (const { offset } of this.#sources.node.core.ids.find(pair[0], pair[1])) newest = Math.max(newest, offset);
    return newest;
  }

  /** Returns an answer for each task, in their order. A caller that does not ask for known ends gets them as results. */
  async find(topic: string, tasks: readonly AwaitedTask[], takesKnownEnds: boolean): Promise<FoundResult[]> {
    const { node, states } = this.#sources;
    const now = node.now();
    const rows = tasks.map((task) => this.newestRowOf(task));
    const withoutRows = tasks.filter((_, at) => rows[at] === NO_ROW);
    for (const some of inRequests(withoutRows.filter(({ lookAt }) => now >= lookAt)))
      void this.#lookForOldFailures(topic, some);
    for (const some of inRequests(this.#marked.due(topic, withoutRows)))
      void this.#marked.look(topic, some, sumOfBytes(some));
    const kept = tasks.map(({ open, hasFailed, isMarked }, at) => {
      if (rows[at] === NO_ROW && !hasFailed && !isMarked) return NOT_ENDED;
      const holds = open !== null && open.newestRow === rows[at] && now <= open.until;
      return holds && (takesKnownEnds || open.answer.knownEnd === null) ? open.answer : null;
    });
    const due = tasks.filter((_, at) => kept[at] === null).map(({ id }) => id);
    const ends = await states.find(topic, due, { wants: "end" });
    garbage.scanned(tasks.length + GARBAGE_PER_ID * due.length);
    return tasks.map((task, at) => {
      if (kept[at]) return kept[at];
      const [found, newestRow] = [ends.get(task.id)!, rows[at]!];
      const knownEnd = toKnownEnd(found, topic);
      const plannedForMs = knownEnd?.outcome === "dead" ? findPlannedTime(found) : null;
      const answer = { result: toResult(found), knownEnd, plannedForMs };
      // A result is never kept, because its id may be sent again. A planned time ends waits as a result does.
      const isOpen = answer.result === null && plannedForMs === null && found.gap === null;
      const needsRow = newestRow !== NO_ROW && found.records.length === 0 && certainlyWaits(found);
      task.open = isOpen ? { answer, newestRow, until: needsRow ? Infinity : node.now() + RESEARCH_MS } : null;
      if (takesKnownEnds || knownEnd === null) return answer;
      return knownEnd.outcome === "cancelled" ? NOT_ENDED : { result: knownEnd, knownEnd: null };
    });
  }

  /**
   * A task can be dead or parked for longer than the journal keeps its rows. But nearly every id without a row is about
   * to run, and must stay cheap. So its entry is looked for late, seldom and in the background, for the next call.
   * Never rejects.
   */
  async #lookForOldFailures(topic: string, tasks: readonly AwaitedTask[]): Promise<void> {
    for (const task of tasks) task.lookAt = Infinity;
    const ids = tasks.map(({ id }) => id);
    const found = await this.#entries.ask(topic, ids, sumOfBytes(tasks)).catch(() => null);
    garbage.scanned(GARBAGE_PER_ID * ids.length);
    const now = this.#sources.node.now();
    for (const task of tasks) {
      const entries = found?.get(task.id)?.filter(({ position }) => position === "") ?? [];
      task.hasFailed = entries.some(({ state }) => isEndWithoutSuccess(state));
      task.lookAt = now + Math.min(LOOK_AGAIN_MS_MAX, now - task.since);
    }
  }
}

function inRequests(tasks: readonly AwaitedTask[]): Iterable<readonly AwaitedTask[]> {
  return tasks.length === 0 ? [] : split(tasks, bytesOf, STATUS_REQUEST_LIMITS);
}

function sumOfBytes(tasks: readonly AwaitedTask[]): number {
  return tasks.reduce((sum, task) => sum + bytesOf(task), 0);
}

function bytesOf({ id }: AwaitedTask): number {
  return Buffer.byteLength(JSON.stringify(id));
}

/**
 * If a record of the id has died, and only untried ones with a `run-at` keep it open, returns when the first is due.
 *
 * Example: a payment is planned for next week, and "pay now" with its id dies. To wait for the planned record for a minute
 * or an hour would only delay that news.
 */
export function findPlannedTime({ rows, records, gap }: FoundState): number | null {
  if (gap !== null || !rows.some(({ outcome }) => outcome === "dead")) return null;
  const open = withoutEnded(records, rows).filter(({ state }) => isUnfinished(state));
  const times = open.flatMap(({ plannedForMs }) => plannedForMs ?? []);
  return open.length > 0 && times.length === open.length ? times.reduce((a, b) => Math.min(a, b)) : null;
}

function toResult({ state, record, row, gap }: FoundState): TaskResult | null {
  if (gap !== null || !(state === "executed" || isEndWithoutSuccess(state))) return null;
  return { outcome: state, text: record === null ? endText(row!) : storedRecordText(record) };
}

function toKnownEnd({ state, record, row, rows, records, gap }: FoundState, topic: string): TaskResult | null {
  if (row === null || !isEndWithoutSuccess(row.outcome) || gap === "journal" || gap === "backlog") return null;
  const { outcome } = row;
  if (record === null)
    return gap && { outcome, text: `${endText(row)}; ${topic}.later was not searched for another record of its id` };
  // "Cancelled" promises that nothing runs.
  if (outcome === "cancelled" || isEndWithoutSuccess(state)) return null;
  const inBacklog = records.filter(({ position, isEntry }) => !isEntry && position.startsWith(`${topic}:`));
  if (isUnfinished(deriveIdState(rows, inBacklog).state)) return null;
  return { outcome, text: `${endText(row)}; another record of its id, ${record.position}, waits and may still run` };
}
