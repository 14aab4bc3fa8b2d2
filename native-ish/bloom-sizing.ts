/**
 * Computes how large the blocked Bloom filter of `bloom.ts` must be, and its false-positive rate.
 *
 * Do not use the textbook's formula `-n ln p / (ln 2)^2`: it gives too small a filter. Keys do not spread evenly over
 * the blocks, and the crowded blocks make most of the errors.
 */

export class BloomError extends Error {
  override readonly name = "BloomError";
}

/** One block is one 64-byte cache line, so a key costs one memory access. */
export const BLOCK_BITS = 512;
export const BLOCK_WORDS = BLOCK_BITS / 32;
/** The largest filter: 256 MiB. */
export const BLOCKS_MAX = 2 ** 22;
const K_MAX = 20;
/** Seeds from 2^31 on take a slow path in xxhash-wasm. */
export const SEED_MAX = 2 ** 31 - 1;

export const GENERATIONS_MAX = 16;

/** Two filters must have the same parameters before their bits may be merged. */
export interface BloomParameters {
  readonly blocks: number;
  /** How many bits one key sets. */
  readonly k: number;
  readonly seed: number;
}

interface EstimateInput {
  readonly capacity: number;
  /** The share of new keys that look seen when the filter holds `capacity` keys. */
  readonly falsePositiveRate: number;
  readonly seed: number;
}

export interface EstimatedParameters extends BloomParameters {
  readonly capacity: number;
  readonly bitsPerKey: number;
}

export function checkParameters(parameters: BloomParameters): void {
  requireInteger("blocks", parameters.blocks, 1, BLOCKS_MAX);
  requireInteger("k", parameters.k, 1, K_MAX);
  requireInteger("seed", parameters.seed, 0, SEED_MAX);
}

export function requireInteger(name: string, value: number, minimum: number, maximum: number): void {
  if (!Number.isSafeInteger(value) || value < minimum || value > maximum) {
    throw new BloomError(`${name} must be an integer from ${minimum} to ${maximum}, got ${value}`);
  }
}

export function estimateParameters(input: EstimateInput): EstimatedParameters {
  const { capacity, falsePositiveRate, seed } = input;
  requireInteger("capacity", capacity, 1, BLOCKS_MAX * BLOCK_BITS);
  if (!(falsePositiveRate >= 1e-8 && falsePositiveRate <= 0.5)) {
    throw new BloomError(`falsePositiveRate must be from 1e-8 to 0.5, got ${falsePositiveRate}`);
  }
  let best = { k: 1, bitsPerKey: bitsPerKeyFor(falsePositiveRate, 1) };
  for (let k = 2; k <= K_MAX; k++) {
    const bitsPerKey = bitsPerKeyFor(falsePositiveRate, k);
    // With rising k the memory first falls and then rises. So stop when the next k saves less than 0.5 %.
    if (bitsPerKey > best.bitsPerKey * 0.995) break;
    best = { k, bitsPerKey };
  }
  const blocks = Math.max(1, Math.ceil((capacity * best.bitsPerKey) / BLOCK_BITS));
  checkParameters({ blocks, k: best.k, seed });
  return {
    blocks,
    k: best.k,
    seed,
    capacity,
    bitsPerKey: best.bitsPerKey,
  };
}

export function expectedFalsePositiveRate(parameters: BloomParameters, keys: number): number {
  if (keys <= 0) return 0;
  return blockedFalsePositiveRate((parameters.blocks * BLOCK_BITS) / keys, parameters.k);
}

/**
 * The false-positive rate is the sum over j of `Poisson(j; 512 / bitsPerKey) * E[(X / 512)^k]`, where X is how many of
 * 512 bits are set after j*k random throws. See Putze, Sanders, Singler, "Cache-, hash- and space-efficient Bloom
 * filters".
 */
export function blockedFalsePositiveRate(bitsPerKey: number, k: number): number {
  const mean = BLOCK_BITS / bitsPerKey;
  if (mean > 2048) return 1;
  const keysMax = Math.ceil(mean + 10 * Math.sqrt(mean) + 20);
  const moments = occupancyMoments(k, keysMax);
  let rate = 0;
  let logPoisson = -mean;
  for (let keys = 0; keys <= keysMax; keys++) {
    if (keys > 0) logPoisson += Math.log(mean / keys);
    rate += Math.exp(logPoisson) * (moments[keys] ?? 1);
  }
  return Math.min(1, rate);
}

/** Searches by bisection. A filter without blocks needs fewer bits per key, so its size is the lower bound. */
function bitsPerKeyFor(rate: number, k: number): number {
  let low = -k / Math.log(1 - rate ** (1 / k));
  if (blockedFalsePositiveRate(low, k) <= rate) return low;
  let high = low * 2;
  while (blockedFalsePositiveRate(high, k) > rate) high *= 2;
  while (high - low > 1e-6 * high) {
    const middle = (low + high) / 2;
    if (blockedFalsePositiveRate(middle, k) > rate) low = middle;
    else high = middle;
  }
  return high;
}

const momentsByK = new Map<number, Float64Array>();

/**
 * Returns, by the number of keys in a block, the probability that k random bits of the block are all set. Cached.
 *
 * Each command computes this at its start, so it follows only the k probed bits, and not all 512. For example, if 3 of
 * them are still clear, the next bit that a key sets leaves 2 with a probability of 3/512.
 */
function occupancyMoments(k: number, keysMax: number): Float64Array {
  const known = momentsByK.get(k);
  if (known !== undefined && known.length > keysMax) return known;
  const table = new Float64Array(Math.ceil(keysMax * 1.25) + 1);
  // `clear[n]` is the probability that n of the probed bits are clear. In an empty block, all of them are.
  const clear = distinctBits(k);
  for (let keys = 1; keys < table.length; keys++) {
    for (let thrown = 0; thrown < k; thrown++)
      for (let n = 1; n <= k; n++) {
        const hit = clear[n]! * (n / BLOCK_BITS);
        clear[n]! -= hit;
        clear[n - 1]! += hit;
      }
    table[keys] = clear[0]!;
  }
  momentsByK.set(k, table);
  return table;
}

/** Returns, for each n, the probability that k random probes meet n different bits of a block. */
function distinctBits(k: number): Float64Array {
  const chance = new Float64Array(k + 1);
  chance[0] = 1;
  for (let probe = 0; probe < k; probe++)
    for (let n = probe; n >= 0; n--) {
      const fresh = chance[n]! * (1 - n / BLOCK_BITS);
      chance[n]! -= fresh;
      chance[n + 1]! += fresh;
    }
  return chance;
}
