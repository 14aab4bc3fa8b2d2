/** Tasks that wait long move to the topic for later tasks, and hold up no other. */
import { expect, test } from "bun:test";
import { JournalOutcome } from "../../src/core/protocol/outcomes.ts";
import { LastRunEnd, GrantPhase, ClaimVerdict } from "../../src/core/protocol/messages.ts";
import { buildCommitContent } from "../../src/core/member/commits/commit-content.ts";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { granted, OneMember } from "./one-member.ts";

const PATIENT = { topic: { retryDelaysMs: [60_000] } };

function written(member: OneMember, offset = 0): void {
  member.step({ type: "side-topic-result", partitionId: 0, offset, acknowledged: true });
  member.tick(200);
}

test("R23c: a task whose next attempt is far away is written to the topic for later tasks, and then committed past", () => {
  const member = granted(2, PATIENT);
  member.end(1, "success");
  member.end(0, "failure");
  const [written1] = member.all("side-topic-write");
  expect(written1).toMatchObject({ kind: "later", reason: "later", attempts: 1, offset: 0 });
  expect(written1!.waitMs).toBeGreaterThanOrEqual(30_000);
  expect(member.stateOf(0)).toBe(LocalTaskState.writing);
  written(member);
  member.commitAll();
  expect(member.lastCommit.position).toBe(2);
  const rows = member.all("write-rows").flatMap((effect) => effect.rows);
  expect(rows.flatMap(({ ends }) => [...ends])).toContain(JournalOutcome.postponed);
  expect(member.finished.at(-1)!.phase).toBe(GrantPhase.dead);
});

test("J6: a node reports to the leader when an acknowledged commit marks a dead task as final", () => {
  const member = granted(2, PATIENT);
  const told = (): GrantPhase[] => {
    member.tick(200);
    member.acknowledge();
    return member.finished.map(({ phase }) => phase);
  };
  member.end(1, "failure"); // task 0 still runs, so the position cannot pass task 1
  written(member, 1);
  member.commitDone("unknown");
  expect(told()).toEqual([GrantPhase.dead]);
  member.commitAll();
  expect(told()).toEqual([GrantPhase.dead, GrantPhase.recorded]);
  expect(member.lastCommit.position).toBe(0);
});

test("R23c: a task that may have had an effect is written only when the effect must have happened", () => {
  const member = granted(1, PATIENT);
  member.end(0, "threw");
  expect(member.all("side-topic-write")).toEqual([]);
  expect(member.ask(0, 1, true)).toBe("running");
  for (let ms = 0; ms < 1_500; ms += 500) member.tick(500);
  expect(member.all("side-topic-write")).toEqual([]);
  member.tick(500);
  expect(member.all("side-topic-write")).toMatchObject([{ kind: "later", reason: "later-unclear" }]);
});

test("R23c: if the partition moves before that, the next owner must check the task", () => {
  const member = granted(1, PATIENT);
  member.end(0, "threw");
  member.lose();
  expect(member.ask(0, 1, true)).toBe("threw");
  expect(member.core.member.state.revoked.get(0, 0)).toMatchObject({ attempts: 1, openRun: LastRunEnd.threw });
});

test("R23c: a task that is due much later moves without a run; a nearer one waits in its partition, and no commit reserves it", () => {
  const member = new OneMember().own();
  const waits = new Map([
    [0, { attempts: 0, ms: 3_600_000 }],
    [1, { attempts: 0, ms: 2_000 }],
  ]);
  member.fetched(0, [0, 1, 2], 3, { waits });
  member.claim();
  expect(member.lastCommit.mayRun).toEqual([2, 3]);
  member.answerAll();
  member.commitAll();
  expect(member.all("side-topic-write")).toMatchObject([
    { kind: "later", offset: 0, attempts: 0, waitMs: 3_600_000 - 6 },
  ]);
  expect(member.started).toEqual([2]);
  for (let ms = 0; ms < 2_500; ms += 500) {
    member.tick(500);
    member.acknowledge();
    member.commitAll();
  }
  expect(member.started).toEqual([2, 1]);
});

test("R23c: while a record is being written to a side topic, commits list its task, because the next owner may find that record", () => {
  const member = new OneMember().own();
  member.fetched(0, [0, 1], 2, { waits: new Map([[0, { attempts: 0, ms: 3_600_000 }]]) });
  member.claim();
  member.answerAll();
  member.commitAll();
  expect(member.stateOf(0)).toBe(LocalTaskState.writing);
  expect(buildCommitContent(member.core.member.state, member.partition, 0).attempts).toEqual([0, 0]);
});

test("R23c: a task that comes back when it is due goes on with its attempts, at once", () => {
  const member = new OneMember().own();
  member.fetched(0, [0], 1, { waits: new Map([[0, { attempts: 2, ms: 0 }]]) });
  member.claim();
  member.answerClaim(ClaimVerdict.granted);
  member.commitAll();
  expect([...member.last("execute").attempts]).toEqual([3]);
});

test("R23c: an adopted task that is due in an hour stays in doubt if by some clock it is due within a minute", () => {
  const reasonWith = (leadMs: number): string => {
    const member = new OneMember().own();
    member.fetched(0, [0], 1, { waits: new Map([[0, { attempts: 0, ms: 3_600_000, leadMs }]]) });
    member.claim();
    member.answerClaim(ClaimVerdict.doubtful);
    member.tick(5);
    member.answerDoubts(ClaimVerdict.adopted);
    return member.last("side-topic-write").reason;
  };
  expect([0, 3_500_000, 3_550_000].map(reasonWith)).toEqual(["later", "later", "later-unclear"]);
});
