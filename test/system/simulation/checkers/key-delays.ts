/** R30: how long a key waits after one of its runs has failed or snoozed. V6 and V10 allow for that wait. */
import type { HistoryEvent } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { topicOf } from "../partition-numbers.ts";
import { shared } from "./checker.ts";
import { FREE_BACKOFF, mayBeFreeRepeat } from "./retry-policy.ts";

const DELAY_MS_MAX = 60_000;
/** A gate that waits is looked at this often. */
const POLL_MS = 250;

class KeyDelays implements Observer {
  readonly #world: World;
  /** By topic and key, and by process: the failures in a row, and the end of the key's delay. */
  readonly #delays = new Map<string, Map<number, { failures: number; until: number }>>();

  constructor(world: World) {
    this.#world = world;
  }

  onHistory(event: HistoryEvent): void {
    const { runs, settings, now } = this.#world;
    if (event.type !== "handler-end" || settings.gatherMs === undefined) return;
    const run = runs[event.run - 1]!;
    if (run.key === null) return;
    const byProcess = this.#delays.getOrInsert(`${topicOf(run.partition, settings)}|${run.key}`, new Map());
    if (run.outcome === "success") return void byProcess.delete(run.pid);
    const failures = run.snoozeMs === undefined ? 1 + (byProcess.get(run.pid)?.failures ?? 0) : 0;
    byProcess.set(run.pid, { failures, until: now + Math.min(this.#delayMs(run, failures), DELAY_MS_MAX) });
  }

  #delayMs(run: Run, failures: number): number {
    const { effectSettleMs, retryDelaysMs } = this.#world.settings;
    const isFree = mayBeFreeRepeat(run);
    const mayHaveActed = run.outcome !== "failure" || run.needsCheck === true || isFree;
    return Math.max(
      run.snoozeMs ?? 0,
      isFree ? Math.min(FREE_BACKOFF.maxMs, FREE_BACKOFF.firstMs * 2 ** failures) : 0,
      mayHaveActed ? effectSettleMs : 0,
      ...retryDelaysMs.slice(0, failures),
    );
  }

  /** Whether the last run of this record's key on some node has failed or snoozed so recently that the key waits. */
  isDelayed(partition: number, offset: number): boolean {
    const { log, settings, now } = this.#world;
    const key = log[partition]?.[offset]?.key ?? null;
    if (key === null) return false;
    const byProcess = this.#delays.get(`${topicOf(partition, settings)}|${Buffer.from(key).toString()}`);
    return byProcess?.values().some(({ until }) => now < until + POLL_MS) === true;
  }
}

export const keyDelaysOf = shared((world) => new KeyDelays(world));
