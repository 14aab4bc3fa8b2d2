/** R30: when the core asks whether a task is covered, and which runs it reports as repeats. */
import { expect, test } from "bun:test";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { AttemptResult, type StartConditions } from "../../src/core/protocol/events.ts";
import { LATER_FROM } from "../../src/core/protocol/identity.ts";
import { ClaimVerdict } from "../../src/core/protocol/messages.ts";
import { metadataOf, OneMember } from "./one-member.ts";

const RUN = { partition: 0, offset: 0, atMs: 1, payloadHi: 0, payloadLo: 0 };
const KEY = 7;

function coalescingMember(): OneMember {
  return new OneMember({ topic: { limits: { perKey: { concurrency: 1 } }, laterPartitions: 3 } });
}

/** The runtime has a run for the offsets in `covered`. */
function deliver(member: OneMember, keys: readonly number[], covered: readonly number[]): void {
  const findCover = (_: number, offset: number) => (covered.includes(offset) ? RUN : null);
  member.fetched(0, [...keys.keys()], keys.length, { keys, findCover });
  member.claim();
}

test("R30: a covered task ends without a start, but only when its turn has come", () => {
  const member = coalescingMember().own();
  deliver(member, [KEY, KEY, KEY, KEY, KEY], [1, 2, 4]);
  member.answerAll();
  member.commitAll();
  expect([member.started, member.core.ctx.noRuns.coalesced]).toEqual([[0], 0]);
  member.end(0, "success");
  member.commitAll();
  expect(member.started).toEqual([0, 3]);
  expect([member.core.ctx.noRuns.coalesced, member.stateOf(4)]).toEqual([2, LocalTaskState.granted]);
});

test("R30: a task in doubt is not covered", () => {
  const member = coalescingMember().own();
  deliver(member, [KEY], [0]);
  member.answerClaim(ClaimVerdict.doubtful);
  member.claim();
  member.answerDoubts(ClaimVerdict.adopted);
  member.commitAll();
  expect([member.core.ctx.noRuns.coalesced, member.stateOf(0)]).toEqual([0, LocalTaskState.adopted]);
});

test("R30: a task that a former owner has reserved starts as a repeat", () => {
  const member = coalescingMember().own({ committed: 0, metadata: metadataOf({ position: 0, mayRun: [0, 1] }) });
  deliver(member, [KEY, KEY + 1], []);
  member.answerAll();
  member.commitAll();
  expect(member.effects.flatMap((effect) => (effect.type === "execute" ? effect.repeats : []))).toEqual([true, false]);
});

/** Returns the attempts that a task has used, if its run is refused in an outage after its partition has moved. */
function failAfterMove(partitionId: number, conditions: StartConditions): number | undefined {
  const member = coalescingMember().own({ partitionIds: [partitionId] });
  member.fetched(0, [0], 1, { partitionId, keys: [KEY], findCover: () => null, waits: new Map([[0, conditions]]) });
  member.claim();
  member.answerAll();
  member.commitAll();
  expect(member.started).toEqual([0]);
  member.barrier();
  member.step({
    type: "results",
    partitionId,
    offsets: Float64Array.of(0),
    outcomes: Uint8Array.of(AttemptResult.failure),
    runMs: Uint32Array.of(0),
    handlerMs: 0,
    retryHints: new Map([[0, "uncounted"]]),
  });
  return member.core.member.state.revoked.get(partitionId, 0)?.attempts;
}

test("R30: a first failure after its partition has moved uses an attempt, even if it would be uncounted", () => {
  expect(failAfterMove(0, { attempts: 0, ms: 0 })).toBe(1);
  expect(failAfterMove(LATER_FROM, { attempts: 0, ms: 0 })).toBe(1);
});

test("R30: such a failure uses no attempt if the task's record shows earlier failures", () => {
  expect(failAfterMove(LATER_FROM, { attempts: 0, ms: 0, uncountedRetries: { count: 1, agoMs: 10 } })).toBe(0);
});

test("R30: a later batch does not set a task's attempts back to those of the former owner's commit", () => {
  const metadata = metadataOf({ position: 0, attempts: [0, 0, 1, 0] });
  const member = coalescingMember().own({ committed: 0, metadata }).deliver(0, 1, [], { claim: false });
  member.partition.restoreHistory(0, { attempts: 1 });
  member.deliver(1, 1, [], { claim: false });
  expect(member.partition.attemptsOf(0)).toBe(1);
});
