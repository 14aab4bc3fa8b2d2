/**
 * What the leader keeps about operators' decisions that have no result yet (J14): the nodes that wait for their next
 * row, and the tasks that cancels take away. None of it is replicated, because the journal alone picks the winner.
 */
import { RecentMap } from "../../collections/recent-map.ts";
import { type Hash, type PartitionId, positionKey, type RecordPosition } from "../../protocol/identity.ts";
import type { JournalEntry } from "../../protocol/rows.ts";
import type { SharedState } from "../shared-state.ts";

type Needs = Pick<SharedState, "ctx" | "waiting">;

const KEPT_FOR_CANCEL_MS = 1_000;
const CANCELS_MAX = 65_536;
/** A made-up partition id, under which `leader.waiting` lists the nodes that wait for the next row of a decision. */
const DECISIONS: PartitionId = -3;

export class OpenDecisions {
  readonly #leader: Needs;
  /** Until when a cancel keeps a task from new grants, by the lower half of the task's hash. */
  readonly #keptUntil = new RecentMap<number, number>(CANCELS_MAX);
  /** The records of cancels to which this leader has given an entry. */
  readonly #cancels = new RecentMap<string, true>(CANCELS_MAX);

  constructor(leader: Needs) {
    this.#leader = leader;
  }

  /**
   * A cancel revokes a grant. Its holder asks again at once, and must not get the task back before the cancel has
   * asked.
   */
  keepForCancel(hash: Hash): void {
    const { now, settings } = this.#leader.ctx;
    this.#keptUntil.set(hash.lo, now + settings.doubtIntervalMs + KEPT_FOR_CANCEL_MS);
  }

  /** Remembers that the table's entry at this position belongs to a cancel, and not to a record that can run. */
  noteCancel({ partitionId, offset }: RecordPosition): void {
    this.#cancels.set(positionKey(partitionId, offset), true);
  }

  isCancelAt({ partitionId, offset }: RecordPosition): boolean {
    return this.#cancels.get(positionKey(partitionId, offset)) === true;
  }

  isKeptForCancel(hash: Hash): boolean {
    return this.#leader.ctx.now < (this.#keptUntil.get(hash.lo) ?? 0);
  }

  /** `asker` asks again as soon as the leader has read the next row of a decision. */
  waitForRow(asker: string, partitionId: PartitionId): void {
    this.#leader.waiting.waitFor(DECISIONS, 0, asker, partitionId);
  }

  /** Takes the newest records of the journal. */
  read(entries: readonly JournalEntry[]): void {
    const hasDecision = ({ rows }: JournalEntry): boolean => rows.some(({ decision }) => decision !== undefined);
    if (this.#leader.waiting.size > 0 && entries.some(hasDecision)) this.#leader.waiting.wake(DECISIONS, 0);
  }
}
