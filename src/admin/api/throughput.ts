/** The JSON of the dashboard's chart. Its routes are internal. Times are milliseconds since 1970. */

export const STEP_MS = 300_000;
export const DAY_STEPS = 288;

export interface NodeTime {
  readonly node: string;
  readonly atMs: number;
}

export interface NodeStop extends NodeTime {
  /** The process has ended without a shutdown marker. Then the time is that of its last row in the journal. */
  readonly wasKilled?: true;
}

/** `GET /throughput?topic=`: the last day of one topic, or of all. */
export interface Throughput {
  /** Where the first step begins. The last step is the present one. */
  readonly fromMs: number;
  readonly nowMs: number;
  /** For each step: the tasks that ended, and the attempts that failed. */
  readonly ended: readonly number[];
  readonly failed: readonly number[];
  /** Only for all topics, and for each step: the topic in which most tasks ended; "" if none did. */
  readonly busiest: readonly string[];
  /** In these spans, both counts can be too low. They are in order, and do not overlap. */
  readonly unknown: readonly (readonly [fromMs: number, toMs: number])[];
  /** In these, only `failed` can be too low: a node was killed before it had written its count. */
  readonly gaps: Throughput["unknown"];
  /** The oldest first. */
  readonly starts: readonly NodeTime[];
  /** The oldest first. */
  readonly stops: readonly NodeStop[];
}

/** `GET /replay-terms?topic=`: what the replay of a period must respect. */
export interface ReplayTerms {
  /** The earliest `--since`. */
  readonly sinceMs: number;
  /** Without a check, a replay needs `--did-not-happen` or `--again`. */
  readonly hasCheck: boolean;
}
