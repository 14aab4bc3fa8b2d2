/** The hash by which a record's key chooses its partition, in `produce/outgoing-records.ts`. */

const SEED = 0x9747b28c;
const FACTOR = 0x5bd1e995;

/**
 * MurmurHash2 with the seed of Kafka's Java client. kafkajs gets the same result from a BigInt that grows with each
 * word, which takes quadratic time.
 */
export function murmur2(bytes: Buffer): number {
  const tailBytes = bytes.length % 4;
  const tailAt = bytes.length - tailBytes;
  let hash = SEED ^ bytes.length;
  for (let at = 0; at < tailAt; at += 4) {
    const word = Math.imul(bytes.readInt32LE(at), FACTOR);
    hash = Math.imul(hash, FACTOR) ^ Math.imul(word ^ (word >>> 24), FACTOR);
  }
  if (tailBytes > 0) hash = Math.imul(hash ^ bytes.readUIntLE(tailAt, tailBytes), FACTOR);
  hash = Math.imul(hash ^ (hash >>> 13), FACTOR);
  return hash ^ (hash >>> 15);
}
