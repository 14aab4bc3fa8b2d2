/**
 * Decides whether a second run of a task is allowed. I2, I3, J13 and R29 use this.
 *
 * Each method returns the reason as text, or null if nothing allows the second run. The reasons are the documented
 * limits of the guarantees (G2, R6, R15, R20, J5):
 * - The first run reported failure.
 * - An operator replayed the topic in a new dedup epoch.
 * - Kafka lost its newest records, and the cell lost its table or contact with the first run's node.
 * - The task id has left the dedup window.
 * - Another client's commit skipped the running task.
 * - The first run was in doubt, and the check was wrong or `onUnknown` is "execute".
 */
import { DedupClass, toDedupClass } from "../../../../src/core/protocol/outcomes.ts";
import type { CoreEvent } from "../../../../src/core/protocol/events.ts";
import { settlesAfterHold } from "../../../../src/core/protocol/settings.ts";
import type { HistoryEvent } from "../history.ts";
import type { Observer, Run, SimulatedNode, World, WrittenRow } from "../observer.ts";
import { keyOf, shared, Tracker } from "./checker.ts";
import { provenLeasesOf } from "./proven-leases.ts";
import { zombiesOf } from "./zombies.ts";

/** Under faults, the leader may need this long to read a row. */
const READ_MS = 20_000;

interface AskedCheck {
  readonly at: number;
  answer: "executed" | "not-executed" | "unknown" | "threw" | "none";
  truth: boolean;
}

function between(first: Run, second: Run): (at: number) => boolean {
  return (at) => at >= first.startedAt && at <= second.startedAt;
}

class Doubles extends Tracker implements Observer {
  readonly #past = this.world.past;
  readonly #zombies = zombiesOf(this.world);
  readonly #checks = new Map<number, AskedCheck>();
  readonly #checksOfRecord = new Map<string, AskedCheck[]>();
  /** The ids of tasks whose requeued record was due before a replay, and so has no verified journal offset. */
  readonly #withoutOffset = new Set<string>();
  readonly #rebalancedAt: number[] = [];
  // The numbers of second runs that began while no leader was connected to the node of the first run.
  readonly #besideSilent = new Set<number>();
  readonly #gone = new Set<string>();
  readonly #leases = provenLeasesOf(this.world);
  /** By process: when it was last seen beyond its isolation deadline. */
  readonly #isolatedAt = new Map<number, number>();

  onHistory(event: HistoryEvent): void {
    if (event.type === "check-start") {
      const check: AskedCheck = { at: event.at, answer: "none", truth: false };
      this.#checks.set(event.check, check);
      this.#checksOfRecord.getOrInsert(keyOf(event.partition, event.offset), []).push(check);
    } else if (event.type === "check-end") {
      Object.assign(this.#checks.get(event.check)!, { answer: event.answer, truth: event.truth });
      this.#checks.delete(event.check);
    } else if (event.type === "handler-start" && this.#past.hadFault("truncation"))
      this.#noteSilent(this.world.runs[event.run - 1]!);
  }

  #noteSilent(run: Run): void {
    const leaders = [...this.world.nodes.values()].flatMap(({ core }) => core?.leader?.state ?? []);
    const isHeard = ({ pid }: Run): boolean =>
      leaders.some((leader) => leader.active && leader.connected(this.#past.incarnations.get(pid) ?? ""));
    const others = (this.world.runsByTask.get(run.taskId) ?? []).filter((other) => other.pid !== run.pid);
    if (others.some((other) => !isHeard(other))) this.#besideSilent.add(run.number);
  }

  onStep(node: SimulatedNode, event: CoreEvent): void {
    const leader = node.core!.leader;
    if (leader !== null && leader.state.gone.size > 0) for (const gone of leader.state.gone) this.#gone.add(gone);
    if (this.#movesAfterCrash && this.#leases.isIsolated(node)) this.#isolatedAt.set(node.process.pid, this.world.now);
    if (event.type === "assigned") this.#rebalancedAt.push(this.world.now);
    if (event.type !== "delivered" || event.batch.ids === null || !this.#past.hadFault("replay")) return;
    const { offsets, ids, dueRecords } = event.batch;
    for (const [i, id] of ids.entries())
      if (id !== null && dueRecords?.get(offsets[i]!)?.checkedTo === null) this.#withoutOffset.add(id);
  }

  /** Returns why two handlers of one task may run at once, or null if nothing allows it. */
  reasonForOverlap(first: Run, second: Run): string | null {
    if (this.#zombies.has(first.number) || this.#zombies.has(second.number)) return "stopped past the quarantine";
    return (
      this.#allowedByReplay(first, second) ??
      this.#allowedByLostLog(first, second) ??
      this.#allowedByDedupWindow(first, second)
    );
  }

  #allowedByReplay(first: Run, second: Run): string | null {
    return this.#past.timesOf("replay").some(between(first, second)) ? "replay" : null;
  }

  /**
   * Returns why the task may run a second time, or null. With `mayForget` false, the dedup window is no valid reason.
   */
  reasonForSecondRun(first: Run, second: Run, mayForget = true): string | null {
    if (first.outcome === "failure" && first.endedAt <= second.startedAt) return "the first reported failure";
    return (
      this.#allowedByReplay(first, second) ??
      this.#allowedByLostLog(first, second) ??
      (mayForget ? this.#allowedByDedupWindow(first, second) : null) ??
      this.#allowedByOldRequeue(first, second) ??
      this.#allowedBySkippingCommit(first, second) ??
      this.#allowedByDoubt(first, second)
    );
  }

  #allowedByLostLog(first: Run, second: Run): string | null {
    const heardMs = this.world.settings.timing.kafkaHeartbeatMs;
    const isBetween = between(first, second);
    const isLost = this.#past.timesOf("truncation").some((at) => isBetween(at) || isBetween(at + heardMs));
    if (!isLost) return null;
    if (this.#past.stateLostAt.some(isBetween)) return "the log and all nodes lost it";
    return this.#besideSilent.has(second.number) ? "the log lost it, and its node was silent" : null;
  }

  /** The dedup window does not apply to a record that Kafka delivers again. That is recognised however old it is. */
  #allowedByDedupWindow(first: Run, second: Run): string | null {
    const isSame = first.partition === second.partition && first.offset === second.offset;
    if (isSame && !second.hasWaited) return null;
    return leftWindow(this.world, first, second) ? "forgotten" : null;
  }

  /**
   * J13: a requeued record that was due before a replay has no verified journal offset, so only the dedup window
   * protects it.
   */
  #allowedByOldRequeue(first: Run, second: Run): string | null {
    const isOld = second.hasWaited && this.#withoutOffset.has(second.taskId);
    return isOld && leftWindow(this.world, first, second) ? "a requeued record from before the replay" : null;
  }

  /** R7: when another client's commit skips a record whose handler runs, the cell forgets its task. */
  #allowedBySkippingCommit({ partition, offset, startedAt }: Run, second: Run): string | null {
    const skips = this.#past.foreignCommits.some(
      (commit) =>
        commit.partition === partition &&
        commit.position > offset &&
        commit.at >= startedAt &&
        commit.at <= second.startedAt,
    );
    return skips ? "another client's commit skipped it" : null;
  }

  /**
   * J6: after a replay, the row of an original record without an id does not apply to its requeued record from before
   * the replay.
   */
  #isOfEarlierEpoch(first: Run, second: Run): boolean {
    const hasId = this.world.log[first.partition]?.[first.offset]?.taskId !== "";
    return (
      !hasId && !first.hasWaited && second.hasWaited && this.#past.timesOf("replay").some((at) => at <= first.startedAt)
    );
  }

  /** When the journal accepted the row that records this run's task as executed. */
  #recordedAt(run: Run): number {
    const isIts = ({ taskId, at, end }: WrittenRow): boolean =>
      taskId === run.taskId && at >= run.endedAt && toDedupClass(end) === DedupClass.executed;
    return this.world.rows.find(isIts)?.at ?? Infinity;
  }

  /**
   * The leader may not know the row of the first run if partitions moved as that run ended, or if the journal lost
   * rows. Then a duplicate is in doubt.
   */
  #mayMissFirstRow(first: Run, second: Run): boolean {
    const isBetween = between(first, second);
    const rowWrittenAt = this.#recordedAt(first) + READ_MS;
    return (
      this.#past.timesOf("journal-loss").some(isBetween) ||
      this.#rebalancedAt.some((at) => isBetween(at) && at <= rowWrittenAt)
    );
  }

  get #movesAfterCrash(): boolean {
    const { settings } = this.world;
    return settings.hasCheck && !settings.isOrdered && settlesAfterHold(settings);
  }

  /** R31: the tasks of a node that was cut off beyond its isolation deadline may move without its word. */
  #mayHaveMovedWithoutIt({ node: name, pid, startedAt }: Run): boolean {
    if ((this.#isolatedAt.get(pid) ?? -Infinity) >= startedAt) return true;
    // A stopped process takes no step.
    const node = this.world.nodes.get(name);
    return this.#movesAfterCrash && node?.process.pid === pid && node.core !== null && this.#leases.isIsolated(node);
  }

  #allowedByDoubt(first: Run, second: Run): string | null {
    const { onUnknown, checkIsTruthful, hasCheck } = this.world.settings;
    const sameRecord = first.partition === second.partition && first.offset === second.offset;
    const wasLost =
      this.#past.ended.has(first.pid) ||
      this.#gone.has(this.#past.incarnations.get(first.pid) ?? "") ||
      this.#mayHaveMovedWithoutIt(first) ||
      this.#past.stateLostAt.some(between(first, second));
    const inDoubt =
      (!sameRecord && this.#mayMissFirstRow(first, second)) ||
      this.#isOfEarlierEpoch(first, second) ||
      first.outcome === "unknown" ||
      first.outcome === "died" ||
      (wasLost && (sameRecord || this.#recordedAt(first) + READ_MS > second.startedAt));
    if (!inDoubt) return null;
    // A late effect is judged when further checks may have followed. They have not let the second run start.
    const lastCheck = ({ partition, offset }: Run): AskedCheck | undefined =>
      this.#checksOfRecord.get(keyOf(partition, offset))?.findLast(({ at }) => at <= second.startedAt);
    const check = lastCheck(second);
    // A wrong answer about the original record counts too. Its dead letter then states that nothing happened, so an
    // operator may redrive it.
    const checks = [check, lastCheck(first)];
    const wasWrong = checks.some((asked) => asked?.answer === "not-executed" && asked.truth);
    if (wasWrong && !checkIsTruthful) return "the check was wrong";
    const knows = check !== undefined && (check.answer === "executed" || check.answer === "not-executed");
    return onUnknown === "execute" && (!hasCheck || !knows) ? "onUnknown is execute" : null;
  }
}

export const doublesOf = shared((world) => new Doubles(world));

/**
 * J12: whether, between the two starts, a row of the task was followed by as many other ids as its topic must remember.
 * A later row brings the id back, but a duplicate may have its grant by then.
 */
export function leftWindow(world: World, first: Pick<Run, "taskId" | "startedAt">, second: Run): boolean {
  const rows = world.rows.filter(({ at }) => at <= second.startedAt);
  const share = Math.floor(world.settings.remember / new Set(rows.map(({ topic }) => topic)).size);
  const newer = new Set<string>();
  let ownTopic: string | null = null;
  for (const { at, topic, taskId } of rows) {
    if (at < first.startedAt) continue;
    if (taskId === first.taskId) {
      ownTopic = topic;
      newer.clear();
    } else if (topic === ownTopic && newer.add(taskId).size >= share) return true;
  }
  return false;
}
