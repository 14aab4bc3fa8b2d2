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
 * one is lost, or B runs the last release, the row comes at the usual pace.
 */
import type { JournalEntry } from "../../../core/protocol/rows.ts";
import { candidateTaskIds } from "../../../tasks/records/task-id.ts";
import { WakeUp } from "../../../util/waiting.ts";
import { NotServing } from "../http/route.ts";
import type { NodeWith } from "../node-handle.ts";

type HoldingNode = NodeWith<"core" | "names" | "now" | "options", "hasher" | "journal" | "peers">;

export interface WaitQuestion {
  readonly topic: string;
  readonly ids: readonly string[];
  /** The size of the request's body. */
  readonly bytes: number;
}

interface Held {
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

export class HeldRequests implements Disposable {
  readonly #node: HoldingNode;
  /** By the low word of an id's hash. */
  readonly #waiting = new Map<number, { readonly held: Held; readonly index: number }[]>();
  readonly #all = new Set<Held>();
  #idCount = 0;
  #bytes = 0;
  /** The offset after the last record that `#takeRecord` has seen. */
  #readTo = 0;
  #isClosed = false;

  constructor(node: HoldingNode) {
    this.#node = node;
    const { journal, peers } = node.parts;
    journal.onRecord = (entry) => this.#takeRecord(entry);
    peers.onAwaitedWritten = (hashes) => {
      if (hashes.some((hashLo) => this.#waiting.has(hashLo))) journal.pace.skipPauses();
    };
  }

  /** Logs a warning if there is none. */
  hasRoom({ ids, bytes }: WaitQuestion): boolean {
    const fits = this.#idCount + ids.length <= HELD_MAX.ids && this.#bytes + bytes <= HELD_MAX.bytes;
    if (fits && this.#all.size < HELD_MAX.requests) return true;
    this.#node.options.log("warn", FULL, {});
    return false;
  }

  /** Asks all nodes to write the rows of these ids at once. Returns each id's hashes, one for each stored form. */
  announce({ topic, ids }: WaitQuestion): readonly (readonly number[])[] {
    const { names, parts } = this.#node;
    const topicIndex = names.topics.indexOf(topic);
    const hashes = ids.map((id) => candidateTaskIds(id).map((each) => parts.hasher.taskIdPair(topicIndex, each)[1]));
    parts.peers.announce({ type: "awaited", hashes: Uint32Array.from(hashes.flat()) });
    // Nobody announces a row that is acknowledged before its writer hears of the wait.
    parts.journal.pace.skipPauses();
    return hashes;
  }

  /**
   * Yields the indexes of the ids that are worth a look: first all, and then those that may have ended. It ends after
   * `holdMs`, or when the caller has left or the node stops.
   * @throws NotServing
   */
  async *hold(question: WaitQuestion, holdMs: number, signal: AbortSignal): AsyncGenerator<readonly number[], void> {
    if (this.#isClosed) throw new NotServing("this node stops");
    const { core, now, parts } = this.#node;
    const held: Held = { changed: new Set(), wakeUp: new WakeUp() };
    const hashes = this.announce(question);
    const endsAt = now() + holdMs;
    const isOver = (): boolean => now() >= endsAt || signal.aborted || this.#isClosed;
    signal.addEventListener("abort", () => held.wakeUp.wake());
    this.#add(held, question, hashes);
    try {
      let looksAt = -Infinity;
      do {
        const looksAtAll = now() >= looksAt;
        const indexes = [...(looksAtAll ? question.ids.keys() : held.changed)];
        held.changed.clear();
        if (looksAtAll) looksAt = now() + Math.max(LOOK_AGAIN_MS, LOOK_AGAIN_MS_PER_ID * this.#idCount);
        // The look-up needs the rows in the core's index, and a busy core has other events to handle first.
        const readTo = this.#readTo;
        while (core.ids.readTo < Math.min(readTo, parts.journal.end) && !isOver()) await Bun.sleep(1);
        if (indexes.length > 0) yield indexes;
        await held.wakeUp.wait(Math.ceil(Math.max(0, Math.min(looksAt, endsAt) - now())));
      } while (!isOver());
    } finally {
      this.#delete(held, question, hashes);
    }
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const { wakeUp } of this.#all) wakeUp.wake();
  }

  #add(held: Held, { ids, bytes }: WaitQuestion, hashes: readonly (readonly number[])[]): void {
    this.#all.add(held);
    this.#idCount += ids.length;
    this.#bytes += bytes;
    for (const [index, ofId] of hashes.entries()) {
      const waiter = { held, index };
      for (const hashLo of ofId) {
        const others = this.#waiting.get(hashLo);
        if (others === undefined) this.#waiting.set(hashLo, [waiter]);
        else others.push(waiter);
      }
    }
  }

  #delete(held: Held, { ids, bytes }: WaitQuestion, hashes: readonly (readonly number[])[]): void {
    this.#all.delete(held);
    this.#idCount -= ids.length;
    this.#bytes -= bytes;
    for (const hashLo of new Set(hashes.flat())) {
      const others = this.#waiting.get(hashLo)!.filter((waiter) => waiter.held !== held);
      if (others.length === 0) this.#waiting.delete(hashLo);
      else this.#waiting.set(hashLo, others);
    }
  }

  #takeRecord({ offset, rows }: JournalEntry): boolean {
    this.#readTo = offset + 1;
    if (this.#waiting.size === 0) return false;
    let isAwaited = false;
    for (const { hashes } of rows)
      for (let i = 1; i < hashes.length; i += 2) {
        const waiters = this.#waiting.get(hashes[i]!);
        if (waiters === undefined) continue;
        isAwaited = true;
        for (const { held, index } of waiters) {
          if (held.changed.size === 0) held.wakeUp.wake();
          held.changed.add(index);
        }
      }
    return isAwaited;
  }
}
