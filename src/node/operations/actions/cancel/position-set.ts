/** A set of positions that needs only one byte for each, if their offsets are close together. It can hold millions. */
import type { PositionInTopic } from "../../../../core/protocol/events.ts";
import { LATER_FROM } from "../../../../core/protocol/identity.ts";

const PAGE = 1_024;
const PARTITIONS = 2 * LATER_FROM;

export class PositionSet {
  size = 0;
  readonly #pages = new Map<number, Uint8Array>();

  has(position: PositionInTopic): boolean {
    return this.#pages.get(pageOf(position))?.[position[1] % PAGE] === 1;
  }

  /** Returns whether the position is new. */
  add(position: PositionInTopic): boolean {
    if (this.has(position)) return false;
    this.#pages.getOrInsertComputed(pageOf(position), () => new Uint8Array(PAGE))[position[1] % PAGE] = 1;
    this.size++;
    return true;
  }

  delete(position: PositionInTopic): boolean {
    if (!this.has(position)) return false;
    this.#pages.get(pageOf(position))![position[1] % PAGE] = 0;
    this.size--;
    return true;
  }

  *all(): Generator<PositionInTopic> {
    for (const [page, bytes] of this.#pages)
      for (let i = bytes.indexOf(1); i >= 0; i = bytes.indexOf(1, i + 1))
        yield [page % PARTITIONS, Math.floor(page / PARTITIONS) * PAGE + i];
  }
}

function pageOf([partition, offset]: PositionInTopic): number {
  return Math.floor(offset / PAGE) * PARTITIONS + partition;
}
