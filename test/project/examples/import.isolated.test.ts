/** Runs the module of examples/import in a test cell. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

const folder = await temporaryFolder("vouch-import");
process.env["IMPORT_DB"] = join(folder.path, "import.sqlite");
const { default: tasks, endRow, store } = await import("../../../examples/import/src/tasks.ts");
const OPTIONS = { timeoutMs: 120_000 };

async function importFile(id: string, lines: readonly string[]) {
  const path = join(folder.path, `${id}.csv`);
  writeFileSync(path, lines.join("\r"));
  await using cell = await startTestCell(tasks, OPTIONS);
  await cell.send("imports", { path }, { id });
  return await cell.settle();
}

test("a quoted name is stored whole, and one without its quotes counts as failed", async () => {
  await importFile("quotes", ["email,name", 'jane@quotes.org,"Doe, Jane"', "jo@quotes.org,Roe, Jo"]);
  using database = new DatabaseSync(process.env["IMPORT_DB"]!);
  expect(database.prepare("SELECT name FROM customers WHERE email LIKE '%@quotes.org'").all()).toEqual([
    { name: "Doe, Jane" },
  ]);
  expect(store.reports("quotes")).toEqual(["1 rows were imported, and 1 failed."]);
});

test("if the last 200 rows are refused, the report waits for no retry [long]", async () => {
  const rows = Array.from({ length: 300 }, (_, i) => `c${i}@${i < 100 ? "example.org" : "closed.example"},Customer`);
  const outcomes = await importFile("refused", ["email,name", ...rows]);
  expect(store.reports("refused")).toEqual(["100 rows were imported, and 200 failed."]);
  expect(outcomes.filter(({ attempts }) => attempts > 1)).toEqual([]);
});

test("a cancelled row that is counted as the README says lets the report come, once", async () => {
  await using cell = await startTestCell(tasks, OPTIONS);
  store.begin("cancel", 2);
  const row = { email: "ann@example.org", name: "Ann" };
  await cell.run("import-rows", row, { id: "cancel:2" });
  await cell.send("import-rows", row, { id: "cancel:3", runAt: Date.now() + 3_600_000 });
  expect(await cell.cancel("import-rows", "cancel:3")).toMatchObject({ outcome: "cancelled" });
  await cell.settle();
  expect(store.reports("cancel")).toEqual([]);
  for (let call = 0; call < 2; call++) await endRow("cancel:3", "cancelled", cell);
  await cell.settle();
  expect(store.reports("cancel")).toEqual(["1 rows were imported, and 1 failed."]);
});

alsoInNodejs(import.meta.path, "none");
