/** The manual's modules on a node, against services that close idle connections and stores that ignore case. */
import type { SQL } from "bun";
import { expect, test } from "bun:test";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { join } from "node:path";
import type { TaskDefinition } from "../../../../src/tasks/definition/define.ts";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import { resolveTasks } from "../../../../src/tasks/loading/resolve.ts";
import { EmbeddedCell } from "../../../support/embedded-cell.ts";
import { until } from "../../../support/until.ts";
import { codeOf, ROOT, WITHOUT_SERVERS } from "./modules.ts";

interface Trial {
  readonly code: string;
  readonly topic: string;
  readonly payloadsById: ReadonlyMap<string, unknown>;
  readonly options?: Partial<NodeConfig>;
}

/** Runs a node with the module until all tasks are committed. */
async function run(cell: EmbeddedCell, { code, topic, payloadsById, options }: Trial): Promise<void> {
  const path = join(cell.path, "tasks.ts");
  await Bun.write(path, code.replace('from "vouch"', `from "${ROOT}/src/definitions.ts"`));
  const definitions = [(await import(path)).default as TaskDefinition | TaskDefinition[]].flat();
  const records = [...payloadsById].map(([id, each]) => ({ value: JSON.stringify(each), headers: { "task-id": id } }));
  await cell.produce(topic, records);
  const exported = definitions.find((each) => each.topic === topic);
  const node = await cell.start(resolveTasks([{ name: "tasks.ts", exported }]), options);
  await until(async () => (await cell.offsets(topic)).every(({ committed, logEnd }) => committed === logEnd));
  await node.stop();
}

const PARKING = ["mail", "paid-call", "batched-requests", "bulk-api", "emails-example", "blind-webhooks-example"];

test("no other module parks a task whose request has no answer", () => {
  const parks = (code: string): boolean =>
    code.includes("fetch(") && !/\bcheck[(:]/.test(code) && !code.includes('onUnknown: "execute"');
  const names = Object.keys(WITHOUT_SERVERS).filter((name) => parks(codeOf(WITHOUT_SERVERS[name]!)));
  expect(names.filter((name) => !PARKING.includes(name))).toEqual([]);
});

test.concurrent.each(PARKING)("%s: all 59 tasks arrive at a service that closes idle connections", async (name) => {
  // The worst timing: the service closes each idle connection just when the next request is on its way.
  const used = new WeakSet<Socket>();
  let bodies = "";
  await using service = createServer((request, response) => {
    if (used.has(request.socket)) return void request.socket.destroy();
    used.add(request.socket);
    request.on("data", (chunk) => (bodies += chunk)).on("end", () => response.end("done"));
  }).listen(0, "127.0.0.1");
  await once(service, "listening");
  const url = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;

  const module = WITHOUT_SERVERS[name]!;
  const code = codeOf(module)
    .replace("process.env.DATABASE_URL", '"sqlite://:memory:"')
    .replace(/process\.env(\.\w+_URL|\["\w+_URL"\])/, JSON.stringify(url))
    .replace("https://crm.example", url)
    .replace("patienceMs = 1_000", "patienceMs = 60_000");
  const payloadsById = new Map(Array.from({ length: 59 }, (_, i) => [`tick-${i}`, module.payload("sent-twice", url)]));
  await using cell = await EmbeddedCell.open();
  await run(cell, { code, topic: module.topic, payloadsById, options: { concurrency: 10 } });
  expect(bodies.match(/sent-twice/g)).toHaveLength(59);
});

/** 1,000 ids, of which many differ only in case, an accent or a last space. One is as long as an id can be. */
const SIMILAR_IDS = ["é", "e", "e ", "x".repeat(256)].concat(
  Array.from({ length: 249 }, (_, i) => ["aB3x", "Ab3x", "ab3x", "AB3X"].map((word) => `inv-${word}${i}`)).flat(),
);

/**
 * The gate has no MySQL. So SQLite stands in for it, with texts that ignore case as MySQL's do. To use a real server,
 * set `TEST_MYSQL_URL` to an empty database.
 */
test("the recipe for a row books 1,000 deposits with similar ids in a database whose texts ignore case", async () => {
  await using cell = await EmbeddedCell.open();
  const url = process.env["TEST_MYSQL_URL"] ?? `sqlite://${cell.path}/shop.sqlite`;
  const recipe = codeOf(WITHOUT_SERVERS["row"]!)
    .replace("process.env.DATABASE_URL", JSON.stringify(url))
    .replace("const sql", "export const sql");
  const code = url.startsWith("sqlite:")
    ? recipe
        .replace("busy_timeout = 5000", "synchronous = off")
        .replace("sql.options.adapter", '"mysql"')
        .replaceAll(/varchar\(\d+\)|\btext\b/g, "$& collate nocase")
    : recipe.replace(/.*SQLite only.*/, "");
  const payloadsById = new Map(SIMILAR_IDS.map((id) => [id, { account: "a", cents: 1 }]));
  await run(cell, { code, topic: "deposits", payloadsById });
  await using sql: SQL = (await import(join(cell.path, "tasks.ts"))).sql;
  expect(await sql`select cents from deposits`).toHaveLength(1_000);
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
