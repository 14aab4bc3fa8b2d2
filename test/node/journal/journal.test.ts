import { expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { CoreEvent } from "../../../src/core/protocol/events.ts";
import { toPartitionId } from "../../../src/core/protocol/identity.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import type { JournalEntry, JournalRows } from "../../../src/core/protocol/rows.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { RecordRefusedError, VouchError } from "../../../src/util/errors.ts";
import { BatchHasher } from "../../../src/node/hashing/batch-hasher.ts";
import { Journal, type JournalOptions } from "../../../src/node/journal/journal.ts";
import { PartitionNames } from "../../../src/node/topics/partition-names.ts";
import { hashedTopics } from "../../support/named-topics.ts";
import type { DirectTopic } from "../../../src/backends/task-log/task-log.ts";
import { TaskNotes } from "../../../src/node/handlers/task-notes.ts";
import { noteAt } from "../../../src/node/journal/format/journal-notes.ts";
import { decodeJournal, encodeJournal } from "../../../src/node/journal/format/journal-record.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/servers/processes.ts";
import { until } from "../../support/until.ts";

const NAME = "vouch.journal";
const HEAD = { group: "vouch", dedupEpoch: 0, node: "n1", hashing: "seed 0" };
const ORDERS = toPartitionId(0, 3);

const hash = await loadKeyHash(0);
const hasher = new BatchHasher(hash, 0, [{ name: "orders", generation: 1, taskId: () => null }]);

function hashesOf(...ids: readonly string[]): Uint32Array {
  return Uint32Array.from(ids.flatMap((id) => [...hasher.taskIdPair(0, id)]));
}

/** Returns one row per id, for tasks at the offsets 10, 11 and so on. The id null means a task without an id. */
function rowsOf(ids: readonly (string | null)[], more: Partial<JournalRows> = {}): JournalRows {
  return {
    partitionId: ORDERS,
    offsets: { base: 10, count: ids.length, deltas: new Uint32Array(0) },
    ends: new Uint8Array(0),
    attempts: new Uint8Array(0),
    runMs: new Uint32Array(0),
    agoMs: new Uint32Array(0),
    hashes: hashesOf(...ids.map((id) => id ?? "hash of a delivery key")),
    payloads: new Uint32Array(2 * ids.length),
    ids,
    firsts: new Float64Array(0),
    ...more,
  };
}

/** Copies `ids`, because it is a getter and `expect` ignores getters. */
function rowsIn(entries: readonly JournalEntry[]): JournalRows[] {
  return entries.flatMap(({ rows }) => rows.map((some) => ({ ...some, ids: some.ids })));
}

class Follower {
  readonly events: CoreEvent[] = [];
  readonly logged: string[] = [];
  readonly notes = new TaskNotes(false);
  readonly journal: Journal;

  constructor(topic: DirectTopic, head: Partial<JournalOptions["head"]>, remember: number) {
    this.journal = new Journal({
      topic,
      name: NAME,
      lost: "",
      remember,
      head: { ...HEAD, ...head },
      names: new PartitionNames(hashedTopics("orders")),
      hasher,
      idAt: (name, partition, offset) => `${name}:${partition}:${offset}`,
      takeNotes: (rows) => this.notes.take(rows),
      deadLetterTopicAt: (name, kind) => `${name}.${kind}`,
      onFatal: (error) => expect.unreachable(error.message),
      recordLoss: () => Promise.resolve(),
      post: (event) => this.events.push(event),
      log: (level, message) => this.logged.push(`${level}: ${message}`),
    });
  }

  async event<T extends CoreEvent["type"]>(type: T): Promise<Extract<CoreEvent, { type: T }>> {
    let found: CoreEvent | undefined;
    await until(() => (found = this.events.find((event) => event.type === type)) !== undefined);
    return found as Extract<CoreEvent, { type: T }>;
  }

  /** Waits until the node has read the journal up to `end`. Returns all rows that its core has got. */
  async read(end: number): Promise<readonly JournalRows[]> {
    const read = () => this.events.filter((event) => event.type === "journal-read");
    this.journal.pace.hurry();
    await until(() => read().at(-1)?.next === end);
    return read().flatMap(({ entries }) => rowsIn(entries));
  }
}

class EmbeddedJournal implements AsyncDisposable {
  readonly #folder: TemporaryFolder;
  readonly #log: ReturnType<typeof openEmbeddedTaskLog>;
  readonly #followers: Follower[] = [];

  private constructor(folder: TemporaryFolder) {
    this.#folder = folder;
    this.#log = openEmbeddedTaskLog({ directory: folder.path });
  }

  static async open(): Promise<EmbeddedJournal> {
    const opened = new EmbeddedJournal(await temporaryFolder("vouch-journal"));
    await opened.#log.admin().createTopic(NAME, 1);
    return opened;
  }

  topic(): DirectTopic {
    return this.#log.journal(NAME);
  }

  async otherTopic(): Promise<DirectTopic> {
    await this.#log.admin().createTopic("other.journal", 1);
    return this.#log.journal("other.journal");
  }

  node(head: Partial<JournalOptions["head"]> = {}, topic = this.topic(), remember = 1_000): Follower {
    const node = new Follower(topic, head, remember);
    this.#followers.push(node);
    return node;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#followers.map(({ journal }) => journal.close()));
    await this.#log.close();
    await this.#folder.remove();
  }
}

test("every node reads the rows that one node wrote, and can look up their record again", async () => {
  await using embedded = await EmbeddedJournal.open();
  const [writer, reader] = [embedded.node(), embedded.node({ node: "n2" })];
  const ends = Uint8Array.of(JournalOutcome.executed, JournalOutcome.parked);
  const rows = rowsOf(["a", "b"], { ends });
  void writer.journal.write({ type: "write-rows", number: 7, rows: [rows] });
  expect(await writer.event("rows-written")).toEqual({
    type: "rows-written",
    number: 7,
    rows: { end: 1, atMs: expect.any(Number) },
  });

  for (const node of [writer, reader]) expect(await node.read(1)).toEqual([rows]);
  void reader.journal.readAgain({ type: "read-rows", offset: 0 });
  const { offset, entries } = await reader.event("rows-found");
  expect([offset, rowsIn(entries)]).toEqual([0, [rows]]);
  void reader.journal.findEnd({ type: "find-journal-end", epoch: 4 });
  expect(await reader.event("journal-end")).toEqual({ type: "journal-end", epoch: 4, end: 1 });
});

test("J6: the row of a task without an id of its own has the id that its dead letter has", async () => {
  await using embedded = await EmbeddedJournal.open();
  const node = embedded.node();
  void node.journal.write({ type: "write-rows", number: 1, rows: [rowsOf(["a", null])] });
  const [rows] = await node.read(1);
  expect(rows!.ids).toEqual(["a", "orders:3:11"]);
  expect(rows!.hashes).toEqual(hashesOf("a", "orders:3:11"));
});

test("J1: rows of another group, of another dedup epoch, of unknown topics and of other programs are ignored", async () => {
  await using embedded = await EmbeddedJournal.open();
  const [group, epoch, own] = [embedded.node({ group: "other" }), embedded.node({ dedupEpoch: 1 }), embedded.node()];
  for (const node of [group, epoch, own]) {
    void node.journal.write({ type: "write-rows", number: 1, rows: [rowsOf([node === own ? "ours" : "theirs"])] });
    await node.event("rows-written");
  }
  const { partitionId: _, ids: __, ...columns } = rowsOf(["a"]);
  const unknown = { ...columns, ids: ["a"], topic: "invoices", partition: 0 };
  const values = [
    ...encodeJournal({ ...HEAD, atMs: 1, named: 0 }, [unknown]),
    Buffer.from("not a row"),
    new Uint8Array(0),
  ];
  const end = await embedded.topic().append(values);
  expect((await own.read(end)).map(({ ids }) => ids)).toEqual([["ours"]]);
});

test("J13: a search finds its rows among those of another group with a lower dedup epoch", async () => {
  await using embedded = await EmbeddedJournal.open();
  const [own, other] = [embedded.node({ dedupEpoch: 1 }), embedded.node({ group: "other" })];
  for (const [number, node] of [own, other, other, other].entries())
    await node.journal.write({ type: "write-rows", number, rows: [rowsOf(["a"])] });
  const { rows } = await own.journal.scan.find({ lows: hashesOf("a").subarray(1), from: 0, to: 4 });
  expect(rows.map(({ offset }) => offset)).toEqual([0]);
});

test("rows whose hashes were made in another way get new hashes from their ids", async () => {
  await using embedded = await EmbeddedJournal.open();
  const [former, node] = [embedded.node({ hashing: "seed 9" }), embedded.node()];
  const hashes = new Uint32Array(4).fill(9);
  void former.journal.write({ type: "write-rows", number: 1, rows: [rowsOf(["a", "b"], { hashes })] });
  expect((await former.read(1))[0]!.hashes).toEqual(hashes);
  expect((await node.read(1))[0]!.hashes).toEqual(hashesOf("a", "b"));
});

/** A journal whose calls fail while `isDown` is true. */
class UnreliableTopic implements DirectTopic {
  isDown = true;
  topic: DirectTopic;

  constructor(topic: DirectTopic) {
    this.topic = topic;
  }

  append = (values: readonly Uint8Array[]) => this.#call(() => this.topic.append(values));
  read = (position: number, maxWaitMs: number) => this.#call(() => this.topic.read(position, maxWaitMs));
  ends = () => this.#call(() => this.topic.ends());
  close = () => this.topic.close();

  async #call<T>(call: () => Promise<T>): Promise<T> {
    if (this.isDown) throw new VouchError("unavailable", "no broker answers");
    return call();
  }
}

/** The node has written one row, and has read it. */
async function withOneRow(embedded: EmbeddedJournal) {
  const topic = new UnreliableTopic(embedded.topic());
  topic.isDown = false;
  const node = embedded.node({}, topic);
  void node.journal.write({ type: "write-rows", number: 1, rows: [rowsOf(["a"])] });
  await node.read(1);
  return { topic, node };
}

test.each([
  ["keeps its notes after an outage", new VouchError("unavailable", "no broker answers"), true],
  ["has only a mark for its notes after the broker has refused the record", new RecordRefusedError("too large"), false],
])("a repeated write %s", async (_, error, keepsNotes) => {
  await using embedded = await EmbeddedJournal.open();
  const topic = new UnreliableTopic(embedded.topic());
  const written = [];
  topic.isDown = false;
  topic.append = ([value]) => {
    const { rows: _rows, ...note } = noteAt(decodeJournal(value!)!.rows[0]!.notes, 0) ?? {};
    written.push(note);
    return Promise.reject(error);
  };
  const { journal, notes } = embedded.node({}, topic);
  notes.recordFollowUp({ partitionId: ORDERS, offset: 10 }, "credits", "credit-a");
  const rows = [rowsOf(["a"])];
  for (const number of [1, 2, 3]) await journal.write({ type: "write-rows", number, rows });
  const whole = { sent: [["credits", "credit-a"]] };
  const repeated = keepsNotes ? whole : { mayLackSent: true };
  expect(written).toEqual([whole, repeated, repeated]);
});

test("J10: while the journal does not work, each failure is answered, and one alarm says so until it is over", async () => {
  await using embedded = await EmbeddedJournal.open();
  const topic = new UnreliableTopic(embedded.topic());
  const { journal, events, logged } = embedded.node({}, topic);
  const rows = [rowsOf(["a"])];
  const answers = () => events.filter((event) => event.type === "rows-written").map(({ rows }) => rows?.end ?? null);
  void journal.findEnd({ type: "find-journal-end", epoch: 1 });
  for (const number of [1, 2]) {
    void journal.write({ type: "write-rows", number, rows });
    await until(() => answers().length === number);
  }
  const troubles = [
    `the journal ${NAME} takes no rows, so nothing can be committed: no broker answers`,
    `the journal ${NAME} cannot be read, so tasks with an id may wait: no broker answers`,
  ];
  expect(journal.errors).toEqual(troubles);
  expect(logged.toSorted()).toEqual(troubles.map((trouble) => `error: ${trouble}`).toSorted());

  topic.isDown = false;
  void journal.write({ type: "write-rows", number: 3, rows });
  await until(() => journal.errors.length === 0 && events.some(({ type }) => type === "journal-end"));
  expect(answers()).toEqual([null, null, 1]);
  expect(logged.slice(2).toSorted()).toEqual([
    `info: the journal ${NAME} can be read again`,
    `info: the journal ${NAME} takes rows again`,
  ]);
});

test("J10: a journal that was created again is read from its beginning", async () => {
  await using embedded = await EmbeddedJournal.open();
  const topic = new UnreliableTopic(embedded.topic());
  topic.isDown = false;
  const node = embedded.node({}, topic);
  for (const number of [1, 2]) void node.journal.write({ type: "write-rows", number, rows: [rowsOf(["old"])] });
  await node.read(2);

  topic.topic = await embedded.otherTopic();
  void node.journal.write({ type: "write-rows", number: 3, rows: [rowsOf(["new"])] });
  const wasLost = (event: CoreEvent) => event.type === "journal-read" && event.again === true;
  await until(() => node.events.some(wasLost));
  node.events.splice(0, node.events.findIndex(wasLost) + 1);
  expect((await node.read(1)).map(({ ids }) => ids)).toEqual([["new"]]);
  expect(node.logged).toEqual([`error: the journal ${NAME} lost records: it is read from its beginning`]);
});

const PARKED = { ends: Uint8Array.of(JournalOutcome.parked) };

async function findEnds({ journal }: Follower, offset: number, ...ids: readonly string[]): Promise<string[]> {
  const names = ids.map((id) => ({ topic: "orders", id }));
  return (await journal.search.findByIds([offset], names)).map(({ taskId, end }) => `${taskId} ${end}`);
}

test("a search finds a recent failure without a read, and plain successes are not kept", async () => {
  await using embedded = await EmbeddedJournal.open();
  const [writer, node] = [embedded.node(), embedded.node({ node: "n2" })];
  await writer.journal.write({ type: "write-rows", number: 1, rows: [rowsOf(["a"], PARKED)] });
  await writer.journal.write({ type: "write-rows", number: 2, rows: [rowsOf(["b"])] });
  await node.read(2);
  expect(await findEnds(node, 0, "a")).toEqual(["a parked"]);
  expect(node.journal.search.bytesRead).toBe(0);
  expect(await findEnds(node, 1, "b")).toEqual(["b executed"]);
  expect(node.journal.search.bytesRead).toBeGreaterThan(0);
});

test("J10: a search does not find a recent failure that the journal has lost", async () => {
  await using embedded = await EmbeddedJournal.open();
  const topic = new UnreliableTopic(embedded.topic());
  topic.isDown = false;
  const node = embedded.node({}, topic);
  for (const number of [1, 2]) void node.journal.write({ type: "write-rows", number, rows: [rowsOf(["old"], PARKED)] });
  await node.read(2);

  topic.topic = await embedded.otherTopic();
  await node.journal.write({ type: "write-rows", number: 3, rows: [rowsOf(["new"])] });
  await until(() => node.events.some((event) => event.type === "journal-read" && event.again === true));
  expect(await findEnds(node, 0, "old", "new")).toEqual(["new executed"]);
});

test("J10: if the journal loses its newest records, a node that has them writes them again", async () => {
  await using embedded = await EmbeddedJournal.open();
  const topic = new UnreliableTopic(embedded.topic());
  topic.isDown = false;
  const node = embedded.node({}, topic);
  const written = () => node.events.filter((event) => event.type === "rows-written");
  for (const [index, id] of ["a", "b", "c"].entries()) {
    void node.journal.write({ type: "write-rows", number: index, rows: [rowsOf([id])] });
    await until(() => written().length === index + 1);
  }
  await node.read(3);

  const { records } = await topic.read(0, 0);
  const shorter = await embedded.otherTopic();
  await shorter.append([records[0]!.value!]);
  topic.topic = shorter;
  const { read } = topic;
  topic.read = async (position, maxWaitMs) => {
    const part = await read(position, maxWaitMs);
    // The copy of this record has a later time.
    return { ...part, records: part.records.map((each) => (each.offset === 0 ? records[0]! : each)) };
  };
  const wasLost = (event: CoreEvent) => event.type === "journal-read" && event.again === true;
  await until(() => node.events.some(wasLost));
  void node.journal.findEnd({ type: "find-journal-end", epoch: 1 });
  const [lost, ...since] = node.events.slice(node.events.findIndex(wasLost));
  expect(lost).toMatchObject({ next: 1 });
  expect(since.some(({ type }) => type === "journal-end")).toBe(false); // the leader does not decide about task ids yet

  expect(await node.event("journal-end")).toMatchObject({ end: 3 });
  await until(() => node.events.at(-1)!.type === "journal-end" || node.events.at(-1)!.type === "journal-read");
  const again = node.events.flatMap((event) => (event.type === "journal-read" ? event.entries : [])).slice(3);
  const times = written().map(({ rows }) => rows!.atMs);
  expect(again.map(({ formerOffset, atMs }) => [formerOffset, atMs])).toEqual([
    [1, times[1]],
    [2, times[2]],
  ]);
  expect(rowsIn(again).map(({ ids }) => ids)).toEqual([["b"], ["c"]]);
  expect(node.logged).toEqual([
    `warn: the journal ${NAME} lost its records from offset 1 on: the nodes write them again`,
  ]);
});

test("J10: a node writes its own record again if the journal lost it before any node read it", async () => {
  await using embedded = await EmbeddedJournal.open();
  const { topic, node } = await withOneRow(embedded);
  const { append } = topic;
  topic.append = async (values) => (values.length === 0 ? 0 : 2); // the broker loses it right after its response
  void node.journal.write({ type: "write-rows", number: 2, rows: [rowsOf(["b"])] });
  await until(() => node.events.filter(({ type }) => type === "rows-written").length === 2);
  topic.append = append;
  topic.isDown = true; // after an error, the node checks whether the journal lost records
  await until(() => node.logged.length > 0);
  topic.isDown = false;
  expect((await node.read(2)).map(({ ids }) => ids)).toEqual([["a"], ["b"]]);
});

test("J10: a node notices that the journal was created again, even if the old one had no records left", async () => {
  await using embedded = await EmbeddedJournal.open();
  const topic = new UnreliableTopic(embedded.topic());
  topic.isDown = false;
  const { read } = topic;
  topic.read = async (position) => {
    await Bun.sleep(1);
    return { records: [], next: position, logStart: 7, logEnd: 7 };
  };
  const node = embedded.node({}, topic);
  await node.read(7);
  topic.read = read;
  void node.journal.write({ type: "write-rows", number: 1, rows: [rowsOf(["new"])] });
  expect((await node.read(1)).map(({ ids }) => ids)).toEqual([["new"]]);
});

// In the next two tests the records have no `window`, as in format 2. So only their counts of ids guide the reader.
test("a node begins to read near the end, if the journal has far more task ids than the cell remembers", async () => {
  await using embedded = await EmbeddedJournal.open();
  const writer = embedded.node();
  for (let number = 1; number <= 40; number++) {
    const ids = Array.from({ length: 10 }, (_, i) => `${number}-${i}`);
    writer.journal.window.start = undefined;
    void writer.journal.write({
      type: "write-rows",
      number,
      rows: [rowsOf(ids, { offsets: { base: 10 * number, count: 10, deltas: new Uint32Array(0) } })],
    });
    await writer.read(number); // the node must count the ids of this record before it writes the next one
  }
  const reader = embedded.node({}, embedded.topic(), 100);
  const ids = (await reader.read(40)).flatMap((rows) => rows.ids);
  expect(ids.at(-1)).toBe("40-9");
  expect(ids.length).toBeGreaterThanOrEqual(125);
  expect(ids.length).toBeLessThan(250);
  const place = { topic: "orders", partition: 3, offset: 25 }; // its row is in the part that the node skipped
  expect((await reader.journal.search.findByPosition(place))[0]?.taskId).toBe("2-5");
});

test("a node begins early enough, although many rows are about duplicates", async () => {
  await using embedded = await EmbeddedJournal.open();
  const writer = embedded.node();
  const ends = new Uint8Array(10).fill(JournalOutcome.duplicate);
  for (let number = 1; number <= 40; number++) {
    const ids = Array.from({ length: 10 }, (_, i) => `${number <= 10 ? number : 10}-${i}`);
    writer.journal.window.start = undefined;
    void writer.journal.write({ type: "write-rows", number, rows: [rowsOf(ids, number <= 10 ? {} : { ends })] });
    await writer.read(number);
  }
  const ids = (await embedded.node({}, embedded.topic(), 100).read(40)).flatMap((rows) => rows.ids);
  expect(new Set(ids).size).toBe(100);
});

test("a node that has not read the journal yet writes no count: the next node still begins early enough", async () => {
  await using embedded = await EmbeddedJournal.open();
  const { partitionId: _, ids: __, ...columns } = rowsOf(Array.from({ length: 10 }, () => "a"));
  for (let i = 0; i < 40; i++) {
    const ids = Array.from({ length: 10 }, (_, j) => `${i}-${j}`);
    const head = { ...HEAD, atMs: i, named: i === 30 || i === 31 ? 0 : 10 * i };
    await embedded.topic().append(encodeJournal(head, [{ ...columns, ids, topic: "orders", partition: 3 }]));
  }
  const ids = (await embedded.node({}, embedded.topic(), 100).read(40)).flatMap((rows) => rows.ids);
  expect(ids.length).toBeGreaterThanOrEqual(100);
});

test("the core asks for the journal's end again and again: only the newest request is retried", async () => {
  await using embedded = await EmbeddedJournal.open();
  const topic = new UnreliableTopic(embedded.topic());
  const { journal, events } = embedded.node({}, topic);
  for (let i = 0; i < 10; i++) void journal.findEnd({ type: "find-journal-end", epoch: 1 });
  await Bun.sleep(10);
  topic.isDown = false;
  const ends = () => events.filter(({ type }) => type === "journal-end").length;
  await until(() => ends() > 0);
  await Bun.sleep(10);
  expect(ends()).toBe(1);
});

test("J10: a response without records does not count as a loss", async () => {
  await using embedded = await EmbeddedJournal.open();
  const topic = new UnreliableTopic(embedded.topic());
  topic.isDown = false;
  const { read } = topic;
  let empty = 0;
  const node = embedded.node({}, topic);
  void node.journal.write({ type: "write-rows", number: 1, rows: [rowsOf(["a"])] });
  await node.read(1);
  topic.read = async (position, maxWaitMs) => {
    const part = await read(position, maxWaitMs);
    if (maxWaitMs > 0 || empty === 3) return part;
    empty++;
    return { ...part, records: [], next: position }; // as after an election, or because of a quota
  };
  topic.isDown = true; // after an error, the node checks whether the journal lost records
  await until(() => node.logged.length > 0);
  topic.isDown = false;
  void node.journal.write({ type: "write-rows", number: 2, rows: [rowsOf(["b"])] });
  expect((await node.read(2)).map(({ ids }) => ids)).toEqual([["a"], ["b"]]);
  expect(empty).toBeGreaterThan(0);
});

test("J10: a new leader of the journal does not show its newest record yet: it is not gone", async () => {
  await using embedded = await EmbeddedJournal.open();
  const { topic, node } = await withOneRow(embedded);
  const { read } = topic;
  topic.read = async (position, maxWaitMs) => {
    const part = await read(position, maxWaitMs);
    return maxWaitMs > 0 ? part : { ...part, records: [], next: position, logEnd: position };
  };
  void node.journal.readAgain({ type: "read-rows", offset: 0 });
  await Bun.sleep(50);
  expect(node.events.filter(({ type }) => type === "rows-found")).toEqual([]);
});
