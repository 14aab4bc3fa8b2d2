/** The retrying tasks of one topic on one node, as JSON in `NodeStatus`. */
export interface RetryingShare {
  readonly topic: string;
  /** True for those that wait for their time in `<topic>.later`. The others are a part of the backlog, or of a key's. */
  readonly isDelayed: boolean;
  /** null while the node is still reading them. */
  readonly count: number | null;
  /** Since the first failure of the oldest. */
  readonly oldestMs: number;
}
