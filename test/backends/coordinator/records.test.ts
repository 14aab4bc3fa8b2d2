import { expect, test } from "bun:test";
import * as fc from "fast-check";
import * as records from "../../../src/backends/coordinator/records.ts";
import { memberInfo } from "../conformance/coordinator-spec.ts";

// A record without a revision is valid: it shows that its node is too old for the cell.
const { protocolRevision: _, ...MEMBER } = memberInfo("a");
const CASES = [
  { encode: () => records.encodeRecord(MEMBER), decode: records.decodeMember },
  { encode: () => records.encodeRecord({ nodeId: "a", bootId: "b", epoch: 3 }), decode: records.decodeLeader },
  { encode: () => records.encodeInSync({ epoch: 3, incarnations: ["a/1", "b/2"] }), decode: records.decodeInSync },
  {
    encode: () => records.encodeRecord({ clean: true, partitions: { "t#0": [1, 5] } }),
    decode: records.decodeWatermarks,
  },
  {
    encode: () => records.encodeRecord({ generation: 1, dedupEpoch: 2, startAt: "latest" }),
    decode: records.decodeTopic,
  },
] as const;

test("every record is read as it was written", () => {
  for (const { encode, decode } of CASES) expect(records.encodeRecord(decode(encode())!)).toBe(encode());
  const inSync = { epoch: 3, incarnations: ["a/1"], evicted: ["b/2", "*"] };
  expect(records.decodeInSync(records.encodeInSync(inSync))).toEqual(inSync);
  // Older versions must be able to read this text. They ignore the field `vouch`.
  expect(records.encodeInSync({ ...inSync, evicted: [] })).toBe('{"vouch":1,"epoch":3,"incarnations":["a/1"]}');
  expect(records.decodeEpoch("41")).toBe(41);
});

test("a record with a missing or wrong field is refused", () => {
  for (const { encode, decode } of CASES) {
    const { vouch: _, ...fields } = JSON.parse(encode()) as Record<string, unknown>;
    for (const name of Object.keys(fields)) {
      for (const wrong of [undefined, null, -1, 1.5, ["x", 1], { "t#0": [5, 1] }, { "t#0": [1] }]) {
        const text = JSON.stringify({ ...fields, [name]: wrong });
        expect([text, decode(text)]).toEqual([text, null]);
      }
    }
  }
});

test("evicted nodes in an in-sync record must be a list of names", () => {
  for (const evicted of [null, "a/1", [1], [["a/1"]], {}])
    expect(records.decodeInSync(JSON.stringify({ epoch: 3, incarnations: [], evicted }))).toBeNull();
});

test("any other text is refused without an exception", async () => {
  await fc.assert(
    fc.property(fc.oneof(fc.string(), fc.json()), (text) => {
      for (const { decode } of CASES) expect(decode(text)).toBeNull();
    }),
  );
  for (const text of ["", "-1", "1.5", "1e3", " 1", "9".repeat(16), "x"]) expect(records.decodeEpoch(text)).toBeNull();
});

test("a record without a version is read, and one of a later version is not, even if its fields fit", () => {
  for (const { encode, decode } of CASES) {
    const { vouch: _, ...fields } = JSON.parse(encode());
    expect(decode(JSON.stringify(fields))).toEqual(fields);
    const newer = JSON.stringify({ ...fields, vouch: 2 });
    expect(() => records.decodeOrThrow<unknown>("/path", newer, decode)).toThrow("/path was written by a newer Vouch");
  }
});
