import { describe, expect, test } from "bun:test";
import type { SuspicionCount } from "../../src/core/protocol/events.ts";
import type { Usage } from "../../src/core/protocol/shares.ts";
import { IN_TWO, OneLeader, QUARANTINE_MS, SETTLE_MS } from "./one-leader.ts";
import { LEADER, OneMember, syncChunk } from "./one-member.ts";
import { claimOf, doubtsOf, type Overrides } from "./support.ts";

const [SELF, OTHER] = ["node/1", "other/1"];
const ALL = [LEADER, SELF, OTHER];

/** A member with its state, in a cell of three whose leader is replaceable. */
class Follower extends OneMember {
  constructor(overrides?: Overrides) {
    super(overrides);
    this.step({ type: "members", members: ALL });
    this.step({ type: "coordinator-deadline", at: Infinity });
    this.step({ type: "leader", leader: { incarnation: LEADER, epoch: 1, isReplaceable: true } });
    this.say(syncChunk(1, true));
  }

  get suspicions(): (number | null)[] {
    return this.all("suspect-leader").map(({ epoch }) => epoch);
  }

  pass(ms: number): void {
    for (let left = ms; left > 0; left -= 20) this.tick(20);
  }

  stall(ms: number): void {
    this.now += ms;
    this.step({ type: "loop-stalled", ms, blockedMs: 0 });
  }

  losesLink(): void {
    this.step({ type: "disconnected", connection: this.connection });
  }

  suspects(): this {
    this.losesLink();
    this.pass(300);
    return this;
  }

  counts(count: Partial<SuspicionCount>, epoch = 1): void {
    this.step({ type: "suspicions", epoch, count: { suspecting: 2, registered: 3, inSync: ALL, ...count } });
  }

  welcomedAgain(): void {
    this.step({ type: "connected", connection: ++this.connection, peer: LEADER, outgoing: true });
    this.say({ kind: "welcome", epoch: 1, active: true, resumeSeq: 0, member: true });
  }
}

describe("R4: a node suspects its leader", () => {
  test("when a closed link is not back after 300 ms, and until the leader is heard again", () => {
    const node = new Follower();
    node.losesLink();
    node.pass(280);
    expect(node.suspicions).toEqual([]);
    node.pass(20);
    expect(node.suspicions).toEqual([1]);
    node.counts({ suspecting: 1 });
    expect(node.core.waitingFor).toBe(
      "the leader leader, which is suspected because its link was closed, and could not be opened again " +
        "(1 of 3 nodes suspect it, and 2 can replace it)",
    );
    node.welcomedAgain();
    expect(node.suspicions).toEqual([1, null]);
    expect(node.core.waitingFor).toBe("");
  });

  test("not if each closed link comes back in time", () => {
    const node = new Follower();
    for (let i = 0; i < 30; i++) {
      node.losesLink();
      node.pass(200);
      node.welcomedAgain();
    }
    expect(node.suspicions).toEqual([]);
  });

  test("after a silence of four thirds of a lease", () => {
    const node = new Follower();
    node.pass(3_980);
    expect(node.suspicions).toEqual([]);
    node.pass(20);
    expect(node.suspicions).toEqual([1]);
    expect(node.core.ctx.suspicions).toMatchObject([{ nodeId: "leader", reason: "it stopped answering" }]);
    node.acknowledge();
    expect(node.suspicions).toEqual([1, null]);
  });

  test("not before it has had a heartbeat to read its sockets, if the node itself stood still", () => {
    const [silent, unlinked] = [new Follower(), new Follower()];
    silent.pass(3_000);
    unlinked.losesLink();
    for (const node of [silent, unlinked]) {
      node.stall(2_500);
      node.pass(480);
      expect(node.suspicions).toEqual([]);
      node.pass(20);
      expect(node.suspicions).toEqual([1]);
    }
  });

  test("also if the node stalls all the time, and a stall does not end the suspicion", () => {
    const node = new Follower();
    node.losesLink();
    for (let i = 0; i < 4; i++) node.stall(1_000);
    expect(node.suspicions).toEqual([1]);
    const early = new Follower().suspects();
    early.stall(1_000);
    expect(early.suspicions).toEqual([1]);
  });

  test("never if the leader is not replaceable", () => {
    const node = new OneMember();
    node.step({ type: "disconnected", connection: node.connection });
    for (let i = 0; i < 100; i++) node.tick(100);
    expect(node.all("suspect-leader")).toEqual([]);
  });

  test("never if that leader has not welcomed it", () => {
    const node = new Follower().suspects();
    node.step({ type: "leader", leader: { incarnation: OTHER, epoch: 2, isReplaceable: true } });
    node.pass(10_000);
    expect(node.suspicions).toEqual([1, null]);
  });

  test("and counts the suspicions every 100 ms, one count at a time", () => {
    const node = new Follower().suspects();
    node.pass(1_000);
    expect(node.all("count-suspicions")).toHaveLength(1);
    node.step({ type: "suspicions", epoch: 1, count: null });
    node.pass(80);
    expect(node.all("count-suspicions")).toHaveLength(1);
    node.pass(20);
    expect(node.all("count-suspicions")).toHaveLength(2);
  });
});

describe("R4: a node replaces the leader that it suspects", () => {
  test.each([
    [2, 3, 2, true],
    [3, 4, 2, true],
    [3, 5, 3, true],
    [1, 3, 1, false],
    [1, 2, 1, true],
    [0, 2, 1, false],
    [1, 2, 2, false],
    [2, 4, 2, false],
    [2, 3, 3, false],
  ])("if %d of %d nodes do, with minInSync %d: %p", (suspecting, registered, minInSync, replaces) => {
    const node = new Follower({ settings: { minInSync } }).suspects();
    node.pass(200);
    node.counts({ suspecting, registered });
    node.counts({ suspecting, registered });
    expect(node.all("compete")).toEqual(replaces ? [{ type: "compete", highestKnownEpoch: 1, replaces: 1 }] : []);
  });

  test("in a cell of two only after 100 ms, and not if the leader has evicted it by then", () => {
    const node = new Follower({ settings: { minInSync: 1 } }).suspects();
    node.pass(80);
    node.counts({ suspecting: 1, registered: 2 });
    node.pass(20);
    node.counts({ suspecting: 1, registered: 2, inSync: [LEADER] });
    expect(node.all("compete")).toEqual([]);
  });

  test("in a cell of two, and resigns without a write if its eviction was stored just before the election", () => {
    const node = new Follower({ settings: { minInSync: 1 } }).suspects();
    node.step({ type: "members", members: [LEADER, SELF] });
    node.pass(200);
    node.counts({ suspecting: 1, registered: 2 });
    node.wins(2, { incarnations: [LEADER], version: 2 });
    node.pass(2_100);
    expect(node.all("resign")).toMatchObject([{ epoch: 2 }]);
    expect(node.all("write-in-sync")).toEqual([]);
  });

  test.each<[string, (node: Follower) => void]>([
    ["it is outside the in-sync set", (node) => node.counts({ inSync: [LEADER, OTHER] })],
    ["the count is about another epoch", (node) => node.counts({}, 7)],
    ["the leader has spoken since", (node) => (node.welcomedAgain(), node.counts({}))],
    ["it drains", (node) => (node.step({ type: "drain" }), node.counts({}))],
    ["its state is incomplete", (node) => (node.core.replica.markPartial(), node.counts({}))],
  ])("not if %s", (_, act) => {
    const node = new Follower().suspects();
    act(node);
    expect(node.all("compete")).toEqual([]);
  });

  test.each([true, false])("and waits only for the others (the coordinator names it first: %p)", (isNamedFirst) => {
    const node = new Follower().suspects();
    node.counts({});
    const dials = node.all("dial").length;
    if (isNamedFirst) node.step({ type: "leader", leader: { incarnation: SELF, epoch: 2, isReplaceable: true } });
    node.wins(2, { incarnations: ALL, version: 1 });
    node.pass(500);
    expect(node.core.leader!.activation.phase).toBe("merging");
    node.step({ type: "connected", connection: 9, peer: OTHER, outgoing: false });
    const say = (message: Parameters<Follower["say"]>[0]): unknown =>
      node.step({ type: "message", connection: 9, to: SELF, message });
    say({ kind: "attach", epoch: 1, appliedEpoch: 1, appliedSeq: 0, draining: false });
    say({ ...syncChunk(2, false), purpose: "merge" });
    expect(node.sent("state-chunk", 9)).not.toEqual([]);
    expect(node.all("dial")).toHaveLength(dials);
    expect(node.core.ctx.suspicions.at(-1)).toMatchObject({ nodeId: "leader", action: "took over as the leader" });
    expect(node.core.leader!.state.formerLeaderActsUntil).toBe(node.now - 500 + 3_000);
  });

  test("and does not start without the last set, although the old leader was named long ago", () => {
    const node = new Follower();
    for (let i = 0; i < 60; i++) {
      node.pass(500);
      node.acknowledge();
    }
    node.suspects().counts({});
    node.wins(2, { incarnations: [LEADER, OTHER], version: 1 });
    node.pass(2_100);
    expect(node.all("resign")).toMatchObject([{ epoch: 2 }]);
  });
});

describe("a replaceable leader", () => {
  const confirm = (leader: OneLeader, confirmedAt: number): unknown =>
    leader.step({ type: "coordinator-deadline", at: Infinity, confirmedAt });

  test("R17: leads for one lease after its epoch was confirmed, also if its session lasts", () => {
    const leader = new OneLeader().activate("m/1");
    confirm(leader, leader.now - 1_000);
    leader.acknowledge("m/1");
    const acks = leader.messagesTo("m/1", "ack");
    expect(acks.at(-1)!.leaseMs).toBe(2_000);
    leader.tick(2_000);
    leader.acknowledge("m/1");
    expect(leader.messagesTo("m/1", "ack")).toEqual(acks);
    expect(leader.leader.state.mayAct()).toBe(false);
  });

  test("R12: ends a quarantine only if its epoch was confirmed after the node had to stop", () => {
    const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
    leader.claim("m/1", claimOf(1, [0]));
    const stoppedAt = leader.now + QUARANTINE_MS;
    leader.detach("m/1");
    leader.pass(3_500);
    leader.moveTo("n/1", 2, { mayRun: Float64Array.of(0, 1) });
    leader.pass(stoppedAt + SETTLE_MS - leader.now);
    confirm(leader, stoppedAt - 1);
    expect(leader.doubt("n/1", doubtsOf(2, [0], IN_TWO))).toEqual(["wait"]);
    confirm(leader, stoppedAt);
    expect(leader.doubt("n/1", doubtsOf(3, [0], IN_TWO))).toEqual(["adopted"]);
  });
});

describe("R27: the first token of a new leader comes", () => {
  const WANTS = { topic: 0, concurrency: 0, perSecond: 100, isActive: true, slots: 0, used: 0, slotsWanted: 0 };

  function firstTokenMs(before: "replaced" | "gone", meanwhile?: (leader: OneLeader) => void): number {
    const leader = new OneLeader({ topic: { effectSettleMs: 0 } });
    leader.step({ type: "leader", leader: { incarnation: "old/1", epoch: 6 } });
    leader.tick(3_000);
    if (before === "gone") leader.step({ type: "leader", leader: null });
    leader.epoch = 7;
    leader.win({ incarnations: ["old/1", "m/1"], version: 1 });
    leader.takeOver("m/1");
    meanwhile?.(leader);
    const since = leader.now;
    const shares = () => leader.messagesTo("m/1", "shares").flatMap((message) => message.shares);
    while (!shares().some(({ tokens }) => tokens > 0) && leader.now < since + 10_000) {
      leader.tick(50);
      const usage: Usage = { ...WANTS, number: shares().at(-1)?.number ?? 0, tokensWanted: 5, started: 0 };
      leader.acknowledge("m/1", { usages: [usage] });
    }
    return leader.now - since;
  }

  test("at once if the record of the old leader was gone", () => {
    expect(firstTokenMs("gone")).toBeLessThan(200);
  });

  test("after a lease if the old leader was replaced, because that one may go on", () => {
    expect(firstTokenMs("replaced")).toBeWithin(3_000, 3_200);
  });

  test("at once if the replaced leader is proven dead", () => {
    const proves = (leader: OneLeader): unknown => leader.step({ type: "death-proven", incarnation: "old/1" });
    expect(firstTokenMs("replaced", proves)).toBeLessThan(200);
  });
});
