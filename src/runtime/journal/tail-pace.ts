/**
 * How long a node pauses at the journal's end: an answer with few rows costs as much as one with many. While tasks
 * succeed at a steady rate, nobody waits for their rows, because the leader keeps their entries until it has read
 * them (J4). Then the pause is longer. No rule of safety depends on its length.
 */
import type { JournalEntry, JournalRows } from "../../core/protocol/rows.ts";
import type { PartitionId } from "../../core/protocol/identity.ts";
import { endsWithin, nextTurn } from "../../support/waiting.ts";

const PAUSE_MS = 20;
/** After a read that gave several records. Commits wait for these reads (J10), so this stays below their interval. */
const BUSY_PAUSE_MS = 60;
/** A decision takes several rows, its sender waits, and the next one often follows. So many reads have no pause. */
const READS_AFTER_DECISION = 8;
const CALM_PAUSE_MS = 600;
const CATCH_UP_MS = 240;
const CALM_AFTER_READS = 8;
/** Beyond this, a long pause would leave too many entries in the grant table. */
const CALM_ROWS_MAX = 2_048;

export class TailPace {
  /** Where this node's newest record of each partition ends. */
  readonly #written = new Map<PartitionId, number>();
  #readTo = 0;
  /** A commit waits until the journal is read up to here. */
  #neededTo = 0;
  #calmReads = 0;
  #eagerReads = 0;
  #longPause: PromiseWithResolvers<void> | null = null;
  #nextRead: PromiseWithResolvers<void> | null = null;
  #nextDecision = Promise.withResolvers<void>();
  #decisionsTo = 0;

  /** If so, the next read should not wait for records. */
  get isAwaited(): boolean {
    return this.#nextRead !== null;
  }

  /** Call this after each read, also after an empty one. */
  read(entries: readonly JournalEntry[], readTo: number): void {
    const rows = entries.flatMap((entry) => entry.rows);
    const count = rows.reduce((sum, { offsets }) => sum + offsets.count, 0);
    this.#calmReads = count > 0 && count <= CALM_ROWS_MAX && rows.every(haveSucceeded) ? this.#calmReads + 1 : 0;
    this.#readTo = readTo;
    const hasDecision = rows.some(({ decision }) => decision !== undefined);
    this.#eagerReads = hasDecision ? READS_AFTER_DECISION : Math.max(0, this.#eagerReads - 1);
    this.#nextRead?.resolve();
    this.#nextRead = null;
    // The last row of a reschedule is that of its copy.
    if (this.#eagerReads === 0 || rows.every(haveSucceeded)) return;
    this.#decisionsTo = readTo;
    this.#nextDecision.resolve();
    this.#nextDecision = Promise.withResolvers();
  }

  /** Waits until a read beyond `position` may have had a decision's row, or for `withinMs`. */
  async decisionAfter(position: number, withinMs: number): Promise<void> {
    this.hurry();
    // A journal that was cut back can end below `#decisionsTo`.
    if (Math.min(this.#decisionsTo, this.#readTo) > position) await nextTurn();
    else await endsWithin(this.#nextDecision.promise, withinMs);
  }

  /** J10: these rows can be committed only when their partition's previous record is read. */
  wrote(rows: readonly JournalRows[], end: number): void {
    for (const { partitionId } of rows) this.#neededTo = Math.max(this.#neededTo, this.#written.get(partitionId) ?? 0);
    for (const { partitionId, ids } of rows) if (ids.length > 0) this.#written.set(partitionId, end);
    if (!rows.every(haveSucceeded)) this.hurry();
    else if (this.#neededTo > this.#readTo) this.#longPause?.resolve();
  }

  /** Somebody may wait for the next reads. */
  hurry(): void {
    this.#calmReads = 0;
    this.#longPause?.resolve();
  }

  /** Ends a long pause, and waits briefly for the read after it. */
  async catchUp(): Promise<void> {
    this.hurry();
    if (this.#longPause !== null) this.#nextRead ??= Promise.withResolvers();
    if (this.#nextRead !== null) await endsWithin(this.#nextRead.promise, CATCH_UP_MS);
  }

  async pause(recordsRead: number): Promise<void> {
    if (this.#eagerReads > 0) return;
    if (this.#calmReads < CALM_AFTER_READS || this.#neededTo > this.#readTo)
      return Bun.sleep(recordsRead > 1 ? BUSY_PAUSE_MS : PAUSE_MS);
    this.#longPause = Promise.withResolvers();
    await endsWithin(this.#longPause.promise, CALM_PAUSE_MS);
    this.#longPause = null;
  }
}

function haveSucceeded({ ends, decision }: JournalRows): boolean {
  return ends.length === 0 && decision === undefined;
}
