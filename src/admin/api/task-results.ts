/** The JSON of `POST /tasks/results`, by which a client waits for tasks. */
import type { TaskResult } from "./task-answer.ts";

/** With these, a request stays below a node's limit of 1 MiB. */
export const RESULTS_REQUEST_LIMITS = { countMax: 2_000, bytesMax: 900_000 } as const;
/** The largest `holdMs`. It is well below the time after which a client, a node or a proxy ends a silent connection. */
export const HOLD_MS_MAX = 5_000;

/** The whole response, or one line of a response that the node holds open. */
export interface ResultsAnswer {
  /** Only in a held response: which of the request's ids this line is about. Otherwise it is about all of them. */
  readonly indexes?: readonly number[];
  readonly results: readonly (TaskResult | null)[];
  /** How the id's last try has ended, while another of its records is delayed. */
  readonly knownEnds?: readonly (TaskResult | null)[];
  /** For how long each known end will stand, unless someone acts. */
  readonly dueInMs?: readonly number[];
}
