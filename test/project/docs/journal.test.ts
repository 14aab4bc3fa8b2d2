/** Checks that docs/reference/journal-format.md and examples/audit agree with the records that nodes write into the journal. */
import { decode } from "@msgpack/msgpack";
import { expect, test } from "bun:test";
import { join, resolve } from "node:path";
import { JournalOutcome, DedupClass, toDedupClass } from "../../../src/core/protocol/outcomes.ts";
import { encodeJournal } from "../../../src/node/journal/format/journal-record.ts";

const ROOT = resolve(import.meta.dir, "../../..");
const page = await Bun.file(join(ROOT, "docs/reference/journal-format.md")).text();
const example = await Bun.file(join(ROOT, "examples/audit/audit.ts")).text();

const nameOf = new Map(Object.entries(DedupClass).map(([name, word]) => [word, name]));

test("docs/reference/journal-format.md has the number and the word of each way in which a task can end", () => {
  const rows = [...page.matchAll(/^\| (\d+) +\| `(\w+)` +\| (\w+) +\|/gm)].map(([, ...cells]) => cells.join(" "));
  expect(rows).toEqual(
    Object.entries(JournalOutcome).map(([name, end]) => `${end} ${name} ${nameOf.get(toDedupClass(end))!}`),
  );
});

test("examples/audit knows the same names, and weighs them by their words", () => {
  const known = [...example.matchAll(/ ([a-zA-Z]+):(\d)\b/g)].map(([, name, weight]) => [name!, Number(weight)]);
  const weightOf = (name: string, end: JournalOutcome) => 2 * toDedupClass(end) - (name.endsWith("Elsewhere") ? 1 : 0);
  expect(known).toEqual(Object.entries(JournalOutcome).map(([name, end]) => [name, weightOf(name, end)]));
});

test("docs/reference/journal-format.md explains each key of a record", () => {
  const some = (length: number) => new Uint32Array(length).fill(1);
  const place = {
    topic: "payments",
    partition: 0,
    offsets: { base: 0, count: 1, deltas: some(1) },
    ids: ["payment-7"],
  };
  const end = { ends: Uint8Array.of(3), attempts: Uint8Array.of(0), runMs: some(1), agoMs: some(1) };
  const tasks = { ...place, ...end, hashes: some(2), payloads: some(2), firsts: new Float64Array(5) };
  const [value] = encodeJournal({ group: "vouch", dedupEpoch: 0, node: "n1", atMs: 1, hashing: "", named: 0 }, [tasks]);
  const record = decode(value!) as { readonly tasks: readonly [object] };
  const keys = [...Object.keys(record), ...Object.keys(record.tasks[0])];
  expect(keys).toHaveLength(8 + 13);
  expect(keys.filter((key) => !page.includes(`\`${key}\``))).toEqual([]);
});
