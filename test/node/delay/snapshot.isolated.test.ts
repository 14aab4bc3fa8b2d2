/** J13: snapshots of the index of `<topic>.later`, one event at a time. */
import { expect, spyOn, test } from "bun:test";
import { decodeTopic, encodeRecord } from "../../../src/backends/coordinator/records.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { RETRYING_SINCE_HEADER } from "../../../src/tasks/records/dead-letter.ts";
import { buildTombstone } from "../../../src/tasks/records/later.ts";
import { OldestUnresolvedTasks } from "../../../src/node/unresolved/oldest-tasks.ts";
import { estimateRecordBytes } from "../../../src/backends/task-log/split.ts";
import { type OutgoingRecord, toHeaderList } from "../../../src/backends/task-log/task-log.ts";
import { buildRequeuedRecord } from "../unresolved/support.ts";
import { type OwnerOptions, READS_ONLY, SteppedOwner, World } from "./stepped-owner.ts";

const HOUR_MS = 3_600_000;
const LARGE_PARTS = {
  snapshotLimits: { bytesMin: 4_096, bytesPerEntry: 0, bytesPerRecord: 512, restMs: 0, partBytesMax: 262_144 },
};

function delay(world: World, count: number, inMs = HOUR_MS): void {
  const first = world.logEnd;
  for (let n = first; n < first + count; n++)
    world.write(buildRequeuedRecord(`task-${n}`, n, world.nowMs + inMs, world.journal.length, world.dedupEpoch));
}

async function withSnapshot(count = 100): Promise<World> {
  const world = new World();
  delay(world, count);
  await using owner = new SteppedOwner(world);
  await owner.settle();
  expect(world.pointer).toBeDefined();
  return world;
}

async function takeOver(world: World, options: OwnerOptions = {}) {
  await using owner = new SteppedOwner(world, { ...READS_ONLY, ...options });
  const { mover, wholeReads, payloadsRead, logged } = await owner.catchUp();
  return { waiting: mover.count, wholeReads, payloadsRead, logged };
}

const headerOf = ({ headers }: OutgoingRecord, wanted: string) =>
  String(toHeaderList(headers).find(([name]) => name === wanted)?.[1]);

function skipTime(ms: number): Disposable {
  const now = performance.now.bind(performance);
  return spyOn(performance, "now").mockImplementation(() => now() + ms);
}

test("a new owner reads only the payloads after the snapshot, and moves each task once", async () => {
  const world = await withSnapshot();
  delay(world, 3);
  await using owner = new SteppedOwner(world);
  await owner.catchUp();
  expect([owner.mover.count, owner.payloadsRead, owner.wholeReads]).toEqual([103, 3, 0]);
  world.nowMs += HOUR_MS;
  await owner.settle();
  const ids = world.moved.map((record) => headerOf(record, "vouch-task-id"));
  expect([ids.length, new Set(ids).size, owner.mover.count]).toEqual([103, 103, 0]);
});

/** An owner without the table of retrying tasks writes and reads the columns of 0.9.0. */
const WITHOUT_RETRYING = { retrying: undefined } as unknown as OwnerOptions;

function retry(world: World, id: string, inMs: number, headers: Record<string, string>): void {
  const record = buildRequeuedRecord(id, world.logEnd, world.nowMs + inMs, world.journal.length, world.dedupEpoch);
  world.write({ ...record, headers: [...toHeaderList(record.headers), ...Object.entries(headers)] });
}

test("after a snapshot of 0.9.0, only possible retries are read, and their count is unknown until then", async () => {
  const world = new World();
  delay(world, 100);
  delay(world, 2, 5_000);
  retry(world, "failed", 5_000, { "vouch-error": "Error: declined" });
  const since = new Date(world.nowMs - HOUR_MS).toISOString();
  retry(world, "throttled", 24 * HOUR_MS, { "vouch-excuses": "1", "vouch-excused-since": since });
  {
    await using old = new SteppedOwner(world, WITHOUT_RETRYING);
    await old.settle();
  }
  await using owner = new SteppedOwner(world, READS_ONLY);
  await owner.catchUp();
  expect(owner.mover.retrying!.isComplete).toBe(false);
  await owner.step(3);
  expect(owner.mover.retrying!.isComplete).toBe(true);
  expect(owner.mover.retrying!.shares("orders", world.nowMs)).toMatchObject([{ count: 2, oldestMs: HOUR_MS }]);
  expect(owner.wholeReads).toBe(0);
  expect(owner.payloadsRead).toBeLessThan(20);
});

test("a snapshot keeps the retrying tasks, and an owner without their table loads it too", async () => {
  const world = new World();
  delay(world, 100);
  retry(world, "failed", HOUR_MS, { [RETRYING_SINCE_HEADER]: String(world.nowMs - 7_000) });
  {
    await using first = new SteppedOwner(world);
    await first.settle();
  }
  await using owner = new SteppedOwner(world, READS_ONLY);
  await owner.catchUp();
  expect(owner.mover.retrying!.shares("orders", world.nowMs)).toMatchObject([{ count: 1, oldestMs: 7_000 }]);
  expect(owner.payloadsRead).toBe(0);
  // The overview asks for an error, and only then is a record read.
  expect(owner.mover.retrying!.askForError()).toBeNull();
  await owner.settle();
  expect(owner.payloadsRead).toBe(1);
  expect(await takeOver(world, WITHOUT_RETRYING)).toMatchObject({ waiting: 101, wholeReads: 0, payloadsRead: 0 });
});

test("a snapshot has no task id, and compaction leaves at most two", async () => {
  const world = await withSnapshot();
  await using owner = new SteppedOwner(world);
  for (let more = 0; more < 4; more++) {
    delay(world, 20);
    await owner.settle();
  }
  const countBegins = () => world.snapshotRecords.filter(({ key }) => String(key).endsWith(" 0")).length;
  expect(countBegins()).toBe(5);
  world.compact();
  expect(countBegins()).toBe(2);
  const parts = world.snapshotRecords.flatMap(({ headers }) => headers["vouch-snapshot-bytes"] ?? []);
  expect(Buffer.concat(parts.map((part) => Bun.zstdDecompressSync(part))).includes("task-")).toBe(false);
});

test("an owner that dies while it writes a snapshot leaves the one before, also after compaction", async () => {
  const world = await withSnapshot();
  delay(world, 20);
  await using owner = new SteppedOwner(world);
  await owner.step(8);
  owner.saveProgress();
  world.compact();
  expect(await takeOver(world)).toMatchObject({ waiting: 120, wholeReads: 0 });
});

const editPointer = (change: object) => (world: World) =>
  void (world.stored = { ...world.stored, snapshot: { ...world.pointer, ...change } });

test.each<[string, (world: World) => OwnerOptions | void, string]>([
  ["has expired", (world) => world.expireTombstones(world.pointer!.beginAt + 1), "it has expired"],
  ["lacks a part", (world) => void world.records.splice(-3, 1), "incomplete"],
  ["has a damaged part", (world) => void world.records.at(-3)!.headers["vouch-snapshot-bytes"]!.fill(7), "damaged"],
  ["lacks its end", (world) => void world.records.pop(), "has lost records"],
  ["has a wrong position", editPointer({ from: 100 }), "damaged"],
  ["has absurd sizes", editPointer({ lengths: [2 ** 50] }), "damaged"],
  ["is of another version", (world) => editPointer({ label: `9${world.pointer!.label.slice(1)}` })(world), "release"],
  ["has a pointer of another shape", editPointer({ beginAt: [1, 2] }), "another release"],
  ["has other hashes of ids", () => ({ hashOf: (id) => [1, id.length] }), "other hashes"],
  ["is from before the topic had an order", () => ({ hashKey: undefined }), "other hashes"],
  ["is of another dedup epoch", (world) => world.raiseDedupEpoch(), "dedup epoch"],
])("a snapshot that %s costs one whole read, and the log says why", async (_, spoil, why) => {
  const world = await withSnapshot();
  const options = spoil(world) ?? {};
  const stored = decodeTopic(encodeRecord({ generation: 1, dedupEpoch: 0, startAt: "earliest", copies: world.stored }));
  const found = await takeOver(world, { ...options, stored: stored!.copies! });
  expect(found).toMatchObject({ waiting: 100, wholeReads: 1, logged: [expect.stringContaining(why)] });
});

test("the snapshot of a mirrored topic is not used, even if an older release has kept its pointer", async () => {
  const world = await withSnapshot();
  world.topicId = "mirror";
  expect(await takeOver(world)).toMatchObject({ waiting: 100, wholeReads: 1 });
  world.stored = { ...world.stored, topicId: "mirror" };
  expect(await takeOver(world)).toMatchObject({ waiting: 100, wholeReads: 1 });
});

test("tasks that the retention has deleted since the snapshot are counted as lost, and finished ones are not", async () => {
  const world = new World();
  delay(world, 2, 1_000);
  delay(world, 98);
  await using owner = new SteppedOwner(world);
  await owner.settle();
  world.nowMs += 1_000;
  await owner.settle();
  for (const [logStart, lost] of [
    [2, undefined],
    [7, 5],
  ] as const) {
    world.deleteBelow(logStart);
    await using next = new SteppedOwner(world, READS_ONLY);
    expect((await next.catchUp()).index.gone?.count).toBe(lost!);
  }
});

test("a task that was rewritten, moved and compacted after the snapshot does not come back", async () => {
  const world = await withSnapshot();
  await using owner = new SteppedOwner(world);
  world.addRow("task-7");
  await owner.settle();
  world.compact();
  expect(await takeOver(world)).toMatchObject({ waiting: 99, wholeReads: 0 });
});

test.each([
  ["compaction", 0],
  ["the expiry of tombstones", 24 * HOUR_MS],
])("an owner that was frozen through %s passes no finished task on to the next one", async (_, frozenMs) => {
  const world = await withSnapshot();
  await using frozen = new SteppedOwner(world);
  await frozen.settle();
  await using owner = new SteppedOwner(world, { snapshotLimits: READS_ONLY.snapshotLimits });
  world.addRow("task-7");
  await owner.settle();
  if (frozenMs > 0) world.expireTombstones();
  else world.compact();
  delay(world, 20);
  using _time = skipTime(frozenMs);
  await frozen.settle();
  expect(await takeOver(world)).toMatchObject({ waiting: 119, wholeReads: 0 });
});

test("tombstones that expire while a new owner reads on make it read everything", async () => {
  const world = await withSnapshot();
  await using owner = new SteppedOwner(world);
  world.addRow("task-7");
  await owner.settle();
  delay(world, 1);
  const onRead = (position: number) => position > world.pointer!.endAt && world.expireTombstones();
  expect(await takeOver(world, { onRead })).toMatchObject({ waiting: 100, wholeReads: 1 });
});

test("an owner whose tombstones the log has lost publishes no snapshot that lacks their tasks", async () => {
  const world = new World();
  delay(world, 5, 0);
  await using owner = new SteppedOwner(world);
  await owner.step();
  world.cut(5);
  delay(world, 20);
  await owner.step(10);
  await owner.settle();
  expect(await takeOver(world)).toMatchObject({ waiting: 25, wholeReads: 1 });
});

test("a task whose id was executed before its first round keeps the journal offset of that row under the next owner", async () => {
  const world = new World();
  world.addRow("task-0");
  world.addRow("other", JournalOutcome.executed);
  await using owner = new SteppedOwner(world);
  await owner.settle();
  world.write(buildRequeuedRecord("task-0", 0, world.nowMs + HOUR_MS, 0));
  delay(world, 20);
  await owner.catchUp();
  await owner.step(2);
  owner.saveProgress();
  await using next = new SteppedOwner(world);
  await next.settle();
  world.nowMs += HOUR_MS;
  await next.settle();
  const moved = world.moved.filter((record) => headerOf(record, "vouch-task-id") === "task-0");
  expect(moved.map((record) => headerOf(record, "vouch-checked"))).toEqual(["0:0"]);
});

test("a quiet topic gets a new snapshot only when the last one has expired", async () => {
  const world = await withSnapshot();
  await using owner = new SteppedOwner(world, { snapshotLimits: { ...LARGE_PARTS.snapshotLimits, bytesMin: 1e6 } });
  await owner.settle();
  const { logEnd } = world;
  {
    using _ = skipTime(61_000);
    await owner.settle();
    expect(world.logEnd).toBe(logEnd);
  }
  world.expireTombstones();
  using _ = skipTime(122_000);
  await owner.settle();
  expect(await takeOver(world)).toMatchObject({ waiting: 100, wholeReads: 0 });
});

test("with the default limits, 1,500 small tasks after a snapshot are worth the next, but only after a rest", async () => {
  const world = new World();
  await using owner = new SteppedOwner(world, { snapshotLimits: undefined });
  using clock = spyOn(performance, "now").mockReturnValue(0);
  const addAndTakeOver = async (count: number): Promise<number> => {
    delay(world, count);
    await owner.settle();
    return (await takeOver(world)).payloadsRead;
  };
  expect([await addAndTakeOver(1_000), await addAndTakeOver(500)]).toEqual([1_000, 0]);
  expect(await addAndTakeOver(1_500)).toBeGreaterThanOrEqual(1_500);
  clock.mockReturnValue(2_100);
  expect(await addAndTakeOver(0)).toBe(0);
});

test("a topic with a small max.message.bytes gets smaller parts", async () => {
  const world = new World();
  delay(world, 1_000);
  world.recordBytesMax = 1_500;
  await using owner = new SteppedOwner(world, LARGE_PARTS);
  for (let tries = 0; tries < 10; tries++) await owner.settle();
  expect([owner.logged, await takeOver(world)]).toMatchObject([[], { waiting: 1_000, wholeReads: 0 }]);
});

test("a snapshot that cannot be written holds up no task, and is tried again after a minute", async () => {
  const world = new World();
  delay(world, 100);
  world.recordBytesMax = 10;
  await using owner = new SteppedOwner(world);
  await owner.settle();
  world.recordBytesMax = Infinity;
  delay(world, 1, 0);
  await owner.settle();
  expect([world.moved.length, world.pointer, owner.mover.lastError]).toEqual([1, undefined, ""]);
  expect(owner.logged).toEqual([expect.stringContaining("cannot be renewed")]);
  using _ = skipTime(61_000);
  await owner.settle();
  expect(await takeOver(world)).toMatchObject({ waiting: 100, wholeReads: 0 });
});

test("under a quota, parts are as small as the pacer asks, wait in its pauses, and let due tasks go first", async () => {
  const world = new World();
  delay(world, 1_000);
  const pacer = { waitMs: 0, bytesMax: 1_000 };
  await using owner = new SteppedOwner(world, { ...LARGE_PARTS, pacer });
  while (world.snapshotRecords.length < 3) await owner.step();
  pacer.waitMs = 500;
  delay(world, 1, 0);
  await owner.step(10);
  expect([world.snapshotRecords.length, world.moved.length]).toEqual([3, 0]);
  pacer.waitMs = 0;
  await owner.step();
  expect([world.snapshotRecords.length, world.moved.length]).toEqual([4, 1]);
  await owner.settle();
  expect(Math.max(...world.snapshotRecords.map(estimateRecordBytes))).toBeLessThan(1_200);
  expect(await takeOver(world)).toMatchObject({ waiting: 1_000, wholeReads: 0 });
});

test("a backlog from a snapshot is released in the order of its tasks", async () => {
  const world = new World();
  const time = new Date(world.nowMs).toISOString();
  for (const origin of [5, 3, 9, 1, 7, 8, 2, 6, 4]) {
    const record = buildRequeuedRecord(`task-${origin}`, origin, world.nowMs, 0);
    world.write({ ...record, headers: [...toHeaderList(record.headers), ["vouch-backlog", time], ["vouch-key", "k"]] });
  }
  await using owner = new SteppedOwner(world, { isTopicPaused: () => true });
  await owner.settle();
  await using next = new SteppedOwner(world);
  await next.catchUp();
  expect([next.wholeReads, next.mover.waiting.keyBacklog]).toEqual([0, 8]);
  expect(world.moved.map((record) => headerOf(record, "vouch-task-id"))).toEqual(["task-1"]);
});

test("a tombstone that names the offset of a task with another key, as after a cut, does not hide that task", async () => {
  const world = new World();
  delay(world, 100);
  world.write(buildTombstone(Buffer.from("the key of a record that the log has lost"), 0, 7));
  await using owner = new SteppedOwner(world);
  await owner.settle();
  world.expireTombstones(world.pointer!.beginAt);
  expect(await takeOver(world)).toMatchObject({ waiting: 100, wholeReads: 0 });
});

test("a dead task whose entry another program has deleted is not counted for good", async () => {
  const world = new World();
  delay(world, 100);
  world.addRow("erased", JournalOutcome.dead);
  await using owner = new SteppedOwner(world);
  await owner.settle();
  const { key } = world.records.findLast(({ value }) => value !== null)!;
  world.write({ partition: 0, key, value: null });
  delay(world, 20);
  await owner.settle();
  world.compact();
  await using next = new SteppedOwner(world, READS_ONLY);
  await next.catchUp();
  await new OldestUnresolvedTasks(next.index).refresh();
  expect([next.wholeReads, next.index.count("dead"), next.mover.count]).toEqual([0, 0, 120]);
});
