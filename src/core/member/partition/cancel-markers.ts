/**
 * The unfinished tasks of a partition that an operator has cancelled with a cancel marker (J16). None of them starts or
 * moves to `<topic>.later`. Each is claimed, gets a "cancelled" row in the journal, and then is final (`decisions.ts`).
 * A marker is the operator's request, stored in the coordinator. To claim a task is to ask the leader for its grant,
 * the permission to run it.
 */
import type { Decision } from "../../protocol/decisions.ts";
import type { CancelMarkerInfo } from "../../protocol/events.ts";

export class CancelMarkers {
  readonly byOffset = new Map<number, CancelMarkerInfo>();
  /** The offsets of those that have got their grant, which proves that they have not run. Their rows come next. */
  readonly granted = new Set<number>();
  /** Those whose rows are on their way to the journal, each with the decision in its row. */
  readonly written = new Map<number, Decision>();
  /** The newest markers are not yet applied to the unclaimed tasks from this offset on (`marker-scan.ts`). */
  scannedTo = Infinity;

  setScannedTo(offset: number): void {
    this.scannedTo = offset;
  }

  has(offset: number): boolean {
    return this.byOffset.size > 0 && this.byOffset.has(offset);
  }

  isConfirmed(offset: number): boolean {
    return this.byOffset.get(offset)?.isConfirmed === true;
  }

  delete(offset: number): void {
    this.byOffset.delete(offset);
    this.granted.delete(offset);
    this.written.delete(offset);
  }
}
