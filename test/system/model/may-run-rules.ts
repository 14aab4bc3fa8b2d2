import type { MayRunState } from "./may-run-model.ts";
import { type Limits, needed, type Rules } from "./model.ts";

export type Bounds = Limits<MayRunState> & {
  readonly records: 1 | 2;
  /** If set, a check decides about tasks in doubt. Otherwise such tasks are dropped. */
  readonly checks?: 1;
  /** Commits pre-reserve offsets beyond the end of the log. Without `checks`, a deploy has removed the check since. */
  readonly headroom?: 1;
  /** A newly elected broker serves the second record. The former one still answers that the log ends before it. */
  readonly deposed?: 1;
};

const powerLoss: Bounds = { records: 1, powerLosses: 1 };
const moved: Bounds = { ...powerLoss, rebalances: 1 };
const drained: Bounds = { records: 1, cleanStops: 1 };
export const ahead: Bounds = { records: 1, headroom: 1, arrivals: 1 };
export const deposed: Bounds = { ...ahead, deposed: 1, checks: 1, powerLosses: 1 };

export const RULES = {
  r14CommitsOfTheirGeneration: needed(
    "refusing commits of an old group generation",
    moved,
    "double in 14 steps",
    "REBALANCE ... n0's commit that names {0} is stored ... n0 STARTS ... n0 is silent ... n1 STARTS",
  ),
  r15WhatWasReadIsShown: needed(
    "a first commit that proves that the owner has read the newest one",
    { records: 1, checks: 1, survivors: 1, rebalances: 1 },
    "double in 10 steps",
    "REBALANCE ... n1 STARTS ... every process but n0 dies, it tells that {} may run ... n0 STARTS",
  ),
  r15IdsWaitForDoubts: needed(
    "holding back new task ids until all tasks in doubt are named",
    { ...powerLoss, checks: 1, twins: 1 },
    "double in 8 steps",
    "in doubt {0} ... the record with the id of o0: unseen",
  ),
  c1NamedBeforeItRuns: needed("naming a task before it runs", powerLoss, "double in 7 steps", "in doubt {}"),
  c1ByEveryCommitUnderWay: needed(
    "looking at the commits after the last acknowledged one",
    powerLoss,
    "double in 15 steps",
    "n0 hears ... n0's commit that names {} is stored ... n0 STARTS ... in doubt {} ... n0 STARTS",
  ),
  c1AtEveryAttempt: needed(
    "looking at the commits before a retry",
    { ...powerLoss, failures: 1 },
    "double in 17 steps",
    "its next attempt ... commit that names {} is stored ... n0 STARTS o0 again ... in doubt {} ... n0 STARTS",
  ),
  c1ByAnUnknownCommit: needed(
    "remembering a commit of unknown outcome when the next one is acknowledged",
    { ...powerLoss, unknowns: 1 },
    "double in 19 steps",
    "the outcome of its commit is unknown ... n0's commit that names {0} is stored ... n0 hears" +
      " ... UNKNOWN commit that names {} is stored now ... in doubt {} ... n0 STARTS",
  ),
  c1ReadBeforeItRunsAfterAnElection: needed(
    "a commit that has read the first record of a new broker",
    deposed,
    "double in 12 steps",
    "n0 STARTS o1 ... a deposed broker hides o1, in doubt {} ... n0 STARTS o1",
  ),
  c2CarriedOn: needed(
    "a new owner that goes on naming the offsets that it read",
    moved,
    "double in 16 steps",
    "REBALANCE to n1, which reads {0} ... n1's commit that names {} is stored ... in doubt {} ... n0 STARTS",
  ),
  c2CarriedThroughACleanStop: needed(
    "a last commit that names the tasks in doubt",
    { ...drained, crashes: 1 },
    "double in 14 steps",
    "has its EFFECT on n0 ... n0 CRASHES ... all nodes drain, the last commit names {} ... n0 STARTS",
  ),
  c2HeadroomUntilTheLeaderAnswers: needed(
    "carrying on the pre-reservation while the former owner can get grants",
    { ...ahead, checks: 1, rebalances: 1 },
    "double in 13 steps",
    "REBALANCE ... the record of o1 is written ... o1 is GRANTED to n0 ... n0 is silent ... n1 STARTS o1",
  ),
  c3NoHeadroomWhereDoubtsDrop: needed(
    "naming only records that exist, if tasks in doubt are dropped",
    { ...powerLoss, outageArrivals: 1 },
    "loss in 4 steps",
    "names {1} is stored ... ALL NODES DIE, then o1 is written ... n0 drops o1",
  ),
  c3NothingNextAfterACleanStop: needed(
    "a last commit that leaves out tasks next in line",
    drained,
    "loss in 5 steps",
    "the last commit names {0} ... n0 drops o0",
  ),
  c3LeaderSaysWhatIsOpen: needed(
    "asking the leader which tasks a former owner only reserved",
    { ...drained, rebalances: 1 },
    "loss in 6 steps",
    "REBALANCE to n1, which reads {0} ... the last commit names {0} ... drops o0",
  ),
  c4OnlyWhatIsNamed: needed(
    "treating tasks as new that no commit reserved",
    powerLoss,
    "loss in 2 steps",
    "in doubt {0, 1}",
  ),
  c4OnlyRecordsThatExist: needed(
    "treating records as new that are written after the restart",
    { ...ahead, powerLosses: 1 },
    "loss in 6 steps",
    "names {1} is stored ... ALL NODES DIE ... the record of o1 is written ... n0 drops o1",
  ),
  c4LogEndOfThisEpoch: needed(
    "asking anew where the log ends",
    { ...ahead, checks: 1, survivors: 1, rebalances: 1 },
    "double in 13 steps",
    "REBALANCE ... the record of o1 is written ... n0 STARTS o1 ... every process but n1 dies ... n1 STARTS o1",
  ),
  c4AllIfTheLogSeemsShort: needed(
    "doubting all that is reserved if the log ends before what was read",
    deposed,
    "double in 15 steps",
    "n0 STARTS o1 ... a deposed broker hides o1, in doubt {} ... n0 STARTS o1",
  ),
  c4AllWithoutACommit: needed(
    "doubting everything when our commit is gone",
    { ...powerLoss, resets: 1 },
    "double in 14 steps",
    "our commit is gone ... n0 STARTS ... in doubt {} ... n0 STARTS",
  ),
  c5NotNamedNeverStarted: needed(
    "treating a dead node's tasks as new if no commit reserved them",
    { ...powerLoss, crashes: 1 },
    "loss in 4 steps",
    "GRANTED to n0 ... n0 CRASHES ... n1 drops o0: it is in doubt",
  ),
  c5OnlyWhatIsNotNamed: needed(
    "waiting for a silent node whose task is reserved",
    moved,
    "double in 11 steps",
    "REBALANCE to n1, which reads {0} ... n0 STARTS ... n0 is silent ... n1 STARTS",
  ),
  c5AllWithoutACommit: needed(
    "assuming that every offset was reserved when our commit is gone",
    { records: 1, checks: 1, crashes: 1, resets: 1 },
    "double in 15 steps",
    "our commit is gone ... has its EFFECT on n0 ... n0 CRASHES ... n0 is dead and never started it ... n1 STARTS",
  ),
} satisfies Rules<Bounds>;
