import { describe, expect, test } from "bun:test";
import { randomUUID } from "node:crypto";
import type { LogPart, DirectTopic, TaskLog, TaskRecord } from "../../../src/backends/task-log/task-log.ts";
import { TopicMissingError } from "../../../src/util/errors.ts";
import { codeOf, range, type Suite, text } from "./task-log-member.ts";

/** Longer than a test's time limit, so a test that waits this long fails. */
const LONG_MS = 60_000;

const bytes = (content: string): Uint8Array => new TextEncoder().encode(content);

class Journals implements AsyncDisposable {
  readonly topic = `journal-${randomUUID()}`;
  readonly logs: TaskLog[];
  readonly #openLog: () => TaskLog;

  constructor(openLog: () => TaskLog) {
    this.#openLog = openLog;
    this.logs = [openLog()];
  }

  create(): Promise<void> {
    return this.logs[0]!.admin().createTopic(this.topic, 1);
  }

  /** Each call opens the journal with a new client, as a separate node would. */
  open(): DirectTopic {
    const log = this.#openLog();
    this.logs.push(log);
    return log.journal(this.topic);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.logs.map((log) => log.close()));
  }
}

async function readUpTo(journal: DirectTopic, end: number): Promise<TaskRecord[]> {
  const records: TaskRecord[] = [];
  for (let part: LogPart | null = null; (part?.next ?? 0) < end;) {
    part = await journal.read(part?.next ?? 0, LONG_MS);
    records.push(...part.records);
  }
  return records;
}

const valuesOf = (records: readonly TaskRecord[]): (string | null)[] => records.map(({ value }) => text(value));

export function journals(suite: Suite): void {
  describe("journals", () => describeJournals(suite));
}

function describeJournals({ openLog }: Suite): void {
  async function created(): Promise<Journals> {
    const journals = new Journals(openLog);
    await journals.create();
    return journals;
  }

  test("an append returns the offset after its last record, and a read can begin anywhere", async () => {
    await using opened = await created();
    const writer = opened.open();
    const reader = opened.open();
    expect(await reader.ends()).toMatchObject({ logStart: 0, logEnd: 0 });
    const beforeMs = Date.now();
    expect(await writer.append([bytes("a"), bytes("b")])).toBe(2);
    expect(await writer.append([bytes("c")])).toBe(3);
    expect(await reader.ends()).toMatchObject({ logStart: 0, logEnd: 3 });
    const records = await readUpTo(reader, 3);
    expect(records.map(({ offset }) => offset)).toEqual([0, 1, 2]);
    expect(valuesOf(records)).toEqual(["a", "b", "c"]);
    for (const { timestampMs } of records) expect(Math.abs(timestampMs - beforeMs)).toBeLessThan(30_000);
    expect(valuesOf((await reader.read(2, 0)).records)).toEqual(["c"]);
    expect(await reader.read(3, 0)).toMatchObject({ records: [], next: 3, logStart: 0, logEnd: 3 });
    expect(await reader.read(3, 50)).toMatchObject({ records: [], next: 3, logStart: 0, logEnd: 3 });
  });

  test("a read at the end waits for the next record, and delays no other call", async () => {
    await using opened = await created();
    const journal = opened.open();
    const other = opened.open();
    await journal.append([bytes("old")]);
    let waits = true;
    const waiting = journal.read(1, LONG_MS).finally(() => (waits = false));
    await journal.ends();
    expect(valuesOf((await journal.read(0, 0)).records)).toEqual(["old"]);
    expect(waits).toBe(true);
    await other.append([bytes("new")]);
    expect(await waiting).toMatchObject({ records: [{ offset: 1 }], next: 2, logEnd: 2 });
    const own = journal.read(2, LONG_MS);
    expect(await journal.append([bytes("own")])).toBe(3);
    expect(valuesOf((await own).records)).toEqual(["own"]);
  });

  test("a read with a limit of one byte returns one batch", async () => {
    await using opened = await created();
    const journal = opened.open();
    for (const value of ["a", "b", "c"]) await journal.append([bytes(value)]);
    const part = await journal.read(1, 0, 1);
    expect([valuesOf(part.records), part.next, part.logEnd]).toEqual([["b"], 2, 3]);
  });

  test("a position beyond the end of the log gives no records, and the read does not wait", async () => {
    await using opened = await created();
    const journal = opened.open();
    await journal.append([bytes("only")]);
    expect(await journal.read(5, LONG_MS)).toMatchObject({ records: [], next: 5, logStart: 0, logEnd: 1 });
  });

  test("the records of two writers get different offsets, and each writer's records keep their order", async () => {
    await using opened = await created();
    const writers = [opened.open(), opened.open()];
    const appended = await Promise.all(
      writers.flatMap((writer, index) =>
        range(0, 40).map(async (number) => {
          const value = `${index}:${number}`;
          return { value, end: await writer.append([bytes("first"), bytes(value)]) };
        }),
      ),
    );
    const values = valuesOf(await readUpTo(opened.open(), 160));
    for (const { value, end } of appended) expect(values[end - 1]).toBe(value);
    for (const index of [0, 1]) {
      const own = values.filter((value) => value?.startsWith(`${index}:`) === true);
      expect(own).toEqual(range(0, 40).map((number) => `${index}:${number}`));
    }
  });

  test("large values and empty ones are read as they were written", async () => {
    await using opened = await created();
    const journal = opened.open();
    const values = [900_000, 0, 900_000, 7].map((count, index) => {
      return Uint8Array.from({ length: count }, (_, at) => (at * 31 + (at >> 8) + index) & 255);
    });
    expect(await journal.append(values)).toBe(4);
    const records = await readUpTo(journal, 4);
    expect(records.map(({ value }, index) => Buffer.compare(value!, values[index]!))).toEqual([0, 0, 0, 0]);
  });

  test("without the topic every call fails, and works as soon as the topic exists", async () => {
    await using opened = new Journals(openLog);
    const journal = opened.open();
    const calls = [journal.append([bytes("lost")]), journal.read(0, 0), journal.ends()];
    expect(await Promise.all(calls.map(codeOf))).toEqual(Array.from({ length: 3 }, () => "VouchError task-log"));
    for (const read of calls.slice(1)) await expect(read).rejects.toBeInstanceOf(TopicMissingError);
    await opened.create();
    expect(await journal.append([bytes("kept")])).toBe(1);
    expect(valuesOf((await journal.read(0, LONG_MS)).records)).toEqual(["kept"]);
  });

  test("close waits for a running append, ends a waiting read, and refuses every later call", async () => {
    await using opened = await created();
    const journal = opened.open();
    await journal.ends();
    const waiting = codeOf(journal.read(0, LONG_MS));
    await journal.ends(); // gives the read above time to reach the log
    const other = opened.open();
    const appending = other.append([bytes("last")]);
    await Promise.all([journal.close(), other.close(), journal.close()]);
    expect(await appending).toBe(1);
    expect(await waiting).toBe("VouchError closed");
    const calls = [journal.append([bytes("late")]), journal.read(0, 0), journal.ends()];
    expect(await Promise.all(calls.map(codeOf))).toEqual(Array.from({ length: 3 }, () => "VouchError closed"));
    const log = opened.logs[0]!;
    await log.close();
    expect(() => log.journal(opened.topic)).toThrow("closed");
  });
}
