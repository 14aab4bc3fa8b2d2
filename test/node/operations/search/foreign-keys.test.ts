/** The search finds keys as Java's serializers and Debezium write them, or else shows how they look. */
import { afterAll, expect, test } from "bun:test";
import type { TaskDefinition } from "../../../../src/tasks/definition/define.ts";
import { mergePages, type SearchPage } from "../../../../src/admin/api/task-search.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";

const hex = (digits: string): Buffer => Buffer.from(digits, "hex");
/** By topic and task id. */
const KEYS: Readonly<Record<string, Record<string, Buffer | string | null>>> = {
  longs: {
    long: hex("00000000000003e9"),
    small: hex("0000000000000007"),
    negative: hex("ffffffffffffffff"),
    largest: hex("7fffffffffffffff"),
    smallest: hex("8000000000000000"),
  },
  integers: { integer: hex("000007d2") },
  quoted: { order: '"order-9"', again: '"order-9"', escapes: "\u001b[2J\n" },
  structs: { row: '{"id":1001}' },
  keyless: { bare: null },
  shared: { ours: "anna", theirs: "secret" },
};

const cell = await EmbeddedCell.open();
afterAll(() => cell[Symbol.asyncDispose]());
for (const [topic, keys] of Object.entries(KEYS))
  await cell.produce(
    topic,
    Object.entries(keys).map(([id, key]) => ({ key, value: "1", headers: { "task-id": id } })),
  );
const tasks = tasksOf(
  ...Object.keys(KEYS).map((topic): Partial<TaskDefinition> => ({
    topic,
    filter: ({ key }) => Buffer.from(key ?? "").toString() !== "secret",
  })),
);
const node = `http://${(await cell.start(tasks, { httpListen: LOCAL })).httpAddress}`;

const list = (...argv: string[]) => runHere(["list", ...argv, "--node", node, "--timeout-ms", "60000"]);

async function search(body: object, more = {}): Promise<SearchPage> {
  const headers = { "content-type": "application/json", ...more };
  const response = await fetch(`${node}/tasks/search`, { method: "POST", headers, body: JSON.stringify(body) });
  return (await response.json()) as SearchPage;
}

test.each([
  ["1001", "long"],
  ["1001 (64-bit integer)", "long"],
  ["7", "small"],
  ["-1", "negative"],
  ["9223372036854775807", "largest"],
  ["-9223372036854775808", "smallest"],
  ["2002", "integer"],
  ["order-9", "again,order"],
  ['"order-9"', "again,order"],
  ['{"id":1001}', "row"],
  ["007", ""],
  ["9223372036854775808", ""],
  [String(2 ** 32 + 2002), ""],
])("the key %s finds [%s]", async (key, expected) => {
  const { out, err } = await list(`--key=${key}`, "--json");
  const ids = out.split("\n").flatMap((line): string[] => (line === "" ? [] : [JSON.parse(line).id]));
  expect([ids.sort().join(), err.includes("look like")]).toEqual([expected, expected === ""]);
});

test("if nothing matches, the command shows three keys of each topic, and none of a filtered record", async () => {
  const { out, err } = await list("--key", "nobody");
  expect([out, ...err.trimEnd().split("\n").sort()]).toEqual([
    "",
    expect.stringMatching(/^0 tasks in 13 records/),
    "Keys of integers look like: 2002 (32-bit integer)",
    "Keys of longs look like: 1001 (64-bit integer), 7 (64-bit integer), -1 (64-bit integer)",
    String.raw`Keys of quoted look like: "order-9", "\u001b[2J\n"`,
    "Keys of shared look like: anna",
    'Keys of structs look like: {"id":1001}',
    "Recent tasks of keyless have no key.",
  ]);
});

test("no keys are shown if the key exists, and only the state differs", async () => {
  expect((await list("--key", "anna", "--state", "delayed")).err).toMatch(/^0 tasks .*\n$/);
});

test("the route gives the samples only to a caller who may act, and further pages do not repeat them", async () => {
  const request = { key: "1001", topic: "structs" };
  const page = await search(request);
  const samples = [{ topic: "structs", key: { text: '{"id":1001}', encoding: "utf8" as const, bytes: 11 } }];
  expect([page.sampleKeys, mergePages(page, page).sampleKeys]).toEqual([samples, samples]);
  expect(Object.keys(await search(request, { host: "vouch.example" }))).toEqual(["error"]);
});
