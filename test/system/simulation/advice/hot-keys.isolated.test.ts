/** What the overview advises for a backlog, and what happens if the operator follows that advice. */
import { beforeAll, describe, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Problem } from "../../../../src/admin/api/overview.ts";
import { loadCommands } from "../../../../src/cli/commands.ts";
import { runHere } from "../../../cli/run-here.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { BEFORE_NEW, FIRST_TOPIC as TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, ORDERED } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { overviewOf, startFlow } from "./busy-cell.ts";

beforeAll(loadKeyHash);
beforeAll(loadCommands); // a module cannot be loaded in virtual time

interface Load {
  readonly definition?: object;
  readonly nodes?: number;
  readonly partitions?: number;
  readonly laterPartitions?: number;
  /** The partitions that get the tasks. Each has one key, unless `hasFineKeys`. */
  readonly to?: readonly number[];
  readonly hasFineKeys?: boolean;
  readonly delayMs?: number;
  readonly tasks?: number;
}

const ALL = [0, 1, 2, 3, 4, 5];
const STUCK_MS = 135_000;
const NO_NODES = "More nodes do not help";
/** With any limit per key, tasks stay on their node. */
const STAYING = { limits: { perKey: { concurrency: 50 } } };

function underLoad<T>(load: Load, use: (cell: Simulation, sendMore: (number: number) => void) => T): T {
  const { nodes = 3, partitions = 6, to = [1], tasks = 600, hasFineKeys, delayMs, laterPartitions } = load;
  const definition = {
    topic: TOPIC,
    onUnknown: "park",
    onError: "retry",
    concurrency: 2,
    execute: () => Bun.sleep(5_000),
    ...load.definition,
  };
  const prepare = ({ kafka }: Simulation): void => {
    if (laterPartitions !== undefined) kafka.brokers.topics.create(`${TOPIC}.later`, laterPartitions);
  };
  return inDefaultCell({ definitions: [definition], nodes, partitions, hasHttp: true, prepare }, (cell) => {
    const send = (number: number): void => {
      const partition = to[number % to.length]!;
      cell.produce(partition, `task-${number}`, 1, { key: `key-${hasFineKeys ? number : partition}`, delayMs });
    };
    for (let i = 0; i < tasks; i++) send(i);
    return use(cell, (number) => send(tasks + number));
  });
}

/** More tasks come than end, and each partition has light other traffic. */
function problemOf(load: Load): Problem {
  return underLoad(load, (cell, sendMore) => {
    startFlow(cell, 2, sendMore);
    startFlow(cell, 0.2, (i) => cell.produce(i % (load.partitions ?? 6), `other-${i}`, 1, { key: `other-${i}` }));
    cell.advance(STUCK_MS + (load.delayMs ?? 0));
    const { problems } = overviewOf(cell);
    expect(problems).toMatchObject([{ level: "warning" }]);
    return problems[0]!;
  });
}

/** The count begins after each slot's first task, because nothing moves in the first 2 s of a burst (R35). */
function endedIn30Seconds(load: Load): number {
  return underLoad({ tasks: 120, ...load }, (cell) => {
    cell.advance(9_500);
    const before = overviewOf(cell).topics[0]!.perMinute;
    cell.advance(30_000);
    return overviewOf(cell).topics[0]!.perMinute - before;
  });
}

describe("a backlog that does not fall", () => {
  test.each<[string, Load, RegExp, RegExp]>([
    [
      "of one key",
      { tasks: 3_000 },
      /partition tasks\/1 on \w$/,
      /^If all handlers are busy, raise the concurrency or add nodes\.$/,
    ],
    [
      "of one key whose tasks stay [long]",
      { tasks: 3_000, definition: STAYING },
      /partition tasks\/1 on \w$/,
      /raise the concurrency\. More nodes do not help.*finer keys, or no key/,
    ],
    [
      "of two keys [long]",
      { to: [1, 2], definition: STAYING },
      /partitions tasks\/1 and tasks\/2 on/,
      /raise the concurrency.*finer keys/,
    ],
    [
      "of one key's delayed tasks [long]",
      { delayMs: 35_000 },
      /partition tasks\.later\/\d on \w$/,
      /raise the concurrency or add nodes\.$/,
    ],
    [
      "in fewer partitions than nodes [long]",
      { partitions: 2, to: [0, 1], hasFineKeys: true, definition: STAYING },
      /left$/,
      /add partitions to tasks\.$/,
    ],
    [
      "of an ordered key [long]",
      { definition: ORDERED },
      /partition tasks\/1 on \w$/,
      /^With order.*concurrency do not help/,
    ],
    ["in all partitions [long]", { to: ALL, hasFineKeys: true }, /left$/, /raise the concurrency or add nodes\.$/],
  ])("%s gets its own advice", (_, load, text, advice) => {
    expect(problemOf(load)).toMatchObject({ text: expect.stringMatching(text), advice: expect.stringMatching(advice) });
  });

  test.each([
    [{ perKey: { concurrency: 1 } }, "raise limits.perKey"],
    [{ concurrency: 2 }, "Raise limits in its definition"],
  ])("under the limits %j is blamed on them [long]", (limits, remedy) => {
    const { text, advice } = problemOf({ definition: { limits, concurrency: 10 } });
    expect(text + advice).toMatch(/partitions? tasks/);
    expect(advice).toContain(remedy);
    expect(advice).toContain(NO_NODES);
    expect(advice).not.toMatch(/concurrency|no key/);
  });
});

test("a burst of 3,000 tasks gets a notice only if it leaves nodes without work", () => {
  const problemsOf = (load: Load) =>
    underLoad({ tasks: 3_000, ...load }, (cell) => {
      cell.advance(20_000);
      return overviewOf(cell).problems;
    });
  const text = expect.stringMatching(/uneven: 2,9\d\d tasks wait in partition tasks\/1 on \w$/);
  const advice = expect.stringContaining("tasks.later has too few partitions");
  expect(problemsOf({ laterPartitions: 2 })).toMatchObject([{ level: "notice", text, advice }]);
  expect(problemsOf({})).toEqual([]);
});

test.each([
  [[0, 1], true],
  [[0, 2], false],
  [[0], false],
])("a backlog in the partitions %j may be older than the other partitions: %p", (to, isSaid) => {
  underLoad({ to, hasFineKeys: true, tasks: 200, definition: STAYING }, (cell) => {
    cell.advance(20_000);
    expect(overviewOf(cell).problems[0]!.advice.includes("If you have just added partitions to tasks,")).toBe(isSaid);
  });
});

test.each([
  [10, NO_NODES],
  [99, "Or add nodes"],
])("beside %i handlers of another topic on each node, a hot key that stays gets the advice %j", (others, advice) => {
  const definitions = [
    { topic: TOPIC, onUnknown: "park", onError: "retry", ...STAYING, concurrency: 4, execute: () => Bun.sleep(1_000) },
    {
      topic: NEW_TOPIC,
      onUnknown: "park",
      onError: "retry",
      concurrency: others,
      handlerTimeoutMs: 60_000,
      execute: () => Bun.sleep(50_000),
    },
  ];
  inDefaultCell({ definitions, nodes: 2, hasHttp: true }, (cell) => {
    for (let i = 0; i < 4 * others; i++) cell.produce(BEFORE_NEW + (i % 4), `other-${i}`, 1);
    cell.advance(10_000);
    for (let i = 0; i < 300; i++) cell.produce(1, `task-${i}`, 1, { key: "acme" });
    cell.advance(20_000);
    expect(overviewOf(cell).problems).toMatchObject([
      { advice: expect.stringContaining(advice) },
      // No handler of that topic has ended yet, so its usual time is not known.
      { level: "notice", text: expect.stringContaining(`The handlers of ${NEW_TOPIC} do not end`) },
    ]);
  });
});

test("vouch status prints the hot partition and the advice", () => {
  underLoad({ definition: STAYING }, (cell) => {
    cell.advance(20_000);
    const { out } = runApplication(cell, () => runHere(["status", "--node", nodeUrls(cell)[0]!]));
    expect(out.replace(/\s+/g, " ")).toMatch(/wait in partition tasks\/1 on \w These tasks cannot move .* finer keys/);
  });
});

firstInGate<[string, Load, number]>([
  ["as it is", {}, 36],
  ["on twice the nodes", { nodes: 6 }, 72],
  ["on twice the nodes, with one partition", { nodes: 6, partitions: 1, to: [0] }, 72],
  ["with twice the concurrency", { definition: { concurrency: 4 } }, 72],
  ["staying", { definition: STAYING }, 12],
  ["staying, on twice the nodes", { definition: STAYING, nodes: 6 }, 12],
  ["staying, with three times the concurrency", { definition: { ...STAYING, concurrency: 6 } }, 36],
  ["staying, with finer keys", { definition: STAYING, to: ALL, hasFineKeys: true }, 36],
  ["ordered, with three times the concurrency", { definition: { ...ORDERED, concurrency: 6 } }, 6],
  ["ordered, with finer keys", { definition: ORDERED, to: ALL, hasFineKeys: true }, 36],
])("the work of a hot key goes at the pace that the advice promises: %s", (_, load, ended) => {
  expect(endedIn30Seconds(load)).toBe(ended);
});
