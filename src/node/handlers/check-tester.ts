/** What the runner needs from `node/samples`, which tests a topic's check before it is believed (R33). */
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import type { Distrust } from "../../core/protocol/events.ts";
import type { Attempt } from "./attempt.ts";

export interface CheckTester {
  succeeded(run: Attempt): void;
  judgeNotExecuted(record: TaskRecord): Distrust | undefined;
  judgeExecuted(check: Attempt, record: TaskRecord): Promise<Distrust | undefined>;
}
