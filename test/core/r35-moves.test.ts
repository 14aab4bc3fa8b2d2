import { expect, test } from "bun:test";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { LATER_FROM } from "../../src/core/protocol/identity.ts";
import { FrameBudget } from "../../src/core/protocol/message-size.ts";
import { ClaimVerdict, type ReportMessage } from "../../src/core/protocol/messages.ts";
import { OneLeader, QUARANTINE_MS, SELF } from "./one-leader.ts";
import { OneMember } from "./one-member.ts";
import type { Overrides } from "./support.ts";

const DUE = LATER_FROM + 1;
const [FULL, IDLE, OLD] = ["full/1", "idle/1", "old/1"];

class Matcher extends OneLeader {
  constructor() {
    super();
    this.activate(FULL, IDLE, OLD);
    this.step({ type: "members", members: [SELF, FULL, IDLE, OLD], movingNodes: [SELF, FULL, IDLE] });
  }

  surplus(count: number, more: Partial<ReportMessage> = {}): void {
    this.acknowledge(FULL, { surplus: [{ topic: 0, count }], ...more });
  }

  offer(count: number, arrived = 0): void {
    this.acknowledge(IDLE, { offers: [{ partitionId: DUE, count, arrived }] });
  }

  /** Both nodes repeat their reports. */
  repeat(ms: number, arrived = 0): void {
    for (const end = this.now + ms; this.now < end;) {
      this.tick(250);
      this.acknowledge(OLD);
      this.surplus(100);
      this.offer(3, arrived);
    }
  }

  get matched(): number[] {
    return this.messagesTo(FULL, "matches").flatMap(({ matches }) => matches.map(({ count }) => count));
  }

  wanted(name: string) {
    this.acknowledge(name);
    return this.messagesTo(name, "ack").at(-1)!.wanted;
  }
}

test("R35: the leader names a topic as wanted for a minute after its surplus, and says nothing to a node of 0.11.0", () => {
  const leader = new Matcher();
  expect(leader.wanted(IDLE)).toEqual([]);
  leader.surplus(1);
  expect(leader.wanted(IDLE)).toEqual([{ topic: 0, hasSurplus: true, hasOffers: false }]);
  leader.pass(59_000);
  expect(leader.wanted(IDLE)).toEqual([{ topic: 0, hasSurplus: false, hasOffers: false }]);
  leader.pass(1_000);
  expect(leader.wanted(IDLE)).toEqual([]);
  expect(leader.messagesTo(OLD, "ack").filter(({ wanted }) => wanted !== undefined)).toEqual([]);
});

test("R35: the leader matches a slot once, however often it is offered while its task is on the way", () => {
  const leader = new Matcher();
  leader.surplus(10);
  leader.offer(3);
  leader.offer(3);
  leader.offer(2, 1);
  expect(leader.matched).toEqual([3]);
  leader.offer(2, 3);
  expect(leader.matched).toEqual([3, 2]);
});

test("R35: the leader matches no more than the surplus, and matches again what was not used", () => {
  const leader = new Matcher();
  leader.offer(3);
  leader.surplus(2);
  leader.surplus(5);
  leader.surplus(5, { unusedMatches: [{ partitionId: DUE, count: 2 }] });
  expect(leader.matched).toEqual([2, 1, 2]);
});

test("R35: the leader sends only probes, at doubling intervals, until a task arrives", () => {
  const leader = new Matcher();
  leader.repeat(1_900);
  expect(leader.matched).toEqual([3]);
  leader.repeat(1_000 + 4_000 + 8_000 + 15_000);
  expect(leader.matched).toEqual([3, 1, 1, 1]);
  leader.repeat(250, 6);
  expect(leader.matched).toEqual([3, 1, 1, 1, 3]);
});

test("R35: the leader forgets the offer of a node that has missed a heartbeat", () => {
  const leader = new Matcher();
  leader.offer(3);
  leader.tick(2 * leader.core.ctx.settings.heartbeatMs + 1);
  leader.surplus(1);
  expect(leader.matched).toEqual([]);
});

test("R35: the leader matches nothing for two quarantines after the loss of a node", () => {
  const leader = new Matcher();
  leader.detach(OLD);
  leader.pass(2 * QUARANTINE_MS);
  leader.surplus(1);
  leader.offer(1);
  expect([leader.matched, leader.wanted(IDLE)]).toEqual([[], undefined]);
  leader.pass(4_000);
  leader.surplus(1);
  leader.offer(1);
  expect(leader.matched).toEqual([1]);
});

const WANTED = [{ topic: 0, hasSurplus: true, hasOffers: true }];

/** It has one slot. */
class Node extends OneMember {
  constructor({ settings, topic }: Overrides = {}) {
    super({
      settings: { concurrency: 1, ...settings },
      topic: { laterPartitions: 3, dueTaskPartitions: 3, ...topic },
    });
    this.wanted = WANTED;
    this.own({ partitionIds: [0, DUE] });
  }

  /** The first task begins, and runs on. */
  fill(count: number, more: Parameters<OneMember["fetched"]>[3] = {}): this {
    const offsets = Array.from({ length: count }, (_, i) => i);
    this.fetched(0, offsets, count, { ids: offsets.map((offset) => `id-${offset}`), ...more });
    return this.pass(2_600);
  }

  pass(ms: number): this {
    for (const end = this.now + ms; this.now < end;) {
      this.tick(50);
      if (this.core.member.commits.busy) this.commitDone();
      this.acknowledge();
      if (this.core.member.state.pendingClaims.outstanding.size > 0) this.answerAll();
    }
    return this;
  }

  match(count: number): this {
    this.say({ kind: "matches", epoch: this.epoch, matches: [{ partitionId: DUE, count }] });
    return this;
  }

  get moved(): number[] {
    return this.all("side-topic-write").flatMap(({ offset, to }) => (to === DUE ? [offset] : []));
  }

  get numbered(): ReportMessage {
    return this.reports.findLast(({ number }) => number > 0)!;
  }
}

test("R35: a node reports its surplus only when it has survived its last start for 2 s, and then moves the next tasks", () => {
  const node = new Node();
  node.fetched(0, [0, 1, 2, 3], 4, { ids: ["a", "b", "c", "d"] });
  expect(node.pass(1_900).reports.flatMap(({ surplus = [] }) => surplus)).toEqual([]);
  expect(node.pass(400).numbered.surplus).toEqual([{ topic: 0, count: 3 }]);
  expect(node.match(2).pass(100).moved).toEqual([1, 2]);
  expect(node.last("side-topic-write")).toMatchObject({ kind: "later", waitMs: 0, attempts: 0 });
});

test("R35: a node offers its slot while the topic is wanted, and counts the moved tasks that have arrived", () => {
  const node = new Node().pass(600);
  expect(node.numbered.offers).toEqual([{ partitionId: DUE, count: 1, arrived: 0 }]);
  const dueRecords = new Map([[0, { origin: [0, 7], checkedTo: 0, isMoved: true }]] as const);
  node.fetched(0, [0], 1, { partitionId: DUE, ids: ["a"], dueRecords });
  node.tick(2);
  expect(node.numbered.offers ?? []).toEqual([]);
  node.answerDoubts(ClaimVerdict.granted);
  node.pass(200).end(0, "success", DUE);
  expect(node.pass(100).numbered.offers).toEqual([{ partitionId: DUE, count: 1, arrived: 1 }]);
  node.wanted = [];
  expect(node.pass(1_100).numbered.offers).toBeUndefined();
});

test("R35: a node sends nothing new to a leader that has not asked for it", () => {
  const node = new Node();
  node.wanted = undefined;
  const from = node.pass(600).reports.length;
  const fields = new Set(node.fill(4).reports.slice(from).flatMap(Object.keys));
  expect(fields.intersection(new Set(["surplus", "offers", "unusedMatches"]))).toEqual(new Set());
});

test("R35: a node sends nothing new to the next leader, which may be older", () => {
  const node = new Node().fill(4);
  const from = node.reports.length;
  node.followNext();
  node.tick(600);
  expect(node.reports.slice(from).map(({ surplus }) => surplus)).toEqual([undefined, undefined]);
});

test("R35: a node leaves the surplus out of a report that has no room for it", () => {
  const { moves } = new Node().fill(4).core.member.state.scheduler;
  expect(moves.takeForReport(new FrameBudget(0))).toBeNull();
  expect(moves.takeForReport(new FrameBudget(1_000))?.surplus).toHaveLength(1);
});

test("R35: a node moves a task without an id only after a commit with the marker, and not while a commit's outcome is unknown", () => {
  const node = new Node().fill(3, { ids: [] }).match(1);
  for (const outcome of ["unknown", "committed", "committed"] as const) {
    expect(node.moved).toEqual([]);
    node.partition.commits.setChanged(true);
    node.tick(100);
    node.answerAll();
    expect(node.lastCommit.hasUnlistedSideRecords).toBe(true);
    node.commitDone(outcome);
  }
  expect(node.moved).toEqual([1]);
});

test("R35: a node keeps and runs a task whose move has failed", () => {
  const node = new Node().fill(3).match(1).pass(100);
  node.step({ type: "side-topic-result", partitionId: 0, offset: 1, acknowledged: false });
  expect(node.match(1).pass(1_500).moved).toEqual([1, 2]);
  node.end(0, "success");
  expect(node.pass(200).stateOf(1)).toBe(LocalTaskState.executing);
});

test("R35: a node keeps retries, snoozed tasks, ticks and decided ones, and gives their matches back", () => {
  const waits = new Map([
    [1, { attempts: 1, ms: 100 }],
    [2, { attempts: 0, ms: 100, runs: { count: 0, checkedNotExecuted: 0, checkedUnknown: 0 } }],
    [3, { attempts: 0, ms: 1_000, isTick: true }],
  ]);
  const node = new Node().fill(6, { waits, decisions: new Map([[4, [0, 9]]]) });
  expect(node.match(4).pass(100).moved).toEqual([5]);
  expect(node.reports.flatMap(({ unusedMatches = [] }) => unusedMatches)).toEqual([{ partitionId: DUE, count: 3 }]);
});

test("R35: a node gives a match back when its slot has become free", () => {
  const node = new Node().fill(2);
  node.end(0, "success");
  expect(node.pass(200).match(1).pass(100).moved).toEqual([]);
  expect(node.reports.flatMap(({ unusedMatches = [] }) => unusedMatches)).toEqual([{ partitionId: DUE, count: 1 }]);
});

test("R35: a node moves 20 tasks of a key, and 20 more after its success", () => {
  const node = new Node().fill(60);
  node.partition.fetching.setLookups({ keyAt: () => 7 });
  expect(node.match(50).pass(600).moved).toHaveLength(20);
  node.end(0, "success");
  expect(node.pass(600).match(50).pass(600).moved).toHaveLength(40);
});

test.each<[string, Overrides, (node: Node) => unknown]>([
  ["has an order", { topic: { order: "key" } }, () => {}],
  ["has limits per key", { topic: { limits: { perKey: { concurrency: 5 } } } }, () => {}],
  ["backs off", {}, (node) => node.step({ type: "call-refused", partitionId: 0, retryAfterMs: 60_000 })],
  [
    "is paused",
    {},
    (node) =>
      node.step({ type: "paused-topics", paused: new Set([0]), resumedAgoMs: new Map(), registeredUntil: Infinity }),
  ],
])("R35: a node neither offers nor moves while its topic %s", (_, overrides, change) => {
  const idle = new Node(overrides);
  change(idle);
  expect(idle.pass(600).numbered.offers).toBeUndefined();
  const full = new Node(overrides).fill(4, { keys: [1, 2, 3, 4] });
  change(full);
  expect(full.pass(600).numbered.surplus).toBeUndefined();
  expect(full.match(1).pass(200).moved).toEqual([]);
});
