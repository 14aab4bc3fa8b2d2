import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { coreSettings, nodeConfig, parameterSet } from "../../src/config/node-config.ts";
import type { CoreSettings } from "../../src/core/protocol/settings.ts";
import { Lease } from "../../src/core/member/membership/lease.ts";
import { OneLeader } from "./one-leader.ts";
import { OneMember } from "./one-member.ts";
import { claimOf, settingsOf } from "./support.ts";

test("R16: a node stops fetching when its lease ends, and goes on with the next one", () => {
  const member = new OneMember().own();
  member.now = member.core.member.state.lease.until - 1;
  member.tick();
  expect(member.all("pause")).toEqual([]);
  member.tick(1);
  expect(member.all("pause")).toMatchObject([{ partitionId: 0 }]);
  member.acknowledge();
  member.tick();
  expect(member.all("resume")).toMatchObject([{ partitionId: 0 }]);
});

test("R16: a node leaves the group isolateAfterMs after its last lease, and joins it again when a leader admits it", () => {
  const member = new OneMember().own();
  const until = member.core.member.state.lease.lastUntil;
  member.say({ kind: "nudge", epoch: 2, partitionIds: [] });
  member.now = until + 15_000 - 1;
  member.tick();
  expect(member.all("leave-group")).toEqual([]);
  member.tick(1);
  expect(member.all("leave-group")).toHaveLength(1);
  member.step({ type: "group-left" });
  const joins = member.all("join-group").length;
  member.step({ type: "disconnected", connection: 1 });
  member.connection = 2;
  member.epoch = 2;
  member.tick(1_000);
  member.connect();
  expect(member.all("join-group")).toHaveLength(joins + 1);
});

test("R17: an answer to a report that was sent on another connection gives no lease", () => {
  const lease = new Lease(0);
  lease.sent(1, 1_000);
  lease.forgetReports();
  expect(lease.acknowledged(1, 3_000, 1_010)).toBe("ignored");
  expect(lease.acknowledged(7, 3_000, 1_010)).toBe("ignored");
  expect(lease.valid(1_010)).toBe(false);
});

test("R17: a lease counts from when the report was sent, in whatever order the answers come", async () => {
  const step = fc.record({ wait: fc.nat(1_500), lose: fc.boolean(), leaseMs: fc.integer({ min: 1, max: 3_000 }) });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const lease = new Lease(0);
      let now = 0;
      let allowed = 0;
      steps.forEach(({ wait, lose, leaseMs }, number) => {
        const sentAt = now;
        lease.sent(number, sentAt);
        now += wait;
        if (lose) return;
        const before = lease.valid(now);
        const answer = lease.acknowledged(number, leaseMs, now);
        if (answer !== "ignored") allowed = Math.max(allowed, sentAt + leaseMs);
        expect(answer === "new").toBe(!before && lease.valid(now));
        expect(lease.until).toBe(allowed);
      });
    }),
    { numRuns: 100 },
  );
});

test("R17: when the clock jumps, the lease is over until a later report is answered", () => {
  const member = new OneMember().own().deliver(0, 1);
  member.tick(500);
  member.step({ type: "clock-jump" });
  member.acknowledge();
  member.answerClaim();
  expect(member.started).toEqual([]);
  member.tick(500);
  member.acknowledge();
  member.claim();
  member.answerClaim();
  expect(member.started).toEqual([0]);
  expect(member.all("abort-all")).toEqual([]);
});

test("R17: a leader gives no lease, also not to itself, that is longer than its own right to lead", () => {
  const leader = new OneLeader().activate("m/1");
  leader.step({ type: "coordinator-deadline", at: leader.now + 5_000 });
  leader.report("m/1");
  expect(leader.messagesTo("m/1", "ack").at(-1)!.leaseMs).toBe(3_000);
  leader.tick(4_000);
  leader.report("m/1");
  expect(leader.messagesTo("m/1", "ack").at(-1)!.leaseMs).toBe(1_000);
  const { lease } = leader.core.member.state;
  expect([lease.valid(leader.now + 999), lease.valid(leader.now + 1_000)]).toEqual([true, false]);
});

test("R17: a leader whose right to lead is over acknowledges nothing, decides nothing and sends no verdicts", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  leader.report("m/1", { claims: [claimOf(1, [0])] });
  leader.step({ type: "coordinator-deadline", at: leader.now + 100 });
  leader.now += 100;
  const acks = leader.messagesTo("m/1", "ack").length;
  const { grantNumber } = leader.leader.state.grants;
  leader.acknowledgeAll();
  leader.report("m/1", { claims: [claimOf(2, [1])] });
  leader.acknowledgeAll();
  expect(leader.messagesTo("m/1", "ack")).toHaveLength(acks);
  expect(leader.verdictNames("m/1", 1)).toEqual([]);
  expect(leader.leader.state.grants.grantNumber).toBe(grantNumber);
  leader.step({ type: "coordinator-deadline", at: Infinity });
  leader.acknowledgeAll();
  expect(leader.verdictNames("m/1", 1)).toEqual(["granted"]);
});

test("R17: a leader without enough live members resigns as soon as another node is registered", () => {
  const leader = new OneLeader().activate("m/1");
  leader.detach("m/1");
  leader.members();
  for (let i = 0; i < 60; i++) leader.tick(1_000);
  expect(leader.core.leader).not.toBeNull();
  leader.members("o/1");
  leader.tick();
  expect(leader.core.leader).toBeNull();
  expect(leader.last("resign").epoch).toBe(5);
});

test("R19: each setting of the core is compared in the handshake, or may differ from node to node", () => {
  const own = new Set(
    (
      "clusterUuid nodeId bootId topics heartbeatMs inSyncEvictionMs checkQuorumMs isolateAfterMs uncleanStartAfterMs " +
      "syncMaxMs electionBackoffMs watermarkPersistMs drainTimeoutMs concurrency checkConcurrency checkAttemptsMax " +
      "checkBackoffMs retryInPlaceMs hangMaxMs unknownMax claimBatchMax reportsInFlightMax batchDelayMs commitIntervalMs tableSlotsMax rowDelayMs " +
      "doubtfulMax doubtPageMax doubtIntervalMs deltaLogMax limits aloneGraceMs"
    ).split(" "),
  );
  const base = { ...settingsOf("a"), aloneGraceMs: 12_000 };
  const text = (settings: CoreSettings) => JSON.stringify(parameterSet(settings, nodeConfig({ dataDir: "unused" })));
  const other = (value: (typeof base)[keyof CoreSettings]): unknown => {
    if (value === undefined || typeof value === "boolean") return value !== true;
    if (typeof value === "number") return value + 1;
    if (typeof value === "string") return `${value}x`;
    return "length" in value ? [{ ...value[0], name: "another" }] : { ...value, seed: 99, slotsMax: 99 };
  };
  for (const key of Object.keys(base) as (keyof CoreSettings)[]) {
    const changed = { ...base, [key]: other(base[key]) };
    expect([key, text(changed) !== text(base)]).toEqual([key, !own.has(key)]);
  }
  expect(Object.keys(coreSettings(nodeConfig({ dataDir: "/data" }), [], "u", "b")).toSorted()).toEqual(
    Object.keys(base).toSorted(),
  );
});
