/** Records without a value or a key, records of one megabyte, and unusual task ids. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { FoundRecord } from "../../../support/read-topic.ts";
import { LiveCell } from "../harness/cell.ts";
import { READS_PAYLOAD } from "../harness/tasks.ts";
import { STEADY_TIMING } from "../harness/timing.ts";
import type { NewTask } from "../harness/topics.ts";

const PARTITIONS = 4;

let cell: LiveCell;

beforeAll(async () => {
  cell = await LiveCell.open({
    supervise: "all",
    nodes: 2,
    partitions: PARTITIONS,
    tasks: { needsNoValue: true, retry: { attempts: 2, delaysMs: [20] } },
    options: STEADY_TIMING,
  });
});

afterAll(async () => cell?.[Symbol.asyncDispose]());

type OddRecord = Omit<NewTask, "partition">;

const text = (bytes: Uint8Array | null): string => new TextDecoder().decode(bytes ?? undefined);

async function produce(partition: number, records: readonly OddRecord[]): Promise<string[]> {
  const offset = (await cell.offsets()).find((each) => each.partition === partition)?.logEnd ?? 0;
  await cell.produce(records.map((record) => ({ ...record, partition })));
  return records.map((_, index) => `${cell.topic}:${partition}:${offset + index}`);
}

async function found(kind: "dead" | "parked", origin: string | undefined): Promise<FoundRecord> {
  const records = (await cell.readSideTopic(kind)).filter(({ headers }) => headers["vouch-origin"] === origin);
  expect(records).toHaveLength(1);
  return records[0]!;
}

const effectsOf = (ids: readonly string[]): number[] => ids.map((id) => cell.effectsOf(id).length);

test("records without a value or a key run once, and one that cannot be decoded is dead", async () => {
  const positions = await produce(0, [
    { value: null, key: "k" },
    { value: null, key: "k", id: "named-tombstone" },
    { key: null },
    { value: null, key: null },
    { value: null, key: "k", headers: { [READS_PAYLOAD]: "", trace: "t-1" } },
    { value: "", key: "" },
  ]);
  await cell.settled();
  expect(effectsOf([positions[0]!, "named-tombstone", positions[2]!, positions[3]!])).toEqual([1, 1, 1, 1]);
  const dead = await found("dead", positions[4]);
  expect([dead.value, text(dead.key)]).toEqual([null, "k"]);
  expect(dead.headers).toMatchObject({ trace: "t-1", "vouch-reason": "invalid", "vouch-attempts": "0" });
  expect(dead.headers["vouch-error"]).toBe(
    "InvalidRecord: its payload cannot be decoded: the record has no value; to work without one, set `decode`",
  );
  const empty = await found("dead", positions[5]);
  expect([empty.value?.length, empty.key?.length]).toEqual([0, 0]);
});

test("a dead record keeps its key, its time and all of its headers, also when it was redriven and fails again", async () => {
  const timestampMs = Date.now() - 86_400_000;
  const own = [
    ["trace", "1"],
    ["none", null],
    ["trace", "2"],
  ] as const;
  const texts = ({ headerList }: FoundRecord): unknown[] =>
    headerList.map(([name, value]) => [name, value === null ? null : text(value)]);
  const key = Uint8Array.of(0, 255);
  const [first] = await produce(3, [{ work: { throws: 2 }, key, headers: own, timestampMs }]);
  await cell.settled();
  const dead = await found("dead", first);
  expect([[...dead.key!], dead.timestampMs]).toEqual([[...key], timestampMs]);
  expect(dead.headers).toMatchObject({
    "vouch-error": "ToldToFail: attempt 2 was told to fail",
    "__connect.errors.exception.class.name": "ToldToFail",
    "__connect.errors.exception.message": "attempt 2 was told to fail",
  });
  expect(texts(dead).slice(0, 3)).toEqual(own.map((header) => [...header]));
  const taskId = dead.headers["vouch-task-id"]!;
  expect(taskId).toMatch(new RegExp(`^${cell.topic}@[^:]+:3:\\d+$`));
  expect(cell.starts(first!)).toHaveLength(2);

  const [second] = await produce(1, [{ ...dead, headers: dead.headerList }]);
  await cell.settled();
  const again = await found("dead", second);
  expect(cell.starts(second!)).toHaveLength(2);
  expect([again.timestampMs, again.headers["vouch-task-id"]]).toEqual([timestampMs, taskId]);
  const names = (letter: FoundRecord): string[] => letter.headerList.map(([name]) => name);
  expect(names(again)).toEqual(names(dead));
});

test("a record with an empty task id is dead; task ids that are not valid text or are 10 KB long stay different", async () => {
  const named = (id: Uint8Array | string): OddRecord => ({ headers: { "task-id": id }, work: { ms: 50 } });
  const before = cell.executed().length;
  const empty = await produce(1, [named(""), named("")]);
  // Decoded as text, both ids would be the same two replacement characters.
  const one = Uint8Array.of(0xff, 0xfe);
  const other = Uint8Array.of(0xff, 0xfd);
  await produce(1, [named(one), named(one), named(other)]);
  const long = "payment-".repeat(1_280);
  await produce(1, [named(`${long}1`), named(`${long}1`), named(`${long}2`)]);
  await cell.settled();
  const effects = cell.executed().slice(before);
  const digests = effects.filter((taskId) => /^sha256:[0-9a-f]{64}$/.test(taskId));
  expect(effectsOf(empty)).toEqual([0, 0]);
  for (const position of empty) expect((await found("dead", position)).headers["vouch-reason"]).toBe("invalid");
  expect(digests).toHaveLength(4);
  expect(new Set(digests).size).toBe(4);
  expect(effects).toHaveLength(4);
});

test("records of a megabyte run once, and a failed one is dead with its whole value", async () => {
  const value = (work: object): string => JSON.stringify({ ...work, pad: "x".repeat(1_000_000) });
  const failing = value({ handler: "throws-string" });
  // One record has the largest size that a broker accepts by default. Its dead letter has more headers, so it
  // is even larger.
  const noise = (bytes: number): string => crypto.getRandomValues(Buffer.alloc(bytes)).toString("base64");
  const pad = Array.from({ length: 12 }, () => noise(65_535)).join("");
  const full = JSON.stringify({ handler: "throws-string", pad: pad.slice(0, 1_048_588 - 150) });
  const values = [value({}), failing, value({}), full];
  const records = values.map((each) => ({ value: each }));
  const positions = await produce(2, records);
  await cell.settled();
  expect(effectsOf(positions)).toEqual([1, 0, 1, 0]);
  for (const at of [1, 3]) expect(text((await found("dead", positions[at])).value) === values[at]).toBe(true);
});

test("R6: a second record with another payload is parked with both hashes, and one with the same payload is dropped", async () => {
  const [first] = await produce(0, [{ id: "paid", work: { gate: "paid" } }]);
  await cell.waitFor("its run", () => cell.starts("paid").length === 1);
  const [second] = await produce(1, [{ id: "paid", work: { ms: 1 } }]);
  const [third] = await produce(3, [{ id: "paid", work: { ms: 2 } }]);
  await produce(2, [{ id: "paid", work: { gate: "paid" } }]);
  const innocents = await produce(1, [{}, {}]);
  await cell.waitFor("those above the waiting ones", () => effectsOf(innocents).every((count) => count === 1));
  expect(effectsOf(["paid"])).toEqual([0]);
  cell.openGate("paid");
  await cell.settled();
  expect(cell.starts("paid")).toHaveLength(1);
  expect(effectsOf(["paid"])).toEqual([1]);
  const conflicts = [await found("parked", second), await found("parked", third)];
  expect(conflicts.map(({ value }) => text(value))).toEqual(['{"ms":1}', '{"ms":2}']);
  for (const { headers } of conflicts) {
    expect(headers).toMatchObject({ "task-id": "paid", "vouch-reason": "conflict", "vouch-conflict-origin": first! });
  }
  const hashes = conflicts.map(({ headers }) => headers["vouch-payload-hash"]);
  const firsts = new Set(conflicts.map(({ headers }) => headers["vouch-conflict-payload-hash"]));
  expect(firsts.size).toBe(1);
  expect(new Set([...hashes, ...firsts]).size).toBe(3);
  for (const hash of [...hashes, ...firsts]) expect(hash).toMatch(/^[0-9a-f]{16}$/);
  expect(await cell.readSideTopic("parked")).toHaveLength(2);
  expect(cell.output()).toContain(
    `a task is parked: its task id was executed with another payload (${first}), or may have been; its`,
  );
});

test("none of these tasks ran twice, and no node ended", () => {
  expect(new Set(cell.executed()).size).toBe(cell.executed().length);
  expect(cell.restarts).toBe(0);
});
