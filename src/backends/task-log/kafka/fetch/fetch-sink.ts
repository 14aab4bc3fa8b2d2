/** The consumer's handlers that the fetching code calls. `GroupSession` supplies them. */
import type { ConsumerHandlers } from "../../task-log.ts";

export type FetchSink = Pick<ConsumerHandlers, "onBatch" | "roomOf" | "onProblem" | "onReadError" | "onWarning">;
