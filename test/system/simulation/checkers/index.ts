/**
 * The invariants that a simulation checks, each with its checker. To read a violation, find its id in this table and
 * open the checker.
 *
 * - I: safety. Something must never happen.
 * - V: liveness. Something must happen in time, or by the time that the cell is at rest.
 * - X: resources. X4 (two runs of one seed have equal histories) is checked in `serve-seeds.ts`.
 * - R and J: a rule of docs/internals/rules.md. Such an invariant fails in the very step that breaks the rule.
 *
 * Some faults break an assumption of the guarantees, for example when Kafka loses data. Each checker lists the faults
 * after which it allows more, or stops checking. Such an allowance must rest on what really happened in the world, and
 * never only on what a node reports. allowance-scenes.ts has a scene for each of these reports:
 *
 * - A partition has stopped, or rows are lost: that counts only after a fault that can cause it.
 * - A topic is failing: the handlers' runs must agree (I39).
 * - A task id is forgotten: the journal must have enough newer ones.
 * - The node has no lease, or has passed its isolation deadline: the leader's answers and its own starts must agree.
 * - It has checked a task, drains, or has paused a partition: its events and effects must agree.
 *
 * Checkers take the facts of the history from `world.past` (past.ts), and the rules of waits from scheduler-rules.ts.
 *
 * Each invariant needs a scene in checkers.isolated.test.ts or in a `*-scenes.ts` file, which shows that its checker
 * can fail.
 */
import type { ObserverFactory } from "../observer.ts";
import {
  candidatesNameTheirEpoch,
  replicasShareParameters,
  inSyncWritesAreSequential,
} from "./coordinator-requests.ts";
import { abortedStaysParked } from "./aborts.ts";
import { withinCellLimits } from "./cell-limits.ts";
import { sessionsOutlastTheirUse, staleStepsAreVoid } from "./cell-steps.ts";
import { coveredTasksHaveARun } from "./coalescing.ts";
import { coldStartIsSafe, commitsAreOwned, watermarkFollowsCommits } from "./commits.ts";
import { hopelessTasksDie } from "./dead-letters.ts";
import { deadlinesHold } from "./deadlines.ts";
import { answersAreTrue, noCheckWithoutEvidence, noNeedlessDoubt } from "./doubts.ts";
import {
  checkedBeforeAnotherRun,
  endsAreCertain,
  formerOwnersGetNothing,
  goneIsGone,
  oneRecordPerId,
  seeksWhereItIs,
  startsAreReserved,
} from "./evidence.ts";
import { outagesAreReal } from "./failing.ts";
import { noSlotStaysFree } from "./free-slots.ts";
import { onlyWhatMayHaveRun } from "./given-up.ts";
import { guessesUseAttempts } from "./guesses.ts";
import { activationKnows, releasedIsHeld, setChanges } from "./in-sync.ts";
import { checksComeLate, doubtsMoveLate, earlyAnswersCountForNothing } from "./late-effects.ts";
import { idleWithoutALease, leasesAreTheLeadersToGive, leasesRunFromTheReport } from "./leases.ts";
import { cellIsWhole, everythingIsFinished, noStandstill, noStorms, oneOutcomeEach } from "./liveness.ts";
import {
  cancelledNeverRuns,
  decisionsCountOnce,
  decisionsEnd,
  nothingStartsInAPause,
  pausesCountOnce,
} from "./operator.ts";
import { onlyUntriedTasksMove } from "./moves.ts";
import { keysKeepTheirOrder } from "./order.ts";
import { snapshotsAreCompared } from "./snapshots.ts";
import { conflictsAreNotDropped } from "./conflicts.ts";
import { noDouble, noLoss, noOverlap, nothingSkipped, everyTaskEnds } from "./outcome.ts";
import { keysKeepTheirLimits } from "./per-key.ts";
import { onlyKillersArePoison } from "./poison.ts";
import { lastSetIsAwaited, onlyMajoritiesReplace } from "./replacements.ts";
import { fewAreReserved } from "./reserved.ts";
import { nothingLeaks, trafficFollowsWork, withinBounds } from "./resources.ts";
import { replicasAreEqual, executedIsKnown, noFalseNegative } from "./table.ts";
import { deadLettersAreListed, executedIsExecuted, indexTakesOver, rowsComeFirst } from "./rows.ts";
import { retriesFollowTheirPolicy } from "./retry-policy.ts";
import { nothingBeforeItsTime } from "./run-at.ts";
import { samplesFollowSuccesses } from "./samples.ts";
import { ticksRunOnce } from "./ticks.ts";
import { failingTopicsSlowDown, withinItsShare } from "./topics.ts";
import { onlyFinishedAreDeleted } from "./trimming.ts";
import { oldEpochsRefused, oneGrant, oneLeader, startsAreGranted, tableNamesHolders } from "./tokens.ts";
import { healthyTasksStart, neverStalled, noWakeUpIsMissed } from "./waits.ts";
import { keepsItsShare } from "./dedup-window.ts";
import { cancelsAreTrue, newTimeHolds } from "./action-responses.ts";

type Row = readonly [id: string, invariant: string, ...checkers: ObserverFactory[]];

export const invariants: readonly Row[] = [
  ["I1", "a commit passes only records that were executed, or that a check or a policy decided about", noLoss],
  ["I2", "a task has a second effect only for a reason that the rules allow", noDouble],
  ["I3", "one handler of a task runs at a time", noOverlap],
  ["I4", "delivery skips no record", nothingSkipped],
  ["I5", "every produced task comes to an end, and no other task is executed", everyTaskEnds],
  ["I6", "an epoch has one active leader, and epochs rise", oneLeader],
  ["I7", "messages of lower epochs change nothing", oldEpochsRefused],
  ["I8", "a task has one grant at a time, and its tokens rise", oneGrant],
  ["I9", "every start is allowed, and known to every replica of the table", startsAreGranted],
  ["I10", "the whole in-sync set has every released delta", releasedIsHeld],
  ["I11", "the in-sync set changes as a leader asked, and its new members are synchronised", setChanges],
  ["I12", "a new leader knows everything that was released", activationKnows],
  ["I13", "a replaced leader does not change the set", setChanges],
  ["I14", "the filter knows every task id in the index of the journal", noFalseNegative],
  ["I15", "replicas of the table at the same sequence are equal", replicasAreEqual],
  ["I16", "every replica of the table names the node that holds or runs a task", tableNamesHolders],
  ["I17", "an executed task is remembered until the watermark passes it", executedIsKnown],
  ["I18", "the watermark rises, and follows commits", watermarkFollowsCommits],
  ["I19", "a node commits its own partitions, and does not go back", commitsAreOwned],
  ["I21", "nodes answer the leader truthfully, and an entry is freed only when its holder gave it up", answersAreTrue],
  ["I22", "a check starts only when the earlier run is over", checksComeLate],
  ["I23", "no task is in doubt without a reason", noNeedlessDoubt],
  ["I24", "a task without an id of its own is checked only if it may have run", noCheckWithoutEvidence],
  ["I25", "the stored commits reserve all tasks that may have run, and these are checked", coldStartIsSafe],
  ["I26", "only tasks that may have run are checked, parked, dropped or dead", onlyWhatMayHaveRun],
  [
    "I27",
    "a node notices that all tasks of a topic fail; then each slot starts once per second",
    failingTopicsSlowDown,
  ],
  [
    "I28",
    "a node runs no more tasks of a topic than its definition allows, and keeps a slot for each other topic",
    withinItsShare,
  ],
  ["I29", "no task starts or is checked before its time, and none is given up long before it", nothingBeforeItsTime],
  [
    "I31",
    "a commit reserves no more tasks than can start soon, because a total loss puts them in doubt",
    fewAreReserved,
  ],
  ["I32", "a pause or a resume takes effect once, and the journal gets its entry", pausesCountOnce],
  ["I33", "a cancelled task has had no effect, and never starts again", cancelledNeverRuns],
  ["I34", "a task kills at most four processes, and makes no other task poison", onlyKillersArePoison],
  ["I36", "a failure that may have had an effect uses an attempt, and a snooze none", guessesUseAttempts],
  ["I37", "a cancel takes what was asked for, and its response is true", cancelsAreTrue],
  ["I38", "after a reschedule only the new time holds", newTimeHolds],
  ["I39", "a node reports that a topic is failing only if its handlers do", outagesAreReal],
  ["I40", "a step that reaches the cell's topic twice or late is void", staleStepsAreVoid],
  [
    "I41",
    "a session in the cell's topic expires only after its node has stopped relying on it",
    sessionsOutlastTheirUse,
  ],
  ["I42", "a dead task gets a row that lists it as unresolved", deadLettersAreListed],
  ["V1", "at rest the cell has one leader, and all live nodes are in the in-sync set", cellIsWhole],
  ["V2", "at rest everything is finished", everythingIsFinished],
  ["V3", "no partition stands still", noStandstill],
  ["V4", "every request has one outcome", oneOutcomeEach],
  ["V5", "elections, state transfers and checks do not go on without a cause", noStorms],
  ["V6", "a healthy task waits only for healthy work, and for first attempts in its own topic", healthyTasksStart],
  ["V7", "no node raises the alarm `stalled`", neverStalled],
  ["V8", "a task that can never succeed ends as a dead letter", hopelessTasksDie],
  ["V9", "each decision of an operator gets its result", decisionsEnd],
  ["V10", "no slot stays free while a task could use it", noSlotStaysFree],
  ["V11", "the sweep that comes once a second finds no work", noWakeUpIsMissed],
  ["X1", "queues and tables stay within their limits", withinBounds],
  ["X2", "at rest no work is left over", nothingLeaks],
  ["X3", "traffic follows the work", trafficFollowsWork],
  ["R1", "a candidate names the highest epoch that it knows", candidatesNameTheirEpoch],
  ["R3", "a leader changes the set one step at a time", inSyncWritesAreSequential],
  [
    "R4",
    "only a majority replaces a living leader, and a new leader waits for a living last set",
    lastSetIsAwaited,
    onlyMajoritiesReplace,
  ],
  ["J2", "a commit passes a record only after its row is in the journal", rowsComeFirst],
  ["J3", "a task is not given to a node when the journal says that it was executed", executedIsExecuted],
  ["J4", "the leader's index has every task with an id that the watermark has passed", indexTakesOver],
  ["J5", "one record of a task is given at a time", oneRecordPerId],
  ["J9", "no record is dropped because another payload is in doubt", conflictsAreNotDropped],
  ["J12", "a topic keeps its share of the dedup window", keepsItsShare],
  [
    "J13",
    "a task that was produced once runs once, with a `remember` of a few ids; a snapshot has only compared entries",
    snapshotsAreCompared,
    noDouble,
  ],
  ["J14", "one decision counts for each dead or parked record", decisionsCountOnce],
  ["R9", "a lease is counted from its report, and no older grant starts under a new lease", leasesRunFromTheReport],
  ["R11", "a released entry keeps what its holder said", answersAreTrue],
  ["R12", "a node that counts as gone cannot run anything", deadlinesHold, goneIsGone],
  ["R14", "a node reads on right after its last delivery", seeksWhereItIs],
  ["R15", "a task starts only if the commits that may be read after a crash reserve it", startsAreReserved],
  ["R16", "a node without a lease fetches nothing, and a node that drains starts nothing", idleWithoutALease],
  [
    "R17",
    "a lease ends before the leader's right to lead, and that within a lease of the next election",
    leasesAreTheLeadersToGive,
  ],
  ["R19", "all members have the same filter parameters", replicasShareParameters],
  ["R20", "a task whose run ended unknown is checked before it runs again", checkedBeforeAnotherRun],
  ["R23", "an uncertain end is not a failure, and a task is dead only when its record is written", endsAreCertain],
  ["R23h", 'a task that was answered "aborted" is parked, and does not start by itself', abortedStaysParked],
  ["R23i", "no retry is early, and no task is dead before its last attempt", retriesFollowTheirPolicy],
  ["R24", "a former owner is given nothing", formerOwnersGetNothing],
  ["R25", "nothing of a topic starts while its pause is confirmed", nothingStartsInAPause],
  ["R27", "a topic stays within its concurrency and its rate in the whole cell", withinCellLimits],
  ["R26", "the handlers of a key run one after another, in the order of the log", keysKeepTheirOrder],
  ["R28", "no key has more runs at once, or more starts, than its limits allow", keysKeepTheirLimits],
  ["R29", "a tick runs once and not before its time, and a schedule goes on to its last tick", ticksRunOnce],
  ["R30", "a task is coalesced only if an equal run began after its send, and succeeded", coveredTasksHaveARun],
  [
    "R31",
    "no task in doubt runs again or is given up while its effect may still land",
    earlyAnswersCountForNothing,
    doubtsMoveLate,
  ],
  ["R33", "a check is tested on the successes of its own process, one at a time", samplesFollowSuccesses],
  ["R34", "a deleted record is old, finished in each cell, and in a marked topic", onlyFinishedAreDeleted],
  [
    "R35",
    "no tick, no task whose run has died, and none whose key has rules moves to an idle node",
    onlyUntriedTasksMove,
  ],
];

export const checkers: ReadonlySet<ObserverFactory> = new Set(invariants.flatMap(([, , ...each]) => each));
