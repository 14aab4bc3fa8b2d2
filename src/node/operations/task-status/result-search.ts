/** Finds out how task ids have ended, for the clients that wait for them. */
import { RecentMap } from "../../../core/collections/recent-map.ts";
import { split } from "../../../backends/task-log/split.ts";
import { STATUS_REQUEST_LIMITS } from "../../../admin/api/polled-status.ts";
import type { TaskResult } from "../../../admin/api/task-answer.ts";
import { deriveIdState, isEndWithoutSuccess, isUnfinished, withoutEnded } from "../../../admin/task-state/id-state.ts";
import { endText } from "../../../admin/text/task-end-text.ts";
import { storedRecordText } from "../../../admin/text/task-text.ts";
import { garbage } from "../../../util/garbage.ts";
import { type IndexedTask, lookUpInIndex } from "./indexed-rows.ts";
import { StatusRounds } from "../actions/lookup/rounds.ts";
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

/** The times are by the node's clock. */
interface WithoutRows {
  readonly id: string;
  readonly since: number;
  /** Infinity during a look. */
  lookAt: number;
  hasFailed?: boolean;
}

const KEPT_MAX = 50_000;
/** A task that only one of its records keeps open is searched again after this time. That record can go without a row. */
const RESEARCH_MS = 1_000;
/** Most tasks end before the first look at the entries. It is repeated, because their owner may have been away. */
const LOOK_AFTER_MS = 5_000;
/** The time between two looks doubles up to this. */
const LOOK_AGAIN_MS_MAX = 60_000;
/** The ids that become due during this pause share the next look. */
const LOOK_PAUSE_MS = 200;
/** A look at an id in the index leaves as much garbage as this many records. */
const GARBAGE_PER_ID = 3;
const NOT_ENDED: FoundResult = { result: null, knownEnd: null };
/** For a task whose rows alone say that it waits. Its next row gives it another key. */
const UNTIL_NEXT_ROW = { ...NOT_ENDED, until: Infinity };

export class ResultSearch {
  readonly #sources: Sources;
  /** Both are by `IndexedTask.key`. */
  readonly #unfinished = new RecentMap<string, FoundResult & { readonly until: number }>(KEPT_MAX);
  readonly #withoutRows = new RecentMap<string, WithoutRows>(KEPT_MAX);
  readonly #entries = new StatusRounds(
    (topic, ids) => this.#sources.states.findInMemory(topic, ids, ids.length),
    LOOK_PAUSE_MS,
  );

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  /**
   * Returns an answer for each id, in their order. A caller that does not ask for known ends gets them as results.
   *
   * Clients ask about their open waits again every few seconds. So nothing is kept of an id that needs no search, and
   * its garbage is collected young. Otherwise 10,000 waits would make the node 100 MB larger.
   */
  async find(topic: string, ids: readonly string[], takesKnownEnds: boolean): Promise<FoundResult[]> {
    const { node, states } = this.#sources;
    const now = node.now();
    const due = new Map<string, IndexedTask>();
    const toLookAt: WithoutRows[] = [];
    const answers = ids.map((id): FoundResult => {
      const task = lookUpInIndex(node, topic, id);
      garbage.scanned(GARBAGE_PER_ID);
      const kept = this.#unfinished.get(task.key);
      const mayHaveEnded = task.offsets.length > 0 || this.#hasFailedLongAgo(task, now, toLookAt);
      // A result is never taken from the cache, because its id may have been sent again.
      if (mayHaveEnded && (!kept || now > kept.until || (kept.knownEnd !== null && !takesKnownEnds))) due.set(id, task);
      return kept ?? NOT_ENDED;
    });
    if (toLookAt.length > 0)
      for (const some of split(toLookAt, bytesOf, STATUS_REQUEST_LIMITS)) void this.#look(topic, some);
    const ends = await states.find(topic, [...due.keys()], { wants: "end" });
    return ids.map((id, at) => {
      const found = ends.get(id);
      if (found === undefined) return answers[at]!;
      const { key, offsets } = due.get(id)!;
      const knownEnd = toKnownEnd(found, topic);
      const plannedForMs = knownEnd?.outcome === "dead" ? findPlannedTime(found) : null;
      const answer = { result: toResult(found), knownEnd, plannedForMs };
      // A planned time ends waits as a result does, so it is not cached either.
      if (answer.result === null && plannedForMs === null && found.gap === null) {
        const needsRow = offsets.length > 0 && found.records.length === 0 && certainlyWaits(found);
        this.#unfinished.set(key, needsRow ? UNTIL_NEXT_ROW : { ...answer, until: node.now() + RESEARCH_MS });
      }
      if (takesKnownEnds || answer.knownEnd === null) return answer;
      return answer.knownEnd.outcome === "cancelled" ? NOT_ENDED : { result: answer.knownEnd, knownEnd: null };
    });
  }

  /**
   * A task can be dead or parked for longer than the journal keeps its rows. But nearly every id without a row is about
   * to run, and must stay cheap. So its entry is looked for late, seldom and in the background, for the next call.
   */
  #hasFailedLongAgo({ id, key }: IndexedTask, now: number, toLookAt: WithoutRows[]): boolean {
    const known = this.#withoutRows.get(key);
    if (known === undefined) this.#withoutRows.set(key, { id, since: now, lookAt: now + LOOK_AFTER_MS });
    else if (now >= known.lookAt) toLookAt.push(Object.assign(known, { lookAt: Infinity }));
    return known?.hasFailed === true;
  }

  /** Never rejects. */
  async #look(topic: string, due: readonly WithoutRows[]): Promise<void> {
    const bytes = due.reduce((sum, known) => sum + bytesOf(known), 0);
    const ids = due.map(({ id }) => id);
    const found = await this.#entries.ask(topic, ids, bytes).catch(() => null);
    const now = this.#sources.node.now();
    for (const known of due) {
      const entries = found?.get(known.id)?.filter(({ position }) => position === "") ?? [];
      known.hasFailed = entries.some(({ state }) => isEndWithoutSuccess(state));
      known.lookAt = now + Math.min(LOOK_AGAIN_MS_MAX, now - known.since);
    }
  }
}

function bytesOf({ id }: WithoutRows): number {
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
