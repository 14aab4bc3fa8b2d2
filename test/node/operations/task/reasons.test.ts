/** The reasons that a real node reports for the tasks that wait on it. */
import { expect, test } from "bun:test";
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import { cellText } from "../../../../src/admin/text/status-text.ts";
import type { NodeStatus } from "../../../../src/admin/api/node-status.ts";
import type { ReadinessCheck } from "../../../../src/admin/cell-health/readiness.ts";
import { runtimeOptions } from "../../../../src/node/lifecycle/node.ts";
import { type RunningNode, startRuntime } from "../../../../src/node/lifecycle/running-node.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";

async function readyz(node: RunningNode): Promise<{ code: number; checks: ReadinessCheck[]; notes: string[] }> {
  const response = await fetch(`http://${node.httpAddress}/readyz`);
  return { code: response.status, ...((await response.json()) as { checks: ReadinessCheck[]; notes: string[] }) };
}

async function metrics(node: RunningNode): Promise<string> {
  return (await fetch(`http://${node.httpAddress}/metrics`)).text();
}

function textOf(status: NodeStatus | null): string {
  return cellText({ leader: null, members: [{ nodeId: "a", url: "", status, error: "" }] }).replaceAll(/\s+/g, " ");
}

test("tasks wait for their topic's concurrency: status and /readyz give this reason, and the node is ready", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce(
    "orders",
    ["1", "2", "3", "4", "5"].map((value) => ({ value })),
  );
  await cell.produce("idle", []);
  const gate = Promise.withResolvers<void>();
  const tasks = tasksOf({ concurrency: 2, execute: () => gate.promise }, { topic: "idle" });
  const node = await cell.start(tasks, { httpListen: LOCAL });
  try {
    while (node.status()!.core.running < 2) await Bun.sleep(10);
    const waitsFor = "a free handler of its topic: 2 of 2 run (concurrency)";
    const note = `orders: 3 delivered tasks wait for ${waitsFor}`;
    expect(await readyz(node)).toMatchObject({ code: 200, notes: [note] });
    const status = (await (await fetch(`http://${node.httpAddress}/status`)).json()) as NodeStatus;
    const topic = status.topics.indexOf("orders");
    expect(status.core.topicWaits).toContainEqual({ topic, running: 2, waiting: 3, waitsFor, waitCode: "concurrency" });
    expect(textOf(status)).toContain(`a: ${note}`);
  } finally {
    gate.resolve();
  }
  while (node.status()!.core.counters.executed < 5) await Bun.sleep(10);
  expect((await readyz(node)).notes).toEqual([]);
});

test("while the core reports a stalled topic, the alarm is raised and the node is not ready", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", []);
  const options = runtimeOptions(cell.config({ httpListen: LOCAL }), tasksOf(), { logger: cell.logger });
  // Only a bug makes the real core report this.
  const reports: CoreEffect[] = [];
  await using node = await startRuntime({
    ...options,
    core: (...given) => {
      const core = options.core(...given);
      return { ...core, step: (...step) => [...core.step(...step), ...reports.splice(0)] };
    },
  });
  const untilCode = async (code: number): Promise<void> => {
    while ((await readyz(node)).code !== code) await Bun.sleep(10);
  };
  await untilCode(200);
  reports.push({ type: "stalled", partitionId: 0, isOver: false });
  await untilCode(503);
  const detail = expect.stringMatching(
    /^topic orders is stalled: tasks of orders\/0 wait, .* for 30 s.*a bug in Vouch/,
  );
  expect((await readyz(node)).checks.filter(({ ok }) => !ok)).toEqual([{ name: "starts", ok: false, detail }]);
  expect(await metrics(node)).toContain('vouch_alarm{alarm="stalled"} 1');
  expect(textOf(node.status())).toContain("a: topic orders is stalled");
  reports.push({ type: "stalled", partitionId: 0, isOver: true });
  await untilCode(200);
  expect(await metrics(node)).toContain('vouch_alarm{alarm="stalled"} 0');
  expect(cell.logged.filter(({ alarm }) => alarm === "stalled").map(({ level }) => level)).toEqual(["error", "info"]);
});

test("all tasks of a topic fail: the alarm is 1 until one succeeds", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce(
    "orders",
    Array.from({ length: 30 }, () => ({ value: "1" })),
  );
  let isDown = true;
  const execute = (): void => {
    if (isDown) throw new Error("no such customer");
  };
  const node = await cell.start(tasksOf({ execute, onUnknown: "execute" }), { httpListen: LOCAL });
  while (!(await metrics(node)).includes('vouch_alarm{alarm="topic-fails"} 1')) await Bun.sleep(20);
  expect(textOf(node.status())).toMatch(/all tasks of orders fail.*slows the topic until one succeeds/);
  isDown = false;
  while (!(await metrics(node)).includes('vouch_alarm{alarm="topic-fails"} 0')) await Bun.sleep(20);
});

test("a handler hangs: the alarm is 1 until the handler ends", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "1" }]);
  const gate = Promise.withResolvers<void>();
  const tasks = tasksOf({ execute: () => gate.promise, handlerTimeoutMs: 100 });
  const node = await cell.start(tasks, { httpListen: LOCAL });
  while (!(await metrics(node)).includes('vouch_alarm{alarm="handler-hangs"} 1')) await Bun.sleep(20);
  expect(textOf(node.status())).toContain("a: the handler of orders:0:0 hangs");
  gate.resolve();
  while (!(await metrics(node)).includes('vouch_alarm{alarm="handler-hangs"} 0')) await Bun.sleep(20);
});
