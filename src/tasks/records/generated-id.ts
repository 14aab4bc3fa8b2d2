/**
 * Tells the task ids that Vouch has generated from those that a sender has chosen. An id says that this very task must
 * run, so `coalesce` never lets another run stand for a task with a chosen one (R30).
 *
 * A generated id is a version-4 UUID whose last eight digits are a checksum of the others and of its topic. So a user's
 * own UUID counts as chosen, and so does the generated id of one task that is given to a task in another topic. The
 * id of a follow-up has no room for a checksum, so a header repeats it.
 *
 * Do not change the checksum: clients of other releases write it. This file runs in Node.js too.
 */
import { randomUUID } from "node:crypto";

/** Has the task id, if a node has derived that. Only follow-ups for a topic with `coalesce` get this header. */
export const GENERATED_ID_HEADER = "vouch-generated-id";

const UUID_LENGTH = 36;
const CHECKSUM_DIGITS = 8;
const RANDOM_LENGTH = UUID_LENGTH - CHECKSUM_DIGITS;
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

export function generateId(topic: string, uuid: string = randomUUID()): string {
  const random = uuid.slice(0, RANDOM_LENGTH);
  return random + computeChecksum(random, topic);
}

export function hasChecksum(id: string, topic: string): boolean {
  return id.length === UUID_LENGTH && id.endsWith(computeChecksum(id.slice(0, RANDOM_LENGTH), topic));
}

/** FNV-1a, with 32 bits. */
function computeChecksum(random: string, topic: string): string {
  let hash = FNV_OFFSET;
  for (let i = 0; i < topic.length; i++) hash = Math.imul(hash ^ topic.charCodeAt(i), FNV_PRIME);
  for (let i = 0; i < random.length; i++) hash = Math.imul(hash ^ random.charCodeAt(i), FNV_PRIME);
  return (hash >>> 0).toString(16).padStart(CHECKSUM_DIGITS, "0");
}
