/** An operator's limit (R27a) on three nodes with the default options, in virtual time. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { batched } from "../../../src/tasks/batches/batched.ts";
import type { TaskContext } from "../../../src/tasks/definition/define.ts";
import { NothingHappened } from "../../../src/tasks/errors/outcome-errors.ts";
import { nodeIdOf } from "../../../src/core/protocol/identity.ts";
import type { Limit, TopicLimits } from "../../../src/core/protocol/settings.ts";
import { firstInGate } from "../../support/first-in-gate.ts";
import { act } from "./one-node.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import { inDefaultCell, PARTITIONS, readLetters } from "./receivers/default-cell.ts";
import type { Simulation } from "./simulation.ts";

beforeAll(loadKeyHash);

interface Scene {
  readonly cell: Simulation;
  readonly leader: string;
  readonly members: readonly [string, string];
  readonly send: (count: number, handlerMs: number, partition?: number) => void;
  /** Returns the last text, once the limit is confirmed. */
  readonly limit: (values: Limit | "clear") => string;
  /** Lets the time pass. Returns how many handlers have started, and the most that ran at one of these starts. */
  readonly watch: (ms: number) => { starts: number; most: number };
}

function inScene(limits: TopicLimits | undefined, play: (scene: Scene) => void): void {
  let runningAtStarts: number[] = [];
  let running = 0;
  let sent = 0;
  const execute = async ({ id }: { id: string }, { signal }: { signal: AbortSignal }): Promise<void> => {
    runningAtStarts.push(++running);
    await new Promise((end) => {
      setTimeout(end, Number.parseInt(id));
      signal.addEventListener("abort", end);
    });
    running--;
  };
  const definition = {
    topic: FIRST_TOPIC,
    onUnknown: "park",
    onError: "retry",
    decode: () => null,
    execute,
    ...(limits && { limits }),
  };
  inDefaultCell({ definitions: [definition], nodes: 3, hasOperator: true }, (cell) => {
    const leader = nodeIdOf(cell.leader!.incarnation);
    const members = cell.names.filter((name) => name !== leader) as [string, string];
    play({
      cell,
      leader,
      members,
      send(count, handlerMs, partition) {
        for (let i = 0; i < count; i++) {
          const to = partition ?? i % PARTITIONS;
          cell.produce(to, `${handlerMs}-${sent++}`, 1, { key: `key-${to}` });
        }
      },
      limit(values) {
        const last = act(cell, members[0], { action: "limit", ...(values === "clear" ? { clear: true } : values) })();
        expect(last).toMatchObject({ state: "done" });
        return last.text;
      },
      watch(ms) {
        runningAtStarts = [];
        cell.advance(ms);
        return { starts: runningAtStarts.length, most: Math.max(0, ...runningAtStarts) };
      },
    });
  });
}

test("handlers that run go on, and nothing starts until fewer run than the new limit allows", () => {
  inScene(undefined, ({ cell, send, limit, watch }) => {
    send(100, 100, 0); // ends slow start
    watch(2_000);
    send(50, 10_000, 0);
    expect(watch(3_000).most).toBe(50);
    limit({ concurrency: 5 });
    send(300, 500);
    expect(watch(5_000).starts).toBe(0);
    expect(watch(8_000).most).toBe(5);
    limit("clear");
    expect(watch(3_000).most).toBeGreaterThan(20);
    for (const { core } of cell.nodes.values()) expect(core!.member.state.slots.topics[0]!.share).toBeNull();
    limit({ concurrency: 2 });
    send(20, 500);
    expect([watch(8_000), readLetters(cell, "parked")]).toEqual([{ starts: 20, most: 2 }, []]);
  });
});

firstInGate(["a member", "the leader"])(
  "the handlers of %s that is cut off before the limit count until they are aborted",
  (who) => {
    inScene(undefined, ({ cell, leader, members, send, limit, watch }) => {
      const lost = who === "the leader" ? leader : members[1];
      send(30, 25_000, cell.owner.indexOf(lost));
      expect(watch(2_000).most).toBe(30);
      for (const name of cell.names) if (name !== lost) cell.network.cut(name, lost);
      cell.setReach(lost, "coordinator", false);
      limit({ concurrency: 4 });
      send(60, 500, cell.owner.indexOf(members[0]));
      expect(watch(40_000)).toEqual({ starts: 60, most: 4 });
    });
  },
);

test("a rate holds through a pause, a kill of the leader and a kill of all nodes [long]", () => {
  inScene(undefined, ({ cell, leader, members, send, limit, watch }) => {
    act(cell, members[0], { action: "pause", why: "the bank asks" })();
    send(1_500, 5);
    limit({ perSecond: 10 });
    expect(watch(2_000).starts).toBe(0);
    act(cell, members[0], { action: "resume" })();
    expect(watch(5_000).starts).toBeWithin(45, 54);
    cell.kill(leader);
    expect(watch(15_000).starts).toBeWithin(50, 154);
    for (const name of members) cell.kill(name);
    for (const name of cell.names) cell.start(name);
    expect(watch(45_000).starts).toBeWithin(50, 454);
    expect(watch(5_000).starts).toBeWithin(45, 54);
  });
});

test("the smaller of the definition's and the operator's value holds, and a value that is left out stays", () => {
  inScene({ perSecond: 20, concurrency: 3 }, ({ send, limit, watch }) => {
    send(400, 200);
    limit({ concurrency: 50 });
    expect(watch(2_000).most).toBe(3);
    expect(limit({ perSecond: 0.5 })).toContain(
      "limited to 0.5 per second and 3 at a time, as its definition allows less than the 0.5 per second and 50 at a time asked for, confirmed by 3 nodes",
    );
    expect(watch(10_000).starts).toBeWithin(4, 7);
    limit({ perSecond: 1_000, concurrency: 1 });
    expect(watch(2_000).most).toBe(1);
    limit("clear");
    expect(watch(2_000).most).toBe(3);
  });
});

test("the limits of a key hold beside an operator's", () => {
  inScene({ perKey: { concurrency: 2 } }, ({ send, limit, watch }) => {
    limit({ concurrency: 3 });
    send(40, 500, 0);
    expect(watch(3_000).most).toBe(2);
    send(40, 500, 1);
    expect(watch(3_000).most).toBe(3);
  });
});

/** Sends 12 tasks to one node, and sets the limit 300 ms later. Calls `play` when it is confirmed. */
function limitAfterStart(definition: object, limit: Limit, play: (cell: Simulation) => void): void {
  inDefaultCell(
    { definitions: [{ topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", ...definition }] },
    (cell) => {
      for (let i = 0; i < 12; i++) cell.produce(0, `t${i}`, 1, { key: `key-${i}` });
      cell.advance(300);
      expect(act(cell, cell.names[0]!, { action: "limit", ...limit })()).toMatchObject({ state: "done" });
      play(cell);
    },
  );
}

test.each(["their batch", "decode"])("tasks that wait for %s obey a new limit, and use no attempt", (wait) => {
  const attempts: number[] = [];
  let running = 0;
  let most = 0;
  const work = async ({ attempt }: TaskContext): Promise<void> => {
    attempts.push(attempt);
    most = Math.max(most, ++running);
    await Bun.sleep(100);
    running--;
  };
  const definition =
    wait === "decode"
      ? { decode: () => Bun.sleep(3_000), execute: (_: unknown, context: TaskContext) => work(context) }
      : { execute: batched((_, { contexts }) => Promise.allSettled(contexts.map(work)), { waitMs: 3_000 }) };
  limitAfterStart(definition, { concurrency: 2 }, (cell) => {
    cell.advance(25_000);
    expect([most, attempts]).toEqual([2, Array(12).fill(1)]);
  });
});

test.each([
  ["in place", 5_000, 0],
  ["through .later", 40_000, 12],
])("retries %s count towards the rate", (_, retryAfterMs, moved) => {
  const failed = new Set<string>();
  const retriedAt: number[] = [];
  const execute = async ({ id }: { id: string }): Promise<void> => {
    if (failed.has(id)) return void retriedAt.push(performance.now());
    failed.add(id);
    throw new NothingHappened("busy", { retryAfterMs });
  };
  limitAfterStart({ execute }, { perSecond: 0.5 }, (cell) => {
    expect([failed.size, retriedAt.length]).toEqual([12, 0]);
    expect(cell.until(() => retriedAt.length === 12, 90_000)).toBe(true);
    const duePartitions = cell.kafka.brokers.topics.partitions(`${FIRST_TOPIC}.later`).slice(1);
    expect(duePartitions.flatMap(({ records }) => records).filter(({ value }) => value !== null)).toHaveLength(moved);
    expect(retriedAt.at(-1)! - retriedAt[0]!).toBeWithin(20_000, 25_000);
  });
});
