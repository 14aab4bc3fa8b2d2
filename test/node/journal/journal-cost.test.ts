import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { type Cost, FOLLOWED, LongJournal } from "../../support/long-journal.ts";

const NOW = Date.parse("2026-12-23T21:00:00Z");
const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

const numbersOf = ({ tasks }: Cost): number[] =>
  tasks.map(({ taskId }) => Number(taskId!.slice("task-".length))).sort((a, b) => a - b);

function endedWithin({ endedMs }: LongJournal, sinceMs: number, untilMs: number): number[] {
  return [...endedMs.keys()].filter((task) => endedMs[task]! >= sinceMs && endedMs[task]! <= untilMs);
}

describe("300,000 rows of the last hour, from clocks that differ by seconds", () => {
  let journal: LongJournal;
  beforeAll(async () => {
    journal = await LongJournal.open();
    const clocksMs = [0, -2_000, 1_000];
    await journal.write({ rows: 300_000, perRecord: 100, fromMs: NOW - HOUR, toMs: NOW - 10 * MINUTE, clocksMs });
    await journal.write({ rows: 6, perRecord: 1, fromMs: NOW - 4 * MINUTE, toMs: NOW - MINUTE, clocksMs });
  });
  afterAll(() => journal[Symbol.asyncDispose]());

  const expectCheap = ({ bytes }: Cost): void => expect(bytes).toBeLessThan(journal.bytes / 5);

  test.each([...FOLLOWED])(
    "a search for the last 5 minutes reads little of the journal, if the node has followed %s",
    async (followed) => {
      const cost = await journal.history(followed, NOW - 5 * MINUTE, NOW);
      expect(numbersOf(cost)).toEqual([300_000, 300_001, 300_002, 300_003, 300_004, 300_005]);
      expectCheap(cost);
    },
  );

  test.each([...FOLLOWED])(
    "a search for the newest 106 tasks reads little of the journal, if the node has followed %s",
    async (followed) => {
      const cost = await journal.history(followed, NOW - HOUR, NOW, 106);
      expect(numbersOf(cost)).toEqual(Array.from({ length: 106 }, (_, i) => 299_900 + i));
      expectCheap(cost);
    },
  );

  test.each([...FOLLOWED])(
    "a search for 20 s in the middle reads little of the journal, if the node has followed %s",
    async (followed) => {
      const [sinceMs, untilMs] = [NOW - 40 * MINUTE, NOW - 40 * MINUTE + 20_000];
      const wanted = endedWithin(journal, sinceMs, untilMs);
      expect(wanted.length).toBeGreaterThan(1_500);
      for (const limit of [0, 5_000]) {
        const cost = await journal.history(followed, sinceMs, untilMs, limit);
        expect(numbersOf(cost)).toEqual(wanted);
        expectCheap(cost);
      }
    },
  );

  test.each([0, 41_234, 74_999])(
    "a search for the old record at offset %d reads little of the journal",
    async (offset) => {
      const cost = await journal.ask("newest", (search) =>
        search.findByPosition({ topic: "payments", partition: 2, offset }),
      );
      expect(cost.tasks).toMatchObject([{ partition: 2, offset }]);
      expectCheap(cost);
    },
  );

  test("a search for an unfinished task reads little of the journal", async () => {
    const place = { topic: "payments", partition: 2, offset: 80_000 };
    const cost = await journal.ask("newest", (search) => search.findByPosition(place, false));
    expect(cost.tasks).toEqual([]);
    expectCheap(cost);
  });
});

test.each([
  ["ahead", HOUR, 20],
  ["behind", -HOUR, 20],
  ["behind", -HOUR, 3_000],
])("no task is missed if a clock is an hour %s (%d ms), with %d rows per record", async (_, errorMs, perRecord) => {
  await using journal = await LongJournal.open();
  const clocksMs = [0, errorMs];
  await journal.write({ rows: 60_000, perRecord, fromMs: NOW - 5 * HOUR, toMs: NOW - HOUR, clocksMs });
  await journal.write({ rows: 1, perRecord: 1, fromMs: NOW, toMs: NOW, clocksMs: [0] });
  const [sinceMs, untilMs] = [NOW - 200 * MINUTE, NOW - 180 * MINUTE];
  const wanted = endedWithin(journal, sinceMs, untilMs);
  expect(wanted).not.toEqual([]);
  for (const followed of FOLLOWED) expect(numbersOf(await journal.history(followed, sinceMs, untilMs))).toEqual(wanted);
});
