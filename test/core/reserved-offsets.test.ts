/** Rules C1 to C5: each commit reserves the tasks that may run until the next commit. */
import { expect, test } from "bun:test";
import { MANY_GRANTS } from "../support/cell.ts";
import * as fc from "fast-check";
import {
  bitAt,
  type FullCommitMetadata,
  RESERVED_RANGES_MAX,
  BITMAP_OFFSETS_MAX,
  parseMetadata,
} from "../../src/core/member/partition/metadata.ts";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { DIRTY_FLAG, FREE_FLAG, GrantPhase, ClaimVerdict } from "../../src/core/protocol/messages.ts";
import { covers } from "../../src/core/collections/ranges.ts";
import { IN_TWO, OneLeader } from "./one-leader.ts";
import { granted, metadataOf, OneMember, syncChunk } from "./one-member.ts";
import { claimOf, deltaOf, doubtsOf, outcomeBatchOf, hashesOf, runningCell, watermarkOf } from "./support.ts";

function reserved(member: OneMember): number[] {
  const { mayRun } = member.lastCommit;
  const offsets: number[] = [];
  for (let i = 0; i < mayRun.length; i += 2) for (let at = mayRun[i]!; at < mayRun[i + 1]!; at++) offsets.push(at);
  return offsets;
}

test("rule C1: a task is claimed and granted at once, and starts when a commit that reserves it is acknowledged", () => {
  const member = granted(40, { settings: { concurrency: 10 } });
  expect(member.started).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  expect(reserved(member)).toEqual(member.started);
  expect(member.stateOf(39)).toBe(LocalTaskState.granted);
  member.end(0, "success");
  member.tick(2);
  expect(reserved(member)).toContain(10);
  expect(member.started).toHaveLength(10);
  member.commitDone();
  expect(member.started).toHaveLength(11);
});

function retryDue(): OneMember {
  const member = granted(1, { topic: { retryDelaysMs: [200] }, settings: { hasExactDelays: true } });
  expect(member.started).toEqual([0]);
  member.end(0, "failure");
  member.tick(100);
  expect(reserved(member)).not.toContain(0);
  return member;
}

test("rule C1: the next attempt of a task waits while a commit is under way that does not reserve the task", () => {
  const member = retryDue();
  member.tick(100);
  expect(member.started).toEqual([0]);
  member.commitDone();
  expect(member.started).toEqual([0]);
  member.tick(2);
  expect(reserved(member)).toContain(0);
  member.commitDone();
  expect(member.started).toEqual([0, 0]);
});

test("rule C1: a commit that got no response can hold a task back until two later commits are acknowledged", () => {
  const member = retryDue();
  member.commitDone("unknown");
  for (const runs of [1, 2]) {
    member.tick(100);
    expect(reserved(member)).toContain(0);
    member.commitDone();
    expect(member.started).toHaveLength(runs);
  }
});

test("rule C1: after a refused commit nothing starts until the next rebalance", () => {
  const startsAfter = (outcome: "committed" | "refused"): number => {
    const member = granted(1_000, { settings: { concurrency: 2 } });
    const running = (): number[] =>
      member.started.filter((offset) => member.stateOf(offset) === LocalTaskState.executing);
    for (let i = 0; i < 20; i++) {
      for (const offset of running()) member.end(offset, "success");
      member.tick(2);
      member.commitDone();
    }
    while (!member.core.member.commits.busy) {
      member.end(running()[0]!, "success");
      member.tick(30);
    }
    expect(member.partition.reservedOffsets.mayStart(member.started.length)).toBe(true);
    const before = member.started.length;
    member.commitDone(outcome);
    for (const offset of running()) member.end(offset, "success");
    return member.started.length - before;
  };
  expect(startsAfter("committed")).toBeGreaterThan(0);
  expect(startsAfter("refused")).toBe(0);
});

/** Collects the commits that the partition's next owner may read if this node crashes now. */
class Left {
  #acknowledged: FullCommitMetadata;
  #lost: { readonly commit: FullCommitMetadata; acknowledgedSince: number }[] = [];
  #member: OneMember;

  constructor(member: OneMember) {
    this.#member = member;
    this.#acknowledged = member.lastCommit;
  }

  answer(outcome: "committed" | "unknown"): void {
    const commit = this.#member.lastCommit;
    if (!this.#member.core.member.commits.busy) return;
    this.#member.commitDone(outcome);
    if (outcome === "unknown") {
      this.#lost.push({ commit, acknowledgedSince: 0 });
      return;
    }
    this.#acknowledged = commit;
    for (const lost of this.#lost) lost.acknowledgedSince++;
    this.#lost = this.#lost.filter(({ acknowledgedSince }) => acknowledgedSince < 2);
  }

  commits(): FullCommitMetadata[] {
    const underWay = this.#member.core.member.commits.busy ? [this.#member.lastCommit] : [];
    return [this.#acknowledged, ...this.#lost.map(({ commit }) => commit), ...underWay];
  }
}

function reservesOrFinishes({ position, mayRun, finals }: FullCommitMetadata, offset: number): boolean {
  return offset < position || covers(mayRun, offset) || bitAt(finals, offset - position);
}

test("rule C1: whichever commit a new owner reads after a crash, it reserves each task that may have run or marks it as final", async () => {
  const what = fc.constantFrom("committed", "unknown", "success", "failure", "doubt", "answers", "checked", "time");
  const steps = fc.array(fc.tuple(what, fc.nat(1_000)), { minLength: 20, maxLength: 150 });
  await fc.assert(
    fc.property(steps, (story) => {
      const member = new OneMember({ settings: { concurrency: 6 }, topic: { attemptsMax: 99 } })
        .own({ logEnd: 60 })
        .deliver(0, 60);
      const left = new Left(member);
      const mayHaveRun = new Set<number>();
      const running: number[] = [];
      let seen = 0;
      for (const [step, which] of story) {
        const offset = running[which % Math.max(1, running.length)];
        if (step === "committed" || step === "unknown") left.answer(step);
        else if (step === "answers") member.answerAll();
        else if (step === "checked") {
          const check = member.all("check").at(-1);
          if (check !== undefined) member.step({ ...check, type: "check-result", answer: "not-executed" });
        } else if (step === "time") {
          member.tick(which);
          member.acknowledge();
        } else if (offset !== undefined) {
          running.splice(running.indexOf(offset), 1);
          if (step === "failure") mayHaveRun.delete(offset);
          member.end(offset, step === "doubt" ? "unknown" : step);
        }
        for (const started of member.started.slice(seen)) {
          mayHaveRun.add(started);
          running.push(started);
        }
        seen = member.started.length;
        for (const commit of left.commits())
          expect({ commit, missing: [...mayHaveRun].filter((at) => !reservesOrFinishes(commit, at)) }).toEqual({
            commit,
            missing: [],
          });
      }
    }),
    { numRuns: 60 },
  );
});

test("rule C2: a new owner reserves the tasks of the last commit until they are final or granted to the new owner", () => {
  const left = (prepare: (member: OneMember) => void): number[] => {
    const member = new OneMember();
    const metadata = metadataOf({ position: 10, mayRun: [12, 14, 30, 31], finals: Uint8Array.of(0b100000) });
    member.own({ committed: 10, metadata, logEnd: 100 });
    member.step({ type: "watchdog", healthyUntil: member.now });
    prepare(member);
    member.barrier();
    expect(bitAt(member.lastCommit.finals, 15 - member.lastCommit.position)).toBe(true);
    return reserved(member);
  };
  const fetched = (member: OneMember) => {
    member.deliver(10, 5);
    member.answerClaim(ClaimVerdict.doubtful);
    member.tick(2);
  };
  expect(left(() => {})).toEqual([12, 13, 30]);
  expect(left((member) => fetched(member))).toEqual([12, 13, 30]);
  const settled = (verdict: ClaimVerdict) =>
    left((member) => {
      fetched(member);
      member.answerDoubts(verdict);
    });
  expect(settled(ClaimVerdict.wait)).toEqual([12, 13, 30]);
  expect(settled(ClaimVerdict.adopted)).toEqual([12, 13, 30]);
  expect(settled(ClaimVerdict.granted)).toEqual([30]);
  expect(settled(ClaimVerdict.executed)).toEqual([30]);
});

test("rule C2: a node without a lease reserves all tasks of the last commit, because its table can be out of date", () => {
  const left = (pauseMs: number): number[] => {
    const member = new OneMember();
    member.own({ committed: 10, metadata: metadataOf({ position: 10, mayRun: [30, 31] }), logEnd: 100 });
    member.say(syncChunk(1, true));
    const { entries, ...delta } = deltaOf({ 30: FREE_FLAG });
    member.say({ kind: "delta", epoch: 1, delta: { ...delta, entries: [{ ...entries[0]!, holder: "" }] } });
    member.tick(pauseMs);
    member.barrier();
    return reserved(member);
  };
  expect(left(5)).toEqual([]);
  expect(left(10_000)).toEqual([30]);
});

test("rule C2: when the last commit is gone, a new owner reserves the tasks that may have run according to its table", () => {
  const member = new OneMember({ settings: { concurrency: 3 } }).own({ committed: null, logEnd: 100 });
  expect(reserved(member)).toEqual([]);
  member.barrier();
  member.say(syncChunk(1, true));
  const ended = { 5: GrantPhase.executed, 6: FREE_FLAG };
  const phases = { 3: GrantPhase.executing, 4: GrantPhase.granted, 7: FREE_FLAG | DIRTY_FLAG, ...ended };
  member.say({ kind: "delta", epoch: 1, delta: deltaOf(phases) });
  member.own({ committed: null, logEnd: 100 });
  expect(reserved(member)).toEqual([3, 4, 5, 7]); // 5 may have a record in a side topic, so it is final only with its row (J6)
  member.deliver(0, 10);
  member.answerClaim(ClaimVerdict.doubtful);
  member.barrier();
  expect(reserved(member)).toEqual([3, 4, 5, 7]);
});

test("rule C2: when the last commit is gone, a new owner also reserves a redriven dead letter that another node runs", () => {
  const member = new OneMember({ settings: { concurrency: 1 } });
  member.say(syncChunk(1, true));
  member.say({ kind: "delta", epoch: 1, delta: deltaOf({ 7: GrantPhase.executing }) });
  member.assign({ committed: null, logEnd: 100 });
  // A redriven dead letter is in doubt as soon as it is delivered. Here that is before the leader has answered the partition report.
  member.fetched(0, [0, 1, 2, 7], 8, { decisions: new Map([[7, [0, 3]]]) });
  member.inform();
  expect(reserved(member)).toContain(7);
});

test("rule C2: when the last commit is gone, a new owner says that everything below the watermark is final", () => {
  const member = new OneMember({ settings: { concurrency: 3 } });
  member.say(syncChunk(1, true));
  member.say({ kind: "delta", epoch: 1, delta: deltaOf({}, [watermarkOf(6)]) });
  member.own({ committed: null, logEnd: 100, info: { watermark: 6 } });
  const { position, finals } = member.lastCommit;
  expect({ position, finals }).toEqual({ position: 0, finals: Uint8Array.of(0b111111) });
});

/** The watermark is 6, and the node has fetched `count` records before the leader answers its partition report. */
function fetchedBeforeAnswer(count: number, partition: Parameters<OneMember["assign"]>[0]): OneMember {
  const member = new OneMember({ settings: { concurrency: 1 } });
  member.say(syncChunk(1, true));
  member.say({ kind: "delta", epoch: 1, delta: deltaOf({}, [watermarkOf(6)]) });
  member.assign({ logEnd: 100, ...partition });
  const offsets = Array.from({ length: count }, (_, i) => i);
  member.fetched(0, offsets, count, { decisions: new Map([[2, [0, 1]]]) }); // a redriven dead letter is in doubt at once
  return member;
}

test.each([
  ["gone", { committed: null }],
  ["another program's", { committed: 0 }],
  ["older than the watermark", { committed: 0, metadata: metadataOf({ position: 0 }) }],
])("rule C2: when the last commit is %s, the first commit passes what was fetched below the watermark", (_, commit) => {
  const firstCommit = (count: number): Pick<FullCommitMetadata, "position" | "finals"> => {
    const member = fetchedBeforeAnswer(count, commit);
    member.inform({ watermark: 6 });
    return member.lastCommit;
  };
  expect(firstCommit(8)).toMatchObject({ position: 6, finals: new Uint8Array(0) });
  expect(firstCommit(4)).toMatchObject({ position: 4, finals: Uint8Array.of(0b11) });
});

test("rule C2: when the last commit is gone, a new owner reserves fetched tasks that only its table's watermark passes", () => {
  const member = fetchedBeforeAnswer(6, { committed: null });
  member.inform({ watermark: 3 });
  expect(member.lastCommit.position).toBe(3);
  expect(reserved(member)).toEqual([3, 4, 5]);
});

test("rule C2: when the log seems shorter than what was read, a new owner reserves fetched tasks and passes none", () => {
  const member = new OneMember();
  member.say({ ...syncChunk(1, true), watermarks: [watermarkOf(2_000)] });
  member.assign({ logEnd: 4 });
  member.fetched(0, [0, 1, 2, 3], 4);
  member.inform({ watermark: 2_000 });
  expect(member.lastCommit.position).toBe(0);
  expect(reserved(member)).toEqual([0, 1, 2, 3]);
});

const FAR = BITMAP_OFFSETS_MAX + 100;

/** The watermark is `FAR`, and the node has fetched ten records more before the leader answers. */
function fetchFar(member: OneMember, partition: Parameters<OneMember["assign"]>[0]): void {
  member.say({ ...syncChunk(1, true), watermarks: [watermarkOf(FAR)] });
  member.assign({ logEnd: 2 * FAR, ...partition });
  member.deliver(0, FAR + 10, [], { claim: false });
}

test("rule C2: when a running task holds the position down, a commit reserves the dropped tasks beyond its bitmap", () => {
  const member = granted(1);
  member.barrier();
  member.lose();
  fetchFar(member, { committed: null });
  member.inform({ watermark: FAR });
  expect(member.lastCommit).toMatchObject({ position: 0, mayRun: [0, 1, BITMAP_OFFSETS_MAX, FAR] });
});

test("rule C2: a commit before the leader's answer reserves the fetched tasks below the watermark beyond its bitmap", () => {
  const member = new OneMember();
  fetchFar(member, { committed: 0, metadata: metadataOf({ position: 0 }) });
  member.followNext();
  member.tick(10);
  expect(member.lastCommit).toMatchObject({ position: 0, mayRun: [0, FAR] });
});

test("rule C2: a node that drains commits how the reserved tasks ended, also when it fetches nothing more", () => {
  const member = granted(4, { topic: { retryDelaysMs: [60_000] } });
  member.commitAll();
  member.end(0, "failure");
  member.step({ type: "drain" });
  member.barrier();
  expect(reserved(member)).toEqual([1, 2, 3]);
  const { metadata, position } = member.last("commit").commits[0]!;
  member.own({ committed: position, metadata, anchor: false });
  member.end(1, "success");
  member.end(2, "unknown");
  member.end(3, "success");
  member.barrier();
  const { mayRun, finals, attempts } = member.lastCommit;
  expect({ position, mayRun, attempts, finals }).toEqual({
    position: 0,
    mayRun: [2, 3],
    attempts: [0, 1],
    finals: Uint8Array.of(0b1010),
  });
});

test("rule C3: a commit reserves one task per free slot, and none that is not delivered or lies beyond the read-ahead", () => {
  const next = (concurrency: number, delivered: number): number =>
    reserved(new OneMember({ settings: { concurrency } }).own().deliver(0, delivered)).length;
  expect([next(10, 100), next(1, 100), next(10, 1), next(10, 0)]).toEqual([10, 1, 1, 0]);

  const spanned = granted(40, { settings: { uncommittedSpanMax: 10 } });
  spanned.commitAll();
  expect(reserved(spanned)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
});

test("rule C3: for quick handlers a commit reserves records that are not fetched yet, but none beyond the log's end", () => {
  const reservedAfter = (delivered: number): number[] => {
    const member = granted(delivered, { settings: { concurrency: 1_000 } }, { logEnd: 1_000 });
    for (let offset = 0; offset < delivered; offset++) member.end(offset, "success");
    member.tick(100);
    member.commitDone();
    member.tick(100);
    return reserved(member);
  };
  expect(reservedAfter(10).length).toBeWithin(15, 21);
  expect(reservedAfter(997)).toEqual([997, 998, 999]);
});

test("rule C3: quick handlers need few commits, and commits without a response do not reserve more and more", () => {
  const member = granted(1_000, { settings: { concurrency: 10 } });
  let ended = 0;
  const endAll = (): void => {
    for (let { started } = member; ended < started.length; { started } = member)
      while (ended < started.length) member.end(started[ended++]!, "success");
  };
  endAll();
  member.commitDone("unknown"); // this one was sent when the first handler had ended
  let before = Infinity;
  for (let i = 0; i < 10; i++) {
    member.tick(200);
    const ahead = reserved(member).filter((offset) => offset >= ended).length;
    expect(ahead).toBeLessThanOrEqual(before);
    before = ahead;
    member.commitDone("unknown");
  }
  const lost = member.all("commit").length;
  for (let ms = 0; ms < 500; ms += 2) {
    member.tick(2);
    member.commitDone();
    member.acknowledge();
    member.answerAll();
    endAll();
  }
  expect(ended).toBe(1_000);
  expect(member.all("commit").length - lost).toBeLessThanOrEqual(12);
});

test("rule C3: after a crash few tasks are in doubt, also when slow tasks followed many quick ones", () => {
  for (const quick of ["trickle", "burst"]) {
    const cell = runningCell({ partitions: 1, hasCheck: false, onUnknown: "drop", settings: { concurrency: 10 } });
    const slowFrom = quick === "trickle" ? 100 : 500;
    cell.handler = ({ offset }) => ({ ms: offset < slowFrom ? 1 : 30_000, outcome: "success" });
    cell.advance(3_000);
    for (let i = 0; quick === "trickle" && i < slowFrom; i++) {
      cell.produce(0);
      cell.advance(20);
    }
    cell.produceMany(0, 1_000 - cell.log[0]!.length);
    cell.until("slow ones run", () => cell.runs.length === slowFrom + 10);
    cell.advance(500);
    for (const name of ["a", "b", "c"]) cell.crash(name);
    for (const name of ["a", "b", "c"]) cell.start(name);
    cell.handler = () => ({ ms: 1, outcome: "success" });
    cell.drain();
    const dropped = cell.log[0]!.filter((_, offset) => cell.effects(cell.taskIdOf(0, offset)) === 0).length;
    expect(dropped).toBeLessThanOrEqual(2 * 10 + 2);
  }
});

test("rule C3: a node does not ask for tasks beyond the read-ahead, and makes no commits to reserve them", () => {
  const member = granted(12, { settings: { uncommittedSpanMax: 8, concurrency: 20 } });
  member.commitAll();
  expect(member.started).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  expect(member.stateOf(8)).toBe(LocalTaskState.held);
  const commits = member.all("commit").length;
  for (let i = 0; i < 20; i++) member.claim();
  expect(member.all("commit")).toHaveLength(commits);
  member.end(0, "success");
  member.tick(1_000);
  member.claim();
  member.answerAll();
  member.commitAll();
  expect(member.started.at(-1)).toBe(8);
});

test("rule C3: a commit reserves tasks that run or ended unknown; for failed tasks it has the number of attempts", () => {
  const member = granted(6, { settings: { concurrency: 4 }, topic: { retryDelaysMs: [60_000] } });
  member.commitAll();
  member.end(1, "failure");
  member.end(2, "unknown");
  member.commitAll();
  expect(member.started).toEqual([0, 1, 2, 3, 4, 5]);
  member.barrier();
  expect(member.lastCommit).toMatchObject({ mayRun: [0, 1, 2, 6], attempts: [1, 1] });
});

test("rule C3: after onUnknown let a task run, commits go on reserving it, even if the new run did not begin", () => {
  const member = granted(1, { topic: { hasCheck: false, onUnknown: "execute" } });
  member.end(0, "unknown");
  for (let i = 0; i < 20 && member.core.member.state.pendingClaims.outstanding.size === 0; i++) member.tick(200);
  member.answerDoubts(ClaimVerdict.adopted);
  member.commitAll();
  expect(member.started).toEqual([0, 0]);
  member.end(0, "notStarted");
  member.barrier();
  expect(member.lastCommit.mayRun).toEqual([0, 1]);
});

test("rule C3: the last commit before a rebalance, and all commits of a draining node, reserve only started tasks", () => {
  for (const [type, runs] of [
    ["revoked", [1, 2, 3]],
    ["drain", [2, 3]],
  ] as const) {
    const member = granted(20, { settings: { concurrency: 3 } });
    member.commitAll();
    member.end(0, "success");
    member.commitAll();
    expect(member.started).toEqual([0, 1, 2, 3]);
    expect(reserved(member).length).toBeGreaterThan(3);
    member.step({ type });
    member.end(1, "success");
    member.tick(100);
    while (member.core.member.commits.busy) member.commitDone();
    expect(reserved(member)).toEqual([...runs]);
  }
});

test("rule C3: a node that drains commits at once that it will start nothing more, since it may be killed soon", () => {
  const member = granted(3, { settings: { concurrency: 5 } }).deliver(3, 10); // the second claim gets no answer
  for (let i = 0; i < 2; i++) {
    member.commitAll();
    member.tick(1_000);
  }
  expect(member.core.member.commits.busy).toBe(false);
  expect(reserved(member)).toEqual([0, 1, 2, 3, 4]);
  member.step({ type: "drain" });
  expect(reserved(member)).toEqual([0, 1, 2]);
  member.commitDone();
  member.tick(1_000);
  expect(member.core.member.commits.busy).toBe(false);
});

test("rule C3: a commit reserves at most 64 ranges; the nearest are merged", () => {
  const member = granted(400, { settings: { concurrency: 400 }, topic: { retryDelaysMs: [60_000] } });
  while (member.started.length < 400) member.commitAll();
  const runs = (offset: number): boolean => (offset < 200 ? offset % 2 === 0 : offset % 20 === 0);
  for (let offset = 0; offset < 400; offset++) if (!runs(offset)) member.end(offset, "failure");
  member.barrier();
  const { mayRun } = member.lastCommit;
  expect(mayRun).toHaveLength(2 * RESERVED_RANGES_MAX);
  for (let offset = 0; offset < 400; offset++) if (runs(offset)) expect(covers(mayRun, offset)).toBe(true);
  expect(mayRun.slice(-4)).toEqual([360, 361, 380, 381]);
});

test("rule C4: after all nodes have died, only the few tasks that the last commits name are in doubt", () => {
  const cell = runningCell({ partitions: 3, hasCheck: false, onUnknown: "drop", settings: { concurrency: 10 } });
  cell.handler = () => ({ ms: 300, outcome: "success" });
  for (const partition of [0, 1, 2]) cell.produceMany(partition, 100);
  cell.advance(1_500);
  const running = cell.runs.filter(({ outcome }) => outcome === "running").length;
  expect(running).toBe(30);
  for (const name of ["a", "b", "c"]) cell.crash(name);
  for (const name of ["a", "b", "c"]) cell.start(name);
  cell.drain();
  const effects = cell.log.flatMap((records, partition) =>
    records.map((_, offset) => cell.effects(cell.taskIdOf(partition, offset))),
  );
  expect(Math.max(...effects)).toBe(1);
  const dropped = effects.filter((count) => count === 0).length;
  expect(dropped).toBeGreaterThanOrEqual(running);
  expect(dropped).toBeLessThanOrEqual(2 * running + 6);
});

function silentHolder(
  more: Parameters<OneLeader["moveTo"]>[2] = {},
  ids: (string | null)[] = [],
  position = 0,
): OneLeader {
  const leader = new OneLeader()
    .activate("m/1", "n/1", "o/1")
    .own("m/1", { position, ours: true, hadCommit: true, from: 0 });
  const offsets = [0, 1, 2].slice(position);
  expect(leader.claim("m/1", claimOf(1, offsets, { ids }))).toEqual(offsets.map(() => "granted"));
  leader.detach("m/1");
  leader.pass(4_000);
  leader.moveTo("n/1", 2, { mayRun: Float64Array.of(2, 3), ...more });
  return leader;
}

test("rule C5: a silent node's task that the last commit does not name is given away at once, without a check", () => {
  const leader = silentHolder();
  expect(leader.claim("n/1", claimOf(2, [0, 1, 2], IN_TWO))).toEqual(["granted", "granted", "doubtful"]);
  expect(leader.entry(0)).toMatchObject({ holder: "n/1", dirty: false, unknownRuns: 0 });
  expect(leader.doubt("n/1", doubtsOf(3, [2], IN_TWO))).toEqual(["wait"]);
  const doubting = silentHolder();
  expect(doubting.doubt("n/1", doubtsOf(2, [0, 2], IN_TWO))).toEqual(["granted", "wait"]);
});

test("rule C5: without this cell's latest commit every task of a silent node waits for the quarantine", () => {
  const foreign = silentHolder({ ours: false, from: -1, mayRun: new Float64Array(0) });
  expect(foreign.claim("n/1", claimOf(2, [0, 1], IN_TWO))).toEqual(["doubtful", "doubtful"]);
  expect(foreign.doubt("n/1", doubtsOf(3, [0], IN_TWO))).toEqual(["wait"]);
  const committedBefore = (position: number): OneLeader =>
    silentHolder({ position: 0, mayRun: new Float64Array(0) }, [], position);
  expect(committedBefore(0).claim("n/1", claimOf(2, [1], IN_TWO))).toEqual(["granted"]);
  expect(committedBefore(1).claim("n/1", claimOf(2, [1], IN_TWO))).toEqual(["doubtful"]);
});

test("rule C5: a connected node is asked about its task, even if the last commit does not reserve it", () => {
  const leader = silentHolder();
  leader.attach("m/1");
  leader.report("m/1");
  expect(leader.claim("n/1", claimOf(2, [0], IN_TWO))).toEqual(["doubtful"]);
  expect(leader.doubt("n/1", doubtsOf(3, [0], IN_TWO))).toEqual(["wait"]);
  expect(leader.question("m/1")).toMatchObject([{ offset: 0, revoke: true }]);
});

test("rule C5: a task of a silent node stays in doubt if another record with its id was executed or runs", () => {
  const ids = ["pay-7", null, null];
  const executed = silentHolder({}, ids);
  const hashes = hashesOf([5], ["pay-7"]);
  executed.report("o/1", { finished: [outcomeBatchOf(GrantPhase.executed, [5], { hashes })] });
  expect(executed.entry(0)).toMatchObject({ holder: "m/1", dirty: false });
  expect(executed.claim("n/1", claimOf(2, [0], { ...IN_TWO, ids }))).toEqual(["doubtful"]);
  const given = silentHolder({}, ids);
  expect(given.doubt("n/1", doubtsOf(2, [5], { ...IN_TWO, ids: ["pay-7"] }))).toEqual(["granted"]);
  expect(given.claim("n/1", claimOf(3, [0], { ...IN_TWO, ids }))).toEqual(["doubtful"]);
});

test("rule C5: records with the task id of a silent node's task wait until a new owner has read the last commit", () => {
  const leader = new OneLeader().activate("m/1", "n/1", "o/1").own("m/1");
  leader.own("n/1", { partitionId: 1 });
  const again = (number: number): string[] =>
    leader.doubt("n/1", doubtsOf(number, [0], { partitionId: 1, ids: ["pay-7"] }));
  expect(leader.claim("m/1", claimOf(1, [0], { ids: ["pay-7"] }))).toEqual(["granted"]);
  expect(again(2)).toEqual(["wait"]);
  leader.answer("m/1", "pending", { taskId: "pay-7" });
  leader.detach("m/1");
  leader.pass(20_000);
  expect(again(3)).toEqual(["wait"]);
  leader.moveTo("o/1", 2);
  expect(again(4)).toEqual(["granted"]);
  expect(leader.entry(0)).toMatchObject({ holder: "", unknownRuns: 0 });
});

test("rule C5: when a node with hundreds of grants dies in a cell without checks, only the tasks that its last commit reserves are parked", () => {
  const cell = runningCell({ hasCheck: false, settings: { concurrency: 5, limits: MANY_GRANTS } });
  cell.until("all in sync", () => cell.inSync.incarnations.length === 3);
  const owner = [...cell.nodes.values()].find((node) => node !== cell.activeLeader())!.name;
  cell.move(0, owner);
  cell.advance(500);
  cell.handler = () => ({ ms: 0, outcome: "hang" });
  cell.produceMany(0, 500);
  cell.until("it is granted them", () => cell.node(owner).core.member.state.partitions.get(0)!.granted > 400);
  cell.until("some run", () => cell.runs.length === 5);
  cell.crash(owner);
  const crashedAt = cell.now;
  cell.handler = () => ({ ms: 5, outcome: "success" });
  cell.until("the others run", () => cell.runs.length > 400, 12_000);
  expect(cell.now - crashedAt).toBeLessThan(12_000);
  cell.drain();
  expect(cell.sideTopicWrites.length).toBeGreaterThanOrEqual(5);
  expect(cell.sideTopicWrites.length).toBeLessThanOrEqual(12);
  expect(cell.runs.length + cell.sideTopicWrites.length).toBe(505);
});

test("rule C5: a node that missed a rebalance starts nothing that a later owner ran", () => {
  for (const commits of ["refused", "lost"] as const) {
    // Commits are rare, so the node does not take back its reserved tasks while it has no link.
    const cell = runningCell({ settings: { concurrency: 2, commitIntervalMs: 20_000 } });
    cell.until("all in sync", () => cell.inSync.incarnations.length === 3);
    const [stale, owner] = ["a", "b", "c"].filter((name) => name !== cell.activeLeader()!.name) as [string, string];
    cell.move(0, stale);
    cell.advance(500);
    cell.handler = ({ node }) => ({ ms: node === stale ? 5 : 60_000, outcome: "success" });
    // The node's claims are lost. So its last commit reserves two tasks that it has not started.
    cell.dropMessage = (from, _to, message) => from === stale && message.kind === "report" && message.claims.length > 0;
    cell.produceMany(0, 20);
    cell.advance(200);
    expect(cell.runs).toEqual([]);
    expect(parseMetadata(cell.metadata[0]!, 0)!.mayRun).toEqual([0, 2]);
    cell.node(stale).deaf = true;
    cell.commitOutcome = (name) => (name === stale ? commits : "committed");
    cell.move(0, owner);
    cell.until("the new owner runs both", () => cell.runs.filter(({ node }) => node === owner).length === 2);
    cell.dropLinks(stale);
    cell.advance(500);
    cell.crash(owner, { effect: true });
    cell.dropMessage = () => false;
    cell.advance(8_000);
    for (const offset of [0, 1]) expect(cell.effects(cell.taskIdOf(0, offset))).toBe(1);
  }
});
