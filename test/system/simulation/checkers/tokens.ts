/** I6 to I9 and I16: epochs, grants and fencing tokens. A task starts only on the one node that the table names. */
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import type { EventOf } from "../../../../src/core/protocol/events.ts";
import { compareGrants, type PartitionId } from "../../../../src/core/protocol/identity.ts";
import { partitionOf } from "../partition-numbers.ts";
import { LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import type { PartitionState } from "../../../../src/core/member/partition/partition-state.ts";
import { isFinalPhase } from "../../../../src/core/replica/partition-table.ts";
import type { HistoryEventOf } from "../history.ts";
import type { Observer, Run, SimulatedNode, World } from "../observer.ts";
import { inSyncReplicas, isLive, keyOf, observeEffects, placeOf, violated } from "./checker.ts";
import { returnedMeanwhile } from "./late-report.ts";
import { provenLeasesOf } from "./proven-leases.ts";
import { zombiesOf } from "./zombies.ts";

export type Execute = Extract<CoreEffect, { type: "execute" }>;

/**
 * I6: an epoch has one active leader. A leader past its deadline does not count, because it may become active long
 * after another leader has replaced it.
 */
export function oneLeader(world: World): Observer {
  const leaders = new Map<number, string>();
  const terms = new Set<string>();
  const epochs = new Map<string, number>();
  let highest = 0;
  return {
    onHistory(event) {
      if (event.type !== "fault" || event.kind !== "coordinator-wipe") return;
      leaders.clear();
      highest = 0;
    },
    onStep(node) {
      const { epoch, leader } = node.core!;
      const before = epochs.get(node.incarnation) ?? 0;
      if (epoch < before) violated("I6", `${node.name} fell from epoch ${before} to ${epoch} at ${world.now}`);
      if (epoch > before) epochs.set(node.incarnation, epoch);
      if (leader === null || !leader.state.mayAct()) return;
      const term = `${leader.state.epoch} ${node.incarnation}`;
      if (terms.has(term)) return;
      const led = leaders.get(leader.state.epoch);
      if (led !== undefined)
        violated(
          "I6",
          `${led} and ${node.incarnation} are active leaders of epoch ${leader.state.epoch} (at ${world.now})`,
        );
      if (leader.state.epoch <= highest)
        violated("I6", `${node.incarnation} leads epoch ${leader.state.epoch} at ${world.now}, after epoch ${highest}`);
      terms.add(term);
      leaders.set(leader.state.epoch, node.incarnation);
      highest = leader.state.epoch;
    },
  };
}

/**
 * I7: a message of a lower epoch changes nothing. A leader's table can change in the same step for another reason. So a
 * leader violates I7 only if it acknowledges the message.
 */
export function oldEpochsRefused(world: World): Observer {
  const known = new Map<SimulatedNode, Applied>();
  return {
    onStep(node, event, effects) {
      const core = node.core!;
      const { table, appliedEpoch, appliedSeq } = core.replica;
      let state = known.get(node);
      if (state === undefined)
        known.set(node, (state = { epoch: 0, appliedEpoch: 0, appliedSeq: 0, entries: 0, ledger: 0 }));
      if (event.type === "message" && event.message.epoch < state.epoch) {
        const { kind, epoch } = event.message;
        const what = `${node.name} (epoch ${state.epoch}) took a ${kind} of epoch ${epoch} at ${world.now}`;
        const acknowledged = effects.some(
          (effect) => effect.type === "send" && effect.connection === event.connection && effect.message.kind === "ack",
        );
        if (kind !== "attach" && kind !== "refused") {
          if (core.leader !== null && acknowledged) violated("I7", `${what} and acknowledged it`);
          const same =
            appliedEpoch === state.appliedEpoch &&
            appliedSeq === state.appliedSeq &&
            table.entries === state.entries &&
            table.ledger === state.ledger;
          if (core.leader === null && !same)
            violated("I7", `${what}: ${state.appliedEpoch}-${state.appliedSeq} became ${appliedEpoch}-${appliedSeq}`);
        }
      }
      state.epoch = core.epoch;
      state.appliedEpoch = appliedEpoch;
      state.appliedSeq = appliedSeq;
      state.entries = table.entries;
      state.ledger = table.ledger;
    },
  };
}

interface Applied {
  epoch: number;
  appliedEpoch: number;
  appliedSeq: number;
  entries: number;
  ledger: number;
}

function couldStart(node: SimulatedNode, partitionId: PartitionId, offset: number): boolean {
  if (!isLive(node)) return false;
  const { state } = node.core!.member;
  const partition = state.partitions.get(partitionId);
  if (partition === undefined || partition.stopped !== "" || partition.stateOf(offset) !== LocalTaskState.granted)
    return false;
  if (!partition.reservedOffsets.mayStart(offset)) return false;
  const now = node.process.monotonicMs();
  const mayStart = state.mayStart() && state.lease.valid(now) && now < state.watchdogUntil;
  return mayStart && partition.leaseGenerations[partition.slot(offset)] === state.leaseGeneration;
}

interface Started {
  readonly epoch: number;
  readonly grantNumber: number;
  readonly attempt: number;
  readonly incarnation: string;
  readonly key: string;
}

/**
 * I8: when a task starts, no other node could start a record of it, and its fencing token is higher than that of its
 * last grant.
 */
export function oneGrant(world: World): Observer {
  const last = new Map<string, Started>();
  const others = (node: SimulatedNode, partitionId: PartitionId, offset: number): void => {
    const taskId = world.taskIdOf(partitionOf(partitionId), offset);
    for (const record of world.past.recordsOf(taskId)) {
      for (const other of world.nodes.values()) {
        if (other === node && record.offset === offset && record.partition === partitionOf(partitionId)) continue;
        if (!couldStart(other, world.partitionIdOf(record.partition), record.offset)) continue;
        const key = keyOf(record.partition, record.offset);
        violated("I8", `${taskId} starts on ${node.name} at ${world.now}, and ${other.name} may start ${key} as well`);
      }
    }
  };
  const rises = (node: SimulatedNode, effect: Execute, i: number): void => {
    const offset = effect.offsets[i]!;
    const key = placeOf(effect.partitionId, offset);
    const taskId = world.taskIdOf(partitionOf(effect.partitionId), offset);
    const { incarnation } = node;
    const next = {
      epoch: effect.epoch,
      grantNumber: effect.grantNumbers[i]!,
      attempt: effect.attempts[i]!,
      incarnation,
      key,
    };
    const before = last.get(taskId);
    last.set(taskId, next);
    if (before === undefined) return;
    const order = compareGrants(next.epoch, next.grantNumber, before.epoch, before.grantNumber);
    if (order > 0) return;
    // All attempts under one grant have the same token. The next one starts when the last one has ended.
    const runs = world.runsByTask.get(taskId) ?? [];
    const runsStill = runs.some(
      (run) => run.epoch === before.epoch && run.grantNumber === before.grantNumber && run.endedAt === Infinity,
    );
    if (order === 0 && before.incarnation === incarnation && before.key === key && !runsStill) return;
    violated(
      "I8",
      `the token of ${taskId} did not rise: ${before.epoch}-${before.grantNumber} (attempt ${before.attempt}, ${before.key} at ` +
        `${before.incarnation}), then ${next.epoch}-${next.grantNumber} (attempt ${next.attempt}, ${key} at ${incarnation}) at ${world.now}`,
    );
  };
  return observeEffects("execute", (node, effect) => {
    for (let i = 0; i < effect.offsets.length; i++) {
      others(node, effect.partitionId, effect.offsets[i]!);
      rises(node, effect, i);
    }
  });
}

/**
 * I9: the table names the node that starts a task. Stamps are not compared, because an entry that is marked dirty gets
 * a higher grant number.
 *
 * The checker sees a node only after a step. A leader is its own member, so in the rest of a step it can resign, or
 * revoke the check that it has just begun (R11). Both are allowed only to the node that the coordinator has elected.
 * The other replicas must still show the grant, and the answer of a revoked check must lead to nothing.
 */
export function startsAreGranted(world: World): Observer {
  /** By epoch. */
  const elected = new Map<number, string>();
  /** By process and record. */
  const revokedChecks = new Set<string>();
  const checkName = ({ process }: SimulatedNode, partitionId: PartitionId, offset: number): string =>
    `${process.pid}|${keyOf(partitionId, offset)}`;
  const judgeAnswer = (node: SimulatedNode, answer: EventOf<"check-result">, effects: readonly CoreEffect[]): void => {
    if (!revokedChecks.delete(checkName(node, answer.partitionId, answer.offset))) return;
    const effect = effects.find((each) => followsAnswer(each, answer));
    if (effect === undefined) return;
    const place = placeOf(answer.partitionId, answer.offset);
    violated("I9", `${node.name} acts on a revoked check of ${place} at ${world.now}: ${effect.type}`);
  };
  const check = (
    node: SimulatedNode,
    partitionId: PartitionId,
    offset: number,
    epoch: number,
    now: number,
    what: string,
    suspendsLater: boolean,
  ): void => {
    const { state } = node.core!.member;
    const name = `${what} of ${placeOf(partitionId, offset)} on ${node.name} at ${world.now}`;
    const partition = state.partitions.get(partitionId);
    const isLeader = elected.get(epoch) === node.incarnation;
    if (epoch !== node.core!.epoch) violated("I9", `${name}: epoch ${epoch}, the node is in ${node.core!.epoch}`);
    if (!state.lease.valid(now)) violated("I9", `${name}: the lease ended at ${state.lease.until}, now ${now}`);
    if (now >= state.watchdogUntil)
      violated("I9", `${name}: the watchdog was last heard for ${state.watchdogUntil}, now ${now}`);
    if ((!state.admitted && !(isLeader && suspendsLater)) || state.group.barrier)
      violated("I9", `${name}: not admitted, or a join is under way`);
    if (partition === undefined || partition.ownership !== state.group.ownership)
      violated("I9", `${name}: another ownership`);
    for (const inSyncNode of inSyncReplicas(world)) {
      const table = inSyncNode.core!.replica.table.partition(partitionId);
      const isHeld = table.holderOf(offset) === node.incarnation && !isFinalPhase(table.phaseOf(offset));
      if (isHeld && table.epochOf(offset) >= epoch) continue; // R10: a grant of an earlier epoch is void
      if (returnedMeanwhile(world, node, inSyncNode, partitionId, offset)) continue;
      if (what === "a check" && isLeader && inSyncNode === node && table.holderOf(offset) === "") {
        revokedChecks.add(checkName(node, partitionId, offset));
        continue;
      }
      const entry = JSON.stringify(table.read(offset));
      violated(
        "I9",
        `${name} (epoch ${epoch}): at ${inSyncNode.name} its entry is ${entry}, watermark ${table.watermark}`,
      );
    }
  };
  return {
    quietSteps: ["election", "check-result"],
    onStep(node, event, effects, now) {
      if (event.type === "election" && event.outcome === "won") elected.set(event.epoch, node.incarnation);
      else if (event.type === "check-result") judgeAnswer(node, event, effects);
      for (const [place, effect] of effects.entries()) {
        if (effect.type !== "check" && effect.type !== "execute") continue;
        if (effect.type === "check") revokedChecks.delete(checkName(node, effect.partitionId, effect.offset));
        const later = effects.some((other, i) => i > place && other.type === "role" && other.role === "suspended");
        if (effect.type === "check")
          check(node, effect.partitionId, effect.offset, effect.epoch, now, "a check", later);
        else {
          if (effect.validUntil <= now)
            violated("I9", `${node.name} starts at ${now} what is valid until ${effect.validUntil}`);
          for (const offset of effect.offsets)
            check(node, effect.partitionId, offset, effect.epoch, now, "a start", later);
        }
      }
    },
  };
}

/** Whether the effect is one of those that the answer of this check can cause. */
function followsAnswer(effect: CoreEffect, { partitionId, offset, grantNumber }: EventOf<"check-result">): boolean {
  if (!("partitionId" in effect) || effect.partitionId !== partitionId) return false;
  if (effect.type === "execute") return effect.grantNumbers[effect.offsets.indexOf(offset)] === grantNumber;
  if (effect.type === "side-topic-write") return effect.offset === offset && effect.kind !== "later";
  return effect.type === "no-run" && effect.offsets.includes(offset) && ["checked", "unknown"].includes(effect.reason);
}

/**
 * I16: the table names the member that holds or runs a task. When a member has passed its isolation deadline, the tasks
 * that it started before are no longer checked.
 */
export function tableNamesHolders(world: World): Observer {
  const isolated = new Map<string, number>();
  const commits: HistoryEventOf<"committed">[] = [];
  const zombies = zombiesOf(world);
  const leases = provenLeasesOf(world);
  /**
   * Another process executed and committed the record before `run` began, and the group lost that commit. The late
   * report of that process makes the entry executed (R5), and its commit raises the watermark (R7).
   */
  const wasCommitted = (run: Run, runs: readonly Run[]): boolean => {
    const isLostCommit = ({ pid, endedAt }: Run, commit: HistoryEventOf<"committed">): boolean =>
      commit.pid === pid &&
      commit.partition === run.partition &&
      commit.position > run.offset &&
      commit.at >= endedAt &&
      commit.at <= Math.min(world.past.lastAt("offsets-lost"), run.startedAt);
    return runs.some(
      (first) =>
        first.pid !== run.pid &&
        first.outcome === "success" &&
        first.partition === run.partition &&
        first.offset === run.offset &&
        commits.some((commit) => isLostCommit(first, commit)),
    );
  };
  const judge = (
    node: SimulatedNode,
    copies: readonly SimulatedNode[],
    partitionState: PartitionState,
    offset: number,
  ): void => {
    const state = partitionState.states[partitionState.slot(offset)]!;
    const isGranted =
      state === LocalTaskState.granted &&
      partitionState.leaseGenerations[partitionState.slot(offset)] === node.core!.member.state.leaseGeneration;
    if (!isGranted && state !== LocalTaskState.executing) return;
    const { lanes } = partitionState;
    // The node consults the table before such a task starts.
    if (lanes.timed.has(offset) || lanes.retries.has(offset) || lanes.urgent.has(offset)) return;
    const partition = partitionOf(partitionState.partitionId);
    const runs = world.runsByTask.get(world.taskIdOf(partition, offset)) ?? [];
    // A process that was stopped for longer than the quarantine may report its own run. The table takes this report,
    // even if another node holds the task now (R5).
    if (runs.some((other) => zombies.has(other.number))) return;
    // If the lost commits reserved the task, its next owner believes that it never started (rule C5).
    const cutAt = world.past.lastAt("truncation");
    if (cutAt > -Infinity && (runs.length > 1 || runs.some(({ startedAt }) => startedAt <= cutAt))) return;
    let mayBePassed = false;
    if (state === LocalTaskState.executing) {
      const run = runs.findLast((other) => other.pid === node.process.pid && other.endedAt === Infinity);
      if (run === undefined || run.startedAt <= (isolated.get(node.incarnation) ?? -1)) return;
      mayBePassed = wasCommitted(run, runs);
    }
    for (const inSyncNode of copies) {
      const table = inSyncNode.core!.replica.table.partition(partitionState.partitionId);
      if (table.holderOf(offset) === node.incarnation) continue;
      if (returnedMeanwhile(world, node, inSyncNode, partitionState.partitionId, offset)) continue;
      if (mayBePassed && offset < table.watermark) continue;
      const what = state === LocalTaskState.executing ? "runs" : "was granted";
      violated(
        "I16",
        `${node.name} ${what} ${keyOf(partition, offset)} at ${world.now}, and the entry at ${inSyncNode.name} is ` +
          `${JSON.stringify(table.read(offset))}, watermark ${table.watermark}`,
      );
    }
  };
  return {
    everyMs: 1_000,
    onHistory(event) {
      if (event.type === "committed") commits.push(event);
    },
    afterEvent() {
      const copies = inSyncReplicas(world);
      for (const node of world.nodes.values()) {
        if (!isLive(node)) continue;
        if (leases.isIsolated(node)) isolated.set(node.incarnation, world.now);
        if (leases.lacksLease(node) || !world.inSync.includes(node.incarnation)) continue;
        for (const partition of node.core!.member.state.partitions.values())
          for (let offset = partition.base; offset < partition.fetchPosition; offset++)
            judge(node, copies, partition, offset);
      }
    },
  };
}
