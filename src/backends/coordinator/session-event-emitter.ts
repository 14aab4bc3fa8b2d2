/**
 * Emits the `CoordinatorEvent`s of a session to its node, for all coordinators. It drops events that repeat the last
 * members or leader, and all events after `close`.
 */
import { VouchError } from "../../util/errors.ts";
import type { CoordinatorEvent } from "./coordinator.ts";

export class SessionEventEmitter {
  /** The session resolves this when its node is registered for the first time. */
  readonly started = Promise.withResolvers<void>();
  readonly #nodeId: string;
  readonly #sessionMs: number;
  readonly #onEvent: (event: CoordinatorEvent) => void;
  /** The JSON of the last event of each type; "" if the next one must be emitted in any case. */
  #emitted = { members: "", leader: "" };
  /**
   * Since when another session has held this node's id, and whether the second warning was given; null if none does.
   */
  #taken: { readonly sinceMs: number; alarmed: boolean } | null = null;
  #lastWarning = { text: "", atMs: 0 };
  #isClosed = false;

  constructor(nodeId: string, sessionMs: number, onEvent: (event: CoordinatorEvent) => void) {
    this.#nodeId = nodeId;
    this.#sessionMs = sessionMs;
    this.#onEvent = onEvent;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  emit(event: CoordinatorEvent): void {
    if (!this.#isClosed) this.#onEvent(event);
  }

  warn(message: string): void {
    this.emit({ type: "warning", message });
  }

  /** For the error of a request that is retried often. The same text is emitted once per session time-out. */
  warnUnlessRepeated(text: string, nowMs: number): void {
    if (text === this.#lastWarning.text && nowMs - this.#lastWarning.atMs < this.#sessionMs) return;
    this.#lastWarning = { text, atMs: nowMs };
    this.warn(text);
  }

  /** After "connected", the next members and leader are emitted even if they have not changed. */
  emitSessionState(state: "connected" | "suspended" | "lost"): void {
    if (state === "connected") this.#emitted = { members: "", leader: "" };
    this.emit({ type: "session", state });
  }

  /** Returns true if the event was emitted. */
  emitIfChanged(event: Extract<CoordinatorEvent, { type: "members" | "leader" }>): boolean {
    const text = JSON.stringify(event);
    if (text === this.#emitted[event.type]) return false;
    this.#emitted[event.type] = text;
    this.emit(event);
    return true;
  }

  /**
   * Warns that another session holds this node's id, and warns again after two session time-outs. By then, the session
   * of an earlier process would have expired.
   */
  warnIdIsTaken(nowMs: number): void {
    if (this.#taken === null) {
      this.#taken = { sinceMs: nowMs, alarmed: false };
      this.warn(
        `node id ${this.#nodeId} is still registered by another session, perhaps of its last run: waiting until that expires`,
      );
    } else if (!this.#taken.alarmed && nowMs - this.#taken.sinceMs >= 2 * this.#sessionMs) {
      this.#taken.alarmed = true;
      this.warn(
        `node id ${this.#nodeId} is registered by another session that does not expire: does a second process use this node id? ` +
          "Give each its own --node-id, or all --unique-node-id",
      );
    }
  }

  /** Call this when the node has got its id, so that a later clash is warned of anew. */
  registered(): void {
    this.#taken = null;
  }

  close(): void {
    this.#isClosed = true;
    this.started.reject(new VouchError("closed", "the coordinator was closed"));
    this.started.promise.catch(() => undefined); // an unhandled rejection would end the process
  }
}
