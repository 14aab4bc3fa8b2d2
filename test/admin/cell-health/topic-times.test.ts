import { expect, test } from "bun:test";
import { timeRange } from "../../../src/admin/dashboard/format.ts";
import type { NodeHistory } from "../../../src/admin/cell-health/cell-facts.ts";
import type { TopicSample } from "../../../src/admin/cell-health/samples.ts";
import { topicTimes } from "../../../src/admin/cell-health/topic-times.ts";

const MINUTE_MS = 60_000;

/** A node whose only sample began `minutes` ago. */
function history(nodeId: string, minutes: number, times: Pick<TopicSample, "waits" | "runs">): NodeHistory {
  const topics = [{ topic: "mails", ended: 1, executed: 1, failed: 0, fall: 0, ...times }];
  const samples = [{ fromMs: 0, toMs: 5_000, cpuMs: 0, stallMs: 0, topics }];
  return { uptimeMs: minutes * MINUTE_MS, samples, status: { nodeId } } as unknown as NodeHistory;
}

test("percentiles are those of all nodes' tasks in the last hour", () => {
  const timesOf = topicTimes([
    history("fast", 10, { waits: [[0, 980]], runs: [[3, 1]] }),
    history("slow", 20, { waits: [[17, 20]], runs: [[8, 3]] }),
    history("long gone", 61, { waits: [[5, 10_000]], runs: [] }),
  ]);
  const { periodMs, waits, runs } = timesOf("mails");
  expect([periodMs, waits!.count]).toEqual([20 * MINUTE_MS, 1_000]);
  expect([waits!.median, waits!.p99, runs!.median].map(timeRange)).toEqual([
    "under 10 ms",
    "over 24 h",
    "500 ms – 1 s",
  ]);
  expect(timesOf("idle")).toMatchObject({ waits: null, runs: null });
});
