/** What an operator is shown when no task runs because the cell lacks nodes or a handler. */
import { expect, test } from "bun:test";
import { cellText } from "../../../../src/admin/text/status-text.ts";
import type { ReadinessCheck } from "../../../../src/admin/cell-health/readiness.ts";
import type { TaskReport } from "../../../../src/admin/api/task-answer.ts";
import { mergeTask } from "../../../../src/admin/task-state/task-merge.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { LiveCell } from "../../../system/e2e/harness/cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

const IN_A_CELL = { singleNode: false, minInSync: 2, httpListen: LOCAL, leaseMs: 2_000 };
const TOO_FEW = "too few nodes: only 1 runs, and --min-in-sync is 2, so no task starts. Start 1 more";

const WAIT_MS = 40_000;

async function readyz(node: RunningNode): Promise<{ code: number; checks: ReadinessCheck[]; notes: string[] }> {
  const response = await fetch(`http://${node.httpAddress}/readyz`);
  return { code: response.status, ...((await response.json()) as { checks: ReadinessCheck[]; notes: string[] }) };
}

async function areReady(...nodes: RunningNode[]): Promise<boolean> {
  return (await Promise.all(nodes.map(readyz))).every(({ code }) => code === 200);
}

async function isRaised(url: string, alarm: string): Promise<boolean> {
  return (await (await fetch(`${url}/metrics`)).text()).includes(`vouch_alarm{alarm="${alarm}"} 1`);
}

function statusText(node: RunningNode): string {
  const members = [{ nodeId: "a", url: "", status: node.status(), error: "" }];
  return cellText({ leader: null, members }).replaceAll(/\s+/g, " ");
}

async function report(node: RunningNode, id: string): Promise<TaskReport> {
  const question = { id, topic: "" };
  return mergeTask(question, [{ nodeId: "a", url: "", error: "", answer: await node.task(question) }], null);
}

test("three nodes are scaled down to one: status, /readyz, task and an alarm say so, until a node is back", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", []);
  let ran = 0;
  const start = (nodeId: string) =>
    cell.start(
      tasksOf({
        execute: () => {
          ran++;
        },
      }),
      { ...IN_A_CELL, nodeId },
    );
  const [a, b, c] = await Promise.all([start("a"), start("b"), start("c")]);
  const url = `http://${a.httpAddress}`;
  await waitUntil("readiness", () => areReady(a, b, c), WAIT_MS, 50);
  await c.stop();
  await b.stop();
  await waitUntil("the alarm", () => isRaised(url, "too-few-nodes"), WAIT_MS, 50);
  await cell.produce("orders", [{ value: "1", headers: { "task-id": "order-1" } }]);
  await Bun.sleep(4_000); // longer than the alarm `verdicts` needs
  const { code, checks } = await readyz(a);
  expect(code).toBe(503);
  expect(checks.find(({ name }) => name === "nodes")!.detail).toStartWith(TOO_FEW);
  expect(statusText(a)).toContain(TOO_FEW);
  expect(a.status()!.raised!.map(({ alarm }) => alarm)).not.toContain("verdicts");
  expect((await report(a, "order-1")).text).toContain(TOO_FEW);
  expect(ran).toBe(0);

  const again = await start("b");
  await waitUntil("the task", async () => ran === 1 && (await areReady(a, again)), WAIT_MS, 50);
  expect(await isRaised(url, "too-few-nodes")).toBe(false);
  const lines = cell.logged.filter(({ alarm, node }) => alarm === "too-few-nodes" && node === "a");
  expect(lines.map(({ level }) => level)).toEqual(["error", "info"]);
});

test("two of three nodes are killed: the last one blames their absence, not the network", async () => {
  await using cell = await LiveCell.open({ supervise: "all", embedded: true, nodes: 3, partitions: 3 });
  const last = await cell.leader();
  await Bun.sleep(1_000); // the alarms are looked at twice a second
  const restarted = cell.restartOnlyAt(0);
  await Promise.all(cell.nodes.filter((node) => node !== last).map((node) => node.kill()));
  await cell.produce([0, 1, 2].map((partition) => ({ partition, id: `t${partition}` })));
  await waitUntil("the alarm", () => isRaised(last.url, "too-few-nodes"), WAIT_MS, 50);
  const { code, failing } = await last.readyz();
  expect(code).toBe(503);
  expect(failing["nodes"]).toStartWith(TOO_FEW);
  expect(await isRaised(last.url, "verdicts")).toBe(false);
  await last.kill();
  await restarted;
});

test("the only node with a handler for a topic stops: the others name the topic while it has records, and stay ready", async () => {
  await using cell = await EmbeddedCell.open();
  for (const topic of ["orders", "mails"]) await cell.produce(topic, []);
  const both = tasksOf({}, { topic: "mails" });
  const start = (nodeId: string, tasks = tasksOf()) => cell.start(tasks, { ...IN_A_CELL, nodeId });
  const [a, b, c] = await Promise.all([start("a"), start("b"), start("c", both)]);
  const url = `http://${a.httpAddress}`;
  await cell.produce("mails", [{ value: "1" }]);
  await waitUntil("the first mail", async () => (await cell.offsets("mails"))[0]!.committed === 1, WAIT_MS, 50);
  await waitUntil("readiness", () => areReady(a, b, c), WAIT_MS, 50);
  await waitUntil("the topic to be known", () => a.status()!.topics.includes("mails"), WAIT_MS, 50);
  await Bun.sleep(1_000); // the alarms are looked at twice a second
  await c.stop();
  await waitUntil("the note", () => statusText(a).includes("mails: no node has a handler for this topic"), WAIT_MS, 50);
  expect(await isRaised(url, "no-handler")).toBe(false);

  await cell.produce("mails", [{ value: "2", headers: { "task-id": "mail-2" } }, { value: "3" }]);
  await waitUntil("the alarm", () => isRaised(url, "no-handler"), WAIT_MS, 50);
  const reason = "no node has a handler for topic mails, which has 2 unfinished records.";
  expect(await readyz(a)).toMatchObject({ code: 200, notes: [expect.stringContaining(reason)] });
  expect(statusText(a)).toContain(reason);
  for (const id of ["mail-2", "mails:0:1"]) expect((await report(a, id)).text).toContain(reason);
  expect((await report(a, "orders:0:0")).text).not.toContain("mails");

  await start("c", both);
  await waitUntil("the mails", async () => (await cell.offsets("mails"))[0]!.committed === 3, WAIT_MS, 50);
  await waitUntil("the end of the alarm", async () => !(await isRaised(url, "no-handler")), WAIT_MS, 50);
  expect(statusText(a)).not.toContain("no node has a handler");
});
