import type { ConsumerHandlers } from "../../task-log.ts";

export type FetchSink = Pick<ConsumerHandlers, "onBatch" | "onProblem" | "onTrouble" | "onWarning">;
