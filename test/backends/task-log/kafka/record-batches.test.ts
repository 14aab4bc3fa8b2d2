import { expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { DECOMPRESSED_BYTES_MAX } from "../../../../src/backends/task-log/kafka/fetch/codecs.ts";
import { decodeFetchResponse } from "../../../../src/backends/task-log/kafka/fetch/fetch-response.ts";
import {
  decodeRecordBatches,
  type RecordRun,
  UnreadableBatch,
} from "../../../../src/backends/task-log/kafka/fetch/record-batches.ts";
import { type BatchSpec, compressed, encodeFetchResponse, recordBatch, signed, varint } from "./fetch-bytes.ts";

const COMPRESSIONS = ["gzip", "snappy", "xerial", "lz4", "zstd"] as const;

const bytesOf = (...specs: readonly BatchSpec[]): Buffer => Buffer.concat(specs.map(recordBatch));
const offsetsOf = (
  bytes: Buffer,
  position: number,
  aborted: { producerId: bigint; firstOffset: number }[] = [],
): number[] =>
  decodeRecordBatches(bytes, position, aborted).flatMap(({ records }) => records.map(({ offset }) => offset));
const endOf = (bytes: Buffer, position: number): number | undefined =>
  decodeRecordBatches(bytes, position, []).at(-1)?.nextPosition;

test("consecutive batches are decoded into offsets, timestamps, values and headers", () => {
  const headers = [
    ["task-id", "first"],
    ["empty", null],
    ["task-id", "last"],
    ["__proto__", "x"],
  ] as const;
  const bytes = bytesOf(
    { baseOffset: 5, deltas: [0, 1, 2], value: (delta) => `v${delta}`, firstTimestampMs: 1_700_000_000_000 },
    { baseOffset: 8, deltas: [0], value: () => null, headers },
  );
  const [run] = decodeRecordBatches(bytes, 5, []);
  expect(run?.nextPosition).toBe(9);
  expect(run?.records.map(({ offset }) => offset)).toEqual([5, 6, 7, 8]);
  expect(run?.records.map(({ timestampMs }) => timestampMs)).toEqual([
    1_700_000_000_000, 1_700_000_000_010, 1_700_000_000_020, 1_000,
  ]);
  expect(run?.records.map(({ value }) => (value === null ? null : Buffer.from(value).toString()))).toEqual([
    "v0",
    "v1",
    "v2",
    null,
  ]);
  const found = run?.records[3]?.headers ?? {};
  expect(Object.keys(found)).toEqual(["task-id", "empty", "__proto__"]);
  expect(Buffer.from(found["task-id"]!).toString()).toBe("last"); // the last value of a repeated header counts
  expect(found["empty"]).toHaveLength(0);
  const list = run?.records[3]?.headerList?.().map(([name, value]) => [name, value === null ? null : String(value)]);
  expect(list).toEqual(headers.map((header) => [...header]));
});

test("each record of a batch has its own header names, even if they look like those of the record before", () => {
  const latin1 = Buffer.from("é", "latin1"); // 0xE9 is not valid UTF-8, but it equals the character code of é
  const names = ["task-id", "task-id", "task-ix", "task", "task-id", "", "é", latin1, "é"];
  const headers = (delta: number) => [[names[delta]!, `v${delta}`] as const];
  const [run] = decodeRecordBatches(bytesOf({ baseOffset: 0, deltas: [...names.keys()], headers }), 0, []);
  expect(run?.records.map((record) => Object.entries(record.headers).join())).toEqual(
    names.map((name, delta) => `${name === latin1 ? "\\xE9" : String(name)},v${delta}`),
  );
});

test("a record that waits long keeps only its own batch in memory, not the whole fetch response", () => {
  const value = (): string => "x".repeat(10_000);
  const headers = [["task-id", "first"]] as const;
  const answer = bytesOf({ baseOffset: 0, value, headers }, { baseOffset: 1, value });
  const [run] = decodeRecordBatches(answer, 0, []);
  for (const body of run!.bodies) body.copyOutOfResponse();
  answer.fill(0); // as if the response's memory were reused
  const waiting = run!.records[0]!;
  expect((waiting.value as Buffer).buffer.byteLength).toBeLessThan(11_000);
  expect(waiting.valueText?.()).toBe(value());
  expect(Buffer.from(waiting.headers["task-id"]!).toString()).toBe("first");
  expect(String(waiting.headerList?.())).toBe("task-id,first");
  expect(run?.bytes).toBeGreaterThan(20_000);
});

test("any 64-bit timestamp is read", () => {
  const timestamps = [1_700_000_000_000_000_000, -1, -(2 ** 62)];
  const bytes = bytesOf(...timestamps.map((firstTimestampMs, baseOffset) => ({ baseOffset, firstTimestampMs })));
  expect(decodeRecordBatches(bytes, 0, [])[0]?.records.map(({ timestampMs }) => timestampMs)).toEqual(timestamps);
});

test("records below the asked position are left out", () => {
  expect(offsetsOf(bytesOf({ baseOffset: 0, deltas: [0, 1, 2, 3, 4] }), 3)).toEqual([3, 4]);
});

test("R14: the position moves past offsets that compaction removed", () => {
  const bytes = bytesOf({ baseOffset: 10, deltas: [0, 3], lastDelta: 9 }, { baseOffset: 20, deltas: [], lastDelta: 4 });
  expect(offsetsOf(bytes, 10)).toEqual([10, 13]);
  expect(endOf(bytes, 10)).toBe(25);
});

test("R14: records of aborted transactions are left out, and those of committed ones are not", () => {
  const bytes = bytesOf(
    { baseOffset: 0, deltas: [0, 1], producerId: 7, transactional: true },
    { baseOffset: 2, deltas: [0], producerId: 8, transactional: true },
    { baseOffset: 3, deltas: [0] },
    { baseOffset: 4, producerId: 7, control: "abort" },
    { baseOffset: 5, producerId: 8, control: "commit" },
    { baseOffset: 6, deltas: [0], producerId: 7, transactional: true },
    { baseOffset: 7, producerId: 7, control: "commit" },
  );
  expect(offsetsOf(bytes, 0, [{ producerId: 7n, firstOffset: 0 }])).toEqual([2, 3, 6]);
  expect(endOf(bytes, 0)).toBe(8);
  expect(endOf(bytesOf({ baseOffset: 7, producerId: 7, control: "commit" }), 7)).toBe(8);
});

test("R14: transactions that abort in another order than they began are both left out", () => {
  const bytes = bytesOf(
    { baseOffset: 0, producerId: 7, transactional: true },
    { baseOffset: 1, producerId: 8, transactional: true },
    { baseOffset: 2, producerId: 8, control: "abort" },
    { baseOffset: 3, producerId: 7, control: "abort" },
    { baseOffset: 4 },
  );
  const inOrderOfMarkers = [
    { producerId: 8n, firstOffset: 1 },
    { producerId: 7n, firstOffset: 0 },
  ];
  expect(offsetsOf(bytes, 0, inOrderOfMarkers)).toEqual([4]);
});

test("a control batch that compaction emptied is skipped", () => {
  const bytes = bytesOf({ baseOffset: 0, producerId: 7, control: "commit", deltas: [] }, { baseOffset: 1 });
  expect(offsetsOf(bytes, 0)).toEqual([1]);
});

test("producer ids above 2^53 are distinguished", () => {
  const aborts = 2n ** 60n;
  const commits = 2n ** 60n + 1n;
  const records = bytesOf(
    { baseOffset: 0, producerId: aborts, transactional: true },
    { baseOffset: 1, producerId: commits, transactional: true },
  );
  const answer = encodeFetchResponse([
    { topic: "t", partition: 0, aborted: [{ producerId: aborts, firstOffset: 0 }], records },
  ]);
  expect(offsetsOf(records, 0, [...decodeFetchResponse(answer).partitions[0]!.aborted])).toEqual([1]);
});

test("a batch with a damaged offset, which no checksum covers, is unreadable", () => {
  const batches = [10, 20, 30].map((baseOffset) => recordBatch({ baseOffset, deltas: [0, 9] }));
  const OFFSET_BYTES = 8;
  for (let bit = 0; bit < 8 * OFFSET_BYTES; bit++) {
    const damaged = Buffer.concat(batches);
    damaged[batches[0]!.length + (bit >> 3)]! ^= 1 << (bit & 7);
    let thrown: unknown;
    try {
      decodeRecordBatches(damaged.subarray(0, damaged.length - 70), 10, []); // the third batch is incomplete
    } catch (error) {
      thrown = error;
    }
    if (!(thrown instanceof UnreadableBatch)) throw new Error(`bit ${bit} went unnoticed`);
    // If the damage lowers the batch's offset, the error may name the previous batch.
    expect([10, 20]).toContain(thrown.offset);
    for (const { records } of thrown.readable) expect(records.every(({ offset }) => offset < 20)).toBe(true);
  }
});

test("records are grouped by leader epoch, without a gap between the groups", () => {
  const bytes = bytesOf(
    { baseOffset: 0, deltas: [0, 1], leaderEpoch: 3 },
    { baseOffset: 2, deltas: [0], leaderEpoch: 3 },
    { baseOffset: 3, deltas: [0, 1], leaderEpoch: 5 },
  );
  const runs = decodeRecordBatches(bytes, 1, []);
  expect(runs.map(({ leaderEpoch, nextPosition, records }) => [leaderEpoch, nextPosition, records.length])).toEqual([
    [3, 3, 2],
    [5, 5, 2],
  ]);
});

test("with append time, every record has the time of its batch", () => {
  const bytes = bytesOf({ baseOffset: 0, deltas: [0, 5], appendTimeMs: 9_999 });
  expect(decodeRecordBatches(bytes, 0, [])[0]?.records.map(({ timestampMs }) => timestampMs)).toEqual([9_999, 9_999]);
});

for (const compression of COMPRESSIONS) {
  test(`records compressed with ${compression} are read`, () => {
    const value = (delta: number): string => `${delta} ${"z".repeat(500 + delta)} ${"é".repeat(delta)}`;
    const bytes = bytesOf({ baseOffset: 4, deltas: [0, 1, 5], compression, value, headers: [["task-id", "x"]] });
    const [run] = decodeRecordBatches(bytes, 5, []);
    expect(run?.nextPosition).toBe(10);
    expect(run?.records.map(({ offset }) => offset)).toEqual([5, 9]);
    expect(run?.records.map((record) => Buffer.from(record.value!).toString())).toEqual([value(1), value(5)]);
  });
}

test("an unknown compression and the old message format are named in the error", () => {
  expect(() => offsetsOf(bytesOf({ baseOffset: 3, compression: "number 7" }), 0)).toThrow(
    "the record batch at offset 0 cannot be read: compression number 7 is not supported (gzip, snappy, lz4, zstd are)",
  );
  expect(() => offsetsOf(bytesOf({ baseOffset: 0, magic: 1 }), 0)).toThrow("record format 1");
});

test("records before an unreadable batch are returned, but none of that batch", () => {
  for (const compression of ["none", ...COMPRESSIONS] as const) {
    const damaged = bytesOf({ baseOffset: 2, deltas: [0, 1, 2], compression, value: () => "value".repeat(9) });
    damaged[damaged.length - 9]! ^= 0x10;
    const bytes = Buffer.concat([bytesOf({ baseOffset: 0, deltas: [0, 1] }), damaged, bytesOf({ baseOffset: 5 })]);
    const error = unreadable(bytes);
    expect(error.message).toContain("offset 2 cannot be read: its checksum does not fit");
    expect(error.readable.map(({ nextPosition, records }) => [nextPosition, records.length])).toEqual([[2, 2]]);
  }
});

test("a batch with a right checksum but invalid records returns none of them", () => {
  const first = Buffer.from("0c000000026b020000", "hex");
  const second = Buffer.from("0c00000202ff", "hex");
  const bytes = bytesOf({ baseOffset: 0, deltas: [0, 1], body: Buffer.concat([first, second]) });
  expect(unreadable(bytes).readable).toEqual([]);
  const bomb = bytesOf({
    baseOffset: 0,
    compression: "gzip",
    body: gzipSync(Buffer.alloc(DECOMPRESSED_BYTES_MAX + 1)),
  });
  expect(unreadable(bomb).message).toContain("gzip data cannot be decompressed");
});

function unreadable(bytes: Buffer): UnreadableBatch {
  try {
    decodeRecordBatches(bytes, 0, []);
  } catch (error) {
    expect(error).toBeInstanceOf(UnreadableBatch);
    return error as UnreadableBatch;
  }
  throw new Error("it could be read");
}

test("an incomplete batch at the end is left for the next fetch", () => {
  const whole = bytesOf({ baseOffset: 0, deltas: [0, 1] });
  const cut = bytesOf({ baseOffset: 2, deltas: [0, 1] }).subarray(0, -1);
  expect(offsetsOf(Buffer.concat([whole, cut]), 0)).toEqual([0, 1]);
  expect(endOf(Buffer.concat([whole, cut]), 0)).toBe(2);
  expect(decodeRecordBatches(cut, 2, [])).toEqual([]);
  expect(decodeRecordBatches(Buffer.alloc(0), 2, [])).toEqual([]);
});

test("a damaged byte is an error, never another record", () => {
  for (const compression of ["none", ...COMPRESSIONS] as const) {
    const bytes = bytesOf({ baseOffset: 0, deltas: [0, 1], compression, value: () => "value", headers: [["h", "x"]] });
    for (let at = 21; at < bytes.length; at++) {
      for (const value of [0x00, 0x7f, 0x80, 0xff]) {
        const damaged = Buffer.from(bytes);
        damaged[at] = value;
        if (value === bytes[at]) expect(offsetsOf(damaged, 0)).toEqual([0, 1]);
        else expect(() => offsetsOf(damaged, 0)).toThrow("checksum");
      }
    }
  }
});

test("wrong bytes under a right checksum never cause an endless loop or a read past the end", () => {
  for (const compression of ["none", ...COMPRESSIONS] as const) {
    const spec: BatchSpec = {
      baseOffset: 0,
      deltas: [0, 1, 2],
      value: () => "value".repeat(20),
      headers: [["h", "x"]],
    };
    const bytes = bytesOf({ ...spec, compression });
    for (let at = 0; at < bytes.length; at++) {
      for (const value of [0x00, 0x7f, 0x80, 0xff]) {
        const damaged = Buffer.from(bytes);
        damaged[at] = value;
        try {
          for (const { records } of decodeRecordBatches(signed(damaged), 0, [])) {
            for (const record of records) expect(record.value?.length ?? 0).toBeLessThan(1_000);
          }
        } catch (error) {
          expect(error).toBeInstanceOf(UnreadableBatch);
        }
      }
    }
  }
});

test("a fetch response is decoded into errors, aborted transactions and records; an incomplete one is an error", () => {
  const records = bytesOf({ baseOffset: 3 });
  const answer = encodeFetchResponse(
    [
      { topic: "tópic", partition: 2, highWatermark: 2 ** 40, logStart: 3, records },
      { topic: "u", partition: 0, errorCode: 1, aborted: null },
      { topic: "u", partition: 1, aborted: [{ producerId: 5n, firstOffset: 6 }] },
    ],
    0,
    12,
  );
  const decoded = decodeFetchResponse(answer);
  expect(decoded).toMatchObject({ clientSideThrottleTime: 12, errorCode: 0 });
  const plain = {
    errorCode: 0,
    highWatermark: 100,
    lastStable: 100,
    logStart: 0,
    aborted: [],
    records: Buffer.alloc(0),
  };
  const ends = { highWatermark: 2 ** 40, lastStable: 2 ** 40, logStart: 3 };
  expect(decoded.partitions).toEqual([
    { ...plain, ...ends, topic: "tópic", partition: 2, records },
    { ...plain, topic: "u", partition: 0, errorCode: 1 },
    { ...plain, topic: "u", partition: 1, aborted: [{ producerId: 5n, firstOffset: 6 }] },
  ]);
  for (let length = 0; length < answer.length; length++) {
    expect(() => decodeFetchResponse(answer.subarray(0, length))).toThrow();
  }
});

test("a fetch response with a topic name of negative length is refused", () => {
  const answer = encodeFetchResponse([{ topic: "t", partition: 0 }]);
  answer.writeInt32BE(1, 10);
  answer.writeInt16BE(-6, 14);
  expect(() => decodeFetchResponse(answer)).toThrow("expected the length of a topic's name, got -6");
});

test("records whose offsets fall, or lie beyond the end of their batch, are unreadable", () => {
  expect(() => offsetsOf(bytesOf({ baseOffset: 5, deltas: [0, 2, 1] }), 5)).toThrow("it has offset 6, expected 8 to 7");
  expect(() => offsetsOf(bytesOf({ baseOffset: 5, deltas: [0, 9], lastDelta: 1 }), 5)).toThrow("it has offset 14");
});

test("of many batches that are small only while compressed, one call takes what fits into the limit", () => {
  const batch = recordBatch({
    baseOffset: 0,
    compression: "zstd",
    value: () => "0".repeat(DECOMPRESSED_BYTES_MAX / 8),
  });
  const bytes = Buffer.alloc(12 * batch.length, batch);
  for (let i = 0; i < 12; i++) bytes.writeBigInt64BE(BigInt(i), i * batch.length);
  expect(endOf(bytes, 0)).toBe(8);
  expect(offsetsOf(bytes.subarray(8 * batch.length), 8)).toEqual([8, 9, 10, 11]);
});

test("a batch with millions of headers is unreadable, before any of them takes memory", () => {
  const count = 2 ** 22 + 1;
  const none = varint(-1);
  const zero = varint(0);
  const record = Buffer.concat([zero, zero, zero, none, none, varint(count), Buffer.alloc(2 * count)]);
  const body = compressed(Buffer.concat([varint(record.length), record]), "zstd");
  const bytes = bytesOf({ baseOffset: 0, compression: "zstd", body });
  expect(() => offsetsOf(bytes, 0)).toThrow("it has more than 4194304 headers");
});

test("the memory of headers counts towards the limit of one call [long]", () => {
  const headers = Array.from({ length: 100_000 }, () => ["", ""] as const);
  const batch = recordBatch({ baseOffset: 0, compression: "zstd", headers });
  const bytes = Buffer.alloc(20 * batch.length, batch);
  for (let i = 0; i < 20; i++) bytes.writeBigInt64BE(BigInt(i), i * batch.length);
  expect(endOf(bytes, 0)).toBe(17);
});

test.each(["none", "zstd"])("%s: a read of a few records at a time skips none and repeats none", (compression) => {
  const bytes = bytesOf(
    ...[0, 10, 20].map((baseOffset) => ({ baseOffset, deltas: [0, 1, 4, 5], lastDelta: 9, compression })),
  );
  const whole = offsetsOf(bytes, 1);
  for (let recordsMax = 1; recordsMax <= whole.length; recordsMax++) {
    const parts = [];
    for (let position = 1; position < 30;) {
      const [run] = decodeRecordBatches(bytes, position, [], Infinity, recordsMax);
      parts.push(run.records.map(({ offset }) => offset));
      position = run.nextPosition;
    }
    expect(parts[0]).toHaveLength(recordsMax);
    expect(parts.flat()).toEqual(whole);
  }
});

test.each(["none", ...COMPRESSIONS] as const)(
  "%s: batches that exceed the room come in parts, which keep only their own bytes",
  (compression) => {
    const value = (delta: number) => (delta % 5 === 0 ? null : `${delta} `.repeat(100));
    const headers = (delta: number) => [["n", `${delta}`]] as const;
    const deltas = Array.from({ length: 20 }, (_, index) => 2 * index);
    const bytes = bytesOf(
      ...[0, 50, 100].map((baseOffset) => ({ baseOffset, deltas, lastDelta: 49, value, headers, compression })),
    );
    const contentOf = ({ records }: RecordRun) =>
      records.map((each) => [each.offset, each.key, each.value, each.headerList!()]);
    const whole = decodeRecordBatches(bytes, 0, []).flatMap(contentOf);
    for (const room of [0, 2_000, 12_000]) {
      const parts: RecordRun[] = [];
      for (let position = 0; position < 150; position = parts.at(-1)!.nextPosition)
        parts.push(...decodeRecordBatches(bytes, position, [], room));
      for (const part of parts) {
        for (const body of part.bodies) body.copyOutOfResponse();
        expect(part.bytes).toBeLessThan(room + 500);
        expect(part.bodies.reduce((sum, body) => sum + body.bytes.buffer.byteLength, 0)).toBeLessThan(part.bytes);
      }
      expect(parts.flatMap(contentOf)).toEqual(whole);
    }
  },
);
