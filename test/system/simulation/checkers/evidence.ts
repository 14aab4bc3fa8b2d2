/**
 * Checkers for single rules: R12, R14, R15, R20, R23, R24 and J5. Each fails in the step that breaks its rule, even if
 * no task is lost or runs twice as a result.
 */
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import { AttemptResult, type EventOf } from "../../../../src/core/protocol/events.ts";
import { nodeIdOf, toPartitionId, type PartitionId } from "../../../../src/core/protocol/identity.ts";
import { partitionOf } from "../partition-numbers.ts";
import { isDeadOrDelayed, LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import { FREE_FLAG, PHASE_MASK, GrantPhase } from "../../../../src/core/protocol/messages.ts";
import { offsetAt } from "../../../../src/core/protocol/offsets.ts";
import { covers, NO_RANGES, type Ranges } from "../../../../src/core/collections/ranges.ts";
import { isFinalPhase } from "../../../../src/core/replica/partition-table.ts";
import type { HistoryEvent } from "../history.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import {
  type Commit,
  keyOf,
  nodeOf,
  observeEffects,
  placeOf,
  reservedBy,
  statesOf,
  trackPreviousGrantNumber,
  UNCERTAIN,
  violated,
} from "./checker.ts";
import { zombiesOf } from "./zombies.ts";

/** After these faults the cell cannot know which tasks ran before. */
const CLEARING: readonly string[] = ["truncation", "replay", "coordinator-wipe"];

/** R20: if a run died or ended unknown, and the topic has a check, the record is checked before it runs again. */
export function checkedBeforeAnotherRun(world: World): Observer {
  const last = new Map<string, { readonly run: number; readonly since: number }>();
  const checkedAt = new Map<string, number>();
  /**
   * Partitions whose log lost its newest records. The commits that reserved earlier runs may be lost too, so these runs
   * do not count.
   */
  const cut = new Set<number>();
  const zombies = zombiesOf(world);
  const started = (event: Extract<HistoryEvent, { type: "handler-start" }>): void => {
    const key = keyOf(event.partition, event.offset);
    const before = last.get(key);
    last.set(key, { run: event.run, since: event.at });
    if (cut.has(event.partition)) last.delete(key);
    if (before === undefined) return;
    const run = world.runs[before.run - 1]!;
    if (run.outcome !== "unknown" && run.outcome !== "died") return;
    if (zombies.has(before.run) || zombies.has(event.run)) return;
    if ((checkedAt.get(key) ?? -1) >= run.startedAt) return;
    violated(
      "R20",
      `${key} starts on ${event.node} at ${event.at}, unchecked since run ${run.number} ended "${run.outcome}"`,
    );
  };
  return {
    onHistory(event) {
      if (!world.settings.hasCheck) return;
      if (event.type === "check-start") checkedAt.set(keyOf(event.partition, event.offset), event.at);
      else if (event.type === "committed") cut.delete(event.partition);
      else if (event.type === "fault" && CLEARING.includes(event.kind)) {
        last.clear();
        if (event.kind === "truncation") for (const partition of world.log.keys()) cut.add(partition);
      } else if (event.type === "handler-start") started(event);
    },
  };
}

/**
 * J5: while a node holds one record of a task, no node is given another record of the same task. The record of a
 * reschedule that has taken effect is no such record: it never runs, and is granted only to be requeued (J14).
 */
export function oneRecordPerId(world: World): Observer {
  const rescheduled = new Set<string>();
  const grants = observeGrants((node, partitionId, offset) => {
    const partition = partitionOf(partitionId);
    if (rescheduled.has(keyOf(partition, offset))) return;
    const given = node.core!.replica.table.partition(partitionId).read(offset);
    for (const other of world.past.recordsOf(world.taskIdOf(partition, offset))) {
      if (other.partition === partition && other.offset === offset) continue;
      const entry = node.core!.replica.table.partition(toPartitionId(0, other.partition)).read(other.offset);
      if (entry === null || isFinalPhase(entry.phase) || entry.holder === "") continue;
      // The log lost a record, and another one has its offset. The entry is still about the lost one.
      if (entry.hashHi !== given?.hashHi || entry.hashLo !== given.hashLo) continue;
      violated(
        "J5",
        `${keyOf(partition, offset)} is given by ${node.name} at ${world.now}, and ${nodeIdOf(entry.holder)} holds ` +
          `${keyOf(other.partition, other.offset)} of the same task`,
      );
    }
  });
  return {
    ...grants,
    onHistory(event) {
      if (event.type === "row" && event.end === "rescheduled") rescheduled.add(keyOf(event.partition, event.offset));
    },
  };
}

/** Calls `given` when a leader sends a new grant to the other nodes. */
export function observeGrants(
  given: (leader: SimulatedNode, partitionId: PartitionId, offset: number, holder: string) => void,
): Observer {
  const judged = new Map<string, number>();
  return {
    quietSteps: [],
    onStep(node, _event, effects) {
      if (node.core!.leader === null) return;
      for (const effect of effects) {
        if (effect.type !== "send" || effect.message.kind !== "delta") continue;
        const { epoch, seq, entries } = effect.message.delta;
        const key = `${node.incarnation}|${epoch}`;
        if (seq <= (judged.get(key) ?? 0)) continue;
        judged.set(key, seq);
        for (const batch of entries) {
          if (batch.holder === "") continue;
          for (let i = 0; i < batch.offsets.count; i++) {
            const flags = batch.phases[i]!;
            if ((flags & PHASE_MASK) !== GrantPhase.granted || (flags & FREE_FLAG) !== 0) continue;
            const offset = offsetAt(batch.offsets, i);
            const table = node.core!.replica.table.partition(batch.partitionId);
            if (table.grantNumberOf(offset) === batch.firstGrantNumber + i)
              given(node, batch.partitionId, offset, batch.holder);
          }
        }
      }
    },
  };
}

/** Until when an incarnation may run handlers, by its own clock. Each epoch has its own deadline. */
interface Deadlines {
  epoch: number;
  until: number;
  readonly before: { readonly epoch: number; readonly until: number }[];
}

/**
 * R12: a leader counts a node as gone only when that node can no longer run a handler, and its effects have settled.
 */
export function goneIsGone(world: World): Observer {
  const ended = new Map<string, { readonly at: number; readonly by: number }>();
  const deadlines = new Map<string, Deadlines>();
  const known = new Map<object, number>();
  const settles = world.settings.effectSettleMs * 0.97;
  const look = ({ incarnation, core }: SimulatedNode): void => {
    const until = core!.member.isolationDeadline;
    const { epoch } = core!;
    const last = deadlines.getOrInsertComputed(incarnation, () => ({ epoch, until, before: [] }));
    if (last.epoch !== epoch) last.before.push({ epoch: last.epoch, until: last.until });
    last.epoch = epoch;
    last.until = until;
  };
  const deadlineOf = (gone: string, epoch: number): number => {
    const last = deadlines.get(gone);
    if (last === undefined) return nodeOf(world, gone)?.core!.member.isolationDeadline ?? Infinity;
    return (last.epoch <= epoch ? last : last.before.findLast((left) => left.epoch <= epoch))?.until ?? -Infinity;
  };
  const judge = (node: SimulatedNode, gone: string): void => {
    const name = `${gone} counts as gone at ${node.name} at ${world.now}`;
    const deadline = deadlineOf(gone, node.core!.leader!.state.epoch);
    const end = ended.get(gone);
    if (end !== undefined) {
      // A dead node is gone after `effectSettleMs`, or at its isolation deadline if that is earlier.
      const since = end.at + Math.min(settles, deadline - end.by);
      if (world.now < since) violated("R12", `${name}; its process ended, and that is settled at ${since}`);
      return;
    }
    const other = nodeOf(world, gone);
    if (other === null || other.process.state === "dead") return;
    const left = deadline - other.process.monotonicMs();
    if (left > 0) violated("R12", `${name}; it may run handlers for another ${left} ms`);
  };
  return {
    onHistory(event) {
      if (event.type !== "process" || (event.what !== "killed" && event.what !== "exited")) return;
      const gone = world.past.incarnations.get(event.pid) ?? "";
      ended.set(gone, { at: event.at, by: nodeOf(world, gone)?.process.monotonicMs() ?? -Infinity });
    },
    onStep(node) {
      look(node);
      const gone = node.core!.leader?.state.gone;
      if (gone === undefined || gone.size === (known.get(gone) ?? 0)) return;
      if (gone.size > (known.get(gone) ?? 0)) judge(node, [...gone].at(-1)!);
      known.set(gone, gone.size);
    },
  };
}

/**
 * R15 and C1: a task starts only if the last acknowledged commit reserves it. A later commit that is still in flight
 * must reserve it too, because Kafka may have stored either.
 */
export function startsAreReserved(world: World): Observer {
  const sent = new Map<string, Commit>();
  const reserved = new Map<string, Ranges>();
  const rangesOf = (commit: Commit | undefined, partitionId: PartitionId): Ranges | null => {
    const entry = commit?.commits.find((each) => each.partitionId === partitionId);
    return entry === undefined ? null : reservedBy(entry);
  };
  return {
    quietSteps: ["commit-result", "assigned"],
    onStep(node, event, effects) {
      const { state } = node.core!.member;
      if (event.type === "assigned") {
        for (const { partitionId, committed, metadata } of event.partitions)
          reserved.set(
            `${node.incarnation}|${event.generation}|${partitionId}`,
            reservedBy({ metadata, position: committed ?? 0 }),
          );
      }
      if (event.type === "commit-result") {
        const commit = sent.get(node.incarnation);
        sent.delete(node.incarnation);
        if (event.outcome === "committed")
          for (const { partitionId } of commit?.commits ?? [])
            reserved.set(`${node.incarnation}|${commit!.generation}|${partitionId}`, rangesOf(commit, partitionId)!);
      }
      for (const effect of effects) {
        if (effect.type === "commit") sent.set(node.incarnation, effect);
        if (effect.type !== "execute") continue;
        const generation = state.partitions.get(effect.partitionId)?.generation ?? state.group.generation;
        const acknowledged = reserved.get(`${node.incarnation}|${generation}|${effect.partitionId}`) ?? NO_RANGES;
        const later = rangesOf(sent.get(node.incarnation), effect.partitionId);
        for (const offset of effect.offsets)
          if (!covers(acknowledged, offset) || (later !== null && !covers(later, offset)))
            violated(
              "R15",
              `${node.name} starts ${placeOf(effect.partitionId, offset)} at ${world.now}; acknowledged is ${acknowledged.join()}, sent ${later?.join()}`,
            );
      }
    },
  };
}

/** R14: a node seeks only to the position right after its last delivery. */
export function seeksWhereItIs(world: World): Observer {
  return observeEffects("seek", ({ name, core }, { partitionId, position }) => {
    const at = core!.member.state.partitions.get(partitionId)?.fetchPosition ?? position;
    if (at !== position) violated("R14", `${name} seeks ${position} at ${world.now}; it has delivered up to ${at}`);
  });
}

/**
 * R23: a run that may have had an effect is not treated as a failure. A task is dead, parked or delayed only after
 * Kafka has acknowledged its record in the side topic. A task that has reached `unknownMax` does not start again.
 */
export function endsAreCertain(world: World): Observer {
  const isSetAside = (state: number): boolean => isDeadOrDelayed(state) || state === LocalTaskState.parked;
  const fail = (node: SimulatedNode, partitionId: PartitionId, offset: number, what: string): never =>
    violated("R23", `${placeOf(partitionId, offset)} on ${node.name} at ${world.now} ${what}`);
  const onSideTopicResult = (
    node: SimulatedNode,
    { partitionId, offset, acknowledged }: EventOf<"side-topic-result">,
  ): void => {
    if (!acknowledged && statesOf(node, partitionId, offset).some(isSetAside))
      fail(node, partitionId, offset, "counts as moved to a side topic, but the write failed");
  };
  const results = (node: SimulatedNode, event: EventOf<"results">): void => {
    const partition = node.core!.member.state.partitions.get(event.partitionId);
    event.offsets.forEach((offset, i) => {
      const outcome = event.outcomes[i];
      if (!UNCERTAIN.has(outcome!) || partition === undefined) return;
      const state = partition.stateOf(offset);
      // The task moves to `<topic>.later`, and is in doubt when it returns.
      const written = partition.writes.get(offset)?.outcome;
      if (written === JournalOutcome.postponedUnclear || written === JournalOutcome.hanging) return;
      // R23b parks the task after these two results, which keeps its doubt.
      const mayPark = outcome === AttemptResult.threwForGood || outcome === AttemptResult.returnedError;
      if (written === JournalOutcome.parked && mayPark) return;
      if (state === LocalTaskState.granted || state === LocalTaskState.writing || state === LocalTaskState.executed)
        fail(node, event.partitionId, offset, `may have happened, and is in state ${state}`);
    });
  };
  return {
    quietSteps: ["side-topic-result", "results"],
    onStep(node, event, effects) {
      if (event.type === "side-topic-result") onSideTopicResult(node, event);
      else if (event.type === "results") results(node, event);
      for (const effect of effects) {
        if (effect.type === "side-topic-write") {
          const [here] = statesOf(node, effect.partitionId, effect.offset);
          if (isSetAside(here))
            fail(node, effect.partitionId, effect.offset, `is ${effect.kind}, and its record is yet to be written`);
        } else if (effect.type === "execute" || effect.type === "check") {
          const { replica, ctx } = node.core!;
          const table = replica.table.partition(effect.partitionId);
          for (const offset of effect.type === "check" ? [effect.offset] : effect.offsets)
            if (table.holderOf(offset) === node.incarnation && table.unknownRunsOf(offset) >= ctx.settings.unknownMax)
              fail(node, effect.partitionId, offset, "is begun once more: poison");
        }
      }
    },
  };
}

/**
 * R24: a leader that is connected to a partition's newer owner grants nothing to a claim of an older group generation.
 */
export function formerOwnersGetNothing(world: World): Observer {
  const stampBefore = trackPreviousGrantNumber();
  return {
    onStep(node, event) {
      const state = node.core!.leader?.state;
      if (state === undefined) return;
      const before = stampBefore(node);
      if (event.type !== "message" || event.message.kind !== "report") return;
      for (const { partitionId, generation, offsets } of [...event.message.claims, ...event.message.doubts]) {
        const owner = state.owners.of(partitionId);
        if (generation >= owner.generation || !state.connected(owner.incarnation)) continue;
        if (owner.incarnation === node.incarnation) continue;
        const table = state.replica.table.partition(partitionId);
        for (let i = 0; i < offsets.count; i++) {
          const offset = offsetAt(offsets, i);
          if (table.isFree(offset) || table.grantNumberOf(offset) <= before || table.epochOf(offset) !== state.epoch)
            continue;
          if (isFinalPhase(table.phaseOf(offset)) || table.holderOf(offset) === owner.incarnation) continue;
          violated(
            "R24",
            `${node.name} gives ${placeOf(partitionId, offset)} at ${world.now} to generation ${generation}; ${owner.incarnation} has ${owner.generation}`,
          );
        }
      }
    },
  };
}
