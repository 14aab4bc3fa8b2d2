/** Real nodes start beside a long journal (J12), and leave the leadership to those that have read it (R4). */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { Overview } from "../../../src/admin/api/overview.ts";
import { readiness, readinessNotes } from "../../../src/admin/cell-health/readiness.ts";
import { encodeJournal } from "../../../src/node/journal/format/journal-record.ts";
import { ONE_ROW } from "../../core/support.ts";
import { ageJournal, readHead } from "../../support/aged-cell/aged-cell.ts";
import { EMPTY_PAST, JOURNAL, OldCell, PATIENCE_MS, Reads, TOPIC } from "../../support/aged-cell/old-cell.ts";
import { writeJournalSnapshot } from "../../support/aged-cell/snapshot.ts";
import { LOCAL } from "../../support/embedded-cell.ts";
import { alarmsBesidesSpeed } from "../../support/raised-alarms.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const CHECKPOINT_RECORDS = 16_384;
/** Enough for two checkpoints before the newest 32,768 records, which a node always reads. */
const RECORDS = 66_000;
const MEGABYTE = 1_000_000;

describe("J12: after the journal's snapshot", () => {
  let cell: OldCell;
  beforeAll(async () => {
    cell = await OldCell.open(RECORDS, (stopped) => writeJournalSnapshot(stopped, [TOPIC], 20 * MEGABYTE));
  });
  afterAll(() => cell[Symbol.asyncDispose]());

  test("a starting node still takes the old task ids from the checkpoints", async () => {
    const reads = new Reads();
    await using node = await cell.start(reads);
    expect(await cell.sendAgain([node], [0, 20_000, 40_000, RECORDS - 1], "first")).toEqual(["first"]);
    expect(reads.records).toBeLessThan(RECORDS - 1.9 * CHECKPOINT_RECORDS);
  });

  test.each([
    ["between two checkpoints", CHECKPOINT_RECORDS, 1],
    ["after the checkpoints [long]", 2 * CHECKPOINT_RECORDS + 100, 2],
  ])("no duplicate runs if the retention overtakes a starting node %s", async (name, at, plus) => {
    const reads = new Reads();
    reads.before = (position) => position >= at && (reads.logStart = 45_000);
    await using node = await cell.start(reads);
    const records = [0, 20_000, 44_000, 60_000].map((record) => record + plus);
    expect(await cell.sendAgain([node], records, name)).toEqual([name]);
    expect(reads.logStart).toBe(45_000);
    expect(alarmsBesidesSpeed(node.status()!)).toEqual([]);
  });

  test("a node that starts after the retention takes from the snapshot only what no checkpoint has [long]", async () => {
    const reads = new Reads();
    reads.logStart = 10_000;
    await using node = await cell.start(reads);
    expect(await cell.sendAgain([node], [3, 12_000, 20_003, 40_003], "late")).toEqual(["late"]);
    expect(reads.records).toBeLessThan(RECORDS - 0.9 * CHECKPOINT_RECORDS);
  });
});

test("J12: a starting node turns to the snapshot instead of reading on through large records [long]", async () => {
  const largeBytes = 200 * MEGABYTE;
  await using cell = await OldCell.open(RECORDS, async (stopped) => {
    const head = { ...(await readHead(stopped)), named: 2 * RECORDS, atMs: Date.now() };
    const count = 10_000;
    const offsets = { ...ONE_ROW.offsets, count };
    const rows = { ...ONE_ROW, topic: TOPIC, partition: 0, ids: [], offsets, runMs: new Uint32Array(count) };
    const [value] = encodeJournal(head, [rows]) as [Uint8Array];
    const topic = stopped.log.journal(JOURNAL);
    for (let bytes = 0; bytes < largeBytes; bytes += 20 * value.length)
      await topic.append(Array.from({ length: 20 }, () => value));
    await topic.close();
    await writeJournalSnapshot(stopped, [TOPIC], 20 * MEGABYTE);
    // This writes no row. It lets the index of unresolved tasks skip the large records too.
    await ageJournal(stopped, { ...EMPTY_PAST, untilMs: Date.now() });
  });
  const reads = new Reads();
  await using node = await cell.start(reads);
  expect(await cell.sendAgain([node], [0, 20_000, RECORDS - 1], "new")).toEqual(["new"]);
  expect(reads.bytes).toBeLessThan(largeBytes / 2);
});

test("R4: a leader that still reads the journal says so, and yields to a node that has read it [long]", async () => {
  await using cell = await OldCell.open(5_000);
  const config = { singleNode: false, minInSync: 1, httpListen: LOCAL };
  const slow = new Reads();
  const release = Promise.withResolvers<void>();
  slow.before = (position) => position > 0 && release.promise;
  await using a = await cell.start(slow, { ...config, nodeId: "a" });
  using _ = { [Symbol.dispose]: release.resolve };
  const failing = (uptimeMs: number): string[] =>
    readiness({ ...a.status()!, uptimeMs }).flatMap(({ ok, name }) => (ok ? [] : name));
  await waitUntil("a leader that waits only for the journal", () => failing(0).join() === "journal", PATIENCE_MS);
  await waitUntil("some progress", () => a.status()!.journalReadPercent! > 0, PATIENCE_MS);
  const percent = a.status()!.journalReadPercent!;
  expect([failing(29_999), failing(30_000)]).toEqual([["journal"], []]);
  expect(readinessNotes({ ...a.status()!, uptimeMs: 30_000 })).toEqual([
    `reading the task ids in the journal: ${percent} %`,
  ]);
  const problems = async (): Promise<string[]> => {
    const overview = (await (await fetch(`http://${a.httpAddress}/overview`)).json()) as Overview;
    return overview.problems.map(({ text }) => text);
  };
  const text = `Tasks with an id wait: the leader a has read ${percent} % of the journal`;
  await waitUntil("the problem", async () => (await problems()).includes(text), PATIENCE_MS);

  await using b = await cell.start(new Reads(), { ...config, nodeId: "b" });
  expect(await cell.sendAgain([a, b], [0, 4_999], "new")).toEqual(["new"]);
  expect([a, b].map((node) => node.status()!.core.role)).toEqual(["member", "leader"]);
  release.resolve();
  await waitUntil("readiness", () => failing(0).length === 0, PATIENCE_MS);
  expect(a.status()).not.toContainKey("journalReadPercent");
});

test("a starting leader cannot read the journal: the overview has the alarm, and does not say that this ends by itself", async () => {
  await using cell = await OldCell.open(5_000);
  const reads = new Reads();
  reads.before = (position) => position > 0 && Promise.reject(new Error("the read is refused"));
  await using node = await cell.start(reads, { httpListen: LOCAL });
  await waitUntil("a leader", () => node.status()!.core.leaderStatus?.active === true, PATIENCE_MS);
  let problems: Overview["problems"] = [];
  const hasAlarm = async (): Promise<boolean> => {
    const overview = (await (await fetch(`http://${node.httpAddress}/overview`)).json()) as Overview;
    problems = overview.problems;
    const texts = problems.map(({ text }) => text).join();
    return texts.includes("The journal fails") && !texts.includes("No task starts");
  };
  await waitUntil("the alarm", hasAlarm, PATIENCE_MS);
  expect(node.status()!.journalReadPercent).toBeLessThan(100);
  expect(JSON.stringify(problems)).not.toContain("ends by itself");
});
