import { expect, test } from "bun:test";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { pushFirstRun } from "../../../src/core/protocol/rows.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { FIRST_PAGE, type HistoryCursor, type HistoryQuery } from "../../../src/admin/api/history.ts";
import type { TaskEnd } from "../../../src/admin/api/task-end.ts";
import { JournalReader } from "../../../src/node/journal/journal-reader.ts";
import { JournalSearch } from "../../../src/node/journal/journal-search.ts";
import type { DirectTopic } from "../../../src/backends/task-log/task-log.ts";
import type { NamedRows } from "../../../src/node/journal/format/journal-columns.ts";
import { decodeJournal, encodeJournal } from "../../../src/node/journal/format/journal-record.ts";
import { ONE_ROW } from "../../core/support.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/servers/processes.ts";

const NAME = "vouch.journal";
const START_MS = Date.parse("2026-12-23T21:00:00Z");
const SECOND = 1_000;
const HEAD = { group: "vouch", dedupEpoch: 0, node: "n1", hashing: "", named: 0 };

class Searched implements AsyncDisposable {
  readonly search: JournalSearch;
  readonly topic: DirectTopic;
  readonly #folder: TemporaryFolder;
  readonly #log: ReturnType<typeof openEmbeddedTaskLog>;

  private constructor(folder: TemporaryFolder, log: ReturnType<typeof openEmbeddedTaskLog>) {
    this.#folder = folder;
    this.#log = log;
    this.topic = log.journal(NAME);
    const deadLetterTopicAt = (topic: string, kind: string): string => `${topic}.${kind}`;
    this.search = new JournalSearch({ topic: this.topic, group: "vouch", deadLetterTopicAt });
  }

  static async open(): Promise<Searched> {
    const folder = await temporaryFolder("vouch-search");
    const log = openEmbeddedTaskLog({ directory: folder.path });
    await log.admin().createTopic(NAME, 1);
    return new Searched(folder, log);
  }

  /** Writes a journal record whose time is `seconds` after `START_MS`. Returns its offset. */
  async write(seconds: number, rows: Partial<NamedRows>, { group = "vouch", isFollowed = true } = {}): Promise<number> {
    const atMs = START_MS + seconds * SECOND;
    const values = encodeJournal({ ...HEAD, group, atMs }, [{ ...NO_ROWS, ...rows }]);
    const offset = (await this.topic.append(values)) - 1;
    if (isFollowed) this.search.blocks.add(offset, decodeJournal(values[0]!)!);
    return offset;
  }

  async writeMany(many: readonly Partial<NamedRows>[]): Promise<void> {
    const values = many.flatMap((rows) => encodeJournal({ ...HEAD, atMs: START_MS }, [{ ...NO_ROWS, ...rows }]));
    const begin = (await this.topic.append(values)) - values.length;
    for (const [i, value] of values.entries()) this.search.blocks.add(begin + i, decodeJournal(value)!);
  }

  async history(question: Partial<HistoryQuery> = {}): Promise<readonly TaskEnd[]> {
    const all = { topic: "", outcomes: [], sinceMs: START_MS, untilMs: START_MS + 3_600 * SECOND };
    const found: TaskEnd[] = [];
    for (let page: HistoryCursor | null = FIRST_PAGE; page !== null;) {
      const { tasks, next } = await this.search.page({ ...all, ...question, page });
      found.push(...tasks);
      page = next;
    }
    return found;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#log.close();
    await this.#folder.remove();
  }
}

const { partitionId: _pid, ...ROW } = ONE_ROW;
const NO_ROWS: NamedRows = { ...ROW, topic: "payments", partition: 3, ids: [] };

function from(base: number, count = 1): Pick<NamedRows, "offsets"> {
  return { offsets: { base, count, deltas: new Uint32Array(0) } };
}

const formatPositions = (ends: readonly TaskEnd[]): string[] =>
  ends.map(({ topic, partition, offset }) => `${topic}:${partition}:${offset}`);

test("a row is found by its record's position, with all its fields", async () => {
  await using searched = await Searched.open();
  await searched.write(0, from(0, 17));
  const first: number[] = [];
  pushFirstRun(first, { partition: 0, offset: 4, atMs: START_MS, payloadHi: 1, payloadLo: 2 });
  await searched.write(60, {
    offsets: { base: 17, count: 3, deltas: Uint32Array.of(2, 0, 5) },
    ends: Uint8Array.of(JournalOutcome.dead, JournalOutcome.executed, JournalOutcome.conflict),
    attempts: Uint8Array.of(5, 2, 0),
    runMs: Uint32Array.of(0, 32, 0),
    agoMs: Uint32Array.of(0, 1_500, 0),
    ids: ["a", "b", "c"],
    firsts: Float64Array.from(first),
  });
  await searched.write(61, { ...from(17), partition: 2 });
  await searched.write(62, from(23, 100));

  const at = (offset: number) => searched.search.findByPosition({ topic: "payments", partition: 3, offset });
  expect(await at(17)).toEqual([
    {
      topic: "payments",
      partition: 3,
      offset: 17,
      taskId: "b",
      outcome: "executed",
      end: "executed",
      node: "n1",
      at: "2026-12-23T21:00:58.500Z",
      attempts: 2,
      tookMs: 32,
      first: null,
      letterTopic: "",
    },
  ]);
  expect(await at(19)).toMatchObject([{ outcome: "dead", attempts: 5, tookMs: null, letterTopic: "payments.dead" }]);
  const run = { partition: 0, offset: 4, at: "2026-12-23T21:00:00.000Z" };
  expect(await at(22)).toMatchObject([{ end: "conflict", first: run, letterTopic: "payments.parked" }]);
  expect(await at(3)).toMatchObject([{ taskId: null, attempts: 1, tookMs: 0 }]);
  expect(await at(18)).toEqual([]);
});

test("after a topic was created again, its new record is found at the same position", async () => {
  await using searched = await Searched.open();
  for (const name of ["old", "new"])
    await searched.writeMany(Array.from({ length: 100 }, (_, i) => ({ ...from(i), ids: [`${name}-${i}`] })));
  const place = { topic: "payments", partition: 3, offset: 7 };
  expect((await searched.search.findByPosition(place)).map(({ taskId }) => taskId)).toEqual(["new-7"]);
});

test("a row without details is found together with the older row that has them", async () => {
  await using searched = await Searched.open();
  await searched.write(0, from(7));
  await searched.writeMany(Array.from({ length: 100 }, (_, i) => from(100 + i)));
  await searched.write(80, { ...from(7), ends: Uint8Array.of(JournalOutcome.executedElsewhere) });
  const found = await searched.search.findByPosition({ topic: "payments", partition: 3, offset: 7 });
  expect(found.map(({ end }) => end)).toEqual(["executedElsewhere", "executed"]);
});

test("a task id is found only in its topic, and a record that is gone has no rows", async () => {
  await using searched = await Searched.open();
  const ids = ["payment-7", "payment-8", "payment-7"];
  const offset = await searched.write(0, { ...from(0, 3), ids });
  const other = await searched.write(0, { topic: "emails", ids: ["payment-7"] });
  const wanted = [{ topic: "payments", id: "payment-7" }];
  const found = await searched.search.findByIds([offset, other, 999], wanted);
  expect(formatPositions(found)).toEqual(["payments:3:0", "payments:3:2"]);
});

test("the history has each task once, by time, outcome and topic", async () => {
  await using searched = await Searched.open();
  await searched.write(0, from(0, 2_500));
  const ends = new Uint8Array(1_500).fill(JournalOutcome.executed);
  ends.set([JournalOutcome.dead, JournalOutcome.invalid, JournalOutcome.parked], 700);
  await searched.write(10, { ...from(2_500, 1_500), ends });
  await searched.write(20, { topic: "emails", ends: Uint8Array.of(JournalOutcome.dead) });
  await searched.write(30, from(9_000), { group: "another cell" });
  await searched.write(40, from(4_000), { isFollowed: false });

  const all = await searched.history();
  expect(new Set(formatPositions(all)).size).toBe(4_002);
  expect(all).toHaveLength(4_002);
  expect(formatPositions(await searched.history({ outcomes: ["dead"] }))).toEqual([
    "payments:3:3200",
    "payments:3:3201",
    "emails:3:0",
  ]);
  const [sinceMs, untilMs] = [START_MS + 5 * SECOND, START_MS + 20 * SECOND];
  expect(
    formatPositions(await searched.history({ outcomes: ["dead", "parked"], topic: "payments", sinceMs })),
  ).toHaveLength(3);
  expect(await searched.history({ sinceMs, untilMs })).toHaveLength(1_501);
});

test("300 look-ups at once read each record of the journal once", async () => {
  await using searched = await Searched.open();
  const { topic } = searched;
  const [value] = encodeJournal({ ...HEAD, atMs: START_MS }, [NO_ROWS]);
  await topic.append(Array(300).fill(value));
  const reader = new JournalReader(topic, "vouch");
  const isFound = async (offset: number): Promise<boolean> =>
    (await reader.chunkWith(offset)).recordAt(offset) !== null;
  expect(await Promise.all(Array.from({ length: 300 }, (_none, i) => isFound(299 - i)))).not.toContain(false);
  expect(reader.bytesRead).toBe(300 * value!.length);
});

test("a look-up does not wait for the scans that began before it", async () => {
  await using searched = await Searched.open();
  const { topic } = searched;
  await topic.append(encodeJournal({ ...HEAD, atMs: START_MS }, [NO_ROWS]));
  const reader = new JournalReader(topic, "vouch");
  const ended: string[] = [];
  const scans = Array.from({ length: 50 }, () => reader.read(0).then(() => ended.push("scan")));
  await Promise.all([...scans, reader.chunkWith(0).then(() => ended.push("look-up"))]);
  expect(ended.indexOf("look-up")).toBeWithin(0, 2);
});
