/**
 * Writes what a plan says. No transaction spans Kafka and the coordinator, and the command can die at any point. So the
 * write that makes nodes work again comes last: a topic's record with its new id, or the cell's records. Until then the
 * nodes refuse as before, and a repeat finds the same loss. Each earlier write is harmless without the later ones.
 */
import { isDeepStrictEqual } from "node:util";
import { VouchError } from "../../util/errors.ts";
import type { Facts } from "./facts.ts";
import { withKeptMarkers } from "./kept-markers.ts";
import { withPauses } from "./pauses.ts";
import type { TopicsPlan } from "./plan-topics.ts";
import type { Plan } from "./plan.ts";
import { findRunningNodes, type Recovery } from "./read-facts.ts";
import { runningRefusal } from "./refusal.ts";

const STARTED_MEANWHILE =
  "a node or another vouch recover has used the cell meanwhile: stop all nodes, and repeat the command";

export async function refuseWhileRunning(recovery: Recovery): Promise<void> {
  const running = await findRunningNodes(recovery);
  if (running.length > 0) throw runningRefusal(running);
}

/** @throws VouchError if a node runs, or a server fails */
export async function carryOut(plan: Plan, facts: Facts, recovery: Recovery): Promise<void> {
  // The first leader takes the epoch of the next second (`epochAt`). So no later recovery may begin in this second.
  if (plan.kind === "cell") await Bun.sleep(1_000 - (facts.nowMs % 1_000));
  // Reading a large journal takes minutes.
  await refuseWhileRunning(recovery);
  const commits = plan.kind === "topics" ? plan.renewals.flatMap((renewal) => renewal.commits) : plan.commits;
  if (commits.length > 0) await recovery.admin.replaceCommits!(recovery.config.kafkaGroupId, commits);
  await (plan.kind === "topics" ? renewTopics(plan, facts, recovery) : recovery.store.restore(plan.records));
  // Such a node may have read some records before their change, and others after it.
  if ((await findRunningNodes(recovery)).length > 0) throw new VouchError("refused", STARTED_MEANWHILE);
}

async function renewTopics(
  { renewals, listBefore, list }: TopicsPlan,
  facts: Facts,
  { store }: Recovery,
): Promise<void> {
  const isDone = await store.visit(async (cell) => {
    for (const { entry, hasCancels, generationBefore } of renewals)
      if (hasCancels)
        await cell.changePauses((record) =>
          withPauses(withKeptMarkers(record, entry.topic, generationBefore, entry.generation), [entry.topic], facts),
        );
    // A leader without the topic's handler takes the generation from the list. Each node writes the list when it starts.
    await cell.changeTopicList((now) => {
      if (!isDeepStrictEqual(now, listBefore)) throw new VouchError("refused", STARTED_MEANWHILE);
      return list;
    });
    for (const { entry, record } of renewals) await cell.replaceTopic(entry.topic, record);
    return true;
  });
  if (isDone === null) throw new VouchError("unavailable", "the coordinator has lost the cell just now");
}
