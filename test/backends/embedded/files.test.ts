import { Database } from "bun:sqlite";
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { cp, mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { VouchError } from "../../../src/util/errors.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import {
  decodeHeaderList,
  decodeHeaders,
  encodeHeaders,
} from "../../../src/backends/task-log/embedded/header-codec.ts";
import { limits } from "../../../src/backends/task-log/embedded/limits.ts";
import { PartitionFetcher } from "../../../src/backends/task-log/embedded/partition-fetcher.ts";
import { RecordStore } from "../../../src/backends/task-log/embedded/record-store.ts";
import type { RecordBatch, TaskLog } from "../../../src/backends/task-log/task-log.ts";
import { quickOptions } from "../task-log/kafka/recorder.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

function errorOf(call: Promise<unknown>): Promise<unknown> {
  return call.catch((error: unknown) => error);
}

async function withLog(partitions: number, body: (log: TaskLog, directory: string) => Promise<void>): Promise<void> {
  await using folder = await temporaryFolder("vouch-files");
  const directory = join(folder.path, "made", "here");
  const log = openEmbeddedTaskLog({ directory });
  try {
    await log.admin().createTopic("t", partitions);
    await body(log, directory);
  } finally {
    await log.close();
  }
}

test("topics and records are there after a clean close and reopen, in two files", async () => {
  await withLog(2, async (log, directory) => {
    await log.producer().send("t", [{ partition: 1, value: "one" }]);
    await log.close();
    expect(await readdir(directory)).toEqual(expect.arrayContaining(["task-log.sqlite", "task-log-groups.sqlite"]));
    const again = openEmbeddedTaskLog({ directory });
    expect(await again.admin().describeTopic("t")).toEqual({ topic: "t", partitions: 2 });
    expect((await again.admin().groupOffsets("g", "t"))[1]).toMatchObject({ logEnd: 1 });
    await again.close();
  });
});

test("a file with another schema version is refused, and so is a file that is no database", async () => {
  await withLog(1, async (log, directory) => {
    await log.close();
    const path = join(directory, "task-log.sqlite");
    const refusal = async (): Promise<unknown> => {
      const again = openEmbeddedTaskLog({ directory });
      const error = await errorOf(again.admin().describeTopic("t"));
      await again.close();
      return error;
    };
    const database = new Database(path, { readwrite: true });
    database.run("PRAGMA user_version = 99");
    database.close();
    const message = expect.stringContaining("written by a newer Vouch (expected format 1 or older, got 99)");
    expect(await refusal()).toMatchObject({ code: "data-dir", retriable: false, message });
    await rm(directory, { recursive: true });
    await mkdir(directory);
    await writeFile(path, "this is no database, whatever its name says".repeat(50));
    expect(await refusal()).toMatchObject({ code: "data-dir" });
  });
});

test("many small sends and one that is larger than a transaction are all stored", async () => {
  await withLog(1, async (log) => {
    const producer = log.producer();
    const count = limits.transaction.countMax * 2 + 7;
    const large = producer.send(
      "t",
      Array.from({ length: count }, () => ({ value: "x" })),
    );
    const small = Array.from({ length: 50 }, () => producer.send("t", [{ value: "y" }]));
    await Promise.all([large, ...small, producer.send("t", [])]);
    expect((await log.admin().groupOffsets("g", "t"))[0]).toMatchObject({ logEnd: count + 50 });
  });
});

test("a record over the limit is refused, one at the limit is stored, also with more headers", async () => {
  await withLog(1, async (log) => {
    const producer = log.producer();
    const value = new Uint8Array(limits.recordBytesMax);
    expect(await errorOf(producer.send("t", [{ value, key: "k" }]))).toMatchObject({ code: "task-log" });
    expect(await errorOf(producer.send("t", [{ value: "", headers: { value } }]))).toMatchObject({ code: "task-log" });
    await producer.send("t", [{ value, headers: { "vouch-reason": "attempts" } }]);
    expect((await log.admin().groupOffsets("g", "t"))[0]).toMatchObject({ logEnd: 1 });
  });
});

test("a closed log refuses every call", async () => {
  await withLog(1, async (log) => {
    const admin = log.admin();
    const producer = log.producer();
    await Promise.all([log.close(), log.close()]);
    expect(await errorOf(admin.describeTopic("t"))).toMatchObject({ code: "closed" });
    expect(await errorOf(producer.send("t", [{ value: "x" }]))).toMatchObject({ code: "closed" });
    expect(() => log.producer()).toThrow(VouchError);
  });
});

test("headers come back as they were, whatever their names, with repeated names and null values", async () => {
  const name = fc.oneof(fc.string(), fc.constantFrom("__proto__", "constructor", ""));
  await fc.assert(
    fc.property(fc.array(fc.tuple(name, fc.option(fc.uint8Array()))), (entries) => {
      const list = entries.map(([key, value]) => [key.toWellFormed(), value] as const);
      const encoded = encodeHeaders(list);
      expect(decodeHeaderList(encoded)).toEqual(list);
      const last = new Map(list.map(([key, value]) => [key, value ?? new Uint8Array()]));
      expect(new Map(Object.entries(decodeHeaders(encoded)))).toEqual(last);
    }),
  );
  expect(encodeHeaders([])).toBeNull();
});

test("damaged headers are refused with a VouchError", () => {
  const encoded = encodeHeaders([["name", "value"]]) ?? new Uint8Array();
  for (let length = 1; length < encoded.length; length++) {
    expect(() => decodeHeaders(encoded.subarray(0, length))).toThrow(VouchError);
  }
});

test("E18: after a power cut the log epoch distinguishes new records from those that the file has lost", async () => {
  await using folder = await temporaryFolder("vouch-power-cut");
  const path = join(folder.path, "log.sqlite");
  const record = { topic: "t", partition: 0, key: null, value: null, headers: null, timestampMs: 1 };
  const records = (count: number) => Array.from({ length: count }, () => record);
  const before = await RecordStore.open(path, 100);
  await before.createTopic("t", 1);
  await before.append(records(5));
  const files = ["", "-wal"];
  for (const file of files) await cp(path + file, `${path}.flushed${file}`);
  await before.append(records(5));
  before.close();
  await rm(`${path}-shm`, { force: true });
  for (const file of files) await cp(`${path}.flushed${file}`, path + file);
  const store = await RecordStore.open(path, 200);
  await store.append(records(8));

  const runs = [
    [100, 5],
    [200, 13],
  ];
  for (const { readTo, problem, expected } of [
    { readTo: 5, problem: "", expected: runs },
    { readTo: 10, problem: "truncated", expected: [] },
  ]) {
    const batches: RecordBatch[] = [];
    const problems: string[] = [];
    const reader = new PartitionFetcher(quickOptions("g", ["t"]), {
      onRevoke: async () => undefined,
      onAssign: async () => [],
      onBatch: (batch) => void batches.push(batch),
      onProblem: (_, __, what) => void problems.push(what),
      onReadError: () => undefined,
      onWarning: () => undefined,
      onFatal: () => undefined,
    });
    const start = { topic: "t", partition: 0 };
    const assigned = { ...start, committed: null, metadata: "", logStart: 0, logEnd: 13 };
    reader.begin({ generation: 1, memberId: "m", partitions: [assigned] }, [
      { ...start, position: 0, paused: false, known: { readTo, logEpoch: 100 } },
    ]);
    while (await reader.round(store, () => false));
    expect(problems.join()).toBe(problem);
    expect(batches.map(({ leaderEpoch, nextPosition }) => [leaderEpoch, nextPosition])).toEqual(expected);
  }
  store.close();
});

test("E18: the log epoch begins with the first append that succeeds, also after one that was rolled back", async () => {
  await using folder = await temporaryFolder("vouch-rollback");
  const record = { topic: "t", partition: 0, key: null, value: null, headers: null, timestampMs: 1 };
  const store = await RecordStore.open(join(folder.path, "log.sqlite"), 100);
  try {
    await store.createTopic("t", 1);
    expect(await errorOf(store.append([record, { ...record, partition: 1 }]))).toBeInstanceOf(VouchError);
    await store.append([record]);
    expect(await store.fetch("t", 0, 0, 1_000)).toMatchObject({ logEnd: 1, epochs: [{ first_offset: 0, epoch: 100 }] });
  } finally {
    store.close();
  }
});
