/** What an operator is told in an incident, and that a healthy cell raises no warning. Real nodes, in virtual time. */
import { beforeAll, describe, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { heldTasks } from "../../../src/node/inspect/held-tasks.ts";
import { cellText } from "../../../src/admin/text/status-text.ts";
import { statusOfRecord } from "../../../src/admin/task-state/task-status.ts";
import { statusWord } from "../../../src/admin/text/story-events.ts";
import { firstInGate } from "../../support/first-in-gate.ts";
import type { RunPlan } from "./handlers.ts";
import type { SimulationSettings } from "./observer.ts";
import { act } from "./one-node.ts";
import { FIRST_TOPIC as TOPIC } from "./partition-numbers.ts";
import { SimulatedProducer } from "./task-log/producer.ts";
import { createSettings } from "./traffic.ts";
import { HOUR_MS, watch, type WatchedCell, WORK } from "./watched-cell.ts";

beforeAll(loadKeyHash);

type Settings = Partial<SimulationSettings>;
type Plan = Partial<RunPlan>;

const ALONE = { nodes: 1, minInSync: 1 };
const UNCHECKED = { ...ALONE, hasCheck: false };
const { timing } = createSettings(WORK);
const FOR_A_DAY: Plan = { outcome: "failure", trouble: "throttled", retryAfterMs: 24 * HOUR_MS };
const REFUSED: Plan = { outcome: "failure", trouble: "refused" };
const SERVICE_DOWN = "the service is down, or has asked for a pause";

/** Only the tasks of `send` follow the plan, and each only `times` times. */
function failWith({ cell }: WatchedCell, plan: Plan, times = Infinity): void {
  const { behaviour } = cell.handlers;
  const usual = behaviour.runPlan.bind(behaviour);
  const runs = new Map<string, number>();
  behaviour.runPlan = (run) => {
    const count = runs.get(run.taskId) ?? 0;
    runs.set(run.taskId, count + 1);
    return { ...usual(run, false), ...(run.taskId.startsWith("task-") && count < times && plan) };
  };
}

/** Lets the time pass while healthy tasks of other keys run. */
function headlinesAtWork(watched: WatchedCell, ms: number): string[] {
  const all = Array.from({ length: ms / 5_000 }, () => {
    for (let i = 0; i < 30; i++) watched.cell.produce(i % 3, `ok-${watched.cell.now}-${i}`, 1, { key: `ok-${i}` });
    return watched.headlines(5_000);
  });
  return [...new Set(all.flat())];
}

function waitsOn({ cell }: WatchedCell, list: "waiting" | "in-doubt"): string[] {
  const held = [...cell.nodes.values()].flatMap(({ core }) => heldTasks(core!.member.state, list, core!.ctx.now));
  return [...new Set(held.flatMap(({ tasks }) => [...tasks].map(({ wait }) => wait().waitsFor)))];
}

function statusText(watched: WatchedCell): string {
  const members = watched.statuses().map((status) => ({ nodeId: status.nodeId, url: "", status, error: "" }));
  return cellText({ leader: null, members }).replace(/\s+/g, " ");
}

describe("a warning has the number and the reason of the tasks that wait for minutes:", () => {
  test.each<[string, Settings]>([
    ["without a check", { hasCheck: false }],
    ["with a check", ALONE],
  ])("all 30 tasks got a day's Retry-After, %s", (_, settings) => {
    watch(settings, FOR_A_DAY, (watched) => {
      for (let i = 0; i < 30; i++) watched.cell.produce(i % 3, `task-${i}`, 1);
      const sentence = `30 tasks of ${TOPIC} have waited for up to 3 min: ${SERVICE_DOWN}`;
      expect(watched.headlines(180_000).at(-1)).toBe(sentence);
      expect(watched.problems.find(({ text }) => text === sentence)).toMatchObject({
        detail: "The next attempt is due in 24 h.",
        advice: expect.stringContaining(`vouch list ${TOPIC} --state retrying`),
      });
    });
  });

  test("the warning outlasts a restart, and ends when the task has run", () => {
    watch(UNCHECKED, {}, (watched) => {
      failWith(watched, { ...FOR_A_DAY, retryAfterMs: 200_000 }, 1);
      watched.send(1);
      watched.cell.advance(5_000);
      watched.cell.drain("a");
      watched.cell.advance(150_000);
      watched.cell.start("a");
      watched.cell.advance(10_000);
      expect(watched.headlines(60_000)).toEqual([
        `1 task of ${TOPIC} has waited for 3 min: ${SERVICE_DOWN}`,
        "All well",
      ]);
    });
  });

  test.each([
    ["in an idle topic [long]", false],
    ["while other tasks run [long]", true],
  ])("30 handlers and their checks time out %s", (_, hasOthers) => {
    const slow = { ...timing, handlerTimeoutMs: 60_000 };
    watch({ timing: slow, concurrency: 100, topicConcurrency: 100 }, {}, (watched) => {
      failWith(watched, { outcome: "hang" });
      watched.cell.handlers.behaviour.checkPlan = () => ({ ms: timing.checkTimeoutMs + 100, answer: "throw" });
      for (let i = 0; i < 30; i++) watched.cell.produce(i % 3, `task-${i}`, 1);
      watched.cell.advance(200_000);
      expect(hasOthers ? headlinesAtWork(watched, 40_000) : watched.headlines(40_000)).not.toContain("All well");
      const counts = watched.problems.map(({ text }) => Number(/^(\d+) tasks? of .* waited/.exec(text)?.[1] ?? 0));
      expect(counts.reduce((sum, count) => sum + count)).toBe(30);
    });
  });

  test.each<[string, Settings, Plan]>([
    ["a day's Retry-After", UNCHECKED, FOR_A_DAY],
    ["a day's Retry-After, with a check", ALONE, FOR_A_DAY],
  ])("one ordered key waits behind %s", (_, settings, plan) => {
    watch({ ...settings, isOrdered: true }, {}, (watched) => {
      failWith(watched, plan);
      for (let i = 0; i < 3; i++) watched.cell.produce(0, `task-${i}`, 1, { key: "broken" });
      expect(headlinesAtWork(watched, 140_000)).toEqual([
        "All well",
        `1 task of ${TOPIC} has waited for 2 min: ${SERVICE_DOWN}`,
      ]);
    });
  });
});

test("70 tasks that wait for a quarantine are named at once, although their node is back", () => {
  watch({ concurrency: 100, topicConcurrency: 100, oneHost: false }, { beforeMs: 20_000 }, (watched) => {
    const { cell } = watched;
    for (let i = 0; i < 70; i++) cell.produce(0, `task-${i}`, 1);
    cell.until(() => cell.runs.length === 70, 10_000);
    const name = cell.owner[0]!;
    cell.kill(name);
    cell.advance(7_000);
    cell.start(name);
    expect(watched.headlines(5_000)[0]).toMatch(
      new RegExp(`^70 tasks of ${TOPIC} wait for the quarantine of ${name}, .* at most \\d+ s more$`),
    );
    expect(watched.headlines(20_000).at(-1)).toBe("All well");
  });
});

describe("all is well", () => {
  const patient = { retryDelaysMs: [HOUR_MS] };
  firstInGate<[string, Settings, Plan, Plan]>([
    ["a user's back-off of an hour", { ...UNCHECKED, ...patient }, { outcome: "failure" }, {}],
    ["that back-off after a refused connection", { ...UNCHECKED, ...patient }, REFUSED, {}],
    ["that back-off and a check", { ...ALONE, ...patient }, REFUSED, {}],
    ["a few retries", UNCHECKED, { outcome: "failure" }, {}],
    ["a long handler after a few retries", ALONE, REFUSED, { beforeMs: HOUR_MS / 2 }],
    ["a snooze after a few retries", UNCHECKED, REFUSED, { snoozeMs: HOUR_MS }],
    ["an ordered snooze after a few retries", { ...ALONE, isOrdered: true }, REFUSED, { snoozeMs: HOUR_MS }],
    ["a retry under a slow rate", { ...UNCHECKED, cellLimits: [{ perSecond: 1 / 200 }] }, REFUSED, {}],
  ])("with %s", (_, settings, failure, then) => {
    watch(settings, then, (watched) => {
      failWith(watched, { ...failure, beforeMs: 10, snoozeMs: undefined }, 2);
      watched.send(1);
      expect(watched.headlines(300_000)).toEqual(["All well"]);
      expect(watched.cell.runs.length).toBeGreaterThan(0);
    });
  });

  test("in a rolling deploy", () => {
    watch({}, { beforeMs: 200 }, (watched) => {
      watched.send(3, HOUR_MS);
      for (const name of watched.cell.names) {
        watched.cell.drain(name);
        expect(headlinesAtWork(watched, 10_000)).toEqual(["All well"]);
        watched.cell.start(name);
        expect(headlinesAtWork(watched, 10_000)).toEqual(["All well"]);
      }
    });
  });

  test("while long handlers go on after their partition has moved", () => {
    watch({}, { beforeMs: HOUR_MS / 2 }, (watched) => {
      watched.cell.drain("c");
      watched.cell.advance(10_000);
      watched.send(6);
      watched.cell.advance(2_000);
      watched.cell.start("c");
      expect(watched.headlines(150_000)).toEqual(["All well"]);
      expect(waitsOn(watched, "in-doubt")).not.toEqual([]);
    });
  });
});

describe("the limit that binds is named:", () => {
  test.each([
    [{ concurrency: 10 }, "the limit of 10 at a time"],
    [{ perSecond: 0.5 }, "the limit of 0.5 per second"],
    [{ concurrency: 50 }, "the limit of 10 at a time for its key"],
  ])("an operator's %j beside 10 for each key", (limit, text) => {
    watch({ concurrency: 100, topicConcurrency: 100, perKey: { concurrency: 10 } }, { beforeMs: 60_000 }, (watched) => {
      act(watched.cell, "a", { action: "limit", ...limit })();
      watched.send(90);
      watched.cell.advance(5_000);
      expect(waitsOn(watched, "waiting")).toEqual([text]);
    });
  });

  test("an operator's 200 per second over a definition of 40", () => {
    watch({ ...ALONE, cellLimits: [{ perSecond: 40 }] }, {}, (watched) => {
      const { text } = act(watched.cell, "a", { action: "limit", perSecond: 200 })();
      watched.headlines(5_000);
      for (const each of [text, watched.problems[0]!.text, statusText(watched)])
        expect(each).toContain("limited to 40 per second, as its definition allows less than the 200 per second");
      expect(act(watched.cell, "a", { action: "limit", perSecond: 20 })().text).toContain(
        "to 20 per second, confirmed",
      );
    });
  });
});

test.each([
  [2, "silent"],
  [2, "closed"],
  [1, "silent"],
])("the cut link of a pair with --min-in-sync %d is the headline, if it is %s", (minInSync, how) => {
  watch({ nodes: 2, minInSync }, {}, (watched) => {
    if (how === "closed") watched.cell.network.dropConnections("a");
    watched.cell.network.cut("a", "b");
    for (const headline of headlinesAtWork(watched, 60_000))
      expect(headline).toMatch(/^The link from . to the leader . is down$/);
    watched.cell.network.healAll();
    expect(watched.headlines(90_000).at(-1)).toBe("All well");
  });
});

test("a limit is offered if the service answers 429", () => {
  watch(UNCHECKED, { ...FOR_A_DAY, retryAfterMs: 1_000 }, (watched) => {
    for (let i = 0; i < 100; i++) watched.cell.produce(i % 3, `task-${i}`, 1);
    watched.headlines(10_000);
    expect(watched.problems[0]!.advice).toContain(`vouch limit ${TOPIC} --per-second`);
    expect(watched.problems[0]!.advice).not.toContain("Repair the handler");
  });
});

test("a duplicate that waits is not called in doubt, except in JSON", () => {
  watch(ALONE, { beforeMs: 60_000 }, (watched) => {
    for (const partition of [0, 1]) watched.cell.produce(partition, "task-0", 1);
    watched.cell.advance(5_000);
    const [waitsFor] = waitsOn(watched, "in-doubt");
    expect(waitsFor).toBe("the end of another record with the same task id");
    const { core } = watched.cell.nodes.get("a")!;
    const [held] = heldTasks(core!.member.state, "in-doubt", core!.ctx.now).flatMap(({ tasks }) => [...tasks]);
    const live = { waitCode: held.wait().waitCode };
    expect(statusWord(statusOfRecord({ state: "doubtful", text: waitsFor, live, end: null }))).toBe("waiting");
    expect(statusText(watched)).toContain("in doubt oldest a leader 0 1 2 0 ");
    expect(watched.statuses()[0]!.core.doubtful).toBe(1);
  });
});

test("topics whose due tasks wait for the same broker share one note", () => {
  watch({ ...ALONE, newPartitions: 1, startsWithNew: true }, {}, (watched) => {
    for (const partition of [0, 3]) watched.cell.produce(partition, `task-${partition}`, 1, { delayMs: 40_000 });
    watched.cell.advance(35_000);
    using _ = spyOn(SimulatedProducer.prototype, "send").mockImplementation(() =>
      Promise.reject(new Error("no broker")),
    );
    watched.cell.advance(10_000);
    expect(watched.statuses()[0]!.raised!.filter(({ alarm }) => alarm === "later")).toHaveLength(2);
    expect(statusText(watched).match(/must wait/g)).toHaveLength(1);
    expect(statusText(watched)).toContain("(and so in 1 more topic)");
  });
});

describe("vouch_topic_runnable", () => {
  /** Sends a backlog, and returns 133 samples of the cell's sum. The first ones see it arrive. */
  function sample(watched: WatchedCell, tasks: number): number[] {
    watched.send(tasks);
    return Array.from({ length: 133 }, (_, i) => {
      watched.cell.advance(i < 20 ? 3 : 137);
      return watched.statuses().reduce((sum, { topicStatus }) => sum + topicStatus![0]!.runnable, 0);
    });
  }

  firstInGate<[Settings]>([
    [{ cellLimits: [{ perSecond: 40 }] }],
    [{ cellLimits: [{ concurrency: 2 }] }],
    [{ perKey: { perSecond: 10 } }],
  ])("has no spike under %j", (settings) => {
    watch(settings, { beforeMs: 30 }, (watched) => expect(Math.max(...sample(watched, 4_500))).toBeLessThanOrEqual(30));
  });

  test.each<[Settings]>([[{ cellLimits: [{ perSecond: 500 }] }], [{ cellLimits: [{ concurrency: 500 }] }]])(
    "has the backlog if slots are scarcer than %j",
    (settings) => {
      watch(settings, { beforeMs: 700 }, (watched) =>
        expect(Math.max(...sample(watched, 4_500))).toBeGreaterThan(3_500),
      );
    },
  );
});
