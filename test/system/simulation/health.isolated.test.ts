/** What the overview says about a cell of real nodes over minutes, in virtual time. */
import { beforeAll, describe, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { readiness } from "../../../src/admin/cell-health/readiness.ts";
import type { RunPlan } from "./handlers.ts";
import type { SimulationSettings } from "./observer.ts";
import { act } from "./one-node.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "./partition-numbers.ts";
import { SimulatedProducer } from "./task-log/producer.ts";
import { createSettings } from "./traffic.ts";
import { HOUR_MS, watch, type WatchedCell, WORK } from "./watched-cell.ts";

beforeAll(loadKeyHash);

/** Without an order, a task whose check gives no answer first visits the other nodes. */
const IN_PLACE = { isOrdered: true };

/** After `ms`, the alarm has the headline, and another problem says what waits. */
function expectCheckOutage(watched: WatchedCell, ms: number, problem: RegExp): void {
  expect(watched.headlines(ms).at(-1)).toBe(`The check of ${FIRST_TOPIC} gives no answer, and no task succeeds`);
  expect(watched.problems.map(({ text }) => text)).toContainEqual(expect.stringMatching(problem));
}

/** Expects "All well" for nearly a minute, and then the standstill, while no node has an alarm and all are ready. */
function expectStandstill(watched: WatchedCell, topic: string, reason: string): void {
  expect(watched.headlines(55_000)).toEqual(["All well"]);
  expect(watched.headlines(15_000).at(-1)).toMatch(new RegExp(`^${topic} has stood still for \\d+ s: ${reason}`));
  expect(watched.standstillSeconds()).toBeWithin(60, 71);
  expect(watched.statuses().flatMap(({ raised }) => raised)).toEqual([]);
  expect(watched.statuses().flatMap((status) => readiness(status).filter(({ ok }) => !ok))).toEqual([]);
}

describe("the headline names a standstill that no alarm knows:", () => {
  test("another topic has the only slot", () => {
    const settings = { nodes: 1, minInSync: 1, concurrency: 1, newPartitions: 1, startsWithNew: true };
    watch(settings, { beforeMs: 100_000 }, (watched) => {
      watched.send(1);
      watched.headlines(5_000);
      watched.cell.produce(3, "mail-1", 1);
      expectStandstill(watched, NEW_TOPIC, "its oldest task, mail-1, waits for a free handler: 1 of 1 run");
      expect([watched.headlines(35_000).at(-1), watched.standstillSeconds()]).toEqual(["All well", 0]);
    });
  });

  test("the check of a task in doubt never answers", () => {
    watch(IN_PLACE, { outcome: "lost" }, (watched) => {
      watched.cell.handlers.behaviour.checkPlan = () => ({ ms: 0, answer: "throw" });
      watched.send(1);
      watched.headlines(5_000);
      expect(watched.headlines(50_000)).toEqual(["All well"]);
      expectCheckOutage(watched, 20_000, /has stood still for \d+ s: its oldest task, task-0, waits for .*check/);
    });
  });

  test("a task whose check never answers has a duplicate", () => {
    watch({}, { outcome: "lost" }, (watched) => {
      watched.cell.handlers.behaviour.checkPlan = () => ({ ms: 0, answer: "throw" });
      for (const partition of [0, 1]) watched.cell.produce(partition, "task-0", 1);
      expectCheckOutage(watched, 80_000, /has stood still .* task-0, waits for .*check/);
    });
  });

  test("due tasks stay in .later, because a write never returns", () => {
    watch({}, {}, (watched) => {
      watched.send(3, 120_000);
      expect(watched.headlines(115_000)).toEqual(["All well"]);
      using _ = spyOn(SimulatedProducer.prototype, "send").mockReturnValue(new Promise(() => {}));
      watched.headlines(5_000);
      expectStandstill(watched, FIRST_TOPIC, `its oldest task waits for its move out of ${FIRST_TOPIC}.later`);
    });
  });

  test("records are not fetched", () => {
    watch({ nodes: 1, minInSync: 1 }, {}, (watched) => {
      // A response gives the log's end, and no fetch brings the records.
      const { member } = watched.cell.nodes.get("a")!.core!;
      const { partitionId, ownership } = member.state.partitions.values().next().value!;
      const batch = { partitionId, ownership, fetchedFrom: 0, nextPosition: 0, logEnd: 5, offsets: [] };
      member.handle({ type: "delivered", batch: batch as never });
      expectStandstill(watched, FIRST_TOPIC, "its oldest task waits for its node to fetch offset 0 of ");
    });
  });

  test("a rebalance does not begin the minute anew", () => {
    watch(IN_PLACE, { outcome: "lost" }, (watched) => {
      watched.cell.handlers.behaviour.checkPlan = () => ({ ms: 0, answer: "throw" });
      watched.send(1);
      watched.headlines(40_000);
      watched.cell.drain(watched.cell.names.find((name) => name !== watched.cell.owner[0])!);
      expect(watched.headlines(40_000).at(-1)).toContain("has stood still");
    });
  });
});

describe.each([
  ["on one node", { nodes: 1, minInSync: 1 }],
  ["on three nodes [long]", {}],
])("all is well for five minutes %s", (_, size) => {
  const slow = { perSecond: 1 / 200 };
  test.each<[string, Partial<SimulationSettings>, Partial<RunPlan>]>([
    ["long handlers", { topicConcurrency: 1 }, { beforeMs: 280_000 }],
    ["one long handler in the cell", { cellLimits: [{ concurrency: 1 }] }, { beforeMs: 280_000 }],
    ["a slow rate", { cellLimits: [slow] }, {}],
    ["a slow rate and a limit of concurrency", { cellLimits: [{ ...slow, concurrency: 1 }] }, {}],
    ["a slow rate per key", { perKey: slow }, {}],
    ["a slow rate per key, and backlogs in .later", { perKey: slow, spanMax: 16 }, {}],
    ["a slow rate per ordered key", { perKey: slow, isOrdered: true }, {}],
    ["snoozing tasks", {}, { snoozeMs: 200_000 }],
    ["ordered keys behind a snooze", { isOrdered: true }, { snoozeMs: 200_000 }],
    ["ordered keys behind tasks that poll", { isOrdered: true }, { beforeMs: 500, snoozeMs: 2_000 }],
  ])("with %s", (_, settings, plan) => {
    watch({ ...size, ...settings }, plan, (watched) => {
      watched.send(90);
      expect(watched.headlines(190_000)).toEqual(["All well"]);
      expect(watched.standstillSeconds()).toBe(0);
      expect(watched.headlines(110_000)).toEqual(["All well"]);
      expect(watched.cell.runs.length).toBeGreaterThan(0);
    });
  });

  test.each<[string, Partial<SimulationSettings>, Partial<RunPlan>]>([
    ["a slow rate", { cellLimits: [slow] }, {}],
    ["a slow rate per key", { perKey: slow }, {}],
    ["an ordered snooze", { isOrdered: true }, { snoozeMs: 200_000 }],
  ])("with duplicates of tasks that wait for %s", (_, settings, plan) => {
    watch({ ...size, ...settings }, plan, (watched) => {
      for (const partition of [0, 1]) {
        for (let i = 0; i < 9; i++) watched.cell.produce(partition, `task-${i}`, 1, { key: `key-${partition}` });
        watched.headlines(5_000);
      }
      expect([watched.headlines(300_000), watched.standstillSeconds()]).toEqual([["All well"], 0]);
    });
  });

  test("with an ordered snooze that outlasts a restart", () => {
    watch({ ...size, isOrdered: true }, { snoozeMs: HOUR_MS }, (watched) => {
      watched.send(9);
      watched.cell.advance(5_000);
      watched.cell.drain("a");
      watched.cell.advance(120_000);
      watched.cell.start("a");
      watched.cell.advance(10_000);
      expect(watched.headlines(300_000)).toEqual(["All well"]);
    });
  });

  test("with delayed tasks that end a long idle time", () => {
    watch(size, {}, (watched) => {
      watched.send(9, 200_000);
      expect([watched.headlines(300_000), watched.cell.runs.length]).toEqual([["All well"], 9]);
    });
  });
});

test("a task goes from node to node, and its check never answers: a warning names it", () => {
  watch({}, { outcome: "lost" }, (watched) => {
    watched.cell.handlers.behaviour.checkPlan = () => ({ ms: 0, answer: "throw" });
    watched.send(1);
    expectCheckOutage(watched, 150_000, new RegExp(`1 task of ${FIRST_TOPIC} has waited for 2 min`));
  });
});

test("ordered tasks behind a long Retry-After are no standstill, but their backlog does not fall", () => {
  watch(IN_PLACE, { outcome: "failure", trouble: "throttled", retryAfterMs: HOUR_MS }, (watched) => {
    watched.send(9);
    watched.headlines(150_000);
    expect(watched.problems.map(({ text }) => text)).toContain(
      `The backlog of ${FIRST_TOPIC} does not fall: 9 tasks left`,
    );
    expect(watched.standstillSeconds()).toBe(0);
  });
});

test("a rate below that of the producers is still a warning", () => {
  watch({ cellLimits: [{ perSecond: 0.1 }] }, {}, (watched) => {
    for (let i = 0; i < 60; i++) {
      watched.cell.produce(0, null, 1);
      watched.headlines(5_000);
    }
    expect(watched.headlines(5_000)[0]).toContain("does not fall");
  });
});

test("a pause is no standstill, for due tasks in .later either", () => {
  watch({}, {}, (watched) => {
    watched.send(3, 100_000);
    watched.headlines(5_000);
    act(watched.cell, "a", { action: "pause", why: "repair" })();
    watched.cell.produce(0, "new", 1);
    expect(watched.headlines(200_000)).toEqual([expect.stringContaining("is paused")]);
    expect(watched.standstillSeconds()).toBe(0);
  });
});

describe("handlers that take far longer than usual", () => {
  const ONE_NODE = { nodes: 1, minInSync: 1 };
  const SLOW = `The handlers of ${FIRST_TOPIC} take far longer than usual`;

  /** Returns a function that sends tasks whose handlers take these times, and then lets time pass. */
  function sender(watched: WatchedCell): (timesMs: readonly number[], forMs: number) => string {
    const { cell } = watched;
    const { behaviour } = cell.handlers;
    const usual = behaviour.runPlan.bind(behaviour);
    const planned: number[] = [];
    behaviour.runPlan = (...run) => ({ ...usual(...run), beforeMs: planned.shift() ?? 10 });
    return (timesMs, forMs) => {
      planned.push(...timesMs);
      for (const i of timesMs.keys()) cell.produce(i % 3, null, 1);
      return watched.headlines(forMs).at(-1)!;
    };
  }
  const times = (count: number, ms: number): number[] => Array<number>(count).fill(ms);

  test.each([
    ["one node", ONE_NODE],
    ["three nodes [long]", {}],
  ])("are named long before 67 s if the provider never answers, and until it does, on %s", (_, size) =>
    watch(size, {}, (watched) => {
      const send = sender(watched);
      expect(send([...times(50, 40), 20_000], 30_000)).toBe("All well");
      expect(send(times(9, 67_000), 20_000)).toStartWith(SLOW);
      expect(send([], 45_000)).toStartWith(SLOW);
      expect(send([], 5_000)).toBe("All well");
    }),
  );

  test.each([0, 5])("get a notice at a third of their time limit if only %d tasks have ended since a deploy", (ended) =>
    watch({ ...ONE_NODE, timing: { ...createSettings(WORK).timing, handlerTimeoutMs: 60_000 } }, {}, (watched) => {
      const send = sender(watched);
      send(times(ended, 40), 10_000);
      send(times(9, 55_000), 15_000);
      expect(watched.problems).toEqual([]);
      send([], 10_000);
      const text = expect.stringContaining(`The handlers of ${FIRST_TOPIC} do not end: 9 calls in flight`);
      expect(watched.problems).toMatchObject([{ level: "notice", text }]);
      send([], 40_000);
      expect(watched.problems).toEqual([]);
    }),
  );

  const MIXED = Array.from({ length: 100 }, (_, i) => (i % 10 === 9 ? 50_000 : 200));
  test.each([
    ["a young node", [], times(9, 50_000)],
    ["a young node with short and long jobs", [], [...times(30, 10), ...times(9, 50_000)]],
    ["one long task", times(50, 10), [50_000]],
    ["long jobs that gradually fill the slots", times(50, 200), MIXED],
    ["long jobs that the topic has had before", [...times(50, 10), ...times(3, 20_000)], times(9, 50_000)],
  ])("are not seen in %s", (_, earlier, later) =>
    watch(ONE_NODE, {}, (watched) => {
      const send = sender(watched);
      if (earlier.length > 0) send(earlier, 25_000);
      send(later, 5_000);
      expect(watched.headlines(40_000).filter((text) => text.startsWith(SLOW))).toEqual([]);
    }),
  );
});
