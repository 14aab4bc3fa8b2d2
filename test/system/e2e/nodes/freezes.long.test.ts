/**
 * R12 with the default times, for a handler that prepares for 100 ms, ignores its signal, and pays. Four cells run side
 * by side: each coordinator, with plain processes and with nodes that start as in the images.
 */
import { expect } from "bun:test";
import { innermostProcess, statusOf } from "../../../project/image/container.ts";
import { INIT_FLAGS, TINI } from "../../../project/image/init.ts";
import { startServers, NEVER_KILLED } from "../../../support/cluster-servers.ts";
import { needs, PID_NAMESPACE, program, UNSHARE } from "../../../support/needs.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { LiveCell, type TestNode } from "../harness/cell.ts";

type Role = "leader" | "member";

const LONG_FREEZES: readonly Role[] = ["member", "leader", "member", "leader", "member"];
const SHORT_FREEZES: readonly Role[] = ["member", "leader"];
const SHORT_FREEZE_MS = 5_000;
const SLOTS = 20;
const TASKS_PER_FREEZE = 200;
const DEFAULT_TICK_MS = 2_000;
const WAIT_MS = 180_000;
const CONTAINER = [...UNSHARE, "--pid", "--fork", "--kill-child", "--mount-proc", TINI, ...INIT_FLAGS];

interface Freeze {
  readonly node: TestNode;
  /** The tasks that the node has started, and has not paid. */
  readonly interrupted: readonly string[];
  isFrozen(): boolean;
  thaw(): void;
}

/** Stops a node in the middle of its handlers. If the signal misses them all, it tries again. */
async function freezeAtWork(cell: LiveCell, role: Role): Promise<Freeze> {
  await cell.joined(WAIT_MS);
  await cell.ready();
  const node = role === "leader" ? await cell.leader() : (await cell.followers())[0]!;
  const pid = innermostProcess(node.pid);
  const isFrozen = (): boolean => statusOf(pid, "State").startsWith("T");
  const thaw = (): void => {
    if (isFrozen()) process.kill(pid, "SIGCONT");
  };
  const linesBefore = cell.effects().length;
  const findUnpaid = (): string[] => {
    const own = cell.effects().filter((line, index) => index >= linesBefore && line.node === node.name);
    return own.map(({ taskId }) => taskId).filter((id) => !cell.record.effects.has(id));
  };
  await cell.load(TASKS_PER_FREEZE, () => ({ ms: 100 }));
  await waitUntil("a handler", () => findUnpaid().length > 0 || isAllPaid(cell), WAIT_MS);
  process.kill(pid, "SIGSTOP");
  await waitUntil("the freeze", isFrozen, WAIT_MS);
  const interrupted = findUnpaid();
  if (interrupted.length > 0) return { node, interrupted, isFrozen, thaw };
  thaw();
  return freezeAtWork(cell, role);
}

const isAllPaid = (cell: LiveCell): boolean => cell.record.effects.size === cell.produced;

async function freezeNodes(cell: LiveCell): Promise<object> {
  const isContained = cell.nodes[0]!.spec.wrapper !== undefined;
  // Each wait of the cell fails if a node has ended.
  for (const role of SHORT_FREEZES) {
    const freeze = await freezeAtWork(cell, role);
    await Bun.sleep(SHORT_FREEZE_MS);
    freeze.thaw();
    await cell.settled(WAIT_MS);
    expect(cell.alive()).toHaveLength(3);
  }
  const counts = { interrupted: 0, aliveAtRerun: 0 };
  for (const role of LONG_FREEZES) {
    const freeze = await freezeAtWork(cell, role);
    const { node, interrupted } = freeze;
    node.expectEnd();
    await cell.waitFor("a second start", () => interrupted.some((id) => cell.record.starts.get(id)! > 1), WAIT_MS);
    counts.interrupted += interrupted.length;
    if (freeze.isFrozen()) counts.aliveAtRerun++;
    else expect(await node.exited).toBe(isContained ? 137 : -1);
    await cell.waitFor("all payments", () => isAllPaid(cell), WAIT_MS);
    freeze.thaw();
    await cell.settled(WAIT_MS);
    await cell.restart(node);
  }
  const { tasks, lost, executedTwice } = cell.judgement();
  const result = { freezes: LONG_FREEZES.length, ...counts, tasks, lost, executedTwice };
  console.log(
    `${cell.nodeOptions.coordinator}, ${isContained ? "containers" : "processes"}: ${JSON.stringify(result)}`,
  );
  return result;
}

needs(PID_NAMESPACE, program(TINI)).test(
  "20 freezes beyond the quarantine pay nothing twice, and a freeze of 5 s kills nobody",
  async () => {
    const servers = await startServers(DEFAULT_TICK_MS, NEVER_KILLED);
    await using stack = new AsyncDisposableStack();
    for (const server of [servers.kafka, servers.zookeeper]) stack.defer(() => server.stop());
    const cells: LiveCell[] = [];
    // One after the other, because twelve starts at once overload a small machine.
    for (const coordinator of ["zookeeper", "kafka"] as const)
      for (const wrapper of [undefined, CONTAINER]) {
        const setting = { options: { coordinator, concurrency: SLOTS }, tasks: { ignoresSignal: true } };
        const cell = stack.use(await LiveCell.open({ servers, wrapper, nodes: 0, defaultTiming: true, ...setting }));
        await cell.start(3, { options: { dataDir: cell.folder } });
        await cell.joined(WAIT_MS);
        cells.push(cell);
      }
    const runs = cells.map(freezeNodes);
    await Promise.allSettled(runs);
    for (const result of await Promise.all(runs))
      expect(result).toMatchObject({ aliveAtRerun: 0, lost: 0, executedTwice: 0 });
  },
  1_200_000,
);
