import { expect, test } from "bun:test";
import type { Coordinator } from "../../../src/backends/coordinator/coordinator.ts";
import { isLater } from "../../../src/core/protocol/identity.ts";
import { VouchError } from "../../../src/util/errors.ts";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { type RunningNode, runtimeOptions } from "../../../src/node/lifecycle/node.ts";
import { startRuntime } from "../../../src/node/lifecycle/running-node.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";

const numbered = (count: number) => Array.from({ length: count }, (_, index) => ({ value: `${index}` }));

async function committed(cell: EmbeddedCell): Promise<number> {
  return (await cell.offsets("orders")).reduce((sum, { committed: position }) => sum + (position ?? 0), 0);
}

class Effects {
  readonly runs = new Map<string, number>();

  note({ partition, offset }: { partition: number; offset: number }): void {
    const name = `${partition}:${offset}`;
    this.runs.set(name, (this.runs.get(name) ?? 0) + 1);
  }

  get twice(): string[] {
    return [...this.runs].filter(([, times]) => times > 1).map(([name]) => name);
  }
}

test("a single node runs every task once, commits all of them and drains", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", numbered(500), 3);
  const effects = new Effects();
  const execute: TaskDefinition["execute"] = async (task) => {
    await Bun.sleep(1);
    effects.note(task);
  };
  const node = await cell.start(tasksOf({ execute }), { drainTimeoutMs: 20_000 });
  expect(node.incarnation).toMatch(/^a\/[0-9a-f]{32}$/);
  await until(() => effects.runs.size === 500);
  await node.stop();
  expect(await node.ended).toMatchObject({ clean: true, error: null });
  expect(effects.twice).toEqual([]);
  expect(await committed(cell)).toBe(500);
  expect(node.status()!.core.role).toBe("stopped");
});

test("three nodes share the partitions and run each task once", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [], 6);
  const effects = new Effects();
  const workers = new Set<string>();
  const nodes: RunningNode[] = [];
  for (const nodeId of ["a", "b", "c"]) {
    const execute: TaskDefinition["execute"] = async (task) => {
      await Bun.sleep(2);
      workers.add(nodeId);
      effects.note(task);
    };
    nodes.push(await cell.start(tasksOf({ execute }), { nodeId, singleNode: false }));
  }
  const owned = (node: RunningNode) => node.status()!.core.partitions.filter(({ pid }) => !isLater(pid));
  await until(() => nodes.every((node) => owned(node).length === 2));
  await cell.produce("orders", numbered(1_500));
  await until(() => effects.runs.size === 1_500);
  await Bun.sleep(200); // time for a second run of a task, which would be a bug
  const leaders = nodes.filter((node) => node.status()!.core.leaderStatus?.active === true);
  expect(leaders.length).toBe(1);
  expect(new Set(nodes.map((node) => node.status()!.core.leader))).toEqual(new Set([leaders[0]!.incarnation]));
  expect(effects.twice).toEqual([]);
  expect(workers.size).toBe(3);
});

test("a task that keeps failing becomes a dead letter after its attempts, and the tasks after it run", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", numbered(20));
  const attempts = new Map<number, number>();
  const execute: TaskDefinition["execute"] = ({ offset }) => {
    attempts.set(offset, (attempts.get(offset) ?? 0) + 1);
    if (offset === 3) throw new Error("no");
  };
  const node = await cell.start(tasksOf({ execute, retry: { attempts: 3, delaysMs: [10] } }));
  await until(() => node.status()!.core.counters.dead === 1 && attempts.size === 20);
  expect(attempts.get(3)).toBe(3);
  expect([...attempts.values()].reduce((sum, times) => sum + times, 0)).toBe(22);
  await node.stop();
  expect((await cell.offsets("orders.dead")).reduce((sum, { logEnd }) => sum + logEnd, 0)).toBe(1);
  expect(await committed(cell)).toBe(20);
});

test("a task has the id that was voted on, even if `taskId` gives another answer each time", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", numbered(2));
  const calls = [0, 0];
  const taskId: TaskDefinition["taskId"] = ({ offset }) => {
    if (++calls[offset]! === 1 && offset === 0) throw new Error("not ready");
    return `call-${calls[offset]}`;
  };
  const ids: string[] = [];
  const node = await cell.start(tasksOf({ taskId, execute: ({ id }) => void ids.push(id) }));
  await until(() => node.status()!.core.counters.dead + ids.length === 2);
  expect(ids).toEqual(["call-1"]); // without an id, the record at offset 0 could run twice, so it is dead
  await node.stop();
});

test("a start that fails closes everything that it opened, and says why", async () => {
  await using cell = await EmbeddedCell.open();
  const taken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const peerListen = { host: "127.0.0.1", port: taken.port };
  const failed = await cell.start(tasksOf(), { peerListen }).catch((error: unknown) => error);
  expect(failed).toBeInstanceOf(VouchError);
  expect((failed as VouchError).message).toContain("another process has this port");
  taken.stop(true);
  const node = await cell.start(tasksOf(), { peerListen }); // fails if the first start has left anything open
  expect(node.peerAddress).toBe(`127.0.0.1:${taken.port}`);
});

test.each([0, 500])("a start can be aborted after %d ms while a server does not answer", async (waitMs) => {
  await using cell = await EmbeddedCell.open();
  const options = runtimeOptions(cell.config(), tasksOf(), cell);
  const stop = new AbortController();
  const never = Promise.withResolvers<void>();
  const closed = async (): Promise<void> => never.reject(new VouchError("closed", "closed while starting"));
  const coordinator = { ...options.coordinator, start: () => never.promise, close: closed } as Coordinator;
  const starting = startRuntime({ ...options, coordinator, signal: stop.signal });
  starting.catch(() => undefined);
  never.promise.catch(() => undefined);
  await Bun.sleep(waitMs);
  stop.abort();
  expect(await starting.catch((error: VouchError) => error.code)).toBe("closed");
});

test("a node whose consumer dies stops by itself and says why", async () => {
  await using cell = await EmbeddedCell.open();
  const options = runtimeOptions(cell.config(), tasksOf(), cell);
  const { taskLog } = options;
  const dying: typeof taskLog = {
    producer: () => taskLog.producer(),
    admin: () => taskLog.admin(),
    journal: (topic) => taskLog.journal(topic),
    close: () => taskLog.close(),
    consumer: (consumerOptions) => {
      const consumer = taskLog.consumer(consumerOptions);
      return Object.assign(consumer, { start: () => Promise.reject(new Error("the group refuses us")) });
    },
  };
  const node = await startRuntime({ ...options, taskLog: dying });
  expect(await node.ended).toMatchObject({ clean: false, error: { message: "the group refuses us" } });
});

test("an exception in the core aborts the handlers and then ends the node", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", numbered(2));
  const aborted: string[] = [];
  const tasks = tasksOf({
    async execute({ payload }, { signal }) {
      if (payload === 0) return;
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      aborted.push(String(signal.reason));
    },
  });
  const options = runtimeOptions(cell.config(), tasks, cell);
  const core: typeof options.core = (...known) => {
    const sound = options.core(...known);
    const step: typeof sound.step = (event, ...rest) => {
      if (event.type === "results") throw new Error("1 is not 2");
      return sound.step(event, ...rest);
    };
    return { ...sound, step };
  };
  const node = await startRuntime({ ...options, core });
  expect(await node.ended).toMatchObject({ clean: false, error: { message: "1 is not 2" } });
  expect(aborted).toEqual([expect.stringContaining("the node stops")]);
});
