import { expect, test } from "bun:test";
import { MarkerWriter } from "../../../../../src/node/operations/actions/markers/marker-writer.ts";
import type { CancelMarker } from "../../../../../src/backends/coordinator/pauses-record.ts";
import { INITIAL_PAUSES } from "../../../../../src/backends/coordinator/records.ts";

function adding(id: string, positions = 1) {
  const places = Array.from({ length: positions }, (_, offset) => [0, offset] as const);
  const marker = { id, topic: "mails", by: "ann", atMs: 0, since: 0, dedupEpoch: 1, generation: 1, places };
  return (markers: readonly CancelMarker[]) => [...markers, marker];
}

function refused(): never {
  throw new Error("full");
}

/** `written` has the markers' ids after each write. Each change is tried twice, as after a lost compare-and-set. */
function openWriter() {
  let record = INITIAL_PAUSES;
  const written: string[] = [];
  const writer = new MarkerWriter({
    async changePauses(change) {
      change(record);
      record = change(record);
      written.push(record.marks!.map(({ id }) => id).join(""));
      return record;
    },
  });
  return { writer, written };
}

test("cancels that come during a write share the next one, and a refused one fails alone", async () => {
  const { writer, written } = openWriter();
  const changes = [adding("a"), adding("b"), refused, adding("c")];
  const results = await Promise.allSettled(changes.map((change) => writer.write(change, true)));
  expect(results.map(({ status }) => status)).toEqual(["fulfilled", "fulfilled", "rejected", "fulfilled"]);
  expect(await writer.write(refused, true).catch(String)).toBe("Error: full");
  expect(written).toEqual(["a", "abc"]);
});

test("the write of a large record waits for more cancels, but not again after a wait in vain", async () => {
  const { writer, written } = openWriter();
  await writer.write(adding("a", 8_000), false);
  await Promise.all([writer.write(adding("b"), true), Bun.sleep(1).then(() => writer.write(adding("c"), true))]);
  await writer.write(adding("d"), true);
  await Bun.sleep(1);
  void writer.write(adding("e"), true);
  expect(written).toEqual(["a", "abc", "abcd", "abcde"]);
});
