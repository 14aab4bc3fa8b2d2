/** Fuzz targets for the decoders of a broker's responses. Each result must be one that the callers can work with. */
import assert from "node:assert/strict";
import { isAscii } from "node:buffer";
import { formatMetadata, parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import { decodeFetchResponse } from "../../../src/backends/task-log/kafka/fetch/fetch-response.ts";
import { peekHeaderText, readHeaderText } from "../../../src/tasks/records/headers.ts";
import {
  decodeRecordBatches,
  type RecordRun,
  UnreadableBatch,
} from "../../../src/backends/task-log/kafka/fetch/record-batches.ts";
import { decodeOperations } from "../../../src/backends/task-log/kafka/inspection/acl-check.ts";
import type { TaskRecord } from "../../../src/backends/task-log/task-log.ts";
import { encodeFetchResponse, recordBatch, signed } from "../../backends/task-log/kafka/fetch-bytes.ts";
import { mutateBytes } from "./mutate.ts";
import type { Target } from "./target.ts";

const POSITION = 11;
const BATCH_HEADER_BYTES = 61;
const RECORDS = {
  baseOffset: 10,
  deltas: [0, 1, 2, 5],
  value: (delta: number) => (delta === 2 ? null : `{"amount":${delta}}`.repeat(4)),
  headers: [["task-id", "order-7"] as const, ["empty", null] as const],
};
const NEXT_BATCH = recordBatch({ baseOffset: 20, leaderEpoch: 1 });

function assertShortcutsAgree(record: TaskRecord): void {
  const list = record.headerList!().map(([name, value]) => [name, Buffer.from(value ?? [])] as const);
  assert.deepEqual(record.headers, Object.fromEntries(list));
  assert.deepEqual(
    record.headerNames!.map((name, index) => [name, record.asciiHeader!(index)]),
    list.map(([name, value]) => [name, isAscii(value) ? String(value) : null]),
  );
  for (const name of ["task-id", "empty"])
    assert.equal(peekHeaderText(record, name), readHeaderText(record.headers, name));
  const value = record.value ?? Buffer.alloc(0);
  const copy = Buffer.alloc(48);
  assert.equal(record.copyValue!(copy), value.length > copy.length ? -1 : value.length);
  assert(value.length > copy.length || copy.subarray(0, value.length).equals(value));
}

function assertUsable(runs: readonly RecordRun[]): void {
  let position = POSITION;
  for (const { records, nextPosition } of runs) {
    for (const record of records) {
      assert(Number.isSafeInteger(record.offset) && record.offset >= position, "offsets do not rise");
      position = record.offset + 1;
      assertShortcutsAgree(record);
    }
    assert(Number.isSafeInteger(nextPosition) && nextPosition >= position, "a record lies beyond the position");
    position = nextPosition;
  }
}

export const recordBatches: Target = {
  samples: () => [
    ...(["none", "gzip", "snappy", "xerial", "lz4", "zstd"] as const).map((compression) =>
      recordBatch({ ...RECORDS, compression }),
    ),
    recordBatch({ ...RECORDS, transactional: true, producerId: 7 }),
    recordBatch({ baseOffset: 12, control: "abort", producerId: 7 }),
  ],
  /** Most batches get a correct length and checksum. Otherwise the code after these checks would never be reached. */
  mutate(sample, random, other) {
    const batch = mutateBytes(sample, random, other);
    if (batch.length >= BATCH_HEADER_BYTES && random.chance(0.9)) signed(batch).writeInt32BE(batch.length - 12, 8);
    return random.chance(0.5) ? batch : Buffer.concat([batch, NEXT_BATCH]);
  },
  run(input) {
    try {
      assertUsable(decodeRecordBatches(Buffer.from(input), POSITION, [{ producerId: 7n, firstOffset: 10 }]));
      return true;
    } catch (error) {
      if (!(error instanceof UnreadableBatch)) throw error;
      assertUsable(error.readable);
      return false;
    }
  },
};

export const fetchResponses: Target = {
  samples: () => [
    encodeFetchResponse([
      { topic: "orders", partition: 0, records: NEXT_BATCH, aborted: [{ producerId: 7n, firstOffset: 10 }] },
      { topic: "orders.later", partition: 1, errorCode: 6, aborted: null },
    ]),
  ],
  mutate: mutateBytes,
  run(input) {
    try {
      const { partitions } = decodeFetchResponse(Buffer.from(input));
      assert(partitions.length < input.length);
      for (const each of partitions) assert(Number.isSafeInteger(each.highWatermark) && each.records !== null);
      return true;
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return false;
    }
  },
};

/** One broker, a topic with one partition that may be read and described, and a forbidden topic. */
const OPERATIONS = [
  "00000000 00000001 00000001 00026b31 00002384 ffff 000163 00000001 00000002",
  "0000 000161 00 00000001 0000 00000000 00000001 00000000 0000000100000001 0000000100000001 00000000 00000108",
  "001d 000162 00 00000000 80000000 80000000",
].join("");

export const authorizedOperations: Target = {
  samples: () => [Buffer.from(OPERATIONS.replaceAll(" ", ""), "hex")],
  mutate: mutateBytes,
  run(input) {
    try {
      assert(decodeOperations(Buffer.from(input)).byTopic.size < input.length);
      return true;
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return false;
    }
  },
};

const COMMIT = {
  position: 1_000,
  dedupEpoch: 0,
  topicGeneration: 1,
  clusterUuid: "c".repeat(32),
  epoch: 3,
  from: 0,
  readTo: 1_400,
  logEpoch: 2,
  journal: { end: 90, atMs: 1_766_500_000_000 },
  mayRun: [1_000, 1_010, 1_200, 1_350],
  attempts: [1_002, 1, 1_201, 4],
  finals: Uint8Array.of(0, 0xf0, 0x0f),
};

export const commitMetadata: Target = {
  samples() {
    const newest = formatMetadata(COMMIT);
    const second = ["v2", ...newest.split("|").toSpliced(7, 2).slice(1)].join("|");
    return [newest, second, `v1|0|1|${COMMIT.clusterUuid}|3|0|1350|2|APAP`].map((text) => Buffer.from(text));
  },
  mutate(sample, random, other) {
    if (random.chance(0.3)) return mutateBytes(sample, random, other);
    const parts = Buffer.from(sample).toString().split("|");
    if (random.chance(0.7)) parts.push(mutateBytes(Buffer.from(parts.pop()!, "base64"), random).toBase64());
    else parts[random.below(parts.length)] = random.pick(["", "-1", "1e300", "0x10", "1.5", String(2 ** 53 - 1)]);
    return Buffer.from(parts.join("|"));
  },
  run(input) {
    const found = parseMetadata(Buffer.from(input).toString(), COMMIT.position);
    if (found === null) return false;
    const { position, readTo, mayRun, attempts, finals } = found;
    const offsets = [
      [position, readTo],
      [position, ...mayRun],
      [position, ...attempts.filter((_, i) => i % 2 === 0)],
    ];
    for (const each of offsets) assert(each.every((at, i) => Number.isSafeInteger(at) && at >= (each[i - 1] ?? 0)));
    assert(mayRun.length % 2 === 0 && attempts.length % 2 === 0);
    assert(mayRun.length + attempts.length + finals.length <= input.length);
    return true;
  },
};
