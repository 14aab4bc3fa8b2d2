/** What the search for a position reads of a journal with large blocks, and that its shortcuts lose no row. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { JournalSearch } from "../../../src/node/journal/journal-search.ts";
import type { RowHints } from "../../../src/node/journal/position-search.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { DirectTopic } from "../../../src/backends/task-log/task-log.ts";
import { type DecodedRecord, decodeJournal, encodeJournal } from "../../../src/node/journal/format/journal-record.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

const RECORDS = 20_000;
const BLOCK_RECORDS = 8_192;
const FIRST_OFFSET = 1_000_000;
const HEAD = { group: "vouch", dedupEpoch: 0, hashing: "", named: 0, node: "n1" };
const BYTES_MAX = 500_000;

interface Row {
  readonly topic: string;
  readonly offset: number;
  readonly topicGeneration?: number;
}

/** By journal offset. The others are of `orders`, in order. */
const UNUSUAL = new Map<number, Row>([
  [15_000, { topic: "orders", offset: FIRST_OFFSET + 3_001 }],
  [3_001, { topic: "mails", offset: 0 }],
  [13_000, { topic: "refunds", offset: 7 }],
]);

function rowAt(n: number): Row {
  // `tests` was created again within a block.
  const again = { topic: "tests", offset: (n - 8_200) % 6_000, topicGeneration: n < 14_200 ? 1 : 2 };
  const isTest = n >= 8_200 && n < 16_200 && n % 10 === 2;
  return UNUSUAL.get(n) ?? (isTest ? again : { topic: "orders", offset: FIRST_OFFSET + n });
}

const stack = new AsyncDisposableStack();
let topic: DirectTopic;
let decoded: DecodedRecord[];

beforeAll(async () => {
  const folder = stack.use(await temporaryFolder("vouch-positions"));
  const log = stack.adopt(openEmbeddedTaskLog({ directory: folder.path }), (opened) => opened.close());
  await log.admin().createTopic("journal", 1);
  topic = log.journal("journal");
  const [bytes, words, pair] = [new Uint8Array(0), new Uint32Array(0), new Uint32Array(2)];
  const columns = { ends: bytes, attempts: bytes, runMs: words, agoMs: words, firsts: new Float64Array(0) };
  const values = Array.from({ length: RECORDS }, (_, n) => {
    const { offset, ...row } = rowAt(n);
    const task = { offsets: { base: offset, count: 1, deltas: words }, ids: [`${n}`.padEnd(100)] };
    const rows = { ...columns, ...row, ...task, partition: 0, hashes: pair, payloads: pair };
    return encodeJournal({ ...HEAD, atMs: 1_000 * n }, [rows])[0]!;
  });
  for (let from = 0; from < RECORDS; from += 2_000) await topic.append(values.slice(from, from + 2_000));
  decoded = values.map((value) => decodeJournal(value)!);
});

afterAll(() => stack.disposeAsync());

/** Returns the journal offsets of the rows. The node has skipped the records before `begin`. */
async function find(name: string, offset: number, begin: number, hints: RowHints | null = null) {
  const search = new JournalSearch({
    topic,
    group: HEAD.group,
    deadLetterTopicAt: () => "",
    isCurrent: (_record, rows) => rows.topic !== "tests" || rows.topicGeneration === 2,
  });
  // On a busy machine, the search would give up.
  using _ = spyOn(performance, "now").mockReturnValue(performance.now());
  // The blocks get the size that they have in a long journal.
  search.blocks.beginAt(begin, { logStart: 0, logEnd: begin + 128 * BLOCK_RECORDS });
  for (let n = begin; n < RECORDS; n++) search.blocks.add(n, decoded[n]!);
  const ends = await search.findByPosition({ topic: name, partition: 0, offset }, true, [], {
    findHints: async () => hints,
  });
  return { rows: ends.map(({ taskId }) => Number(taskId)), bytes: search.bytesRead };
}

const CASES = [
  ["a task that has ended in order", "orders", FIRST_OFFSET + 6_789, null, [6_789]],
  ["a slow task, by its id", "orders", FIRST_OFFSET + 3_001, { offsets: [15_000], sentAtMs: 3_001_000 }, [15_000]],
  ["the task of a quiet topic, by its time", "refunds", 7, { offsets: [], sentAtMs: 12_990_000 }, [13_000]],
  ["no task before the journal's first", "orders", 5, null, []],
] as const;

for (const [part, begin] of [["blocks", 0] as const, ["the skipped part", RECORDS] as const]) {
  test.each(CASES)(`a search of ${part} reads little, and finds %s`, async (_, name, offset, hints, expected) => {
    const { rows, bytes } = await find(name, offset, begin, hints);
    expect(rows).toEqual([...expected]);
    expect(bytes).toBeLessThan(BYTES_MAX);
  });

  test(`without their records, a search of ${part} still finds a slow task, and that of a quiet topic`, async () => {
    expect((await find("orders", FIRST_OFFSET + 3_001, begin)).rows).toEqual([15_000]);
    expect((await find("mails", 0, begin)).rows).toEqual([3_001]);
  });
}

test("a topic was created again within a block: the row of its new record is found", async () => {
  expect((await find("tests", 502, 0)).rows).toContain(14_702);
});
