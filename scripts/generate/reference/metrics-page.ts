/** Generates docs/reference/metrics.md, by scraping a made-up status of a leader that has every kind of series. */
import { NodeMetrics } from "../../../src/node/operations/metrics/metrics.ts";
import { nodeStatus, topicStatus, vitals } from "../../../test/admin/api/node-fixture.ts";
import { codeCell, markdownTable } from "./markdown-table.ts";

/** The page lists the values of these labels. The values of the others depend on the cell. */
const LISTED = ["alarm", "end", "how", "kind", "limit", "outcome", "reason", "role"];

export function fullScrape(): Promise<string> {
  const next = { id: "nightly:2027-01-01T03:00:00Z", at: "2027-01-01T03:00:00.000Z", inMs: 0 };
  const schedule = { name: "nightly", cron: "0 3 * * *", timeZone: "UTC", next, last: null, isCurrent: true };
  const status = nodeStatus({
    topicStatus: [topicStatus({ schedules: [schedule] })],
    oldestOpenMs: { payments: { delayed: 0, dead: 0, parked: 0 } },
    outbox: { waiting: 0, refused: 0, oldestMs: 0 },
    edges: { accepted: 0 },
    dedupWindows: [{ topic: "payments", ids: 0, ageMs: 0, isFull: false }],
  });
  return new NodeMetrics(vitals()).scrape(status);
}

export async function metricsText(): Promise<string> {
  const scrape = await fullScrape();
  const metrics = [...scrape.matchAll(/^# HELP (\w+) (.+)\n# TYPE \w+ (\w+)\n((?:\w.*\n)*)/gm)];
  const rows: string[][] = [];
  const lists: string[] = [];
  for (const [, name = "", help = "", type = "", samples = ""] of metrics.toSorted((a, b) =>
    a[1]! < b[1]! ? -1 : 1,
  )) {
    const labels = Map.groupBy(samples.matchAll(/(\w+)="([^"]*)"/g), (match) => match[1]!);
    const meaning = help.replaceAll("<topic>.later", "`<topic>.later`");
    rows.push([codeCell(name), type, [...labels.keys()].map(codeCell).join(", "), meaning]);
    for (const [label, matches] of labels) {
      const values = [...new Set(matches.map((match) => codeCell(match[2]!)))];
      if (LISTED.includes(label)) lists.push(`- \`${name}{${label}}\`: ${values.join(", ")}`);
    }
  }
  return `# Metrics

_Written by \`npm run generate\` from a scrape of the code in \`src/node/operations/metrics\`; do not edit it here._

Each node serves its own series at \`/metrics\`. [Monitoring](../operate/monitoring.md) says which to watch, [alarms](alarms.md) have
their own page, and the [glossary](glossary.md) has the words.

${markdownTable(["metric", "type", "labels", "meaning"], rows)}

Only the leader has \`vouch_in_sync_size\`, \`vouch_ledger_size\` and \`vouch_table_entries\`. Only the owner of a partition has its series, and
only the owner of partition 0 of \`<topic>.later\` has \`vouch_tasks_waiting\`, \`vouch_topic_delayed\`, \`vouch_letters_open\` and
\`vouch_letters_oldest_seconds\`. A node has the other series of a topic from its start on, if it has the topic's handler.
Each node with an [outbox relay](../tasks/outbox.md) has the series of the whole outbox, so take their maximum.

## Values of labels

${lists.join("\n")}

"Dropped" means committed without a run here. Only \`vouch_tasks_dropped_total{reason="unknown"}\` counts tasks that may never have run:
\`checked\` and \`duplicate\` were done before, \`redelivered\` had ended before, \`passedBy\` belongs to another consumer group or is a decision of an earlier dedup epoch, \`filtered\` was skipped by the definition's filter, and \`cancelled\` was cancelled while it waited on a node.
For a throughput, subtract \`vouch_topic_redelivered_total\` from \`vouch_topic_tasks_total\`.
`;
}
