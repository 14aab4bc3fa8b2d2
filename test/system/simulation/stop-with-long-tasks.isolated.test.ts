/** R22, R23h: six long tasks hold up a stop of all nodes. How they end must still count after the restart. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { Task, TaskContext } from "../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened } from "../../../src/tasks/errors/outcome-errors.ts";
import { rejectOnAbort } from "../../../src/util/waiting.ts";
import { act } from "./one-node.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import { type CellPlan, inDefaultCell, ORDERED, PARTITIONS, readLetters } from "./receivers/default-cell.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";

beforeAll(loadKeyHash);

const TASKS = 6;

interface Plan extends Pick<CellPlan, "nodes" | "coordinator"> {
  readonly options?: object;
  /** By default, the handler waits for its signal. */
  readonly work?: (task: Task<number>, context: TaskContext) => Promise<unknown>;
  /** From SIGTERM to the first abort, and from each abort to the next. Null if nobody aborts. */
  readonly aborts?: { readonly afterMs: number; readonly everyMs: number } | null;
  readonly isLeaderFirst?: boolean;
  readonly hasIds?: boolean;
}

function stopAndStart(plan: Plan) {
  const { nodes = 3, work = (_, { signal }) => rejectOnAbort(signal), aborts = { afterMs: 5_000, everyMs: 0 } } = plan;
  const runs: { id: string; node: string }[] = [];
  let currentNode: () => string;
  const execute = async (task: Task<number>, context: TaskContext): Promise<void> => {
    runs.push({ id: task.id, node: currentNode() });
    await work(task, context);
  };
  const definition = {
    topic: FIRST_TOPIC,
    onUnknown: "execute",
    onError: "retry",
    handlerTimeoutMs: 600_000,
    execute,
    ...plan.options,
  };
  return inDefaultCell({ ...plan, definitions: [definition], nodes }, (cell) => {
    currentNode = () => cell.time.current!.name;
    for (let i = 0; i < TASKS; i++)
      cell.produce(i % PARTITIONS, plan.hasIds === false ? null : `t${i}`, i, { key: `k${i}` });
    expect(cell.until(() => runs.length === TASKS, 10_000)).toBe(true);
    const leads = ({ node }: { node: string }): number => Number(cell.nodes.get(node)!.core!.leader !== null);
    const leaderLast = runs.toSorted((a, b) => leads(a) - leads(b));
    const stopping = cell.names.map((name) => cell.nodes.get(name)!.core!.member.state);

    for (const name of cell.names) cell.drain(name);
    if (aborts !== null) {
      cell.advance(aborts.afterMs);
      for (const { id, node } of plan.isLeaderFirst ? leaderLast.toReversed() : leaderLast) {
        act(cell, node, { action: "abort", id });
        cell.advance(aborts.everyMs);
      }
    }
    expect(cell.until(() => !cell.names.some((name) => cell.isAlive(name)), 120_000)).toBe(true);
    const isClean = stopping.every(({ drained }) => drained);

    for (const name of cell.names) cell.start(name);
    const reasons = (kind: "parked" | "dead"): string[] => readLetters(cell, kind).map(({ reason }) => reason);
    cell.until(() => reasons("parked").length + reasons("dead").length >= TASKS, 120_000);
    cell.advance(3_000);
    return { isClean, runs: runs.length, parked: reasons("parked"), dead: reasons("dead").length };
  });
}

const ALL_PARKED = { isClean: true, runs: TASKS, parked: Array(TASKS).fill("poison"), dead: 0 };
const HANGS = { work: () => Bun.sleep(600_000), options: { handlerTimeoutMs: 10_000 } };

test.each<readonly [string, Plan]>([
  ['"execute"', {}],
  ['"drop"', { options: { onUnknown: "drop" } }],
  ['"park" [long]', { options: { onUnknown: "park" } }],
  ["a check", { options: { check: findsOnlySuccesses } }],
  ["order [long]", { options: ORDERED }],
  ["no ids [long]", { hasIds: false }],
  ["one node", { nodes: 1 }],
  ["two nodes [long]", { nodes: 2 }],
  ["Kafka as the coordinator [long]", { coordinator: "kafka" }],
  ["effects that settle for longer than a drain [long]", { options: { effectSettleMs: 40_000 } }],
  ["aborts while the nodes leave the group [long]", { aborts: { afterMs: 1_300, everyMs: 100 } }],
  ["slow aborts, the leader's last [long]", { aborts: { afterMs: 5_000, everyMs: 20_000 } }],
  ["slow aborts, the leader's first [long]", { aborts: { afterMs: 5_000, everyMs: 20_000 }, isLeaderFirst: true }],
  ["handlers that hang", HANGS],
  ["handlers that hang, one node [long]", { ...HANGS, nodes: 1 }],
  ["handlers that hang, and order [long]", { ...HANGS, options: { ...HANGS.options, ...ORDERED } }],
])("tasks that are aborted in a stop of all nodes are parked: %s", (_, plan) => {
  expect(stopAndStart(plan)).toEqual(ALL_PARKED);
});

test.each([1, 3])("tasks that send their own ids in a stop are parked (%d nodes)", (nodes) => {
  const work: Plan["work"] = ({ id }, context) => Bun.sleep(5_000).then(() => context.send(FIRST_TOPIC, 0, { id }));
  // The drain parks a task itself. If the partition has moved before the run ends, the next owner parks it as poison.
  const reason = nodes === 1 ? "unknown" : expect.stringMatching(/^(unknown|poison)$/);
  expect(stopAndStart({ nodes, work, aborts: null })).toEqual({ ...ALL_PARKED, parked: Array(TASKS).fill(reason) });
});

test("tasks that succeed in a stop do not run again [long]", () => {
  expect(stopAndStart({ work: () => Bun.sleep(5_000), aborts: null })).toEqual({ ...ALL_PARKED, parked: [] });
});

test.each(["park", "drop"])("tasks whose last attempts fail in a stop are dead (%p) [long]", (onUnknown) => {
  const work = () => Bun.sleep(5_000).then(() => Promise.reject(new NothingHappened("no")));
  const result = stopAndStart({ work, aborts: null, options: { onUnknown, retry: { delaysMs: [] } } });
  expect(result).toEqual({ isClean: true, runs: TASKS, parked: [], dead: TASKS });
});

test("tasks that fail for good in a stop get one dead letter each [long]", () => {
  const work = () => Bun.sleep(5_000).then(() => Promise.reject(new FailedForGood("no")));
  expect(stopAndStart({ work, aborts: null })).toMatchObject({ isClean: true, parked: [], dead: TASKS });
});
