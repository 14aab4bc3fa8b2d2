import { expect, test } from "bun:test";
import { join } from "node:path";
import { type Resource, ACL_REQUIREMENTS } from "../../../src/backends/task-log/acls.ts";
import { codeCell, markdownTable } from "../../../scripts/generate/reference/markdown-table.ts";

const RESOURCES: Readonly<Record<Resource, string>> = {
  tasks: "the task topic",
  initial: "a task topic with `initialPartitions`",
  marked: "a [marked](kafka.md#retention) task topic",
  later: "`.later`",
  deadLetters: "`.dead`, `.parked`",
  failures: "`.dead`, `.parked` of a topic with `onFailed`",
  journal: "the journal",
  cell: "`<group>.cell`",
  destinations: "topics of `context.send`, `POST /tasks` and the outbox",
  group: "the consumer group",
  cluster: "the cluster",
};

test("docs/operate/security.md has the same table of ACLs as the source", async () => {
  const rows = ACL_REQUIREMENTS.map(({ who, operation, on, needed, without }) => [
    who,
    codeCell(operation),
    on.map((resource) => RESOURCES[resource]).join(", "),
    needed,
    without.replace(/vouch \w+/g, codeCell),
  ]);
  const table = markdownTable(["who", "right", "on", "needed", "without it"], rows);
  const page = await Bun.file(join(import.meta.dir, "../../../docs/operate/security.md")).text();
  if (!page.includes(`\n\n${table}\n\n`)) expect.unreachable(`expected this table:\n${table}`);
});
