/**
 * Decides when this process writes "expire" for the session of another. Kafka has no sessions of its own here, and the
 * times in its records come from other clocks. So each process measures silence by its own clock.
 *
 * Safe: a node relies on its session for 2/3 of its time after it SENT a step that it has read back. Another process
 * has READ that step later, and waits for the whole time from then. If the node has written a newer step meanwhile,
 * the "expire" is void.
 *
 * Silence counts only while this process reads its own steps back. Otherwise it is Kafka that is silent, and after an
 * outage the first node to return would expire all others.
 */
import type { Session } from "./state.ts";

export class SessionExpiry {
  readonly #gapMaxMs: number;
  /** By writer: the last step of its session, and since when this process has known it. */
  #seen = new Map<string, { readonly lastOffset: number; sinceMs: number }>();
  #readBackAtMs = Number.NEGATIVE_INFINITY;
  #readingSinceMs = 0;

  /** `sessionMs` is that of this process, which writes a step every sixth of it. */
  constructor(sessionMs: number) {
    this.#gapMaxMs = sessionMs / 2;
  }

  onReadBack(nowMs: number): void {
    if (nowMs - this.#readBackAtMs > this.#gapMaxMs) this.#readingSinceMs = nowMs;
    this.#readBackAtMs = nowMs;
  }

  /** Call this after each read. It returns a session again only after another session time of silence. */
  takeSilent(sessions: readonly Session[], nowMs: number): Session[] {
    const before = this.#seen;
    this.#seen = new Map();
    const isReading = nowMs - this.#readBackAtMs <= this.#gapMaxMs;
    const silent: Session[] = [];
    for (const session of sessions) {
      const { writer, lastOffset, sessionMs } = session;
      const known = before.get(writer);
      const seen = known?.lastOffset === lastOffset ? known : { lastOffset, sinceMs: nowMs };
      this.#seen.set(writer, seen);
      if (!isReading || nowMs - Math.max(seen.sinceMs, this.#readingSinceMs) < sessionMs) continue;
      seen.sinceMs = nowMs;
      silent.push(session);
    }
    return silent;
  }
}
