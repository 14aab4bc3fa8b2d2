/** Pausing and resuming a topic (R25), with real nodes on the embedded log and coordinator. */
import { expect, test } from "bun:test";
import { openEmbeddedCoordinator } from "../../../../../src/backends/coordinator/embedded/embedded-coordinator.ts";
import type { ActionProgress } from "../../../../../src/admin/api/actions.ts";
import { cellText } from "../../../../../src/admin/text/status-text.ts";
import { FIRST_PAGE } from "../../../../../src/admin/api/history.ts";
import { readiness } from "../../../../../src/admin/cell-health/readiness.ts";
import type { RunningNode } from "../../../../../src/node/lifecycle/node.ts";
import { PauseAction } from "../../../../../src/node/operations/actions/pause/pause-action.ts";
import { waitUntil } from "../../../../support/servers/processes.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../../support/embedded-cell.ts";

const PAUSE = { action: "pause", topic: "orders", by: "ann", why: "the bank\nis down" } as const;
const RESUME = { action: "resume", topic: "orders", by: "bob" } as const;

async function act(node: RunningNode, request: object): Promise<ActionProgress> {
  const post = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(request) };
  const answer = await fetch(`http://${node.httpAddress}/actions`, post);
  return JSON.parse((await answer.text()).trimEnd().split("\n").at(-1)!);
}

async function journalled(node: RunningNode): Promise<string[]> {
  const page = await node.history({ topic: "orders", outcomes: [], sinceMs: 0, untilMs: 8e12, page: FIRST_PAGE });
  return (page!.pauses ?? []).map(({ action, by, why }) => `${action} ${by} ${why}`);
}

const WAIT_MS = 60_000;

test("a pause that is asked for twice takes effect once, outlasts a restart, and holds due tasks back", async () => {
  await using cell = await EmbeddedCell.open();
  const ran: string[] = [];
  const decoding = Promise.withResolvers<void>();
  let decodes = 0;
  const execute = ({ payload }: { payload: unknown }): void => void ran.push(String(payload));
  const decode = ({ value }: { value: Uint8Array | null }): Promise<string> => {
    decodes++;
    return decoding.promise.then(() => Buffer.from(value!).toString());
  };
  const tasks = tasksOf({ execute, decode }, { topic: "mails", execute });
  const config = { httpListen: LOCAL, retryInPlaceMs: 1, leaseMs: 1_000, heartbeatMs: 200, syncMaxMs: 100 };
  await cell.produce("orders", [{ key: null, value: "decoding" }]);
  await cell.produce("mails", []);
  const first = await cell.start(tasks, config);
  await waitUntil("the first task is being decoded", () => decodes === 1, WAIT_MS);

  expect(await act(first, { ...PAUSE, dryRun: true })).toMatchObject({ text: "orders would be paused on 1 node." });
  expect(first.status()!.pauses).toEqual({});
  const ends = await Promise.all([act(first, PAUSE), act(first, { ...PAUSE, why: "again" })]);
  expect(ends).toMatchObject([0, 1].map(() => ({ state: "done", total: 1, sent: 1 })));
  expect(ends.filter(({ text }) => text.includes("was paused already, by ann"))).toHaveLength(1);
  decoding.resolve();
  const dueAt = Date.now() + 1_000;
  await cell.produce("orders", [{ key: null, value: "due", headers: { "run-at": new Date(dueAt).toISOString() } }]);
  await waitUntil(
    "the delayed task has left its record",
    () => {
      return first.status()!.core.counters.later === 1 || Date.now() > dueAt;
    },
    WAIT_MS,
  );
  expect(await first.stop()).toMatchObject({ clean: true });

  const second = await cell.start(tasks, config);
  await cell.produce("mails", [{ key: null, value: '"mail"' }]);
  await waitUntil("the other topic has run", () => ran.length > 0 && Date.now() > dueAt + 200, WAIT_MS);
  const due = (await cell.offsets("orders.later")).filter(({ partition }) => partition > 0);
  expect(due.map(({ logEnd }) => logEnd)).toEqual([0, 0, 0]);
  await waitUntil("the node is ready", () => readiness(second.status()).every(({ ok }) => ok), WAIT_MS);
  const status = second.status()!;
  expect(ran).toEqual(["mail"]);
  const text = cellText({ leader: null, members: [{ nodeId: "a", url: "", status, error: "" }] });
  expect(text).toMatch(/^orders: paused by ann at \S+: (the bank\\nis down|again)$/m);
  expect(text).toMatch(/^orders\/0 .* paused$/m);
  const metrics = await (await fetch(`http://${second.httpAddress}/metrics`)).text();
  expect(metrics.match(/^vouch_topic_paused.*/gm)).toEqual([
    'vouch_topic_paused{topic="mails"} 0',
    'vouch_topic_paused{topic="orders"} 1',
  ]);

  expect(await act(second, RESUME)).toMatchObject({ state: "done", text: "orders is resumed on 1 node." });
  expect(await act(second, RESUME)).toMatchObject({ state: "done", text: "orders is not paused." });
  await waitUntil("all have run", () => ran.length === 3, WAIT_MS);
  expect(ran.toSorted()).toEqual(["decoding", "due", "mail"]);
  await waitUntil("the journal has the resume", async () => (await journalled(second)).length >= 2, WAIT_MS);
  expect(await journalled(second)).toEqual([`pause ann ${status.pauses!["orders"]!.why}`, "resume bob "]);
});

test("a pause names the nodes that do not confirm it", async () => {
  await using cell = await EmbeddedCell.open();
  await using stack = new AsyncDisposableStack();
  const register = async (nodeId: string) => {
    const coordinator = openEmbeddedCoordinator({ directory: cell.path, cell: "c", sessionMs: 60_000 });
    stack.defer(() => coordinator.close());
    const process = { kernelBootId: "", pidNamespace: "", pid: 0, startTime: "" };
    const addresses = { peerAddress: "", httpAddress: "" };
    await coordinator.start({ nodeId, bootId: "1", ...addresses, protocolVersion: 5, process }, () => {});
    return coordinator;
  };
  const coordinator = await register("silent");
  const clocks = { now: () => performance.now(), cellMs: Date.now };
  const options = {
    coordinator,
    pauseManager: { readNow() {} },
    incarnation: "silent/1",
    leaseMs: 1,
    waitMs: 200,
    ...clocks,
  };
  const lines = await Array.fromAsync(new PauseAction(options, PAUSE).run(new AbortController().signal));
  expect(lines.at(-1)).toMatchObject({
    state: "failed",
    total: 1,
    sent: 0,
    text: "The pause of orders is stored, but silent did not confirm it, and may still start its tasks.",
  });
  expect((await coordinator.readPauses()).topics).toMatchObject([{ topic: "orders", action: "pause", number: 1 }]);
});
