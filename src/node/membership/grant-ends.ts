/**
 * Decides whether the stored grant ends are still true, and keeps them between a leader's writes (R15f). A partition's
 * grant end is the offset from which no task can have had an effect.
 *
 * A leader erases an end before it grants a task there. But a leader of 0.4.0 did not know the ends, and may have
 * granted for seconds without dropping them. What every leader does before it grants is to write the in-sync set. So the
 * ends count only if the writer of that set has stored them itself, or says that it keeps them. For example:
 *
 *     the leader of epoch 7 stops                  ends of epoch 7, set of epoch 7     they count
 *     that of 8 is elected, and dies at once       the same                            they count
 *     that of 9 writes its set, and dies           set of epoch 9, `keepsEndsOf` 7     they count
 *     that of 10 runs 0.4.0, and writes its set    set of epoch 10                     void
 *
 * `coordination.ts` calls this for the reads of an election, and for each write of the two records.
 */
import type { InSyncRecord, WatermarksRecord } from "../../backends/coordinator/coordinator.ts";

export class GrantEnds {
  /** By `topic#partition`. Those of topics that this node does not know are kept, like their watermarks. */
  #offsets = new Map<string, number>();
  /** The epoch of the ends that counted at this node's election. */
  #loadedEpoch: number | undefined;

  load({ grantEnds }: WatermarksRecord, { epoch, keepsEndsOf }: InSyncRecord): void {
    const isValid = grantEnds !== undefined && (grantEnds.epoch === epoch || grantEnds.epoch === keepsEndsOf);
    this.#offsets = new Map(isValid ? Object.entries(grantEnds.offsets) : []);
    this.#loadedEpoch = isValid ? grantEnds.epoch : undefined;
  }

  get(name: string): number | undefined {
    return this.#offsets.get(name);
  }

  /** Without an offset, the next write erases the partition's end. */
  set(name: string, offset: number | undefined): void {
    if (offset === undefined) this.#offsets.delete(name);
    else this.#offsets.set(name, offset);
  }

  toInSyncFields(): Pick<InSyncRecord, "keepsEndsOf"> {
    return this.#loadedEpoch === undefined ? {} : { keepsEndsOf: this.#loadedEpoch };
  }

  /** Leaves out the ends of deleted topics, which have no row any more. */
  toWatermarksFields(epoch: number, rows: WatermarksRecord["partitions"]): Pick<WatermarksRecord, "grantEnds"> {
    const kept = [...this.#offsets].filter(([name]) => name in rows);
    return kept.length === 0 ? {} : { grantEnds: { epoch, offsets: Object.fromEntries(kept) } };
  }
}
