/**
 * Holds the requests of clients that wait for tasks, and wakes each when one of its ids gets a row in the journal.
 *
 * Rows are written in batches and read with pauses, which together can take a second. Only awaited ids skip both:
 *
 * 1. A client asks node A about `order-7`. A announces the id's hash to all nodes (`Peers.announce`).
 * 2. The task ends on node B, which writes its rows at once (`core/member/state/rows.ts`).
 * 3. The journal acknowledges them, and B announces that.
 * 4. A ends its reader's pause, reads the row, and wakes the request, which looks the id up like any other.
 *
 * Invariant: an answer comes only from the look-up, and so from what Kafka has stored. The announcements are hints. If
 * one is lost, the row comes at the usual pace.
 */
import type { JournalEntry } from "../../../core/protocol/rows.ts";
import { WakeUp, yieldToEventLoop } from "../../../util/waiting.ts";
import { NotServing } from "../http/route.ts";
import type { NodeWith } from "../node-handle.ts";
import { type AwaitedTask, NO_ROW, type ResultSearch } from "../task-status/result-search.ts";

type HoldingNode = NodeWith<"core" | "now" | "options", "journal" | "peers">;

export interface WaitQuestion {
  readonly tasks: readonly AwaitedTask[];
  /** The size of the request's body. */
  readonly bytes: number;
}

/** Some of a request's ids, which are worth a look-up. */
export interface Look {
  readonly indexes: readonly number[];
  readonly haveRows: boolean;
}

/** For each form in which a row can have an id: the low word of its hash, and the index of the id. */
interface Forms {
  readonly hashes: Uint32Array;
  readonly indexes: Uint32Array;
}

interface Held extends WaitQuestion, Forms {
  /** The indexes of the ids that have got a row since the last look. */
  readonly changed: Set<number>;
  readonly wakeUp: WakeUp;
}

/** Of all requests that a node holds. */
export const HELD_MAX = { requests: 2_000, ids: 50_000, bytes: 8 * 1024 * 1024 } as const;
const FULL =
  `clients wait for more than this node can hold (${HELD_MAX.requests} requests, ${HELD_MAX.ids} ids or ` +
  `${HELD_MAX.bytes} bytes), so further waits poll, and hear of an end later`;
/** An id can end without a new row: its other record can go, or it has died before the journal's first row. */
const LOOK_AGAIN_MS = 1_000;
/** Such ends are rare. With thousands of ids, a look at them all can wait for the next request. */
const LOOK_AGAIN_MS_PER_ID = 2;
const LOOK_IDS_MAX = 200;
const FILTER_SLOTS = 2 ** 20;

export class HeldRequests implements Disposable {
  readonly #node: HoldingNode;
  readonly #results: ResultSearch;
  readonly #all = new Set<Held>();
  /**
   * A counting filter of their hashes, which spares most rows a search through the requests. A `Map` would be rebuilt
   * whenever the requests end and come again, and leave megabytes of garbage each time.
   */
  readonly #filter = new Uint16Array(FILTER_SLOTS);
  #idCount = 0;
  #bytes = 0;
  /** The offset after the last record that `#takeRecord` has seen. */
  #readTo = 0;
  #isClosed = false;

  constructor(node: HoldingNode, results: ResultSearch) {
    this.#node = node;
    this.#results = results;
    const { journal, peers } = node.parts;
    journal.onRecord = (entry) => this.#takeRecord(entry);
    peers.onAwaitedWritten = (hashes) => {
      if (hashes.some((hashLo) => this.#mayHold(hashLo))) journal.pace.skipPauses();
    };
  }

  /** Logs a warning if there is none. */
  hasRoom({ tasks, bytes }: WaitQuestion): boolean {
    const fits = this.#idCount + tasks.length <= HELD_MAX.ids && this.#bytes + bytes <= HELD_MAX.bytes;
    if (fits && this.#all.size < HELD_MAX.requests) return true;
    this.#node.options.log("warn", FULL, {});
    return false;
  }

  /** Asks all nodes to write the rows of these ids at once. */
  announce({ tasks }: WaitQuestion): Forms {
    const { parts } = this.#node;
    const hashes = new Uint32Array(tasks.flatMap((task) => task.hashes.map((pair) => pair[1])));
    const indexes = new Uint32Array(tasks.flatMap((task, index) => task.hashes.map(() => index)));
    parts.peers.announce({ type: "awaited", hashes });
    // Nobody announces a row that is acknowledged before its writer hears of the wait.
    parts.journal.pace.skipPauses();
    return { hashes, indexes };
  }

  /**
   * Yields all ids, and then those that may have ended. It ends after
   * `holdMs`, or when the caller has left or the node stops.
   * @throws NotServing
   */
  async *hold(question: WaitQuestion, holdMs: number, signal: AbortSignal): AsyncGenerator<Look, void> {
    if (this.#isClosed) throw new NotServing("this node stops");
    const { core, now, parts } = this.#node;
    const held: Held = { ...question, ...this.announce(question), changed: new Set(), wakeUp: new WakeUp() };
    const endsAt = now() + holdMs;
    const isOver = (): boolean => now() >= endsAt || signal.aborted || this.#isClosed;
    signal.addEventListener("abort", () => held.wakeUp.wake());
    this.#all.add(held);
    this.#count(held, 1);
    try {
      let looksAt = -Infinity;
      do {
        const looksAtAll = now() >= looksAt;
        const changed = [...held.changed];
        held.changed.clear();
        if (looksAtAll) looksAt = now() + Math.max(LOOK_AGAIN_MS, LOOK_AGAIN_MS_PER_ID * this.#idCount);
        // The look-up needs the rows in the core's index. It usually has them in this pass of the event loop.
        const readTo = this.#readTo;
        const isBehind = (): boolean => core.ids.readTo < Math.min(readTo, parts.journal.end);
        if (isBehind()) await yieldToEventLoop();
        while (isBehind() && !isOver()) await Bun.sleep(1);
        if (looksAtAll) yield* this.#splitIntoLooks(held);
        else if (changed.length > 0) yield { indexes: changed, haveRows: true };
        await held.wakeUp.wait(Math.ceil(Math.max(0, Math.min(looksAt, endsAt) - now())));
      } while (!isOver());
    } finally {
      this.#all.delete(held);
      this.#count(held, -1);
    }
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const { wakeUp } of this.#all) wakeUp.wake();
  }

  /**
   * What a look needs stays in memory until its end, so each has few ids. Those whose rows lie together in the journal
   * share a look, and so its reads from Kafka.
   */
  *#splitIntoLooks({ tasks }: Held): Generator<Look, void> {
    const rows = tasks.map((task) => this.#results.newestRowOf(task));
    const sorted = [...tasks.keys()].sort((a, b) => rows[b]! - rows[a]!);
    for (const [haveRows, all] of Map.groupBy(sorted, (index) => rows[index] !== NO_ROW))
      for (let from = 0; from < all.length; from += LOOK_IDS_MAX)
        yield { indexes: all.slice(from, from + LOOK_IDS_MAX), haveRows };
  }

  #count({ tasks, bytes, hashes }: Held, change: 1 | -1): void {
    this.#idCount += change * tasks.length;
    this.#bytes += change * bytes;
    for (const hashLo of hashes) this.#filter[hashLo % FILTER_SLOTS]! += change;
  }

  #mayHold(hashLo: number): boolean {
    return this.#filter[hashLo % FILTER_SLOTS] !== 0;
  }

  #takeRecord({ offset, rows }: JournalEntry): boolean {
    this.#readTo = offset + 1;
    if (this.#all.size === 0) return false;
    let isAwaited = false;
    for (const { hashes } of rows)
      for (let i = 1; i < hashes.length; i += 2)
        if (this.#mayHold(hashes[i]!)) isAwaited = this.#wake(hashes[i]!) || isAwaited;
    return isAwaited;
  }

  /** Returns whether any request has this hash. */
  #wake(hashLo: number): boolean {
    let isFound = false;
    for (const { hashes, indexes, changed, wakeUp } of this.#all)
      for (let at = hashes.indexOf(hashLo); at >= 0; at = hashes.indexOf(hashLo, at + 1)) {
        if (changed.size === 0) wakeUp.wake();
        changed.add(indexes[at]!);
        isFound = true;
      }
    return isFound;
  }
}
