/**
 * What the leader keeps about operators' decisions that have no result yet (J14): the nodes that wait for their next
 * row, and the entries of cancels. None of it is replicated, because the journal alone picks the winner.
 */
import { RecentMap } from "../../collections/recent-map.ts";
import { type PartitionId, positionKey, type RecordPosition } from "../../protocol/identity.ts";
import type { JournalEntry } from "../../protocol/rows.ts";
import type { SharedState } from "../shared-state.ts";

type Needs = Pick<SharedState, "ctx" | "waiting">;

const CANCELS_MAX = 65_536;
/** A made-up partition id, under which `leader.waiting` lists the nodes that wait for the next row of a decision. */
const DECISIONS: PartitionId = -3;

export class OpenDecisions {
  readonly #leader: Needs;
  /** The records of cancels to which this leader has given an entry. */
  readonly #cancels = new RecentMap<string, true>(CANCELS_MAX);
  /** "rows-awaited" has been emitted since the last read of the journal. */
  #hasHurried = false;

  constructor(leader: Needs) {
    this.#leader = leader;
  }

  /** Remembers that the table's entry at this position belongs to a cancel, and not to a record that can run. */
  noteCancel({ partitionId, offset }: RecordPosition): void {
    this.#cancels.set(positionKey(partitionId, offset), true);
  }

  isCancelAt({ partitionId, offset }: RecordPosition): boolean {
    return this.#cancels.get(positionKey(partitionId, offset)) === true;
  }

  /** `asker` asks again as soon as the leader has read the next row of a decision. */
  waitForRow(asker: string, partitionId: PartitionId): void {
    this.#leader.waiting.waitFor(DECISIONS, 0, asker, partitionId);
  }

  /** Under steady traffic, the journal's reader pauses for long. The next row of an awaited decision must not wait. */
  hurry(): void {
    if (this.#hasHurried) return;
    this.#hasHurried = true;
    this.#leader.ctx.emit({ type: "rows-awaited" });
  }

  /** Takes the newest records of the journal. */
  read(entries: readonly JournalEntry[]): void {
    this.#hasHurried = false;
    const hasDecision = ({ rows }: JournalEntry): boolean => rows.some(({ decision }) => decision !== undefined);
    if (this.#leader.waiting.size > 0 && entries.some(hasDecision)) this.#leader.waiting.wake(DECISIONS, 0);
  }
}
