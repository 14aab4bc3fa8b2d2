import { describe, expect, test } from "bun:test";
import { newCounters, sumCounters } from "../../../../src/core/counters.ts";
import { Histogram, RUN_BOUNDS_MS } from "../../../../src/core/histogram.ts";
import { NodeMetrics } from "../../../../src/node/operations/metrics/metrics.ts";
import { coreStatus, nodeStatus, topicStatus, vitals } from "../../../admin/api/node-fixture.ts";

function metrics(): NodeMetrics {
  return new NodeMetrics(vitals());
}

function samples(text: string): Map<string, number> {
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(
    lines.map((line) => [line.slice(0, line.lastIndexOf(" ")), Number(line.slice(line.lastIndexOf(" ") + 1))]),
  );
}

describe("metrics", () => {
  test("have the values of the status", async () => {
    const found = samples(metrics().scrape(nodeStatus()));
    const expected: Record<string, number> = {
      'vouch_doubts_settled_total{how="attested-executed"}': 31,
      'vouch_doubts_settled_total{how="checked-not-executed"}': 34,
      'vouch_doubts_settled_total{how="by-policy"}': 38,
      'vouch_limit_hits_total{limit="doubtfulMax"}': 25,
      'vouch_commit_lag{topic="payments",partition="2"}': 10,
      'vouch_role{role="leader"}': 1,
      'vouch_role{role="member"}': 0,
      'vouch_node_info{node="n1",cell="default",version="0.1.0"}': 1,
      vouch_epoch: 7,
      vouch_in_sync_size: 2,
      vouch_in_flight: 12,
      vouch_doubtful: 4,
      vouch_oldest_doubt_seconds: 1.5,
      vouch_elections_won_total: 21,
      vouch_filter_fill: 0.25,
      vouch_filter_false_positive_rate: 0.0004,
    };
    for (const [name, value] of Object.entries(expected)) expect([name, found.get(name)]).toEqual([name, value]);
  });

  test("every counter of the status appears", async () => {
    const { limitHits, ...counters } = coreStatus().counters;
    const { started, executed, dropped, dead, parked } = counters;
    const status = nodeStatus({ topicStatus: [topicStatus({ started, executed, dropped, dead, parked })] });
    const found = [...samples(metrics().scrape(status)).values()];
    const wanted = [
      ...Object.values(counters),
      ...Object.values(limitHits),
      ...Object.values(coreStatus().doubtsSettled),
    ];
    for (const value of wanted) expect(found).toContain(value);
  });

  test("each family appears once with its help, and only counters end in _total", async () => {
    const text = metrics().scrape(nodeStatus());
    const families = [...text.matchAll(/^# HELP (vouch_\S+) .{10,}\n# TYPE (\S+) (\w+)$/gm)];
    expect(families.length).toBeGreaterThan(25);
    expect(new Set(families.map(([, name]) => name)).size).toBe(text.match(/^# TYPE vouch_/gm)!.length);
    for (const [, name, typed, type] of families) {
      expect([typed, type === "counter"]).toEqual([name, name!.endsWith("_total")]);
    }
  });

  test("limits that were never reached are exported with the value 0", async () => {
    const found = samples(metrics().scrape(nodeStatus({}, { counters: sumCounters(newCounters(), []) })));
    for (const limit of [
      "deltaLogMax",
      "doubtfulMax",
      "messagesToItself",
      "tableSlotsMax",
      "uncommittedSpanMax",
      "windowSlots",
    ]) {
      expect([limit, found.get(`vouch_limit_hits_total{limit="${limit}"}`)]).toEqual([limit, 0]);
    }
  });

  test("a second scrape shows the new values, and only the partitions that the node still has", async () => {
    const registry = metrics();
    registry.scrape(nodeStatus());
    const later = nodeStatus(
      {},
      {
        epoch: 8,
        role: "member",
        leaderStatus: null,
        partitions: [],
        counters: { ...coreStatus().counters, checks: 60 },
      },
    );
    const found = samples(registry.scrape(later));
    expect(found.get("vouch_checks_total")).toBe(60);
    expect(found.get("vouch_epoch")).toBe(8);
    expect(found.get('vouch_role{role="leader"}')).toBe(0);
    expect(found.has('vouch_commit_lag{topic="payments",partition="2"}')).toBe(false);
  });

  test("two nodes in one process have separate metrics", async () => {
    const first = metrics();
    const second = metrics();
    first.scrape(nodeStatus());
    expect(samples(second.scrape(null)).has("vouch_epoch")).toBe(false);
  });

  test("verdict times are a histogram", async () => {
    const text = metrics().scrape(nodeStatus());
    const found = samples(text);
    expect(found.get('vouch_verdict_seconds_bucket{le="0.001"}')).toBe(0);
    expect(found.get('vouch_verdict_seconds_bucket{le="0.0025"}')).toBe(3);
    expect(found.get('vouch_verdict_seconds_bucket{le="0.01"}')).toBe(5);
    expect(found.get('vouch_verdict_seconds_bucket{le="30"}')).toBe(5);
    expect(found.get('vouch_verdict_seconds_bucket{le="+Inf"}')).toBe(6);
    expect(found.get("vouch_verdict_seconds_count")).toBe(6);
    expect(found.get("vouch_verdict_seconds_sum")).toBeCloseTo(40.02, 6);
    expect(text).toContain("# TYPE vouch_verdict_seconds histogram");
  });

  test("each topic has its own series, also before its first task", async () => {
    const times = new Histogram(RUN_BOUNDS_MS);
    for (const ms of [20, 20, 2_000]) times.observe(ms);
    const status = nodeStatus({
      topics: ["payments", "mails"],
      partitionCounts: [2, 6],
      topicStatus: [
        topicStatus({ runTimes: times.snapshot() }),
        topicStatus({ topic: "mails", dead: 0, oldest: null }),
      ],
      delayedTasks: { payments: 1_234 },
      oldestOpenMs: { payments: { delayed: 1, dead: 90_000, parked: 500 } },
    });
    expect(Object.fromEntries(samples(metrics().scrape(status)))).toMatchObject({
      'vouch_topic_tasks_total{topic="payments",outcome="executed"}': 43,
      'vouch_topic_tasks_total{topic="payments",outcome="parked"}': 46,
      'vouch_topic_tasks_total{topic="mails",outcome="dead"}': 0,
      'vouch_topic_attempts_total{topic="payments"}': 41,
      'vouch_topic_attempts_failed_total{topic="payments"}': 42,
      'vouch_topic_backlog{topic="payments"}': 48,
      'vouch_topic_runnable{topic="payments"}': 47,
      'vouch_topic_partitions{topic="payments"}': 3, // the node owns partition 2, which was added after its start
      'vouch_topic_partitions{topic="mails"}': 6,
      'vouch_topic_oldest_unfinished_seconds{topic="payments"}': 4,
      'vouch_topic_oldest_unfinished_seconds{topic="mails"}': 0,
      'vouch_topic_delayed{topic="payments"}': 1_234,
      'vouch_letters_open{topic="payments",kind="dead"}': 2,
      'vouch_letters_oldest_seconds{topic="payments",kind="dead"}': 90,
      'vouch_topic_run_seconds_bucket{topic="payments",le="0.01"}': 0,
      'vouch_topic_run_seconds_bucket{topic="payments",le="0.025"}': 2,
      'vouch_topic_run_seconds_bucket{topic="payments",le="+Inf"}': 3,
      'vouch_topic_run_seconds_sum{topic="payments"}': 2.04,
      'vouch_topic_wait_seconds_count{topic="mails"}': 0,
    });
  });

  test("C19: the longest standstill since the last scrape and the alarms are shown", async () => {
    const lags = [1_500, 0];
    const alive = vitals(() => lags.shift()!);
    const registry = new NodeMetrics(alive);
    alive.health.recordStall(1_500, 1_000);
    const first = samples(registry.scrape(null));
    expect(first.get("vouch_event_loop_delay_max_seconds")).toBe(1.5);
    expect(first.get("vouch_event_loop_stalls_total")).toBe(1);
    expect(first.get('vouch_alarm{alarm="event-loop"}')).toBe(1);
    expect(first.get('vouch_alarm{alarm="verdicts"}')).toBe(0);
    expect(samples(registry.scrape(null)).get("vouch_event_loop_delay_max_seconds")).toBe(0);
  });
});
