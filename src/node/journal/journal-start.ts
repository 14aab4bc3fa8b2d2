/**
 * What a starting node does until it has read the journal: it chooses between the snapshot and the checkpoints for the
 * old task ids, and knows how far it is. `Journal` calls `load` once, and then reports each read.
 *
 * A snapshot is decoded record by record, which costs several times as much as a checkpoint for the same ids. The records
 * that it replaces usually stay in the journal for long. So the node takes a shortcut: it uses the snapshot only up to
 * the first checkpoint that it needs, and reads the journal from there on.
 *
 * Example: the dedup window begins at offset 1,000, and the snapshot replaces all records below 900,000. The next
 * checkpoint begins at 9,000. The node takes the rows from 1,000 to 8,999 from the snapshot, and reads on at 9,000.
 *
 * Invariant: the core's index has no hole (J12). The retention may delete the records from 9,000 to 499,999 while the
 * node is at 200,000. The snapshot cannot fill that gap: it lacks the rows that its writer had forgotten, and the index
 * would claim to have all rows from 1,000 on. So the core forgets all that it got, and the node starts over without
 * the shortcut. It does the same if the shortcut proves longer than the snapshot, because large records have no
 * checkpoints.
 */
import type { CoreEvent } from "../../core/protocol/events.ts";
import type { LogPart } from "../../backends/task-log/task-log.ts";
import type { Checkpoints } from "./checkpoints.ts";
import type { RowTranslator } from "./journal-rows.ts";
import type { Snapshot } from "./journal-snapshot.ts";
import { type JournalWindow, storedBytesOf } from "./journal-window.ts";
import type { ReplayStart } from "./replay-start.ts";

export interface JournalStartOptions {
  readonly window: JournalWindow;
  readonly checkpoints: Checkpoints;
  readonly rows: RowTranslator;
  readonly post: (event: CoreEvent) => void;
}

/** The offsets [from, to) that the node reads from the journal, although the snapshot replaces them. */
interface Shortcut {
  readonly from: number;
  readonly to: number;
  /** When the reads have taken so many more bytes, the snapshot would have been cheaper. */
  bytesLeft: number;
}

export class JournalStart {
  readonly #options: JournalStartOptions;
  #shortcut: Shortcut | null = null;
  #hasStartedOver = false;
  #isDone = false;
  /** The offset of the first row that the core got; null until that is known. */
  #from: number | null = null;
  #position = 0;

  constructor(options: JournalStartOptions) {
    this.#options = options;
    options.post({ type: "journal-replay", isDone: false, wallMs: Date.now() });
  }

  /** How much the node has read of what the journal had at its start, from 0 to 99; null once it has read all. */
  get percent(): number | null {
    if (this.#isDone) return null;
    if (this.#from === null) return 0;
    const records = Math.max(1, this.#options.window.logEndAtStart - this.#from);
    return Math.min(99, Math.floor((100 * (this.#position - this.#from)) / records));
  }

  /** Posts the rows that must come from the snapshot. Returns the offset from which on the node reads the journal. */
  async load(start: ReplayStart): Promise<number> {
    const { window, checkpoints } = this.#options;
    this.#shortcut = null;
    const offset = await window.open(start, (snapshot, from) => this.#loadSnapshot(snapshot, from, start));
    await checkpoints.find(offset, start.ends);
    return offset;
  }

  /** `from`: where the dedup window begins. Returns the offset up to which the core has got the snapshot's rows. */
  async #loadSnapshot(snapshot: Snapshot, from: number, { offset, ends }: ReplayStart): Promise<number> {
    const { checkpoints, rows, post } = this.#options;
    // This also lets the records that the node writes meanwhile point other starting nodes to the checkpoints.
    await checkpoints.find(snapshot.to, ends);
    // A quiet topic can keep `from` far back. Before `offset`, the checkpoints have mostly forgotten ids of the others.
    const first = this.#hasStartedOver ? null : await checkpoints.next(Math.max(from, offset));
    const to = Math.min(snapshot.to, first?.from ?? Infinity);
    for await (const records of snapshot.parts(from, to)) {
      const entries = records.map(({ offset: at, record }) => rows.toEntry(at, record));
      post({ type: "journal-read", entries, next: 0, skipped: true });
      for (const entry of [entries[0], entries.at(-1)]) if (entry !== undefined) this.#recordPosition(entry.offset);
    }
    if (to < snapshot.to) this.#shortcut = { from: to, to: snapshot.to, bytesLeft: snapshot.bytesFrom(from) };
    return to;
  }

  /**
   * Call this with each read, before the core gets its records. If it returns true, the core has been told to forget
   * its index, and the caller must `load` again.
   *
   * A read always follows the last checkpoint, so a deletion is also noticed if it has only hit records about hanging
   * handlers, which `Checkpoints.take` reads by itself.
   */
  startsOver({ logStart, records, next }: LogPart): boolean {
    const shortcut = this.#shortcut;
    if (shortcut === null) return false;
    for (const record of records) shortcut.bytesLeft -= storedBytesOf(record);
    const isCut = logStart > shortcut.from;
    const isAtEnd = next >= shortcut.to;
    if (isAtEnd) this.#shortcut = null;
    if (!isCut && (isAtEnd || shortcut.bytesLeft >= 0)) return false;
    this.#hasStartedOver = true;
    this.#from = null;
    this.#options.post({ type: "journal-replay", isDone: false, wallMs: Date.now() });
    return true;
  }

  /** Call this when the core has got all rows below `position`. */
  advance(position: number): void {
    if (this.#isDone) return;
    this.#recordPosition(position);
    if (position < this.#options.window.logEndAtStart) return;
    this.#isDone = true;
    this.#shortcut = null;
    this.#options.post({ type: "journal-replay", isDone: true });
  }

  #recordPosition(position: number): void {
    this.#from = Math.min(this.#from ?? position, position);
    this.#position = position;
  }
}
