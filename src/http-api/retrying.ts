/** The retrying tasks of one topic on one node, as JSON in `NodeStatus`. */
export interface RetryingShare {
  readonly topic: string;
  /** True for those in partition 0 of `<topic>.later`, which count as delayed. The others are a part of the backlog. */
  readonly isDelayed: boolean;
  /** null while the node is still reading them. */
  readonly count: number | null;
  /** Since the first failure of the oldest. */
  readonly oldestMs: number;
}
