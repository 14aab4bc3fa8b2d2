/**
 * Keeps each message between nodes within the size of one frame (R21). The core does not encode messages, so it
 * estimates their size. All sizes here are upper bounds: the codec never writes more.
 */
import type { PeerMessage } from "./messages.ts";

const HEAD_BYTES = 256;
/** A verdict never takes more bytes than its part of the question, so every answer fits into a frame. */
export const QUESTION_BYTES = { head: 128, claim: 13, doubt: 82, requeued: 33 } as const;

export function estimateBytesMax(value: unknown): number {
  if (typeof value === "number") return 9;
  if (typeof value === "boolean") return 1;
  if (typeof value === "string") return 5 + 3 * value.length;
  if (ArrayBuffer.isView(value)) return 5 + value.byteLength;
  let bytes = 5;
  if (Array.isArray(value)) for (const item of value) bytes += estimateBytesMax(item);
  else for (const key in value as object) bytes += estimateBytesMax((value as Readonly<Record<string, unknown>>)[key]);
  return bytes;
}

/** Counts how many bytes are left in one frame while a message is put together. */
export class FrameBudget {
  #bytes: number;

  constructor(frameBytesMax: number) {
    this.#bytes = frameBytesMax - HEAD_BYTES;
  }

  /** Returns how many items of `bytesEach` fit beside a fixed part of `bytes`. */
  countFitting(bytesEach: number, bytes: number): number {
    return Math.max(0, Math.floor((this.#bytes - bytes) / bytesEach));
  }

  /** Uses up `bytes` and returns true, or changes nothing and returns false if they do not fit. */
  use(bytes: number): boolean {
    if (bytes > this.#bytes) return false;
    this.#bytes -= bytes;
    return true;
  }

  /** Removes from the front of `queue` as many items as fit, and returns them. */
  take<T>(queue: T[]): T[] {
    if (queue.length === 0) return [];
    let count = 0;
    while (count < queue.length && this.use(estimateBytesMax(queue[count]))) count++;
    return queue.splice(0, count);
  }
}

/** Messages that can be split, each with the name of its only list. All other messages are built to fit. */
const LISTS: Readonly<Partial<Record<PeerMessage["kind"], string>>> = {
  verdicts: "batches",
  watermarks: "rows",
  partitions: "partitions",
  question: "items",
  answer: "items",
  nudge: "partitionIds",
  shares: "shares",
  matches: "matches",
};

/** Splits a message into several of the same kind if its list is too long for one frame. */
export function splitIntoFrames(message: PeerMessage, frameBytesMax: number): readonly PeerMessage[] {
  const list = LISTS[message.kind];
  if (list === undefined) return [message];
  const items = (message as unknown as Readonly<Record<string, readonly unknown[]>>)[list]!;
  if (new FrameBudget(frameBytesMax).use(estimateBytesMax(items))) return [message];
  const rest = [...items];
  const parts: PeerMessage[] = [];
  while (rest.length > 0) {
    const part = new FrameBudget(frameBytesMax).take(rest);
    // A single item that does not fit into a frame is a bug. The codec then throws.
    parts.push({ ...message, [list]: part.length > 0 ? part : rest.splice(0, 1) } as unknown as PeerMessage);
  }
  return parts;
}
