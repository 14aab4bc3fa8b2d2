/** What the leader knows about the owner of one partition. */
import type { Incarnation } from "../../protocol/identity.ts";
import type { PartitionReport } from "../../protocol/messages.ts";
import type { Ranges } from "../../collections/ranges.ts";

/** Another program has moved the committed offset ahead (R7). */
interface Jump {
  readonly to: number;
  readonly peer: Incarnation;
  readonly ownership: number;
}

export interface OwnerState {
  incarnation: Incarnation;
  generation: number;
  /** A report with a lower group generation, kept until the owner is gone (R24). */
  overruled: { readonly peer: Incarnation; readonly report: PartitionReport } | null;
  /** Only these tasks may have been started by a former owner (rule C5). */
  mayRun: Ranges;
  logStart: number;
  logEnd: number | null; // where the log ended when the owner sent its report; null before the first report
  jump: Jump | null;
  /** The records that jumps have skipped although their tasks may have run. Only this leader knows them (R7). */
  skippedRuns: Ranges;
  /** The leader has told the owner not to read the partition. */
  isStopped: boolean;
}

export type Owner = Readonly<OwnerState>;
