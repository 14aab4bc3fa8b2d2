/** The size limits and polling intervals of the embedded task log. */
export const limits = {
  /** The same limit as Kafka's. */
  commitMetadataBytesMax: 4_096,
  recordBytesMax: 1_048_576,
  /** A transaction blocks the writes of other processes, so it must be short. */
  transaction: { countMax: 1_000, bytesMax: 4_194_304 },
  /** Reading is synchronous. A larger batch would hold up the event loop. */
  recordsPerBatchMax: 2_000,
  journalReadBytesMax: 2_097_152,
  journalLookUpBytesMax: 65_536,
  partitionsPerTopicMax: 10_000,
  commitGiveUpMs: 5_000,
  /** The pause between two polls doubles from `pollMinMs` to `pollMaxMs` while nothing happens. */
  pollMinMs: 1,
  pollMaxMs: 50,
  warningIntervalMs: 5_000,
} as const;
