import type { NodeConfig } from "../../../../src/config/option-table.ts";

/**
 * For tests that never wait for the end of a session, a lease or a quarantine. With these times, a process that stands
 * still for a few seconds causes no election, eviction, rebalance or time-out.
 */
export const STEADY_TIMING = {
  sessionMs: 18_000,
  leaseMs: 6_000,
  isolationGraceMs: 14_000,
  quarantineMarginMs: 1_000,
  inSyncEvictionMs: 10_000,
  checkQuorumMs: 12_000,
  isolateAfterMs: 20_000,
  uncleanStartAfterMs: 21_000,
  kafkaSessionMs: 21_000,
  kafkaRebalanceMs: 21_000,
  handlerTimeoutMs: 60_000,
} as const satisfies Partial<NodeConfig>;
