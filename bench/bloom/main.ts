/**
 * `bun run bench bloom [--json FILE]`: measures the speed of the Bloom filter. "H" is the time to hash one key.
 * "Filter" is the additional time that `testAndAddMany` takes per key.
 */
import { parseArgs } from "node:util";
import { type EstimatedParameters, estimateParameters, BloomFilter } from "../../native-ish/bloom.ts";
import { type KeyHash, KeyTag, loadKeyHash } from "../../native-ish/key-hash.ts";
import { machine, machineText, median, writeReport } from "../harness/report.ts";

const BATCH_KEYS = 2048;
const SAMPLES = 15;
const WARM_UPS = 3;
const SMALL_KEYS = 100_000;
const LARGE_KEYS = 10_000_000;
const LARGE_SAMPLE_KEYS = 2 ** 17;
const RATE = 1e-3;

/** Times in nanoseconds per key. */
interface Figure {
  readonly name: string;
  readonly median: number;
  readonly min: number;
  readonly max: number;
  readonly samples: readonly number[];
}

const hash = await loadKeyHash(1);
const prefixedHash = hash.withPrefix(KeyTag.taskId, "1:payments-eu");
const small = estimateParameters({ capacity: SMALL_KEYS, falsePositiveRate: RATE, seed: 1 });
const large = estimateParameters({ capacity: LARGE_KEYS, falsePositiveRate: RATE, seed: 1 });
let nextKey = 0;

const deliveryKey = () => `payments-eu:${nextKey & 63}:${1_000_000 + (nextKey++ >>> 6)}`;

function newKeys(count: number): string[] {
  const keys = Array.from({ length: count }, deliveryKey);
  // The JavaScript engine joins the pieces of a new string when it is first read. So read all strings here, before
  // anything is measured.
  hash.hashMany(keys);
  return keys;
}

function nanosecondsAKey(keys: number, run: () => void): number {
  const startedAt = Bun.nanoseconds();
  run();
  return (Bun.nanoseconds() - startedAt) / keys;
}

/** Each round measures everything once, so that a slow moment of the machine affects all figures alike. */
function figuresOf(round: () => Readonly<Record<string, number>>): Figure[] {
  const rounds = Array.from({ length: WARM_UPS + SAMPLES }, round).slice(WARM_UPS);
  return Object.keys(rounds[0]!).map((name) => {
    const samples = rounds.map((times) => times[name]!);
    return { name, median: median(samples), min: Math.min(...samples), max: Math.max(...samples), samples };
  });
}

const pairs = new Uint32Array(BATCH_KEYS * 2);
const seenOut = new Uint8Array(BATCH_KEYS);

function timeHash(keyHash: KeyHash, keys: readonly string[]): number {
  return nanosecondsAKey(keys.length, () => {
    for (let i = 0; i < keys.length; i++) keyHash.hashInto(keys[i]!, pairs, i % BATCH_KEYS);
  });
}

function single(parameters: EstimatedParameters): BloomFilter {
  return new BloomFilter({ ...parameters, generationsMax: 1, openGenerationId: 1 });
}

function timeFilter(keys: readonly string[], filter: BloomFilter): number {
  const hashed = hash.hashMany(keys);
  return nanosecondsAKey(keys.length, () => {
    for (let word = 0; word < hashed.length; word += BATCH_KEYS * 2) {
      filter.testAndAddMany(hashed.subarray(word, word + BATCH_KEYS * 2), seenOut);
    }
  });
}

function prefill(filter: BloomFilter, keys: number): void {
  const random = new Uint32Array(2 ** 14);
  for (let done = 0; done < keys; done += random.length / 2) {
    crypto.getRandomValues(random);
    filter.addMany(random);
  }
}

function measureFilters(): Figure[] {
  const largeFilter = single(large);
  prefill(largeFilter, LARGE_KEYS / 2);
  const ring = new BloomFilter({ ...small, generationsMax: 4, openGenerationId: 1 });
  for (const id of [2, 3, 4]) {
    prefill(ring, SMALL_KEYS);
    ring.rotate(id);
  }
  return figuresOf(() => {
    const keys = newKeys(SMALL_KEYS);
    const largeKeys = newKeys(LARGE_SAMPLE_KEYS);
    const smallFilter = single(small);
    ring.rotate(ring.openGenerationId + 1);
    return {
      "hash only (H)": timeHash(hash, keys),
      "hash only, with a prefix": timeHash(prefixedHash, keys),
      "filter, 0.2 MB": timeFilter(keys, smallFilter),
      "filter, 20 MB": timeFilter(largeKeys, largeFilter),
      "ring of 4 x 0.2 MB": timeFilter(keys, ring),
    };
  });
}

function heapBytesAKey(): number {
  const filter = single(small);
  const keys = 2 ** 21;
  const batch = new Uint32Array(BATCH_KEYS * 2);
  crypto.getRandomValues(batch);
  filter.testAndAddMany(batch, seenOut);
  Bun.gc(true);
  const before = process.memoryUsage().heapUsed;
  for (let done = 0; done < keys; done += BATCH_KEYS) filter.testAndAddMany(batch, seenOut);
  return Math.max(0, process.memoryUsage().heapUsed - before) / keys;
}

function atMost(bar: string, value: number, limit: number): { bar: string; value: number; holds: boolean } {
  return { bar, value, holds: value <= limit };
}

const { values } = parseArgs({ options: { json: { type: "string" } } });
const figures = measureFilters();
const [, , smallFigure, largeFigure] = figures;
const bars = [
  atMost("filter at 0.2 MB, beyond H: at most 15 ns", smallFigure!.median, 15),
  atMost("filter at 20 MB, beyond H: at most 40 ns", largeFigure!.median, 40),
  atMost("heap bytes a key: at most 1", heapBytesAKey(), 1),
];
const report = {
  machine,
  configuration: { samples: SAMPLES, batchKeys: BATCH_KEYS, falsePositiveRate: RATE, small, large },
  figures,
  bars,
};

console.log(machineText);
console.log(`p = ${RATE}, k = ${small.k}, batches of ${BATCH_KEYS}, ${SAMPLES} samples: median (min to max), ns a key`);
for (const { name, median, min, max } of figures) {
  console.log(`  ${name.padEnd(36)}${median.toFixed(1).padStart(8)}  (${min.toFixed(1)} to ${max.toFixed(1)})`);
}
for (const { bar, value, holds } of bars) {
  console.log(`  ${holds ? "holds " : "MISSED"}  ${bar}: ${value.toFixed(value < 1 ? 3 : 1)}`);
}
await writeReport(values.json, report);
