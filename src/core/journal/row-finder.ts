/**
 * A hash index over the rows of one journal record, which can have thousands of them. The leader's cache of journal
 * records builds one, to compare full task ids without a scan.
 */
import { type JournalEntry, type JournalRows, countTaskIds } from "../protocol/rows.ts";

export interface FoundRow {
  readonly rows: JournalRows;
  readonly i: number; // the index of the row in `rows`
}

/**
 * A link has three numbers: where the link before it ends (0 if there is none), the part, and the row in that part. A
 * part is the rows of one partition.
 */
const LINK_WORDS = 3;
const NOT_BUILT = new Int32Array(0);

/**
 * Finds the rows of one journal record by the hash of their task id. Hashes that end with the same bits form a chain.
 */
export class RowFinder {
  readonly entry: JournalEntry;
  /** For each chain: where its last link ends in `#links`. 0: the chain is empty. */
  #last = NOT_BUILT;
  #links = NOT_BUILT;

  constructor(entry: JournalEntry) {
    this.entry = entry;
  }

  /** Most records are never searched, so this waits for the first search. */
  #build(): void {
    const parts = this.entry.rows;
    const count = countTaskIds(parts);
    this.#last = new Int32Array(2 ** Math.ceil(Math.log2(count + 1)));
    this.#links = new Int32Array(LINK_WORDS * count);
    let end = 0;
    for (const [part, { hashes }] of parts.entries()) {
      for (let i = 0; 2 * i < hashes.length; i++) {
        const chain = hashes[2 * i + 1]! & (this.#last.length - 1);
        this.#links[end++] = this.#last[chain]!;
        this.#links[end++] = part;
        this.#links[end++] = i;
        this.#last[chain] = end;
      }
    }
  }

  /** `hi` and `lo` are the 32-bit halves of the hash. Returns the rows in the order in which the record has them. */
  find(hi: number, lo: number): FoundRow[] {
    if (this.#last === NOT_BUILT) this.#build();
    const found: FoundRow[] = [];
    const links = this.#links;
    for (let end = this.#last[lo & (this.#last.length - 1)]!; end > 0; end = links[end - LINK_WORDS]!) {
      const rows = this.entry.rows[links[end - 2]!]!;
      const i = links[end - 1]!;
      if (rows.hashes[2 * i + 1] === lo && rows.hashes[2 * i] === hi) found.push({ rows, i });
    }
    return found.length > 1 ? found.reverse() : found;
  }
}
