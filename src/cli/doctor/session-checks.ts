/** The check of `vouch doctor` that the brokers allow the session timeout of the consumer group. */
import type { GroupReport } from "../../backends/task-log/kafka/inspection/inspection.ts";
import { SHORTER_SESSION_ADVICE } from "../../backends/task-log/kafka/session-advice.ts";
import { type Finding, finding } from "./finding.ts";

export function checkSession(sessionMs: number, { min, max }: GroupReport["sessionMs"]): readonly Finding[] {
  const problem = (expected: string, remedy: string): Finding =>
    finding("problem", "group", `--kafka-session-ms: expected ${expected}, got ${sessionMs}`, remedy);
  if (max !== null && sessionMs > max)
    return [problem(`at most ${max} (group.max.session.timeout.ms)`, SHORTER_SESSION_ADVICE)];
  if (min !== null && sessionMs < min) return [problem(`at least ${min} (group.min.session.timeout.ms)`, "raise it")];
  return [];
}
