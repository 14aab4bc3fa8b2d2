import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Overview } from "../../../../src/admin/api/overview.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { Events } from "./events.ts";
import { readJson } from "../../../support/typed.ts";
import { until } from "../../../support/until.ts";

const TOKEN = "0123456789abcdef0123456789abcdef";
const headers = { authorization: `Bearer ${TOKEN}` };
const get = (node: RunningNode, path: string) => fetch(`http://${node.httpAddress}${path}`, { headers });

test("any node shows the whole cell; a node that stops is no problem, and ends its streams", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [], 4);
  const adminTokenFile = join(cell.path, "token");
  writeFileSync(adminTokenFile, TOKEN, { mode: 0o600 });
  const options = {
    adminTokenFile,
    singleNode: false,
    minInSync: 2,
    heartbeatMs: 100,
    kafkaHeartbeatMs: 100,
    httpListen: LOCAL,
  };
  const tasks = tasksOf({ limits: { concurrency: 10 } });
  const [a, b] = await Promise.all(["a", "b"].map((nodeId) => cell.start(tasks, { ...options, nodeId })));
  const overview = () => readJson<Overview>(get(a!, "/overview"));
  const shown = async (matches: (seen: Overview) => boolean): Promise<Overview> => {
    for (; ; await Bun.sleep(100)) {
      const seen = await overview();
      if (matches(seen)) return seen;
    }
  };
  while ([a!, b!].some((node) => node.status()!.core.partitions.length === 0)) await Bun.sleep(20);
  await cell.produce(
    "orders",
    Array.from({ length: 40 }, (_, n) => ({ partition: n % 4, value: "{}" })),
    4,
  );

  const { topics, nodes } = await shown((seen) => seen.topics[0]?.perMinute === 40 && seen.topics[0].left === 0);
  expect(topics).toMatchObject([{ topic: "orders", doneInMs: 0, failingShare: 0, slots: 10, waits: [] }]);
  expect(nodes.map(({ url }) => url)).toEqual([`http://${a!.httpAddress}`, `http://${b!.httpAddress}`]);
  expect(nodes.every(({ busyShare }) => busyShare! > 0)).toBe(true);
  expect(await (await get(b!, "/cell")).json()).toMatchObject({
    sentence: expect.any(String),
    members: [{ status: { nodeId: "a" } }, { status: { nodeId: "b" } }],
  });
  expect(await (await get(b!, "/samples?from=soon")).json()).toEqual({
    error: 'from: expected milliseconds since the node\'s start, got "soon"',
  });

  const whom = ["--node", `http://${b!.httpAddress}`, "--admin-token-file", adminTokenFile];
  const status = (await runHere(["status", "--details", ...whom])).out;
  expect(status.match(/^[ab](?= +(leader|member))/gm)).toEqual(["b"]);
  expect(status).not.toMatch(/leader none|no node that answers/);
  const task = ["task", "orders:0:0", ...whom];
  expect((await runHere(task)).out).toMatch(/leader [ab] \(epoch \d+\); 2 of 2 nodes answered/);
  expect(JSON.parse((await runHere([...task, "--json"])).out).nodes).toMatchObject([{ nodeId: "a" }, { nodeId: "b" }]);

  for (const path of ["/overview", "/events", "/cell", "/samples", "/task/story?id=1", "/list", "/list/share"])
    expect((await fetch(`http://${b!.httpAddress}${path}`)).status).toBe(401);

  using events = new Events(`http://${b!.httpAddress}`, headers);
  expect(await events.until(() => true)).toMatchObject({ nodeId: "b", topics: [{ perMinute: 40 }] });
  expect((await b!.stop()).clean).toBe(true);
  await events.ended;
  const after = await shown((seen) => seen.nodes.length === 1);
  expect(after.topics[0]!.perMinute).toBe(40);
});

test("a task topic that does not exist is a problem until somebody creates it", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", []);
  const node = await cell.start(tasksOf({}, { topic: "mails" }), { httpListen: LOCAL, kafkaHeartbeatMs: 100 });
  const overview = () => readJson<Overview>(get(node, "/overview"));
  await until(() => node.status()!.core.partitions.length > 0);
  expect((await overview()).problems.map(({ text }) => text)).toContain("The topic mails does not exist");
  expect((await runHere(["status", "--node", `http://${node.httpAddress}`])).out).toContain(
    "The topic mails does not exist",
  );
  await until(async () => (await get(node, "/readyz")).ok, { everyMs: 25 });

  await cell.produce("mails", []);
  await until(async () => (await overview()).problems.every(({ text }) => !text.includes("not exist")), {
    everyMs: 25,
  });
});
