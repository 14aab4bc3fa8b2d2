/** Every message fits into one frame. A large state is sent only as fast as the receiver reads it. */
import { expect, test } from "bun:test";
import { BITMAP_BYTES_MAX } from "../../src/core/member/partition/metadata.ts";
import { estimateBytesMax } from "../../src/core/protocol/message-size.ts";
import type { PeerMessage } from "../../src/core/protocol/messages.ts";
import { LIMITS } from "../../src/core/protocol/settings.ts";
import { MessageEncoder } from "../../src/node/peers/wire/codec.ts";
import type { Cell } from "../support/cell.ts";
import { OneLeader } from "./one-leader.ts";
import { metadataOf, OneMember } from "./one-member.ts";
import { type OneCore, partitionReportOf, runningCell } from "./support.ts";

const BOOT = "0123456789abcdef0123456789abcdef";
const encoder = new MessageEncoder();
const small = {
  limits: { ...LIMITS, frameBytesMax: 4_096, inflightBytesMax: 16_384, slotsMax: 512, slowStartSlots: Infinity },
};

function largest(core: OneCore): number {
  return Math.max(...core.all("send").map(({ message }) => encoder.encode(BOOT, message).length));
}

test("R3: the results of a change that needs several deltas are sent when the last delta is acknowledged", () => {
  const leader = new OneLeader({ settings: small, inSync: ["z/1"] }).activate("m/1");
  const finals = new Uint8Array(60).fill(255);
  const partitions = Array.from({ length: 16 }, (_, partitionId) =>
    partitionReportOf({ partitionId, ours: true, hadCommit: true, from: 0, finals }),
  );
  const { seq } = leader.leader.state.replication;
  leader.report("m/1", { partitions });
  const deltas = leader.messagesTo("m/1", "delta").map(({ delta }) => delta.seq);
  expect(deltas.length).toBeGreaterThan(2);
  expect(deltas).toEqual(deltas.map((_, i) => seq + 1 + i));
  expect(largest(leader)).toBeLessThanOrEqual(4_096);
  const answers = () => leader.messagesTo("m/1", "partitions").flatMap((message) => message.partitions);
  leader.report("m/1", { appliedEpoch: leader.epoch, appliedSeq: deltas.at(-1)! - 1, taken: 99 });
  expect(answers().length).toBeLessThan(16);
  leader.acknowledge("m/1", { taken: 999 });
  expect(answers()).toHaveLength(16);
  for (let partitionId = 0; partitionId < 16; partitionId++) expect(leader.entry(479, partitionId)).not.toBeNull();
});

test("R15: a node that owns 500 partitions reports all of them, in as many messages as they need", () => {
  const member = new OneMember();
  const metadata = metadataOf({ position: 0, finals: new Uint8Array(BITMAP_BYTES_MAX).fill(255) });
  const partitionIds = Array.from({ length: 500 }, (_, partitionId) => partitionId);
  member.assign({ committed: 0, metadata, logEnd: 50_000 }, partitionIds);
  for (let i = 0; i < 4; i++) {
    member.tick(1);
    member.acknowledge();
  }
  expect(member.partitionReports.map(({ partitionId }) => partitionId)).toEqual(partitionIds);
  expect(largest(member)).toBeLessThanOrEqual(LIMITS.frameBytesMax);
});

test("R21: claims, and doubts with long ids, go in as many reports as they need", () => {
  const member = new OneMember({ settings: { ...small, claimBatchMax: 1_024 } }).own();
  const ids = Array.from({ length: 400 }, (_, i) => `${i}-`.padEnd(250, "x"));
  member.deliver(0, 400, ids);
  for (let i = 0; i < 3; i++) member.claim();
  expect(member.claimed).toHaveLength(400);
  member.step({ type: "disconnected", connection: 1 });
  member.connection = 2;
  member.tick(2_000);
  member.connect();
  member.inform();
  for (let i = 0; i < 100; i++) member.claim();
  const doubts = member.reports.flatMap((report) => report.doubts.flatMap((page) => page.ids));
  expect(new Set(doubts).size).toBe(400);
  expect(largest(member)).toBeLessThanOrEqual(4_096);
});

test("R17: while too many reports have no answer, a node sends only heartbeats", () => {
  const member = new OneMember({ settings: { reportsInFlightMax: 2, leaseMs: 60_000 } }).own();
  member.acknowledge(60_000);
  for (let i = 0; i < 3; i++) member.tick(500);
  const before = member.reports.length;
  member.deliver(0, 4, [], { claim: false });
  for (let i = 0; i < 4; i++) {
    member.tick(500);
    member.commitDone();
  }
  const later = member.reports.slice(before);
  expect(later.length).toBeGreaterThanOrEqual(4);
  expect(later.flatMap(({ claims }) => claims)).toEqual([]);
  member.acknowledge(60_000);
  expect(member.report.claims).toHaveLength(1);
});

/** Counts the state chunks sent to a node, and the highest number of bytes that were sent but not yet read. */
function watchUnderWay(cell: Cell, node: string): { bytes: number; chunks: number } {
  const most = { bytes: 0, chunks: 0 };
  let sent: number[] = [];
  cell.dropMessage = (from, to, message: PeerMessage) => {
    if (from === node && message.kind === "attach") sent = [];
    if (to === node && (message.kind === "state-chunk" || message.kind === "delta")) {
      sent.push(estimateBytesMax(message));
      if (message.kind === "state-chunk") most.chunks++;
    }
    if (from === node && message.kind === "report") {
      const under = sent.slice(message.taken).reduce((sum, bytes) => sum + bytes, 0);
      most.bytes = Math.max(most.bytes, under);
    }
    return false;
  };
  return most;
}

test("R5: a node gets a state that is much larger than what may be on its way, while the cell works on", () => {
  const limits = { ...small.limits, inflightBytesMax: 8_192 };
  const filter = { remember: 2_000, generations: 5, capacityPerGeneration: 700, falsePositiveRate: 1e-6, seed: 7 };
  const cell = runningCell({ partitions: 4, settings: { limits, uncommittedSpanMax: 200, filter } });
  const work = (rounds: number) => {
    for (let round = 0; round < rounds; round++) {
      for (let partitionId = 0; partitionId < 4; partitionId++)
        for (let i = 0; i < 8; i++)
          cell.produce(partitionId, `${round % 7 === 0 ? "long" : "id"}-${cell.now}-${partitionId}-${i}`);
      cell.advance(20);
    }
  };
  cell.handler = (run) => ({ ms: run.taskId.startsWith("long") ? 400 : 5, outcome: "success" });
  work(40);
  const away = ["a", "b", "c"].find((name) => name !== cell.activeLeader()!.name)!;
  cell.crash(away);
  cell.proveDeath(away);
  work(10);
  const most = watchUnderWay(cell, away);
  cell.latencyMs = () => 8;
  cell.start(away);
  work(60);
  cell.until("it is in the set", () => cell.node(away).core.member.state.admitted);
  cell.latencyMs = () => 1;
  cell.advance(3_000);
  expect(most.chunks).toBeGreaterThan(15);
  expect(most.bytes).toBeLessThanOrEqual(8_192 + 4_096);
  const leader = cell.activeLeader()!.core;
  const { replica } = cell.node(away).core;
  expect([replica.appliedEpoch, replica.appliedSeq]).toEqual([leader.epoch, leader.leader!.state.replication.seq]);
  for (let partitionId = 0; partitionId < 4; partitionId++) {
    expect(replica.table.partition(partitionId).watermark).toBe(cell.log[partitionId]!.length);
    expect(replica.table.exportRows(partitionId)).toEqual(leader.replica.table.exportRows(partitionId));
  }
  expect(leader.ctx.counters.unexpectedSeen).toBe(0);
});
