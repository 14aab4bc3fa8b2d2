import { expect, test } from "bun:test";
import { cellText } from "../../../src/admin/text/status-text.ts";
import type { Overview } from "../../../src/admin/api/overview.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { expectFasterThan } from "../../support/speed.ts";
import { readJson } from "../../support/typed.ts";

test("a node answers over HTTP from its start to its end", async () => {
  await using cell = await EmbeddedCell.open();
  const node = await cell.start(tasksOf(), { httpListen: LOCAL });
  const get = (path: string) => fetch(`http://${node.httpAddress}${path}`);
  expect((await get("/livez")).status).toBe(200);
  expect(await (await get("/status")).json()).toMatchObject({ nodeId: "a", peerAddress: node.peerAddress });
  expect(await (await get("/task?id=order-1")).json()).toMatchObject({ nodeId: "a", records: [] });
  while ((await get("/readyz")).status !== 200) await Bun.sleep(10);
  expect(await (await get("/metrics")).text()).toContain('vouch_edge_events_total{event="unauthenticatedRejected"} 0');
  await node.stop();
  expect(await get("/livez").catch(() => "closed")).toBe("closed");
});

test("C19: a handler that blocks the event loop is reported in the log, /status and /metrics", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "1" }]);
  const execute = (): void => {
    const end = performance.now() + 1_250;
    while (performance.now() < end);
  };
  const node = await cell.start(tasksOf({ execute }), { httpListen: LOCAL, loopLagAlarmMs: 500 });
  const alarm = () => cell.logged.find((line) => line["alarm"] === "event-loop");
  while (alarm() === undefined) await Bun.sleep(20);
  const { level, message } = alarm()!;
  expect(level).toBe("error");
  expect(message).toMatch(/^the event loop stood still for \d+\.\d s \(alarm at 0\.5 s\).*Worker/);
  expect(node.status()!.raised.map(({ message }) => message)).toEqual([message!]);
  const metrics = await (await fetch(`http://${node.httpAddress}/metrics`)).text();
  expect(metrics).toMatch(/^vouch_event_loop_stalls_total [1-9]/m);
  const delayMs = 1_000 * Number(/^vouch_event_loop_delay_max_seconds (\S+)/m.exec(metrics)?.[1]);
  expect(delayMs).toBeGreaterThanOrEqual(500);
  expectFasterThan(delayMs, 2_000);
  expectFasterThan(1_000 * Number(/for (\S+) s/.exec(message!)?.[1]), 2_000);
  expect(metrics).toContain('vouch_alarm{alarm="event-loop"} 1');
  const { nodes } = await readJson<Overview>(fetch(`http://${node.httpAddress}/overview`));
  expect(nodes[0]!.stall!.ms).toBeGreaterThanOrEqual(1_000);
});

test("2,000 dropped duplicates of a task are all counted, but only a few log lines name them", async () => {
  await using cell = await EmbeddedCell.open();
  const record = { value: "{}", headers: { "task-id": "order-17" } };
  await cell.produce("orders", Array<typeof record>(2_001).fill(record));
  let runs = 0;
  const execute = async (): Promise<void> => {
    runs++;
    await Bun.sleep(200);
  };
  const node = await cell.start(tasksOf({ execute }), { httpListen: LOCAL });
  while (node.status()!.core.counters.dropped < 2_000) await Bun.sleep(20);

  const { core } = node.status()!;
  expect([runs, core.counters.parked]).toEqual([1, 0]);
  expect(core.tasksDropped).toEqual({
    redelivered: 0,
    duplicate: 2_000,
    checked: 0,
    unknown: 0,
    coalesced: 0,
    passedBy: 0,
    filtered: 0,
    cancelled: 0,
  });
  const metrics = await (await fetch(`http://${node.httpAddress}/metrics`)).text();
  expect(metrics).toContain('vouch_tasks_dropped_total{reason="duplicate"} 2000\n');
  const view = { leader: null, members: [{ nodeId: "a", url: "", status: node.status(), error: "" }] };
  expect(cellText(view).replaceAll(/\s+/g, " ")).toContain(
    "since the nodes started: 2000 tasks were done already: an id runs once, and another record with the same task id was executed",
  );
  const lines = cell.logged.filter(({ message }) => message!.includes("done already"));
  expect(lines[0]).toMatchObject({ level: "info", reason: "duplicate" });
  expect(lines[0]!["tasks"]).toStartWith("orders:0:1");
  expect(lines.length).toBeLessThan(10);
});
