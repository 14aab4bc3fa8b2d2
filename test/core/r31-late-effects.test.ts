import { expect, test } from "bun:test";
import { GrantPhase, LastRunEnd } from "../../src/core/protocol/messages.ts";
import { JournalOutcome } from "../../src/core/protocol/outcomes.ts";
import { OneLeader, SELF } from "./one-leader.ts";
import { claimOf, doubtsOf, outcomeBatchOf } from "./support.ts";

const LATE = { topic: { hasCheck: true, effectSettleMs: 30_000 } };
const THREW = { openRuns: Uint8Array.of(LastRunEnd.threw) };
const PAY_7 = { ids: ["pay-7"] };

/** The attempt at offset 0 has just failed. `ask` returns a verdict, and the seconds that it says are left. */
function afterFailure(lastRun = THREW) {
  const leader = new OneLeader(LATE).activate("m/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0]));
  let number = 1;
  const ask = (more = {}) => {
    const [verdict] = leader.doubt("m/1", doubtsOf(++number, [0], more));
    return [verdict, Math.round((leader.verdicts("m/1", number)!.settlesInMs?.[0] ?? 0) / 1_000)];
  };
  expect(ask(lastRun)).toEqual(["wait", 0]);
  return { leader, ask };
}

test("R31: a failed task is adopted after 2 s, and each adoption says how long its effect may still come", () => {
  const { leader, ask } = afterFailure();
  leader.pass(2_000);
  expect(ask(THREW)).toEqual(["adopted", 28]);
  leader.pass(18_000);
  expect(ask()).toEqual(["adopted", 10]);
  leader.pass(9_000);
  expect(ask()).toEqual(["wait", 0]);
  leader.pass(1_000);
  expect(ask()).toEqual(["adopted", 0]);
});

test.each([false, true])(
  "R31: a task without an id passes that time to its requeued record; reported again: %p",
  (isReportedAgain) => {
    const leader = new OneLeader(LATE).activate("m/1").own("m/1");
    const claim = claimOf(1, [0]);
    leader.claim("m/1", claim);
    // As after a lost connection to the leader.
    if (isReportedAgain)
      leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executing, [0], { hashes: claim.hashes })] });
    leader.doubt("m/1", doubtsOf(2, [0], THREW));
    leader.pass(2_000);
    expect(leader.doubt("m/1", doubtsOf(3, [0], THREW))).toEqual(["adopted"]);
    leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.unclear, [0])] });
    const requeued = { ids: ["tasks@topic:0:0"], originals: Float64Array.of(0, 0) };
    expect(leader.doubt("m/1", doubtsOf(4, [9], requeued))).toEqual(["adopted"]);
    expect(Math.round((leader.verdicts("m/1", 4)!.settlesInMs?.[0] ?? 0) / 1_000)).toBe(28);
  },
);

test("R31: a node of this release does not wait for late effects when its registration has expired", () => {
  const { leader, ask } = afterFailure();
  leader.pass(2_000);
  expect(ask(THREW)).toEqual(["adopted", 28]);
  leader.members("m/1", "new/1");
  leader.members("m/1");
  leader.attach("new/1");
  leader.pass(1_000);
  expect(leader.leader.state.inSync.members).toEqual([SELF, "m/1", "new/1"]);
});

test("R31: an aborted task frees its node after 2 s, and is parked only when its effect has settled", () => {
  const aborted = { openRuns: Uint8Array.of(LastRunEnd.aborted) };
  const { leader, ask } = afterFailure(aborted);
  leader.pass(2_000);
  expect([ask(aborted), leader.entry(0)!.holder]).toEqual([["wait", 0], ""]);
  leader.pass(28_000);
  expect(ask(aborted)).toEqual(["poison", 0]);
});

test("R31: a new leader takes a task in doubt for unsettled if one has just moved, but only for effectSettleMs", () => {
  const leader = new OneLeader(LATE);
  leader.recorded([9], ["pay-7"], { end: JournalOutcome.postponedUnclear });
  leader.activate("m/1").own("m/1");
  leader.doubt("m/1", doubtsOf(1, [0], PAY_7));
  expect(leader.doubt("m/1", doubtsOf(2, [0], PAY_7))).toEqual(["adopted"]);
  expect(leader.verdicts("m/1", 2)!.settlesInMs![0]).toBeWithin(25_000, 30_000);
  leader.pass(30_000);
  leader.recorded([10], ["pay-8"], { end: JournalOutcome.postponedUnclear });
  expect(leader.doubt("m/1", doubtsOf(3, [0], PAY_7))).toEqual(["adopted"]);
  expect(leader.verdicts("m/1", 3)!.settlesInMs).toBeUndefined();
});

test.each([
  ["waits for late effects if no record follows them", null, true],
  ["waits for late effects if the next record is fresh", 0, true],
  ["believes a check if the next record is old", 60_000, false],
])("R31: a new leader that has skipped rows at its start %s", (_, ageMs, isUnsettled) => {
  const leader = new OneLeader(LATE);
  leader.step({ type: "journal-read", entries: [], next: 0, skipped: true });
  if (ageMs !== null) leader.recorded([9], ["pay-8"]);
  leader.pass(ageMs ?? 60_000);
  leader.activate("m/1").own("m/1");
  const question = { partitionId: 0, offset: 0, hash: { hi: 1, lo: 1 }, original: null };
  expect(leader.leader.state.settling.remainingMs(question) > 0).toBe(isUnsettled);
});
