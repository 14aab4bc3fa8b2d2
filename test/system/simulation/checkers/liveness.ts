/** V1 to V5: the cell makes progress, and is whole and finished when it comes to rest. */
import { LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import { quarantineMs } from "../../../../src/core/protocol/settings.ts";
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../../src/core/protocol/events.ts";
import { partitionOf, topicOf } from "../partition-numbers.ts";
import { describeWait } from "../../../../src/node/inspect/task-waits.ts";
import { WaitFinder } from "../../../../src/node/inspect/why-waits.ts";
import type { HistoryEvent } from "../history.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { isLive, keyOf, placeOf, type RecordPosition, violated } from "./checker.ts";
import { hasBreaker } from "./scheduler-rules.ts";
import { stoppedPartitions } from "./stopped.ts";

/** V1: at rest there is one active leader, and every live node is in its in-sync set and has all released deltas. */
export function cellIsWhole(world: World): Observer {
  return {
    atRest() {
      const live = [...world.nodes.values()].filter(isLive);
      const leaders = live.filter((node) => node.core!.leader?.state.active === true);
      if (live.length === 0) return;
      const name = `at rest (${world.now})`;
      if (leaders.length !== 1)
        violated("V1", `${name}: ${leaders.length} active leaders (${leaders.map((node) => node.name).join(", ")})`);
      const { state } = leaders[0]!.core!.leader!;
      for (const node of live) {
        if (!world.inSync.includes(node.incarnation) || !state.inSync.members.includes(node.incarnation))
          violated(
            "V1",
            `${name}: ${node.incarnation} (${node.core!.role}, waits for ${node.core!.waitingFor}) is not in the set`,
          );
        const { appliedEpoch, appliedSeq } = node.core!.replica;
        if (appliedEpoch !== state.epoch || appliedSeq < state.replication.released)
          violated(
            "V1",
            `${name}: ${node.name} has ${appliedEpoch}-${appliedSeq}, released is ${state.epoch}-${state.replication.released}`,
          );
      }
    },
  };
}

/** V2: at rest all work is finished. Stopped partitions are not checked, because they wait for an operator. */
export function everythingIsFinished(world: World): Observer {
  const stopped = stoppedPartitions(world);
  const judge = (partition: number): void => {
    const records = world.log[partition]!;
    let end = records.length;
    while (end > 0 && records[end - 1]!.isGap) end--;
    const committed = world.past.reached[partition] ?? 0;
    const start = world.logStart[partition] ?? 0;
    if (committed < end && end > start)
      violated("V2", `at rest (${world.now}): partition ${partition} is committed to ${committed} of ${end}`);
  };
  return {
    atRest() {
      for (let partition = 0; partition < world.log.length; partition++) if (!stopped.has(partition)) judge(partition);
      for (const node of world.nodes.values()) {
        if (!isLive(node)) continue;
        const { state } = node.core!.member;
        for (const partition of state.partitions.values()) {
          // A member that has missed the last rebalance still has the state of partitions that other nodes own.
          if (world.owner[partitionOf(partition.partitionId)] !== node.name) continue;
          if (stopped.has(partitionOf(partition.partitionId))) continue;
          const where = `at rest (${world.now}): ${node.name}, partition ${partitionOf(partition.partitionId)}`;
          if (partition.doubts.size > 0) violated("V2", `${where}: ${partition.doubts.size} doubts`);
          if (partition.committable < partition.fetchPosition)
            violated("V2", `${where}: ${partition.committable} is unfinished`);
          const leader = [...world.nodes.values()].find(
            (other) => isLive(other) && other.core!.leader?.state.active === true,
          );
          const watermark = leader?.core!.replica.table.partition(partition.partitionId).watermark ?? -1;
          if (partition.assignment.anchored && watermark !== partition.committed)
            violated("V2", `${where}: the watermark is ${watermark}, committed ${partition.committed}`);
        }
      }
    },
  };
}

/** Returns the owner's own explanation of why a record waits. This is used only in messages. */
export function waitAt(world: World, partition: number, offset: number): string {
  const owner = world.nodes.get(world.owner[partition] ?? "");
  const state = owner?.core?.member.state;
  const partitionState = state?.partitions.get(world.partitionIdOf(partition));
  if (owner === undefined || state === undefined || partitionState === undefined) return "nobody owns it";
  const { waitsFor } = describeWait(new WaitFinder(state, owner.process.monotonicMs()), partitionState, offset);
  return `${owner.name} waits for ${waitsFor === "" ? "nothing" : waitsFor} (state ${partitionState.stateOf(offset)})`;
}

/** R23e: only runs that park or drop their tasks open a circuit breaker, and a success closes it. */
function mayHaveOpenBreaker({ runs, settings }: World, { process }: SimulatedNode, partition: number): boolean {
  if (!hasBreaker(settings)) return false;
  const topic = topicOf(partition, settings);
  const own = runs.filter((run) => run.pid === process.pid && topicOf(run.partition, settings) === topic);
  const succeededAt = own.reduce((at, run) => (run.outcome === "success" ? Math.max(at, run.endedAt) : at), -Infinity);
  return own.some(({ outcome, endedAt }) => outcome === "unknown" && endedAt >= succeededAt);
}

/** Whether another record of the task has the grant (J5), and waits behind an open circuit breaker (R23e). */
function isGrantedBehindBreaker(world: World, records: readonly RecordPosition[], partition: number): boolean {
  return records.some((other) => {
    const owner = world.nodes.get(world.owner[other.partition] ?? "");
    if (other.partition === partition || !owner?.core) return false;
    const partitionId = world.partitionIdOf(other.partition);
    const { member, replica } = owner.core;
    return (
      member.state.partitions.get(partitionId)?.stateOf(other.offset) === LocalTaskState.granted &&
      replica.table.partitions.get(partitionId)?.holderOf(other.offset) === owner.incarnation &&
      member.state.slots.of(partitionId).health.breaker.isOpen &&
      mayHaveOpenBreaker(world, owner, other.partition)
    );
  });
}

/**
 * Failing tasks share the slots for retries in a round-robin (R21), so it can be that none ends before all have used
 * most of their attempts. Returns for how long after `since` the topic ran such attempts. Each of a task's
 * attempts counts once, so endless retries do not extend the limit.
 */
function usedAttemptsMs({ runs, settings }: World, partition: number, since: number): number {
  const counted = new Set<string>();
  let ms = 0;
  let busyUntil = since;
  for (const run of runs) {
    const attempt = `${run.attempt} ${run.taskId}`;
    const isCompeting = topicOf(run.partition, settings) === topicOf(partition, settings);
    if (!isCompeting || run.trouble === null || run.outcome !== "failure") continue;
    if (run.attempt > settings.attempts || counted.has(attempt)) continue;
    counted.add(attempt);
    ms += Math.max(0, run.endedAt - Math.max(run.startedAt, busyUntil));
    busyUntil = Math.max(busyUntil, run.endedAt);
  }
  return ms;
}

/**
 * V3: while a partition has an unfinished record, tasks end, or the commit advances. A failed attempt is no progress.
 */
export function noStandstill(world: World): Observer {
  const { timing, effectSettleMs, minInSync } = world.settings;
  const boundMs =
    2 * timing.sessionMs +
    timing.uncleanStartAfterMs +
    2 * (quarantineMs(timing) + effectSettleMs) +
    timing.kafkaSessionMs +
    timing.kafkaRebalanceMs +
    4 * timing.handlerTimeoutMs +
    6 * timing.checkTimeoutMs +
    10_000;
  const { past } = world;
  const progress: number[] = [];
  const stopped = stoppedPartitions(world);
  let disturbedAt = 0;
  const healthy = (): number => {
    const live = [...world.nodes.values()].filter(
      (node) =>
        isLive(node) &&
        node.process.state === "running" &&
        world.reachesCoordinator(node.name) &&
        world.reachesLog(node.name),
    );
    return live.every((a) => live.every((b) => a === b || world.linked(a.name, b.name))) ? live.length : 0;
  };
  const moved = (event: HistoryEvent): void => {
    const advances = event.type === "committed" && event.position !== event.before;
    if (advances || event.type === "set-aside" || event.type === "dropped") progress[event.partition] = event.at;
    else if (event.type === "handler-end" && event.outcome === "success")
      progress[world.runs[event.run - 1]!.partition] = event.at;
    else if (["fault", "heal", "process", "pause"].includes(event.type)) disturbedAt = event.at;
  };
  return {
    onHistory: moved,
    everyMs: 2_000,
    afterEvent() {
      const isPaused = past.pausedUntil.values().some((until) => until === Infinity);
      if (world.now - disturbedAt < boundMs || isPaused || healthy() < minInSync) return;
      for (let partition = 0; partition < world.log.length; partition++) {
        const from = Math.max(past.reached[partition] ?? 0, world.logStart[partition] ?? 0);
        const open = world.log[partition]!.findIndex((record, offset) => offset >= from && !record.isGap);
        if (open < 0 || stopped.has(partition)) continue;
        const since = Math.max(progress[partition] ?? 0, disturbedAt, past.sent.get(keyOf(partition, open))?.at ?? 0);
        const taskId = world.taskIdOf(partition, open);
        const overMs = world.now - since - boundMs - past.latenessMs([taskId]);
        if (isGrantedBehindBreaker(world, past.recordsOf(taskId), partition)) progress[partition] = world.now;
        else if (overMs >= 0 && overMs >= usedAttemptsMs(world, partition, since))
          violated(
            "V3",
            `partition ${partition} stands at ${open} since ${since}, now ${world.now} (bound ${boundMs} ms); ${waitAt(world, partition, open)}`,
          );
      }
    },
  };
}

interface Asked {
  readonly node: SimulatedNode;
  readonly open: Map<string, number>;
}

/**
 * V4: each run, check, commit, side-topic write and in-sync write that a core requests gets exactly one result event.
 */
export function oneOutcomeEach(world: World): Observer {
  const all = new Map<string, Asked>();
  const ask = ({ open }: Asked, what: string): void => void open.set(what, (open.get(what) ?? 0) + 1);
  const answer = ({ node, open }: Asked, what: string): void => {
    const count = open.get(what) ?? 0;
    if (count === 0)
      violated("V4", `${node.name} has an answer to "${what}" at ${world.now}, which it did not ask, or had already`);
    if (count === 1) open.delete(what);
    else open.set(what, count - 1);
  };
  const answered = (asked: Asked, event: CoreEvent): void => {
    if (event.type === "results")
      for (const offset of event.offsets) answer(asked, `run ${placeOf(event.partitionId, offset)}`);
    else if (event.type === "commit-result") answer(asked, `commit ${event.number}`);
    else if (event.type === "check-result") answer(asked, `check ${placeOf(event.partitionId, event.offset)}`);
    else if (event.type === "side-topic-result")
      answer(asked, `side-topic write ${placeOf(event.partitionId, event.offset)}`);
    else if (event.type === "in-sync-written") answer(asked, `set of epoch ${event.epoch}`);
  };
  const asks = (asked: Asked, effect: CoreEffect): void => {
    if (effect.type === "execute")
      for (const offset of effect.offsets) ask(asked, `run ${placeOf(effect.partitionId, offset)}`);
    else if (effect.type === "commit") ask(asked, `commit ${effect.number}`);
    else if (effect.type === "check") ask(asked, `check ${placeOf(effect.partitionId, effect.offset)}`);
    else if (effect.type === "side-topic-write")
      ask(asked, `side-topic write ${placeOf(effect.partitionId, effect.offset)}`);
    else if (effect.type === "write-in-sync") ask(asked, `set of epoch ${effect.epoch}`);
  };
  return {
    quietSteps: ["results", "commit-result", "check-result", "side-topic-result", "in-sync-written"],
    onStep(node, event, effects) {
      const asked = all.getOrInsertComputed(node.incarnation, () => ({ node, open: new Map() }));
      answered(asked, event);
      for (const effect of effects) asks(asked, effect);
    },
    atRest() {
      for (const { node, open } of all.values()) {
        if (!isLive(node) || world.nodes.get(node.name) !== node) continue;
        for (const [what, count] of open)
          violated(
            "V4",
            `at rest (${world.now}): ${node.name} has had no answer to "${what}" (${count}, ${open.size} in all)`,
          );
      }
    },
  };
}

/** V5: the numbers of elections, state transfers and checks stay in proportion to the faults and the records. */
export function noStorms(world: World): Observer {
  const syncs = new Map<string, number>();
  let disturbances = 0;
  let leaders = 0;
  let checks = 0;
  let records = 0;
  return {
    onHistory(event) {
      if (event.type === "fault" || event.type === "heal" || event.type === "process") disturbances++;
      else if (event.type === "leads") leaders++;
      else if (event.type === "check-start") checks++;
      else if (event.type === "produced") records++;
    },
    onStep(node) {
      const count = node.core!.ctx.counters.syncs;
      if (count > 0) syncs.set(node.incarnation, count);
    },
    atEnd() {
      const allSyncs = [...syncs.values()].reduce((sum, count) => sum + count, 0);
      const said = `after ${disturbances} disturbances and ${records} records`;
      const { nodes, trouble } = world.settings;
      // Uncounted retries are not limited in number, and a check comes before each of them (R23d).
      const beforeRetries = trouble === null ? 0 : world.runs.length - world.runsByTask.size;
      if (leaders > 2 + 3 * disturbances) violated("V5", `${leaders} elections ${said}`);
      if (allSyncs > (leaders + disturbances + 2) * 3 * nodes) violated("V5", `${allSyncs} state transfers ${said}`);
      if (checks - beforeRetries > records * (10 + disturbances)) violated("V5", `${checks} checks ${said}`);
    },
  };
}
