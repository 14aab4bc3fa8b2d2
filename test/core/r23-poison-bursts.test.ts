/** How a burst of poison tasks is kept on one node. `test/system/simulation/moves/poison-bursts.isolated.test.ts` has whole cells. */
import { expect, test } from "bun:test";
import { LATER_FROM } from "../../src/core/protocol/identity.ts";
import { ClaimVerdict } from "../../src/core/protocol/messages.ts";
import { metadataOf, OneMember } from "./one-member.ts";
import { QUARANTINE_MS } from "./one-leader.ts";
import type { Overrides } from "./support.ts";

const DUE = LATER_FROM + 1;

interface Inheritance extends Overrides {
  readonly partitionId?: number;
  readonly isMoved?: boolean;
  readonly deaths?: number;
  /** The last commit says that tasks of the partition have moved to idle nodes. */
  readonly hasMoves?: boolean;
}

const RUNS_AGAIN = { hasCheck: false, onUnknown: "execute", effectSettleMs: 0 } as const;

/** The node adopts one task that a dead process had reserved. No effect can arrive any more. */
function heir({
  partitionId = 0,
  isMoved = false,
  deaths = 0,
  hasMoves = false,
  settings,
  topic,
}: Inheritance): OneMember {
  const member = new OneMember({
    settings: { minInSync: 2, ...settings },
    topic: { hasCheck: true, effectSettleMs: 30_000, laterPartitions: 3, dueTaskPartitions: 3, ...topic },
  });
  const metadata = metadataOf({
    position: 0,
    mayRun: [0, 1],
    unknownRuns: new Map([[0, deaths]]),
    hasUnlistedSideRecords: hasMoves,
  });
  member.own({ committed: 0, metadata, logEnd: 1, partitionIds: [partitionId] });
  const dueRecords = new Map(partitionId === DUE ? [[0, { origin: [0, 7] as const, checkedTo: 0, isMoved }]] : []);
  member.fetched(0, [0], 1, { partitionId, ids: ["a"], dueRecords });
  member.tick(5);
  if (partitionId !== DUE) member.answerClaim(ClaimVerdict.doubtful);
  member.tick(5);
  member.answerDoubts(ClaimVerdict.adopted);
  return member;
}

test.each<[string, Inheritance]>([
  ["in its own partition", {}],
  ["on the idle node to which it had moved", { partitionId: DUE, isMoved: true }],
  ["without a check, beside tasks that have moved", { topic: RUNS_AGAIN, hasMoves: true }],
])("R23g: a suspicious task %s moves before its next run, and stays suspicious", (_, inheritance) => {
  const move = { reason: "later-unclear", waitMs: 0, runs: { suspicious: 1 } };
  expect(heir(inheritance).all("side-topic-write")).toMatchObject([move]);
});

test.each<[string, Inheritance]>([
  ["that has returned from such a move", { partitionId: DUE }],
  ["with a counted death", { deaths: 1 }],
  ["without a check, if no other task has moved", { topic: RUNS_AGAIN }],
  ["of a single node", { settings: { minInSync: 1 } }],
  ["that is about to be parked", { topic: { hasCheck: false, onUnknown: "park" } }],
])("R23g: a suspicious task %s does not move to <topic>.later", (_, inheritance) => {
  const writes = heir(inheritance).all("side-topic-write");
  expect(writes.filter(({ kind }) => kind === "later")).toEqual([]);
});

function msUntilCheck(member: OneMember): number {
  const from = member.now;
  while (member.all("check").length === 0 && member.now < from + 60_000) {
    member.tick(250);
    member.acknowledge();
    member.commitAll();
  }
  return member.now - from;
}

test("R23g: a due partition's new owner waits for a quarantine, but only if a task there has a counted death", () => {
  expect(msUntilCheck(heir({ partitionId: DUE, deaths: 1 }))).toBeWithin(QUARANTINE_MS - 500, QUARANTINE_MS + 1_000);
  expect(msUntilCheck(heir({ partitionId: DUE }))).toBeLessThan(1_000);
  expect(msUntilCheck(heir({ partitionId: DUE, deaths: 1, topic: { effectSettleMs: 0 } }))).toBeLessThan(1_000);
});
