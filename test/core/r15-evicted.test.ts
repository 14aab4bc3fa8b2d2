/**
 * An evicted node may still run tasks for some time. During that time the coordinator's in-sync record names the node.
 */
import { expect, test } from "bun:test";
import { ANYBODY, EVICTED_MAX } from "../../src/core/leader/quarantine/evicted.ts";
import { OneLeader, QUARANTINE_MS, SETTLE_MS } from "./one-leader.ts";
import { doubtsOf, runningCell } from "./support.ts";

function record(leader: OneLeader): { incarnations: readonly string[]; evicted: readonly string[] } {
  const { incarnations, evicted } = leader.last("write-in-sync");
  return { incarnations, evicted };
}

function withoutN(): OneLeader {
  const leader = new OneLeader().activate("m/1", "n/1");
  leader.detach("n/1");
  leader.pass(3_000);
  expect(record(leader)).toEqual({ incarnations: ["L/1", "m/1"], evicted: ["n/1"] });
  return leader;
}

function evictedWhenJoining(leader: OneLeader, name: string): readonly string[] {
  leader.tick();
  if (leader.writeOutstanding) leader.setWritten();
  leader.attach(name);
  leader.acknowledge(name);
  leader.tick();
  expect(record(leader).incarnations).toContain(name);
  leader.setWritten();
  return record(leader).evicted;
}

test("R15: the record of the set names an evicted node until its quarantine is over", () => {
  const leader = withoutN();
  const heardAt = leader.leader.state.lastFrame.get("n/1")!;
  expect(evictedWhenJoining(leader, "p/1")).toEqual(["n/1"]);
  leader.detach("p/1");
  leader.pass(heardAt + QUARANTINE_MS + SETTLE_MS - 1 - leader.now);
  expect(evictedWhenJoining(leader, "q/1")).toEqual(["n/1", "p/1"]);
  leader.now++;
  expect(evictedWhenJoining(leader, "r/1")).toEqual(["p/1"]);
});

test("R15: the record of the set names an evicted node until effectSettleMs after the proof that it is dead", () => {
  const leader = withoutN();
  leader.step({ type: "death-proven", incarnation: "n/1" });
  leader.pass(SETTLE_MS - 1);
  expect(evictedWhenJoining(leader, "p/1")).toEqual(["n/1"]);
  leader.now++;
  expect(evictedWhenJoining(leader, "q/1")).toEqual([]);
});

test("R15: the record of the set names an evicted node that is connected again until it is back in the set", () => {
  const leader = withoutN();
  leader.attach("n/1");
  for (let i = 0; i < 80; i++) {
    leader.tick(250);
    leader.report("n/1");
    leader.acknowledge("m/1");
  }
  expect(evictedWhenJoining(leader, "p/1")).toEqual(["n/1"]);
  leader.acknowledge("n/1");
  leader.tick();
  expect(record(leader)).toEqual({ incarnations: ["L/1", "m/1", "p/1", "n/1"], evicted: [] });
});

test("R15: the record of the set does not name a node that drained", () => {
  const leader = new OneLeader().activate("m/1", "n/1");
  for (let i = 0; i < 4; i++) {
    leader.acknowledge("n/1", { draining: true, runsNothing: true });
    leader.acknowledge("m/1");
    leader.tick(100);
  }
  expect(record(leader)).toEqual({ incarnations: ["L/1", "m/1"], evicted: [] });
});

test("R15: a new leader records as evicted the missing members of the last set, and the nodes evicted from that set", () => {
  const leader = new OneLeader({ inSync: ["y/1", "m/1"], evicted: ["x/1"] });
  leader.members("m/1");
  leader.attach("m/1", { appliedEpoch: 4, epoch: 4 });
  leader.tick();
  leader.sendState("m/1");
  leader.tick(2_000);
  leader.acknowledge("m/1");
  leader.tick();
  expect(record(leader)).toEqual({ incarnations: ["L/1", "m/1"], evicted: ["x/1", "y/1"] });
  leader.setWritten("conflict");
  leader.setRead(["y/1", "m/1"], 3, ["w/1"]);
  leader.tick();
  leader.acknowledge("m/1");
  leader.tick();
  expect(record(leader).evicted).toEqual(["w/1", "y/1"]);
});

test.each([
  ["leaves out a last set that has drained", 5, ["x/1"]],
  ["lists the last set if the note of a drain is older", 4, ["x/1", "y/1"]],
])("R15: a new leader %s", (_, idleEpoch, evicted) => {
  const leader = new OneLeader({ inSync: ["y/1"], evicted: ["x/1"] });
  leader.step({ type: "leader", leader: null });
  leader.members("m/1");
  leader.epoch = 6;
  leader.win({ incarnations: ["y/1"], evicted: ["x/1"], version: 1 }, { idleEpoch });
  leader.attach("m/1");
  for (let i = 0; i < 8; i++) {
    leader.tick(1_000);
    leader.acknowledge("m/1");
  }
  expect(record(leader)).toEqual({ incarnations: ["L/1", "m/1"], evicted });
});

test("R15: a node counts as evicted only when the write of the set without it is known to have succeeded", () => {
  const leader = new OneLeader().activate("m/1", "n/1");
  leader.detach("n/1");
  leader.tick(3_000);
  leader.acknowledge("m/1");
  leader.setWritten("unknown");
  leader.setRead(["L/1", "m/1", "n/1"], 9);
  expect(leader.leader.state.inSync.evicted).toEqual([]);
  leader.tick();
  leader.setWritten();
  expect(leader.leader.state.inSync.evicted).toEqual(["n/1"]);
});

test("R15: above 64 evicted nodes the record of the set says that any node may be one, until the longest quarantine is over", () => {
  const many = Array.from({ length: EVICTED_MAX }, (_, i) => `x${i}/1`);
  const start = (evicted: string[]): OneLeader => new OneLeader({ inSync: ["y/1"], evicted }).activate("m/1");
  expect(record(start(many.slice(1))).evicted).toHaveLength(EVICTED_MAX);
  const leader = start(many);
  expect(record(leader).evicted).toEqual([ANYBODY]);
  for (const incarnation of [...many, "y/1"]) leader.step({ type: "death-proven", incarnation });
  leader.pass(leader.leader.state.activatedAt + QUARANTINE_MS + SETTLE_MS - 1 - leader.now);
  expect(evictedWhenJoining(leader, "p/1")).toEqual([ANYBODY]);
  leader.attach("q/1");
  leader.report("q/1");
  leader.now++;
  expect(evictedWhenJoining(leader, "r/1")).toEqual([ANYBODY]);
  leader.acknowledge("q/1");
  leader.tick();
  expect(record(leader).evicted).toEqual([]);
});

function unclean(options: { evicted?: readonly string[] }): OneLeader {
  const watermarks = { partitions: [{ partitionId: 0, from: 0, watermark: 3 }] };
  const leader = new OneLeader({ inSync: ["y/1", "z/1"], ...options, watermarks, topic: { partitions: 1 } });
  leader.activate("m/1");
  leader.own("m/1", { position: 3, hadCommit: true, ours: true, from: 0, mayRun: Float64Array.of(3, 8), logEnd: 20 });
  for (const incarnation of ["y/1", "z/1"]) leader.step({ type: "death-proven", incarnation });
  leader.pass(SETTLE_MS);
  return leader;
}

let number = 1_000;

function ask(leader: OneLeader, offset: number): string {
  return leader.doubt("m/1", doubtsOf(number++, [offset]))[0]!;
}

test("R15: suspects wait until the evicted nodes are proven dead too", () => {
  const leader = unclean({ evicted: ["x/1"] });
  expect(ask(leader, 4)).toBe("wait");
  leader.step({ type: "death-proven", incarnation: "x/1" });
  leader.pass(SETTLE_MS - 1);
  expect(ask(leader, 4)).toBe("wait");
  leader.now++;
  expect(ask(leader, 4)).toBe("adopted");
});

test("R15: suspects do not wait for an evicted node that has reported what it runs", () => {
  const leader = unclean({ evicted: ["x/1"] });
  leader.attach("x/1");
  leader.report("x/1", { outcomesComplete: false });
  expect(ask(leader, 4)).toBe("wait");
  leader.report("x/1");
  expect(ask(leader, 4)).toBe("adopted");
});

test("R15: suspects wait for no evicted node when an older version wrote the record of the set", () => {
  expect(ask(unclean({}), 4)).toBe("adopted");
});

test("R15: a task that an evicted node still runs is given to no other node after the rest of the set has died", () => {
  const cell = runningCell({ partitions: 1, settings: { isolationGraceMs: 40_000, isolateAfterMs: 44_000 } });
  cell.until("all in sync", () => cell.inSync.incarnations.length === 3);
  const runner = [...cell.nodes.values()].find((node) => node !== cell.activeLeader())!.name;
  cell.move(0, runner);
  cell.advance(1_000);
  cell.handler = () => ({ ms: 30_000, outcome: "success" });
  cell.produce(0);
  cell.until("it runs", () => cell.runs.length === 1);
  expect(cell.runs[0]!.node).toBe(runner);
  cell.cutPeers(runner);
  cell.until("it is evicted", () => cell.inSync.incarnations.length === 2);
  for (const name of ["d", "e"]) cell.start(name);
  cell.mayLead = (name) => name === "d" || name === "e";
  const others = ["a", "b", "c"].filter((name) => name !== runner);
  for (const name of others) cell.crash(name);
  for (const name of others) cell.proveDeath(name);
  cell.handler = () => ({ ms: 5, outcome: "success" });
  cell.until("another leads", () => cell.activeLeader() !== null);
  cell.until("both are in the group", () => cell.node("d").inGroup && cell.node("e").inGroup);
  cell.move(0, "d");
  cell.until("it is suspect", () => cell.node("d").core.member.state.doubtCount === 1);
  expect(cell.runs[0]!.endedAt).toBe(Infinity);
  cell.until("it has ended", () => cell.runs[0]!.endedAt !== Infinity, 40_000);
  expect(cell.runs).toHaveLength(1);
  expect(cell.checks).toEqual([]);
  cell.mayLead = () => true;
  cell.healPeers(runner);
  cell.drain();
  cell.verifyOnce();
});
