/** A real Prometheus scrapes a cell of three nodes, and runs every query that Vouch ships. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { $ } from "bun";
import { FailedForGood, OutcomeUnknown } from "../../../src/tasks/errors/outcome-errors.ts";
import type { RunningNode } from "../../../src/node/lifecycle/node.ts";
import { crashNode } from "../../support/crash-node.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { LASTING_RETRY } from "../../support/retry.ts";
import { freePort, startProcess, temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { ALERTS, AUTOSCALING_QUERY, DASHBOARD, PANEL_QUERIES, read } from "./files.ts";
import { filled, program } from "./prometheus.ts";

const CELL = "payments";
const WAIT_MS = 90_000;

interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [at: number, value: string];
}

async function startPrometheus(nodes: readonly RunningNode[]) {
  await using stack = new AsyncDisposableStack();
  const folder = await temporaryFolder("vouch-prometheus");
  stack.defer(() => folder.remove());
  // The test cannot leave a task unresolved for an hour, and need not wait a minute for a standstill.
  await Bun.write(
    join(folder.path, "alerts.yaml"),
    read("deploy/alerts.yaml").replace("> 3600", "> 1").replace(">= 60", ">= 5"),
  );
  const config = {
    global: { scrape_interval: "1s", evaluation_interval: "1s" },
    rule_files: ["alerts.yaml"],
    scrape_configs: [{ job_name: CELL, static_configs: [{ targets: nodes.map(({ httpAddress }) => httpAddress) }] }],
  };
  await Bun.write(join(folder.path, "prometheus.yaml"), JSON.stringify(config));
  const address = `127.0.0.1:${await freePort()}`;
  const flags = ["--config.file=prometheus.yaml", "--storage.tsdb.path=data", `--web.listen-address=${address}`];
  const server = stack.use(startProcess("prometheus", [program("prometheus"), ...flags], { cwd: folder.path }));
  await server.waitForOutput(/ready to receive/, WAIT_MS);
  const query = async (text: string): Promise<readonly Series[]> => {
    const response = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query: text }).toString()}`);
    const { data, error } = (await response.json()) as { data: { result: Series[] }; error?: string };
    if (error !== undefined) throw new Error(`${error}: ${text}`);
    return data.result.filter(({ value }) => Number.isFinite(Number(value[1])));
  };
  const until = (text: string): Promise<void> =>
    waitUntil(`data for ${text}`, async () => (await query(text)).length > 0, WAIT_MS, 250);
  return Object.assign(stack.move(), { query, until });
}

function tasks(count: number, value = "0") {
  return Array.from({ length: count }, (_, index) => ({ partition: index % 3, value }));
}

test("every panel has data from a real cell, and every alert detects its fault", async () => {
  const promtool = program("promtool");
  await using cell = await EmbeddedCell.open();
  await using stack = new AsyncDisposableStack();
  const over = Promise.withResolvers<void>();
  stack.defer(() => over.resolve());
  const execute = async ({ payload }: { readonly payload: unknown }): Promise<void> => {
    if (payload === "dies") throw new FailedForGood("no such account");
    if (payload === "unclear") throw new OutcomeUnknown("no answer");
    await (payload === "hangs" ? over.promise : Bun.sleep(100));
  };
  const definitions = tasksOf(
    { execute, concurrency: 2 },
    { topic: "late", execute, handlerTimeoutMs: 600_000, effectSettleMs: 0 },
    { topic: "webhooks", retry: LASTING_RETRY, execute: () => Promise.reject(new Error("503")) },
    { topic: "mails" },
  );
  for (const { topic } of definitions) await cell.produce(topic, [], 3);
  await cell.produce("orders", tasks(9_000)); // before the first scrape, so that the backlog only falls
  const nodes = await Promise.all(
    ["a", "b", "c"].map((nodeId) =>
      cell.start(definitions, { cell: CELL, nodeId, singleNode: false, httpListen: LOCAL }),
    ),
  );
  await using prometheus = await startPrometheus(nodes);
  const { query, until } = prometheus;
  await until("vouch_in_sync_size == 3");
  await until('count(sum by (instance) (vouch_commit_lag{topic="orders"})) == 3');
  await until("count(vouch_topic_delayed) == 4");
  await until('absent(ALERTS{alarm!~"event-loop|verdicts"})'); // a busy machine can raise these two

  const tomorrow = { value: "0", headers: { "run-at": String(Date.now() + 86_400_000) } };
  await cell.produce("late", [...tasks(2, '"dies"'), ...tasks(1, '"unclear"'), tomorrow]);
  await cell.produce("late", [{ value: '"hangs"', timestampMs: Date.now() - 3_600_000 }]);
  await cell.produce("webhooks", tasks(90));
  const paused = await fetch(`http://${nodes[0]!.httpAddress}/actions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ action: "pause", topic: "mails", by: "test", why: "a new template" }),
  });
  expect(paused.status, await paused.text()).toBe(200);
  await until('count(vouch_topic_paused{topic="mails"} == 1) == 3');
  await cell.produce("mails", tasks(30));

  await until('sum(vouch_topic_backlog{topic="mails"}) == 30');
  await until('sum(vouch_topic_runnable{topic="mails"}) == 0');
  await until('vouch_topic_delayed{topic="late"} == 1');
  await until('vouch_letters_open{topic="late", kind="dead"} == 2');
  await until(
    'sum(vouch_topic_run_seconds_sum{topic="orders"}) / sum(vouch_topic_run_seconds_count{topic="orders"}) > 0.09',
  );
  await until(`(${AUTOSCALING_QUERY}) > 3`); // the backlog asks for more nodes than there are partitions

  for (const { title, expr } of PANEL_QUERIES) {
    await until(filled(expr));
    expect([title, await query(filled(expr, { cell: "another" }))]).toEqual([title, []]);
  }
  const [cells, topics] = ["cell", "topic"].map((name) => DASHBOARD.templating.list.find((each) => each.name === name));
  const [, metric, label] = /^label_values\((\w+), (\w+)\)$/.exec(cells!.query)!;
  expect((await query(`count by (${label}) (${metric})`)).map((series) => series.metric)).toEqual([{ cell: CELL }]);
  const offered = await query(filled(/^query_result\((.*)\)$/.exec(topics!.query)![1]!));
  expect(offered.map((series) => series.metric["topic"]!).toSorted()).toEqual(["late", "mails", "orders", "webhooks"]);

  const scrape = await fetch(`http://${nodes[0]!.httpAddress}/metrics`);
  const lint = await $`${promtool} check metrics < ${scrape}`.quiet().nothrow();
  expect(lint.stderr.toString()).toBe("");

  // An alert is in ALERTS as soon as its query has data, also while it waits for its `for`.
  const seen: string[] = [];
  const sees = async (alert: string, labels = ""): Promise<void> => {
    await until(`ALERTS{alertname="${alert}", cell="${CELL}", ${labels}}`);
    seen.push(alert);
  };
  await sees("VouchAlarm", 'alarm="topic-fails", severity="critical"');
  await sees("VouchTasksLate", 'topic="late"');
  await sees("VouchTopicFailing", 'topic="webhooks"');
  await sees("VouchFailedTasksOpen", 'topic="late", kind="parked"');
  await sees("VouchTopicPaused", 'topic="mails"');
  over.resolve();
  const { httpAddress } = nodes[2]!;
  await nodes[2]!.stop();
  await sees("VouchNodeDown", `instance="${httpAddress}"`);
  await Promise.all(nodes.map((node) => node.stop()));
  await sees("VouchNoLeader");
  for (let crash = 0; crash < 4; crash++) await crashNode(cell.path, "--cell", CELL);
  const port = Number(new URL(`http://${httpAddress}`).port); // where Prometheus still looks
  // Two topics want the only slot, and the first keeps it.
  const released = Promise.withResolvers<void>();
  stack.defer(() => released.resolve());
  const long = { execute: () => released.promise, handlerTimeoutMs: 600_000 };
  const rivals = tasksOf({ ...long, topic: "videos" }, { ...long, topic: "images" });
  for (const { topic } of rivals) await cell.produce(topic, tasks(1));
  await cell.start(rivals, { cell: CELL, concurrency: 1, httpListen: { ...LOCAL, port } });
  await sees("VouchNodesCrashing");
  await sees("VouchTopicStandsStill");
  expect(seen.toSorted()).toEqual(ALERTS.map(({ alert }) => alert).toSorted());
});
