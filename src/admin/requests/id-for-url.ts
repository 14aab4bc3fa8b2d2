/**
 * Makes a task id fit into a URL, for the command line, the client and the dashboard. A URL has room for only a few
 * thousand bytes. The cell stores a long task id as its SHA-256 anyway, so the request can use that digest.
 */

/** Longer than any position of a record, and than any id that the cell stores unhashed. */
const PLAIN_ID_BYTES_MAX = 512;

export function idForUrl(id: string): string {
  const bytes = new TextEncoder().encode(id);
  return bytes.length <= PLAIN_ID_BYTES_MAX ? id : `sha256:${sha256(bytes)}`;
}

/** FIPS 180-4, written out because a browser gives `crypto.subtle` only to pages from HTTPS or localhost. */
function sha256(bytes: Uint8Array): string {
  const primes: number[] = [];
  for (let number = 2; primes.length < 64; number++) if (primes.every((prime) => number % prime)) primes.push(number);
  const fraction = (root: number): number => ((root % 1) * 2 ** 32) >>> 0;
  const constants = primes.map((prime) => fraction(Math.cbrt(prime)));
  const hash = Uint32Array.from(primes.slice(0, 8), (prime) => fraction(Math.sqrt(prime)));

  const padded = new Uint8Array(Math.ceil((bytes.length + 9) / 64) * 64);
  padded.set(bytes);
  padded[bytes.length] = 0x80;
  const view = new DataView(padded.buffer);
  view.setBigUint64(padded.length - 8, BigInt(bytes.length * 8));

  const words = new Uint32Array(64);
  for (let block = 0; block < padded.length; block += 64) {
    let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = hash;
    for (let round = 0; round < 64; round++) {
      words[round] = round < 16 ? view.getUint32(block + 4 * round) : scheduleWord(words, round);
      const chosen =
        h +
        (rotateRight(e, 6) ^ rotateRight(e, 11) ^ rotateRight(e, 25)) +
        ((e & f) ^ (~e & g)) +
        constants[round]! +
        words[round]!;
      const majority = (rotateRight(a, 2) ^ rotateRight(a, 13) ^ rotateRight(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
      [a, b, c, d, e, f, g, h] = [(chosen + majority) | 0, a, b, c, (d + chosen) | 0, e, f, g];
    }
    for (const [index, word] of [a, b, c, d, e, f, g, h].entries()) hash[index]! += word;
  }
  return Array.from(hash, (word) => word.toString(16).padStart(8, "0")).join("");
}

function scheduleWord(words: Uint32Array, round: number): number {
  const early = words[round - 15]!;
  const late = words[round - 2]!;
  const mixed =
    (rotateRight(early, 7) ^ rotateRight(early, 18) ^ (early >>> 3)) +
    (rotateRight(late, 17) ^ rotateRight(late, 19) ^ (late >>> 10));
  return words[round - 16]! + words[round - 7]! + mixed;
}

function rotateRight(word: number, bits: number): number {
  return (word >>> bits) | (word << (32 - bits));
}
