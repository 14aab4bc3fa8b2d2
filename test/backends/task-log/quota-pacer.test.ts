import { expect, test } from "bun:test";
import { QuotaPacer } from "../../../src/backends/task-log/kafka/produce/quota-pacer.ts";

const RECORD = { value: new Uint8Array(2_000) };
const WINDOW_MS = 11_000;

/** Three nodes copy records in virtual time. The broker throttles by Kafka's formula. */
async function copy(
  bytes: number,
  bytesPerSecond: number,
  { foreignBytes = 0, roundTripMs = 10, throttleMinMs = 0 } = {},
) {
  let nowMs = 0;
  let left = bytes;
  const writes: { atMs: number; size: number; throttleMs: number }[] = [];
  const write = async ({ length }: readonly unknown[]): Promise<number> => {
    const size = length * RECORD.value.length;
    const recent = writes.filter(({ atMs }) => atMs > nowMs - WINDOW_MS);
    const inWindow = recent.reduce((sum, each) => sum + each.size, size + foreignBytes);
    const throttleMs = Math.max(throttleMinMs, (1_000 * inWindow) / bytesPerSecond - WINDOW_MS);
    writes.push({ atMs: nowMs, size, throttleMs });
    left -= size;
    return throttleMs;
  };
  const pacers = [1, 2, 3].map(() => new QuotaPacer(write, () => nowMs));
  for (; left > 0; nowMs += roundTripMs)
    for (const pacer of pacers.filter(({ waitMs }) => waitMs === 0))
      await pacer.send(Array.from({ length: pacer.bytesMax / RECORD.value.length }, () => RECORD));
  return { tookMs: nowMs, writes: writes.length, throttleMs: Math.max(...writes.map((each) => each.throttleMs)) };
}

test.each([50_000, 100_000, 1e6, 1e7])(
  "copies use a quota of %d B/s, and delay a beat only slightly",
  async (quota) => {
    const { tookMs, throttleMs } = await copy(60 * quota, quota);
    expect(throttleMs).toBeWithin(1, 1_200);
    expect(tookMs).toBeLessThan(75_000);
  },
);

test.each([10, 1_000])("without a quota, writes of %d ms never wait, and grow", async (roundTripMs) => {
  const { tookMs, writes } = await copy(1e8, Infinity, { roundTripMs });
  expect(tookMs).toBe((writes / 3) * roundTripMs);
  expect(writes / 3).toBeLessThan(150);
});

test("copies go on while other producers keep the quota exhausted", async () => {
  expect((await copy(100_000, 1e6, { foreignBytes: 14e6 })).tookMs).toBeLessThan(60_000);
});

test("a slight throttling that never ends, as from other producers, lets the writes grow", async () => {
  const { tookMs } = await copy(12e6, 1e7, { throttleMinMs: 50 });
  expect(tookMs).toBeLessThan(10_000);
});
