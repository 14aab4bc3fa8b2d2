import { expect, test } from "bun:test";
import type { StartConditions } from "../../src/core/protocol/events.ts";
import { ClaimVerdict, GrantPhase, LastRunEnd } from "../../src/core/protocol/messages.ts";
import { JournalOutcome } from "../../src/core/protocol/outcomes.ts";
import type { TopicSettings } from "../../src/core/protocol/settings.ts";
import { IN_TWO, OneLeader, QUARANTINE_MS, SELF } from "./one-leader.ts";
import { metadataOf, OneMember } from "./one-member.ts";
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

/** m/1 has had the grant of offset 0 when it fell silent at `at`, and n/1 has its partition now. */
function afterCrash(topic: Partial<TopicSettings> = {}, phase?: GrantPhase) {
  const leader = new OneLeader({ topic: { ...LATE.topic, ...topic } }).activate("m/1", "n/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0]));
  if (phase !== undefined) leader.report("m/1", { finished: [outcomeBatchOf(phase, [0])] });
  const at = leader.now;
  leader.detach("m/1");
  leader.pass(3_500);
  leader.moveTo("n/1", 2, { mayRun: Float64Array.of(0, 1) });
  let number = 1;
  const askAt = (time: number) => {
    leader.pass(time - leader.now, "n/1");
    const [verdict] = leader.doubt("n/1", doubtsOf(++number, [0], IN_TWO));
    return [verdict, leader.verdicts("n/1", number)!.settlesInMs?.[0] ?? 0];
  };
  return { leader, askAt, stoppedAt: at + QUARANTINE_MS };
}

test.each([false, true])(
  "R31: a lost node's task is adopted 2 s after it has stopped; with a proof: %p",
  (isProven) => {
    const { leader, askAt, stoppedAt: quarantineEnd } = afterCrash();
    if (isProven) leader.step({ type: "death-proven", incarnation: "m/1" });
    const stoppedAt = isProven ? leader.now : quarantineEnd;
    expect(askAt(stoppedAt + 1_999)).toEqual(["wait", 0]);
    expect(askAt(stoppedAt + 2_000)).toEqual(["adopted", 28_000]);
    // Its hanging handlers and its effects are not over yet.
    expect(leader.leader.state.holders.isGone("m/1", 0)).toBe(false);
    expect(askAt(stoppedAt + 29_999)).toEqual(["wait", 0]);
    expect(askAt(stoppedAt + 30_000)).toEqual(["adopted", 0]);
  },
);

test.each<[string, Partial<TopicSettings>, GrantPhase?]>([
  ["has no check", { hasCheck: false, onUnknown: "execute" }],
  ["has an order", { order: "key" }],
  ["runs alone for its key", { limits: { perKey: { concurrency: 1 } } }],
  ["has an unknown run", {}, GrantPhase.executing],
])("R31: a lost node keeps a task that %s until its effects have settled", (...[, topic, phase]) => {
  const { leader, askAt, stoppedAt } = afterCrash(topic, phase);
  expect([askAt(stoppedAt + 29_999), leader.entry(0)!.holder]).toEqual([["wait", 0], "m/1"]);
  expect(askAt(stoppedAt + 30_000)).toEqual(["adopted", 0]);
});

test("R31: if a node that counted as stopped comes back, its tasks begin their wait anew, but only once", () => {
  const { leader, askAt, stoppedAt } = afterCrash();
  expect(askAt(stoppedAt + 10_000)).toEqual(["adopted", 20_000]);
  leader.attach("m/1");
  expect(askAt(stoppedAt + 30_000)).toEqual(["adopted", 10_000]);
  leader.attach("m/1");
  expect(askAt(stoppedAt + 40_000)).toEqual(["adopted", 0]);
});

test("R31: a new leader takes a row without details for a move in doubt", () => {
  const leader = new OneLeader(LATE);
  leader.recorded([9], ["pay-7"], { end: JournalOutcome.unclearElsewhere });
  leader.activate("m/1");
  const question = { partitionId: 0, offset: 0, hash: { hi: 1, lo: 1 }, original: null };
  expect(leader.leader.state.settling.remainingMs(question)).toBeGreaterThan(25_000);
});

/** A node adopts the record at offset 0, which a lost node had reserved, while effects may arrive for 28 s. */
function adoptUnsettled(conditions: StartConditions) {
  const member = new OneMember(LATE).own({ committed: 0, metadata: metadataOf({ position: 0, mayRun: [0, 1] }) });
  member.fetched(0, [0], 1, { waits: new Map([[0, conditions]]) });
  member.tick(100);
  member.answerClaim(ClaimVerdict.doubtful);
  member.tick(100);
  const { number, ownership } = member.reports.flatMap(({ doubts }) => doubts).at(-1)!;
  const adoption = { results: Uint8Array.of(ClaimVerdict.adopted), grantNumbers: Float64Array.of(1) };
  member.decide({ number, ownership, ...adoption, settlesInMs: Uint32Array.of(28_000) });
  return member.last("side-topic-write");
}

test("R31: a task that is due only in an hour cannot have run on the lost node, so it moves without doubt", () => {
  expect(adoptUnsettled({ attempts: 0, ms: 3_600_000 })).toMatchObject({ kind: "later", reason: "later" });
});

test("R23g: a task that moves after a crash stays suspicious", () => {
  const move = { reason: "later-unclear", waitMs: 28_000, runs: { suspicious: 1 } };
  expect(adoptUnsettled({ attempts: 0, ms: 0 })).toMatchObject(move);
});
