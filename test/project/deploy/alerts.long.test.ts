/** Runs the alerts in promtool: alerts.test.yaml has each alert's text, and this file has whole deployments. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { $ } from "bun";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { PANEL_QUERIES, ROOT } from "./files.ts";
import { filled, program } from "./prometheus.ts";

const LAST_MINUTE = 60;

/** What a target of Prometheus is from the minute `from` until before the minute `to`. */
interface Target {
  readonly is: "leader" | "member" | "starting" | "down" | "another program";
  readonly instance: string;
  readonly from?: number;
  readonly to?: number;
  readonly job?: string;
  readonly namespace?: string;
  readonly pod?: string;
  readonly group?: string;
  readonly uuid?: string;
  readonly gauges?: Readonly<Record<string, number>>;
}

function samplesOf(target: Target): [series: string, value: number][] {
  const { is, instance, job = "vouch", namespace, pod, group = "vouch", uuid = "1", gauges = {} } = target;
  const sample = (name: string, value: number, own = {}): [string, number] => {
    const labels = Object.entries({ job, instance, namespace, pod, ...own }).filter(([, text]) => text);
    return [`${name}{${labels.map(([label, text]) => `${label}="${text}"`).join()}}`, value];
  };
  const samples = [sample("up", is === "down" ? 0 : 1)];
  if (is === "down" || is === "another program") return samples;
  samples.push(sample("vouch_heap_bytes", 1));
  const cell = { cell: "default", group_id: group, cell_uuid: is === "starting" ? "" : uuid };
  samples.push(sample("vouch_cell_info", 1, cell));
  if (is !== "starting") samples.push(sample("vouch_node_info", 1, { cell: "default", node: pod ?? instance }));
  if (is === "leader") samples.push(sample("vouch_in_sync_size", 2));
  return [...samples, ...Object.entries(gauges).map(([name, value]) => sample(name, value, { topic: "mails" }))];
}

async function expectToPass(file: string): Promise<void> {
  const { exitCode, stdout, stderr } = await $`${program("promtool")} test rules ${file}`.quiet().nothrow();
  expect(exitCode, `${stdout.toString()}${stderr.toString()}`).toBe(0);
}

/** `expected` has queries, each with the number that it must give in the last minute. */
async function expectValues(targets: readonly Target[], expected: Readonly<Record<string, number>>): Promise<void> {
  const minutesOf = new Map<string, unknown[]>();
  for (const target of targets)
    for (const [series, value] of samplesOf(target))
      minutesOf.getOrInsert(series, Array(LAST_MINUTE + 1).fill("stale")).fill(value, target.from, target.to);
  const unitTest = {
    interval: "1m",
    input_series: [...minutesOf].map(([series, values]) => ({ series, values: values.join(" ") })),
    promql_expr_test: Object.entries(expected).map(([query, value]) => ({
      expr: `sum(${query}) or vector(0)`,
      eval_time: `${LAST_MINUTE}m`,
      exp_samples: [{ labels: "{}", value }],
    })),
  };
  await using folder = await temporaryFolder("vouch-alerts");
  const file = join(folder.path, "test.yaml");
  await Bun.write(file, JSON.stringify({ rule_files: [join(ROOT, "deploy/alerts.yaml")], tests: [unitTest] }));
  await expectToPass(file);
}

const EVER_FIRED = 'max_over_time(ALERTS{alertstate="firing"}[1d])';

function expectOnly(alert: string, labels: string, targets: readonly Target[]): Promise<void> {
  return expectValues(targets, {
    [`ALERTS{alertstate="firing", alertname="${alert}", ${labels}}`]: 1,
    [EVER_FIRED]: 1,
  });
}

test("each alert fires when it should, and only then", () => expectToPass(join(import.meta.dir, "alerts.test.yaml")));

const LEADER: Target = { is: "leader", instance: "a" };
const NEIGHBOUR: Target = { is: "another program", instance: "web" };

describe("a pod's successor has a new address", () => {
  const before: Target[] = [LEADER, { is: "member", instance: "b", pod: "vouch-1", to: 10 }];
  const successor = { instance: "c", from: 11 };

  test.each<[string, Target[]]>([
    ["crashes", [{ ...successor, is: "down" }]],
    ["crashes, in a job with other programs", [{ ...successor, is: "down", pod: "vouch-1" }, NEIGHBOUR]],
    ["crashes under a new name", [{ ...successor, is: "down", pod: "vouch-x7" }]],
    ["stays in its start", [{ ...successor, is: "starting" }, NEIGHBOUR]],
  ])("VouchNodeDown fires if it %s", (_, after) => expectOnly("VouchNodeDown", 'instance="c"', [...before, ...after]));

  test("the alert ends when it has started", () =>
    expectValues([...before, { ...successor, is: "down", to: 30 }, { ...successor, is: "member", from: 30 }], {
      [EVER_FIRED]: 1,
      ALERTS: 0,
    }));
});

describe.each([
  ["job", { job: "billing" }],
  ["namespace", { namespace: "billing" }],
  ["group_id", { group: "billing" }],
])("two cells of one name differ in their %s", (label, difference) => {
  const billing: Target = { is: "leader", instance: "b", uuid: "2", ...difference };

  test("VouchNoLeader names the one that is gone", () =>
    expectOnly("VouchNoLeader", `${label}="billing"`, [LEADER, { ...billing, to: 10 }]));

  test("the work of one does not hide the standstill of the other", () =>
    expectOnly("VouchTopicStandsStill", `${label}="billing"`, [
      { ...LEADER, gauges: { vouch_topic_running: 1 } },
      { ...billing, gauges: { vouch_topic_standstill_seconds: 100 } },
    ]));

  test("the board shows the chosen one, and the released board's query still shows both", () => {
    const { expr } = PANEL_QUERIES.find(({ title }) => title === "Left to do")!;
    const targets = [LEADER, billing].map((target, i) => ({ ...target, gauges: { vouch_topic_backlog: 10 + i } }));
    return expectValues(targets, {
      [filled(expr, { cell: "default", ...difference })]: 11,
      'vouch_topic_backlog and on (job, instance) vouch_node_info{cell="default"}': 21,
    });
  });
});

/** Replaces three pods, the leader last. Each needs two minutes to open its port, and two more to start. */
function rollingDeploy(): Target[] {
  return [0, 1, 2].flatMap((number): Target[] => {
    const [pod, at] = [`vouch-${number}`, 10 + 5 * number];
    const successor = { pod, instance: `new-${number}` };
    return [
      { is: number === 2 ? "leader" : "member", pod, instance: `old-${number}`, to: at },
      { ...successor, is: "down", instance: `new-${number}:7400`, from: at },
      { ...successor, is: "down", from: at, to: at + 2 },
      { ...successor, is: "starting", from: at + 2, to: at + 4 },
      { ...successor, is: "member", from: at + 4 },
      ...(number === 0 ? [{ ...successor, is: "leader", from: 20 } as const] : []),
    ];
  });
}

test.each<[string, Target[]]>([
  ["a rolling deploy", rollingDeploy()],
  ["a scale-down", [LEADER, { is: "member", instance: "b", to: 10 }, { is: "down", instance: "b", from: 10, to: 12 }]],
  ["a cell that two jobs scrape", [LEADER, { is: "member", instance: "b", job: "zone-b" }]],
  [
    "a cell that is made anew",
    [
      { ...LEADER, to: 10 },
      { is: "leader", instance: "b", uuid: "2", from: 11 },
    ],
  ],
  ["another program that is new in the job", [LEADER, { ...NEIGHBOUR, from: 10 }]],
  ["another program's new pod that crashes", [LEADER, NEIGHBOUR, { is: "down", instance: "web-2", from: 10 }]],
])("no alert fires for %s", (_, targets) => expectValues(targets, { [EVER_FIRED]: 0 }));
