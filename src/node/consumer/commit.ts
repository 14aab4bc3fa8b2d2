/**
 * Carries out the core's effect "commit". The commit is tried once, and exactly one "commit-result" event reports how
 * it went. Whether to try again is the core's decision (R14).
 */
import type { EffectOf } from "../../core/protocol/effects.ts";
import type { CoreEvent } from "../../core/protocol/events.ts";
import { describeError } from "../../util/errors.ts";
import type { CommitOutcome, TaskConsumer } from "../../backends/task-log/task-log.ts";
import type { PartitionNames } from "../topics/partition-names.ts";

/** `number` identifies the commit for the core. `generation` is the consumer group's generation. */
export async function commit(
  { number, generation, commits }: EffectOf<"commit">,
  consumer: TaskConsumer | null,
  { names, post }: { readonly names: PartitionNames; readonly post: (event: CoreEvent) => void },
): Promise<void> {
  const entries = commits.map(({ partitionId, position, metadata }) => ({
    ...names.toTopicPartition(partitionId),
    position,
    metadata,
  }));
  let result: CommitOutcome = { outcome: "refused", reason: "this node is not in the consumer group" };
  try {
    if (consumer !== null) result = await consumer.commit(generation, entries);
  } catch (error) {
    result = { outcome: "unknown", reason: describeError(error) };
  }
  const { outcome } = result;
  if (result.outcome !== "committed") return post({ type: "commit-result", number, outcome, reason: result.reason });
  // A commit can succeed without some topics. The core must know that their partitions are not committed.
  const { without = [] } = result;
  const except = commits.flatMap(({ partitionId }) =>
    without.includes(names.toTopicPartition(partitionId).topic) ? [partitionId] : [],
  );
  post({ type: "commit-result", number, outcome, reason: "", ...(except.length === 0 ? {} : { except }) });
}
