/** Messages, alerts and deployment files of 0.3.0 and later name these pages and headings. Never remove one. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { anchors } from "../../project/docs/markdown.ts";

const PRINTED: Record<string, string[]> = {
  "start/installing.md": [],
  "tasks/node-handlers.md": [],
  "tasks/orms.md": [],
  "tasks/outages.md": ["outages", "topics-without-a-key-for-each-receiver"],
  "tasks/outbox.md": [],
  "tasks/payloads.md": [
    "a-schema-registry",
    "cloudevents",
    "debeziums-change-events",
    "debeziums-outbox",
    "kafka-connects-envelope",
    "tombstones",
  ],
  "tasks/retries.md": ["outages"],
  "tasks/schedules.md": ["zone-rules"],
  "operate/data-loss.md": ["a-topic-lost-its-end", "the-cells-topic-is-lost-or-cut"],
  "operate/dead-letters.md": ["run-a-task-again"],
  "operate/deploying.md": [],
  "operate/environments.md": [],
  "operate/kubernetes.md": ["autoscaling"],
  "operate/monitoring.md": ["a-topic-stands-still"],
  "operate/pausing.md": ["during-a-pause"],
  "operate/recovery.md": [],
  "operate/sizing.md": ["throughput"],
  "operate/troubleshooting.md": ["a-node-does-not-start-or-waits", "a-node-ends", "exit-code-137-without-a-message"],
  "reference/alarms.md": [
    "calls-lost",
    "clock",
    "commit-fatal",
    "copies-gone",
    "dedup-window",
    "event-loop",
    "file",
    "foreign-commit",
    "handler-hangs",
    "ids-deleted",
    "journal",
    "kafka-login",
    "later",
    "no-handler",
    "offsets-lost",
    "order",
    "out-of-range",
    "outbox",
    "partition-unavailable",
    "position-below-from",
    "quota",
    "rights",
    "schedule",
    "set-aside-refused",
    "stalled",
    "start-at",
    "takeover-refused",
    "ticks-skipped",
    "too-few-nodes",
    "topic-fails",
    "truncated",
    "twins-apart",
    "unreadable",
    "verdicts",
  ],
};

const read = (page: string): Promise<string> => Bun.file(join(import.meta.dir, "../../../docs", page)).text();

test.each(Object.entries(PRINTED))("%s has the headings that releases print", async (page, printed) => {
  const present = anchors(await read(page));
  expect(printed.filter((anchor) => !present.includes(anchor))).toEqual([]);
});

test("recovery.md leads to the section that 0.3.0 and 0.4.0 expect there", async () => {
  expect(await read("operate/recovery.md")).toContain("(data-loss.md#a-topic-lost-its-end)");
});

test("the index maps the pages that 0.1.0 and 0.2.0 name", async () => {
  const index = await read("README.md");
  const pages = [
    "operating",
    "dead-letters",
    "deploying",
    "pausing",
    "records",
    "recovery",
    "retries",
    "troubleshooting",
  ];
  expect(pages.filter((page) => !index.includes(`docs/${page}.md`))).toEqual([]);
});
