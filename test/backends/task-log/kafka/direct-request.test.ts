/** kafkajs's encoders and decoders are the reference. */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { RequestWriter, varintBytes } from "../../../../src/backends/task-log/kafka/client/direct-request.ts";
import { fetchRequest } from "../../../../src/backends/task-log/kafka/fetch/fetch-request.ts";
import { decodeRecordBatches } from "../../../../src/backends/task-log/kafka/fetch/record-batches.ts";
import { commitRequest } from "../../../../src/backends/task-log/kafka/group/commit-request.ts";
import { compressed, produceRequest } from "../../../../src/backends/task-log/kafka/produce/produce-request.ts";
import { bodyOf, varint } from "./fetch-bytes.ts";

const theirs = (api: string, version: number, fields: object) =>
  require(`kafkajs/src/protocol/requests/${api}`).protocol({ version })(fields);
const upTo = (apiKey: number, maxVersion: number) => ({ versions: { [apiKey]: { minVersion: 0, maxVersion } } });
const POSITIONS = [0, 2 ** 31, 2 ** 32 + 5, Number.MAX_SAFE_INTEGER];
const ID = { producerId: 2n ** 60n + 1n, producerEpoch: 3 };

test("numbers of variable length have the bytes of the protocol", () => {
  for (let bit = 0; bit < 63; bit++)
    for (const value of [2 ** bit - 1, 2 ** bit, -(2 ** bit), -(2 ** bit) - 1]) {
      expect(new RequestWriter(0).varint(value).written()).toEqual(varint(value));
      expect(varintBytes(value)).toBe(varint(value).length);
    }
});

test("a Fetch request has the bytes that kafkajs writes", async () => {
  const wanted = POSITIONS.map((position, i) => ({
    topic: "t".repeat(1 + 60 * i),
    partition: i,
    position,
    bytesMax: 9,
  }));
  const topics = wanted.map(({ topic, partition, position }) => ({
    topic,
    partitions: [{ partition, fetchOffset: String(position), maxBytes: 9 }],
  }));
  const { request } = theirs("fetch", 10, { replicaId: -1, maxWaitTime: 200, minBytes: 1, maxBytes: 77, topics });
  expect(bodyOf(fetchRequest(wanted, { maxWaitMs: 200, maxBytes: 77 }))).toEqual((await request.encode()).buffer);
});

test.each([2, 3, 4, 5])("OffsetCommit of version %d is written and read as by kafkajs", async (version) => {
  const partitions = POSITIONS.map((position, partition) => ({
    partition,
    position,
    offset: String(position),
    metadata: "é".repeat(partition),
  }));
  const topics = ["a", "bc"].map((topic) => ({ topic, partitions }));
  const member = { groupId: "grüppe", memberId: "m", generationId: 7 };
  const ours = commitRequest(
    upTo(8, version),
    member,
    topics.flatMap(({ topic }) => partitions.map((each) => ({ topic, ...each }))),
  );
  const { request, response } = theirs("offsetCommit", version, { ...member, groupGenerationId: 7, topics });
  expect(bodyOf(ours)).toEqual((await request.encode()).buffer);

  const writer = new RequestWriter(0).int32(40).int32(2).string("a").int32(1).int32(0).int16(0);
  const answer = writer
    .string("bc")
    .int32(2)
    .int32(0)
    .int16(22)
    .int32(1)
    .int16(0)
    .written(version < 3 ? 4 : 0);
  const { clientSideThrottleTime = 0, responses } = await response.decode(answer);
  expect(ours.read(answer)).toEqual({ clientSideThrottleTime, errorCode: responses[1].partitions[0].errorCode });
  expect(() => ours.read(answer.subarray(0, -1))).toThrow(RangeError);
});

test.each([3, 4, 5, 6, 7])("Produce of version %d is written and read as by kafkajs", async (version) => {
  const records = [5, 1, 900].map((n) => ({
    key: "ключ",
    value: "v".repeat(n),
    headers: { n: `${n}` },
    timestampMs: 1e12 + n,
  }));
  const messages = records.map((record) => ({ ...record, timestamp: String(record.timestampMs) }));
  const partitions = [4, 2].map((partition) => ({ partition, firstSequence: 9, nowMs: 0, records, messages }));
  const ours = produceRequest(upTo(0, version), "t", ID, partitions);
  const fields = { ...ID, acks: -1, timeout: 8_000, topicData: [{ topic: "t", partitions }] };
  const { request, response } = theirs("produce", version, fields);
  expect(bodyOf(ours)).toEqual((await request.encode()).buffer);

  const writer = new RequestWriter(0).int32(1).string("t").int32(2);
  for (const { partition } of partitions) {
    writer
      .int32(partition)
      .int16(4 - partition)
      .int64(2 ** 33)
      .int64(-1);
    if (version >= 5) writer.int64(0);
  }
  const answer = writer.int32(40).written();
  const { clientSideThrottleTime = 0 } = await response.decode(answer);
  const byPartition = new Map([4, 2].map((each) => [each, { errorCode: 4 - each, baseOffset: 2 ** 33 }]));
  expect(ours.read(answer)).toEqual({ clientSideThrottleTime, byPartition });
});

test("any records are read as they were written, also compressed", async () => {
  const field = fc.option(fc.oneof(fc.uint8Array({ size: "medium" }), fc.string({ unit: "binary" })));
  const headers = fc.array(fc.tuple(fc.constantFrom("a", "ß", ""), field));
  const timestampMs = fc.constantFrom(-1, 0, 1.8e12, 2 ** 50);
  const some = fc.array(fc.record({ key: field, value: field, headers, timestampMs }), { minLength: 1 });
  const hex = (bytes: Uint8Array | string | null): unknown => (bytes === null ? null : Buffer.from(bytes).toHex());
  const isReadBack = fc.property(some, fc.boolean(), (records, isCompressed) => {
    const batch = { partition: 0, firstSequence: 0, nowMs: 1, records };
    const body = bodyOf(produceRequest(upTo(0, 7), "t", ID, [isCompressed ? compressed(batch) : batch]));
    const read = decodeRecordBatches(body.subarray(27), 0, [])[0]!.records;
    expect(
      read.map((each) => [each.timestampMs, [each.key, each.value, ...each.headerList!().flat()].map(hex)]),
    ).toEqual(records.map((each) => [each.timestampMs, [each.key, each.value, ...each.headers.flat()].map(hex)]));
  });
  await fc.assert(isReadBack);
});
