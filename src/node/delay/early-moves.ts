/**
 * Says whether delayed tasks may move to their due partitions before their time (R23c). A node of 0.11.0 starts each
 * record there at once, and no form of the record would make it wait. So it must never fetch one that is not due.
 *
 * Example: at 12:00:00.0 this node moves a task that is due at 12:00:00.8. At 12:00:00.1 a rollback registers a node of
 * 0.11.0. This node moves no further task early, and all nodes refuse links to the new one until 12:00:01.6. It joins
 * the consumer group only after a leader has admitted it, and as a leader it needs links to the in-sync set.
 *
 * Invariants:
 * - Tasks move early only while all registered nodes wait for their time, and the in-sync set has no other node. One
 *   that has lost its registration goes on working for as long as it is in that set.
 * - A node that has moved a task early stays in the in-sync set until that task is due, unless it crashes.
 *
 * All this can go together with `hasRevision18`.
 */
import type { Coordinator, MemberInfo } from "../../backends/coordinator/coordinator.ts";
import { MOVE_AHEAD_MS } from "../../core/member/retries/waiting.ts";
import { toIncarnation } from "../../core/protocol/identity.ts";
import { hasRevision18 } from "../peers/wire/last-release.ts";

/** The node that moves tasks may see a registration later than the leader does. */
const REFUSED_MS = 2 * MOVE_AHEAD_MS;
const READ_AGAIN_MS = 1_000;

export interface EarlyMovesOptions {
  readonly coordinator: Pick<Coordinator, "readInSync">;
  /** Whether the node hears of new registrations. */
  readonly isConnected: () => boolean;
  /** Never goes back. */
  readonly now: () => number;
}

export class EarlyMoves implements Disposable {
  readonly #options: EarlyMovesOptions;
  #members: readonly MemberInfo[] = [];
  #doAllNodesWait = false;
  #refusesUntil = -Infinity;
  /** When the last task that this node has moved early is due. */
  #lastDueAt = -Infinity;
  #hasEnded = false;
  #readTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(options: EarlyMovesOptions) {
    this.#options = options;
  }

  get areAllowed(): boolean {
    return this.#doAllNodesWait && !this.#hasEnded && this.#options.isConnected();
  }

  /** Call this before the move. */
  record(dueInMs: number): void {
    this.#lastDueAt = Math.max(this.#lastDueAt, this.#options.now() + dueInMs);
  }

  /** Call this when the registrations have changed, before a link is judged by them. */
  takeMembers(members: readonly MemberInfo[]): void {
    this.#members = members;
    if (!members.every(hasRevision18)) {
      if (this.#doAllNodesWait) this.#refusesUntil = this.#options.now() + REFUSED_MS;
      this.#doAllNodesWait = false;
    } else if (!this.#doAllNodesWait) void this.#readInSyncSet(members);
  }

  /** Returns why this node has no link to that one yet, or null. The sentence has no colon. */
  whyRefused(member: Pick<MemberInfo, "protocolRevision">): string | null {
    if (this.#options.now() >= this.#refusesUntil || hasRevision18(member)) return null;
    return "a node of an older release joins in a second, when the delayed tasks that are on their way are due";
  }

  /** Ends the early moves. Returns for how many milliseconds the node must put off its drain. */
  end(): number {
    this.#hasEnded = true;
    return Math.max(0, this.#lastDueAt - this.#options.now());
  }

  [Symbol.dispose](): void {
    this.#members = [];
    clearTimeout(this.#readTimer);
  }

  async #readInSyncSet(members: readonly MemberInfo[]): Promise<void> {
    clearTimeout(this.#readTimer);
    const inSync = await this.#options.coordinator.readInSync().catch(() => null);
    if (members !== this.#members) return;
    const registered = new Set(members.map(({ nodeId, bootId }) => toIncarnation(nodeId, bootId)));
    this.#doAllNodesWait = inSync?.value.incarnations.every((each) => registered.has(each)) === true;
    if (!this.#doAllNodesWait) this.#readTimer = setTimeout(() => this.takeMembers(this.#members), READ_AGAIN_MS);
  }
}
