/** Serves `POST /tasks/results`, which clients poll while they wait for tasks. */
import { RecentMap } from "../../../core/collections/recent-map.ts";
import type { TaskResult } from "../../../admin/api/task-answer.ts";
import { deriveIdState, isEndWithoutSuccess, isUnfinished } from "../../../admin/task-state/id-state.ts";
import { endText } from "../../../admin/text/task-end-text.ts";
import { storedRecordText } from "../../../admin/text/task-text.ts";
import { type EndSources, findEnds, findPlannedTime, type FoundEnd } from "./end-search.ts";
import { ForgottenEnds } from "./forgotten-ends.ts";
import { lookUpInIndex } from "./indexed-rows.ts";

export interface FoundResult {
  /** Null unless the id has ended. */
  readonly result: TaskResult | null;
  /** How the id's last try has ended, while an earlier record waits in `<topic>.later`. For a wait that times out. */
  readonly knownEnd: TaskResult | null;
  /** After a death: no record of the id is due before this time, so a shorter wait can take `knownEnd` at once. */
  readonly plannedForMs?: number | null;
}

const UNFINISHED_MAX = 50_000;
/** A task that has not ended is looked at again only after this time, or when it gets another row. */
const REREAD_MS = 10_000;
/** The same for a task that only one of its records keeps open. That record can go without a row. */
const RESEARCH_MS = 1_000;
const NOT_ENDED: FoundResult = { result: null, knownEnd: null };

export class ResultSearch {
  readonly #sources: EndSources;
  readonly #forgotten: ForgottenEnds;
  /** By `IndexedTask.key`. */
  readonly #unfinished = new RecentMap<string, FoundResult & { readonly until: number }>(UNFINISHED_MAX);

  constructor(sources: EndSources) {
    this.#sources = sources;
    this.#forgotten = new ForgottenEnds(sources);
  }

  /**
   * Returns an answer for each id, in their order. A caller that does not ask for known ends gets them as
   * results.
   */
  async find(topic: string, ids: readonly string[], takesKnownEnds: boolean): Promise<FoundResult[]> {
    const { node } = this.#sources;
    const tasks = ids.map((id) => lookUpInIndex(node, topic, id));
    const withoutRows = tasks.flatMap(({ id, offsets }) => (offsets.length === 0 ? id : []));
    const forgotten = this.#forgotten.filter(topic, withoutRows);
    const due = tasks.filter(({ id, offsets, key }) => {
      if (offsets.length === 0 && !forgotten.has(id)) return false;
      const kept = this.#unfinished.get(key);
      // A result is never taken from the cache, because its id may have been sent again.
      return !kept || node.now() > kept.until || (kept.knownEnd !== null && !takesKnownEnds);
    });
    const ends = await findEnds(this.#sources, topic, due);
    return tasks.map(({ id, key }) => {
      const found = ends.get(id);
      if (found === undefined) return this.#unfinished.get(key) ?? NOT_ENDED;
      const knownEnd = toKnownEnd(found, topic);
      const plannedForMs = knownEnd?.outcome === "dead" ? findPlannedTime(found) : null;
      const answer = { result: toResult(found), knownEnd, plannedForMs };
      // A planned time ends waits as a result does, so it is not cached either.
      if (answer.result === null && plannedForMs === null && found.gap === null)
        this.#unfinished.set(key, { ...answer, until: node.now() + (found.record === null ? REREAD_MS : RESEARCH_MS) });
      if (takesKnownEnds || answer.knownEnd === null) return answer;
      return answer.knownEnd.outcome === "cancelled" ? NOT_ENDED : { result: answer.knownEnd, knownEnd: null };
    });
  }
}

function toResult({ state, record, row, gap }: FoundEnd): TaskResult | null {
  if (gap !== null || !(state === "executed" || isEndWithoutSuccess(state))) return null;
  return { outcome: state, text: record === null ? endText(row!) : storedRecordText(record) };
}

function toKnownEnd({ state, record, row, rows, records, gap }: FoundEnd, topic: string): TaskResult | null {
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
