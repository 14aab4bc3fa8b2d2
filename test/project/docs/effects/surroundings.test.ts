/** The manual's modules on a node, against stores that ignore case. */
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { TaskDefinition } from "../../../../src/tasks/definition/define.ts";
import { resolveTasks } from "../../../../src/tasks/loading/resolve.ts";
import { EmbeddedCell } from "../../../support/embedded-cell.ts";
import { until } from "../../../support/until.ts";
import { codeOf, withAddresses, WITHOUT_SERVERS } from "./modules.ts";
import { importIn, makeProject } from "../../../support/project.ts";
import { alsoInNodejs } from "../../../support/nodejs/same-tests.ts";

interface Trial {
  readonly code: string;
  readonly topic: string;
  readonly payloadsById: ReadonlyMap<string, unknown>;
}

/** Runs a node with the module until all tasks are committed. */
async function run(cell: EmbeddedCell, { code, topic, payloadsById }: Trial): Promise<void> {
  makeProject(cell.path);
  const definitions = [(await importIn(cell, "tasks.ts", code)).default as TaskDefinition | TaskDefinition[]].flat();
  const records = [...payloadsById].map(([id, each]) => ({ value: JSON.stringify(each), headers: { "task-id": id } }));
  await cell.produce(topic, records);
  const exported = definitions.find((each) => each.topic === topic);
  const node = await cell.start(resolveTasks([{ name: "tasks.ts", exported }]));
  await until(async () => (await cell.offsets(topic)).every(({ committed, logEnd }) => committed === logEnd));
  await node.stop();
}

/** 1,000 ids, of which many differ only in case, an accent or a last space. One is as long as an id can be. */
const SIMILAR_IDS = ["é", "e", "e ", "x".repeat(256)].concat(
  Array.from({ length: 249 }, (_, i) => ["aB3x", "Ab3x", "ab3x", "AB3X"].map((word) => `inv-${word}${i}`)).flat(),
);

test("the recipe for a row books 1,000 deposits with similar ids", async () => {
  await using cell = await EmbeddedCell.open();
  const code = withAddresses(codeOf(WITHOUT_SERVERS["row"]!), { url: "" }).replace(
    "const database",
    "export const database",
  );
  const payloadsById = new Map(SIMILAR_IDS.map((id) => [id, { account: "a", cents: 1 }]));
  await run(cell, { code, topic: "deposits", payloadsById });
  const { database } = await import(join(cell.path, "tasks.ts"));
  expect(database.prepare("select cents from deposits").all()).toHaveLength(1_000);
});

test("the recipe for a file gives ids that differ in case names that differ in more, as macOS needs", async () => {
  await using cell = await EmbeddedCell.open();
  const folder = join(cell.path, "exports");
  const code = codeOf(WITHOUT_SERVERS["file"]!)
    .replace('mkdir("exports', `mkdir("${folder}`)
    .replace("`exports", `\`${folder}`);
  const ids = ["inv-aB3x", "inv-Ab3x", "inv-^ab3x", "inv-ab3x", "é", "É"];
  await run(cell, { code, topic: "exports", payloadsById: new Map(ids.map((id) => [id, { rows: [[id]] }])) });
  expect(new Set(readdirSync(folder).map((name) => name.toLowerCase())).size).toBe(ids.length);
});

alsoInNodejs(import.meta.path, "none");
