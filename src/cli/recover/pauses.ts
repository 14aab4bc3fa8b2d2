/** The pauses with which recovered topics begin, so that an operator can repeat the cancels that are lost. */
import type { PauseChange, PausesRecord } from "../../backends/coordinator/pauses-record.ts";
import { newestNumber } from "../../node/pauses/pause-manager.ts";
import { COMMAND_INCARNATION } from "../stored/direct-pause.ts";
import type { Facts } from "./facts.ts";

/** A topic that is paused already keeps its reason. */
export function withPauses(
  record: PausesRecord,
  topics: readonly string[],
  { operator: by, nowMs: atMs }: Pick<Facts, "operator" | "nowMs">,
): PausesRecord {
  const isPaused = (topic: string): boolean =>
    record.topics.some((each) => each.topic === topic && each.action === "pause");
  const added = topics.filter((topic) => !isPaused(topic));
  const changes = added.map((topic, index): PauseChange => {
    return { topic, action: "pause", by, why: "vouch recover", atMs, number: newestNumber(record) + 1 + index };
  });
  return {
    ...record,
    topics: [...record.topics.filter(({ topic }) => !added.includes(topic)), ...changes],
    unwritten: [...record.unwritten, ...changes.map((change) => [COMMAND_INCARNATION, change] as const)],
  };
}
