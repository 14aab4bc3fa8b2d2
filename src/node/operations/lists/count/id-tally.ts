/**
 * Collects what one count finds out about each task id, and adds up the ids by state. `id-state.ts` decides the state,
 * as it does for `client.status`.
 *
 * All unfinished records come first, and then the journal's rows, the newest first. A success is final, so an executed
 * id needs only its hash. Every other id keeps its records and rows until the end, because an older row can still be a
 * success. Both kinds of memory have a limit.
 *
 * Example: "inv-7" died, was rerun with success, and has been sent again. Its waiting record is kept until the row
 * "executed" comes. The older row "dead" is then ignored, and the id counts once, as executed.
 *
 * A higher dedup epoch runs ids again. So only the newest epoch that knows an id decides its state.
 */
import { DedupClass, JournalOutcome, toDedupClass } from "../../../../core/protocol/outcomes.ts";
import { COUNTED_STATES, type CountedState, type TopicCount, type Totals } from "../../../../admin/api/task-count.ts";
import type { TaskEnd } from "../../../../admin/api/task-end.ts";
import { isReplayId } from "../../../../tasks/records/replay-id.ts";
import { deriveIdState, isUnfinished, type SeenRecord } from "../../../../admin/task-state/id-state.ts";
import { numberText } from "../../../../admin/text/words.ts";
import { yieldToEventLoop } from "../../../../util/waiting.ts";

export interface TallyLimits {
  readonly idsMax: number;
  /** The records and rows of the ids that have not succeeded. */
  readonly factsMax: number;
}

export const TALLY_LIMITS: TallyLimits = { idsMax: 1_000_000, factsMax: 250_000 };

type Fact = SeenRecord | TaskEnd;

/**
 * By the 64-bit hash of the id. The id itself can have 256 bytes, and as a part of a longer string it would keep its
 * whole journal record in memory. Among a million ids, two share a hash with a chance of 1 in 37 million.
 */
interface Ids {
  readonly executed: Set<bigint>;
  /** Those of `executed` that had no run of their own. */
  readonly coalesced: Set<bigint>;
  readonly others: Map<bigint, Fact[]>;
}

const IDS_PER_YIELD = 2_000;
const SEARCHED_MAX = 16;

export class TallyFull extends Error {}

export class IdTally {
  readonly #dedupEpoch: number;
  readonly #limits: TallyLimits;
  readonly #byTopic: ReadonlyMap<string, Readonly<Record<"tasks" | "replays", Ids>>>;
  #ids = 0;
  #facts = 0;

  constructor(topics: readonly string[], dedupEpoch: number, limits: TallyLimits = TALLY_LIMITS) {
    const none = (): Ids => ({ executed: new Set(), coalesced: new Set(), others: new Map() });
    this.#dedupEpoch = dedupEpoch;
    this.#limits = limits;
    this.#byTopic = new Map(topics.map((topic) => [topic, { tasks: none(), replays: none() }]));
  }

  /** A record that is seen again counts with its newer state. @throws TallyFull */
  addRecord(topic: string, id: string, record: SeenRecord): void {
    const ids = this.#idsOf(topic, id);
    if (ids === undefined) return;
    const hash = Bun.hash.wyhash(id);
    const facts = ids.others.get(hash) ?? [];
    // The search is cut short, or an id that was sent 100,000 times would take billions of steps.
    const index = facts.slice(0, SEARCHED_MAX).findIndex((fact) => !isRow(fact) && fact.position === record.position);
    if (index >= 0) facts[index] = record;
    else this.#keep(ids, hash, record);
  }

  /** @throws TallyFull */
  addRow(id: string, row: TaskEnd): void {
    const ids = this.#idsOf(row.topic, id);
    const hash = Bun.hash.wyhash(id);
    if (row.coalesced) ids?.coalesced.add(hash);
    if (ids === undefined || ids.executed.has(hash)) return;
    const newest = ids.others.get(hash)?.[0];
    if (newest !== undefined && this.#epochOf(row) < this.#epochOf(newest)) return;
    if (toDedupClass(JournalOutcome[row.end]) !== DedupClass.executed) return this.#keep(ids, hash, withoutTexts(row));
    this.#forget(ids, hash);
    this.#countId();
    ids.executed.add(hash);
  }

  async totals(): Promise<TopicCount[]> {
    const counts: TopicCount[] = [];
    for (const [topic, { tasks, replays }] of this.#byTopic) {
      const coalesced = tasks.coalesced.size > 0 && { coalesced: tasks.coalesced.size };
      counts.push({ topic, tasks: await addUp(tasks), replays: await addUp(replays), ...coalesced });
    }
    return counts;
  }

  /** Undefined for a topic that is not counted: the journal can have some that the cell no longer knows. */
  #idsOf(topic: string, id: string): Ids | undefined {
    return this.#byTopic.get(topic)?.[isReplayId(id) ? "replays" : "tasks"];
  }

  #epochOf(fact: Fact): number {
    return isRow(fact) ? (fact.dedupEpoch ?? 0) : this.#dedupEpoch;
  }

  #keep({ others }: Ids, hash: bigint, fact: Fact): void {
    const { factsMax } = this.#limits;
    if (this.#facts === factsMax)
      throw new TallyFull(`${numberText(factsMax)} records and journal rows of tasks that have not succeeded`);
    const facts = others.get(hash);
    if (facts === undefined) {
      this.#countId();
      others.set(hash, [fact]);
    } else facts.push(fact);
    this.#facts++;
  }

  #countId(): void {
    if (this.#ids === this.#limits.idsMax) throw new TallyFull(`${numberText(this.#ids)} task ids`);
    this.#ids++;
  }

  #forget({ others }: Ids, hash: bigint): void {
    this.#facts -= others.get(hash)?.length ?? 0;
    if (others.delete(hash)) this.#ids--;
  }
}

async function addUp({ executed, others }: Ids): Promise<Totals> {
  const zeros = Object.fromEntries(COUNTED_STATES.map((state) => [state, 0])) as Omit<Totals, "total">;
  const totals = { total: executed.size + others.size, ...zeros, executed: executed.size };
  let done = 0;
  for (const facts of others.values()) {
    totals[stateOf(facts)]++;
    if (++done % IDS_PER_YIELD === 0) await yieldToEventLoop();
  }
  return totals;
}

function stateOf(facts: readonly Fact[]): CountedState {
  const rows = facts.filter(isRow).reverse();
  const records = facts.filter((fact): fact is SeenRecord => !isRow(fact));
  const { state, record } = deriveIdState(rows, records);
  if (record?.isEntry !== true) return state;
  // Only the row of its move says why a task waits in `<topic>.later`: a list cannot tell a snooze from a retry.
  const byRows = deriveIdState(rows).state;
  return isUnfinished(byRows) ? byRows : state;
}

function isRow(fact: Fact): fact is TaskEnd {
  return "end" in fact;
}

/** Keeps what decides a state. An operator's reason alone can have 1,000 characters. */
function withoutTexts(row: TaskEnd): TaskEnd {
  const { topic, partition, offset, dedupEpoch, outcome, end, attempts, action, runs, moved } = row;
  return {
    topic,
    partition,
    offset,
    outcome,
    end,
    attempts,
    taskId: null,
    node: "",
    at: "",
    tookMs: null,
    first: null,
    letterTopic: "",
    ...(dedupEpoch !== undefined && { dedupEpoch }),
    ...(action && { action }),
    ...(runs && { runs }),
    ...(moved && { moved: { reason: moved.reason, dueAt: null } }),
  };
}
