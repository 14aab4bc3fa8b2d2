import { expect, test } from "bun:test";
import type { MemberInfo } from "../../../../src/backends/coordinator/coordinator.ts";
import { Departures } from "../../../../src/node/operations/overview/departures.ts";
import { CRASH_SHOWN_MS } from "../../../../src/admin/api/node-status.ts";
import { takeCensus } from "../../../../src/admin/cell-health/cell-facts.ts";

const member = (nodeId: string, bootId = "1") => ({ nodeId, bootId, httpAddress: `${nodeId}:80` }) as MemberInfo;

test("a node without a shutdown marker stays lost for ten minutes, also after its restart", () => {
  const departures = new Departures(() => false);
  departures.poll([member("a"), member("b")], 0);
  departures.poll([member("a"), member("b", "2")], 1_000);
  expect(departures.lost(3_000)).toEqual([{ nodeId: "b", url: "http://b:80", agoMs: 2_000, hasReturned: true }]);
  departures.poll([member("a"), member("b", "2")], 1_000 + CRASH_SHOWN_MS);
  expect(departures.lost(1_000 + CRASH_SHOWN_MS)).toEqual([]);
});

test("a node that came back after a crash is gone if it crashes again, but not if it stops cleanly", () => {
  const departures = new Departures((incarnation) => incarnation === "a/2");
  const goneAfter = (members: MemberInfo[], now: number): string[] => {
    departures.poll(members, now);
    const facts = { leader: null, members: [], histories: [], cutOff: "", lost: departures.lost(now) };
    return takeCensus(facts, 0).gone.map(({ nodeId, agoMs }) => `${nodeId} ${agoMs}`);
  };
  departures.poll([member("a"), member("b")], 0);
  expect(goneAfter([], 1)).toEqual(["b 0", "a 0"]);
  departures.poll([member("a", "2"), member("b", "2")], 2);
  expect(goneAfter([], 3)).toEqual(["b 0"]);
});

test("a node is not lost if its marker is read late, or if only its session had ended", () => {
  const stopped = new Set<string>();
  const departures = new Departures((incarnation) => stopped.has(incarnation));
  departures.poll([member("a"), member("b")], 0);
  departures.poll([], 1);
  expect(departures.lost(1)).toHaveLength(2);
  stopped.add("a/1");
  departures.poll([member("b")], 2);
  expect(departures.lost(2)).toEqual([]);
});

test("a clean stop is never shown as a loss while its marker is on the way, and a crash is waited for only once", async () => {
  let readMs = 0;
  const readOn = async (waitMs: number): Promise<void> => void (readMs += waitMs);
  const departures = new Departures((incarnation) => incarnation === "a/1" && readMs >= 600);
  departures.poll([member("a"), member("b")], 0);
  departures.poll([member("b")], 1_000);
  expect([await departures.confirmed(1_000, readOn), readMs]).toEqual([[], 600]);

  departures.poll([], 2_000);
  expect([await departures.confirmed(2_500, readOn), readMs]).toMatchObject([[{ nodeId: "b" }], 2_100]);
  expect([await departures.confirmed(4_000, readOn), readMs]).toMatchObject([[{ nodeId: "b" }], 2_100]);
});
