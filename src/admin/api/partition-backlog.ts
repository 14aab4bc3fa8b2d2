/** How many tasks wait in one partition, and for what. Nodes tell each other in `GET /samples`. */

/** The setting that sets the pace of a partition. "other": none does, as when its tasks fail. */
export type Bottleneck = "concurrency" | "order" | "limits" | "limits.perKey" | "other";

export interface PartitionBacklog {
  readonly topic: string;
  /** Such as "payments/3" or "payments.later/1". */
  readonly name: string;
  /** The tasks that are due and do not run, fetched or not. */
  readonly waiting: number;
  readonly bottleneck: Bottleneck;
  /** Other topics have most of the node's slots, and leave this one fewer than its own concurrency. */
  readonly isCrowdedOut?: boolean;
  /** Only if its tasks can move to nodes with free slots: to how many. Each needs a due partition of `<topic>.later`. */
  readonly takersMax?: number | undefined;
}
