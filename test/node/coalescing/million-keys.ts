/** Prints the most that `Coalescing` adds to the heap, in bytes. It needs a process in which nothing else allocates. */
import { heapStats } from "bun:jsc";
import { Coalescing } from "../../../src/node/coalescing/coalescing.ts";

function measureHeap(): number {
  Bun.gc(true);
  const { heapSize, extraMemorySize } = heapStats();
  return Math.max(heapSize, extraMemorySize);
}

const coalescing = new Coalescing({
  tasks: [{ topic: "sync", coalesce: { gatherMs: 1_000 } }],
  topicOf: () => "sync",
  identityOf: () => "id",
  fetched: () => ({ ownership: 1, position: 2 ** 40, get: () => null }),
  cellMs: Date.now,
  now: () => 0,
  log() {},
});
const gatherUntil = coalescing.gatheringIn(0)!;
const before = measureHeap();
let most = 0;
for (let offset = 0; offset < 1_000_000; offset++) {
  const record = { offset, timestampMs: Date.now(), key: Buffer.from(`user-${offset}`), value: null, headers: {} };
  gatherUntil(record);
  coalescing.beginRun(0, record, false);
  coalescing.beginRun(0, record, true)!.outcome = "succeeded";
  // All three maps are full just before a multiple of 150,000.
  if (offset % 150_000 === 149_999) most = Math.max(most, measureHeap() - before);
}
console.log(most);
