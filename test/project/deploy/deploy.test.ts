/** What can be said about the files in deploy/ without Prometheus. prometheus.long.test.ts runs their queries. */
import { expect, test } from "bun:test";
import packageJson from "../../../package.json" with { type: "json" };
import { ALARM_NAMES } from "../../../src/admin/api/alarms.ts";
import { anchors } from "../docs/markdown.ts";
import { fullScrape } from "../../../scripts/generate/reference/metrics-page.ts";
import { FakeNode, overview } from "../../admin/cell-health/cell-fixture.ts";
import { ALERTS, AUTOSCALING_QUERY, DASHBOARD, PANEL_QUERIES, read } from "./files.ts";

const ADDED_BY_PROMETHEUS = ["job", "instance", "namespace", "pod"];

const samples = [...fullScrape().matchAll(/^(\w+)(?:{(.*)})? /gm)];

function matches(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map((match) => match[1] ?? match[0]);
}

/** Returns the metrics, labels and values of labels that no node has. `texts`: legends and annotations. */
function unknownIn(query: string, ...texts: readonly string[]): string[] {
  const unknown: string[] = [];
  const known = new Set(ADDED_BY_PROMETHEUS);
  for (const [, metric, selector = ""] of query.matchAll(/\b((?:vouch|process)_\w+)(?:{([^}]*)})?/g)) {
    const own = samples.flatMap(([, name, labels = ""]) => (name === metric ? [`,${labels}`] : [])).join("");
    if (own === "") unknown.push(metric!);
    for (const label of matches(own, /(\w+)="/g)) known.add(label);
    for (const [, label = "", values = ""] of selector.matchAll(/(\w+)=~?"([^"]*)"/g)) {
      if (ADDED_BY_PROMETHEUS.includes(label)) continue;
      const wanted = values.startsWith("$") ? [`${label}=`] : values.split("|").map((value) => `${label}="${value}"`);
      unknown.push(...wanted.filter((pair) => !own.includes(`,${pair}`)));
    }
  }
  const grouped = matches(query, /\b(?:by|on|group_left) \(([^)]*)\)/g).flatMap((list) => list.split(", "));
  const shown = matches(texts.join(), /(?:{{|\$labels\.)(\w+)/g);
  return [...unknown, ...[...grouped, ...shown].filter((label) => !known.has(label))];
}

test("a misspelt metric, label or value is found", () => {
  const query = 'sum by (topik) (vouch_letters_open{kind="lost", cell="$cell"} + vouch_nothing)';
  expect(unknownIn(query, "{{node}}")).toEqual(['kind="lost"', "cell=", "vouch_nothing", "topik", "node"]);
});

test("every metric and label of the dashboard, the alerts and the query for autoscaling exists", () => {
  const found = [
    ...PANEL_QUERIES.map(({ expr, legendFormat }) => unknownIn(expr, legendFormat)),
    ...DASHBOARD.templating.list.map(({ query }) => unknownIn(query)),
    ...ALERTS.map(({ expr, annotations }) => unknownIn(expr, ...Object.values(annotations))),
    unknownIn(AUTOSCALING_QUERY),
  ];
  expect(found.flat()).toEqual([]);
  const warnings = matches(ALERTS.map(({ labels }) => labels.severity).join(), /\^\((.*)\)\$/g).join("|");
  expect([...ALARM_NAMES] as string[]).toContainValues(warnings.split("|"));
});

test.each([...ALARM_NAMES])("the alarm %s has the same level in the alert and in the overview", (alarm) => {
  const { severity } = ALERTS.find(({ alert }) => alert === "VouchAlarm")!.labels;
  const isWarning = new RegExp(/match "(.*?)"/.exec(severity)![1]!).test(alarm);
  const node = new FakeNode("n1");
  node.changes = { raised: [{ alarm, subject: "payments", message: "" }] };
  expect(overview([node]).problems[0]!.level).toBe(isWarning ? "warning" : "error");
});

test("every panel asks the chosen data source about the chosen cell", () => {
  for (const { title, datasource, targets = [] } of DASHBOARD.panels)
    for (const { expr } of targets)
      expect([title, datasource?.uid, expr]).toEqual([title, "${datasource}", expect.stringContaining('cell="$cell"')]);
});

test("every alert says what to do, names a heading of the docs, is in docs/operate/monitoring.md and has a unit test", () => {
  for (const { alert, annotations } of ALERTS) {
    expect(annotations.action).toBeString();
    const [page = "", heading = ""] = annotations.docs.replace("{{ $labels.alarm }}", ALARM_NAMES[0]).split("#");
    expect(anchors(read(page))).toContain(heading);
    expect(read("docs/operate/monitoring.md")).toContain(`\`${alert}\``);
    expect(read("test/project/deploy/alerts.test.yaml")).toContain(`alertname: ${alert}\n`);
  }
});

test("the package has both files", () => {
  expect(packageJson.files).toContain("deploy");
});
