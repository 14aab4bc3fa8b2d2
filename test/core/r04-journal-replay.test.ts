import { describe, expect, test } from "bun:test";
import { hashOf } from "../support/cell.ts";
import { OneLeader } from "./one-leader.ts";
import { LEADER, OneMember, syncChunk } from "./one-member.ts";
import { hashesOf, ONE_ROW, type OneCore } from "./support.ts";

function replays<T extends OneCore>(node: T, isDone = false): T {
  node.step({ type: "journal-replay", isDone });
  return node;
}

describe("R4: a node that still reads the journal", () => {
  /** Returns after how long the member competes for a free leadership. */
  function waitsMs(member: OneMember, doneAfterMs = Infinity): number {
    member.say(syncChunk(1, true));
    member.step({ type: "leader", leader: null });
    const began = member.now;
    member.step({ type: "in-sync-read", epoch: 0, inSync: { incarnations: [member.incarnation], version: 1 } });
    while (member.all("compete").length === 0) {
      member.tick(10);
      if (member.now - began === doneAfterMs) replays(member, true);
    }
    return member.now - began;
  }

  test("competes 250 ms after a node that has read it, or as soon as it is done", () => {
    expect(waitsMs(replays(replays(new OneMember()), true))).toBe(0);
    expect(waitsMs(replays(new OneMember()))).toBe(250);
    expect(waitsMs(replays(new OneMember()), 100)).toBe(100);
  });

  test("replaces a lost leader 250 ms after the majority, however long it has suspected it alone", () => {
    const node = replays(new OneMember());
    const inSync = [LEADER, node.incarnation, "other/1"];
    node.step({ type: "coordinator-deadline", at: Infinity });
    node.step({ type: "leader", leader: { incarnation: LEADER, epoch: 1, isReplaceable: true } });
    node.say(syncChunk(1, true));
    node.step({ type: "disconnected", connection: node.connection });
    const competesAfter = (ms: number, suspecting: number): boolean => {
      node.tick(ms);
      node.step({ type: "suspicions", epoch: 1, count: { suspecting, registered: 3, inSync } });
      return node.all("compete").length > 0;
    };
    const answers = [competesAfter(300, 1), competesAfter(400, 2), competesAfter(240, 2), competesAfter(10, 2)];
    expect(answers).toEqual([false, false, false, true]);
  });

  test("tells its leader when it is done", () => {
    const node = replays(new OneMember());
    node.tick(500);
    expect(node.sent("report").at(-1)!.hasReadJournal).toBeUndefined();
    replays(node, true).tick(500);
    expect(node.sent("report").at(-1)!.hasReadJournal).toBe(true);
  });
});

describe("R4: a leader that still reads the journal", () => {
  test.each([
    ["again after that node has led", "m/1", 1],
    ["not again after a third node has led", "x/1", 0],
  ])("resigns a second after another node has read it, and %s", (_, next, resignations) => {
    const leader = replays(new OneLeader()).activate("m/1");
    leader.pass(5_000, "m/1");
    leader.report("m/1", { hasReadJournal: true });
    leader.pass(900, "m/1");
    expect(leader.all("resign")).toEqual([]);
    leader.tick(100);
    expect(leader.all("resign")).toEqual([{ type: "resign", epoch: leader.epoch }]);

    leader.step({ type: "leader", leader: { incarnation: next, epoch: leader.epoch + 1 } });
    leader.epoch += 2;
    leader.win({ incarnations: [], version: 5 });
    leader.activate("n/1").report("n/1", { hasReadJournal: true });
    leader.pass(900, "n/1");
    leader.tick(100);
    expect(leader.all("resign").filter(({ epoch }) => epoch === leader.epoch)).toHaveLength(resignations);
  });

  test("stays if it is done within that second", () => {
    const leader = replays(new OneLeader()).activate("m/1");
    leader.report("m/1", { hasReadJournal: true });
    leader.pass(900, "m/1");
    replays(leader, true).pass(5_000, "m/1");
    expect(leader.all("resign")).toEqual([]);
  });

  test("stays if the node that has read it drains", () => {
    const leader = replays(new OneLeader()).activate("m/1");
    leader.report("m/1", { hasReadJournal: true, draining: true });
    leader.tick(1_200);
    expect(leader.all("resign")).toEqual([]);
  });
});

test("J12: a node that starts its replay over forgets its dedup windows, which would have a hole", () => {
  const node = replays(new OneMember());
  const rows = [{ ...ONE_ROW, ids: ["pay-7"], hashes: hashesOf([0], ["pay-7"]) }];
  node.step({ type: "journal-read", entries: [{ offset: 5, atMs: 1, rows }], next: 6 });
  const { ids } = node.core.replica;
  expect(ids.find(...hashOf("t:pay-7"))).toHaveLength(1);
  replays(node);
  expect([ids.find(...hashOf("t:pay-7")), ids.windows, ids.readTo]).toEqual([[], [], 0]);
});
