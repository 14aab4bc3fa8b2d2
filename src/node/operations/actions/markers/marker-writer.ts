/**
 * Lets the cancels of one node share their writes to the coordinator (a group commit).
 *
 * All cancel markers are in one record, and each change writes all of it. With 8,000 cancelled tasks that is about
 * 75 kB, once for a new marker and once for each node's confirmation. Ten such cancels a second would exhaust a write
 * quota, and would make each other's compare-and-set fail.
 *
 * So one write is under way at a time, and it carries all changes that have come meanwhile. Before it writes a large
 * record, the writer also lingers for as long as more changes keep coming. Markers that are stored together are
 * confirmed together.
 */
import type { Coordinator } from "../../../../backends/coordinator/coordinator.ts";
import type { CancelMarker, PausesRecord } from "../../../../backends/coordinator/pauses-record.ts";
import { isCostlyToWrite } from "../../../pauses/cancel-markers.ts";

/** It is called again if another node has written at the same time. If it throws, the other changes still count. */
type Change = (markers: readonly CancelMarker[]) => readonly CancelMarker[];

interface WaitingChange extends PromiseWithResolvers<readonly CancelMarker[]> {
  readonly change: Change;
  readonly mayLinger: boolean;
}

/** The linger ends after the first of these steps in which no change has come. */
const LINGER_STEP_MS = 250;
const LINGER_STEPS_MAX = 6;
/**
 * A caller that awaits each cancel before the next is only slowed by a linger. So after one in which no other change
 * has come, this many writes do not wait.
 */
const WRITES_WITHOUT_LINGER = 8;

export class MarkerWriter {
  readonly #coordinator: Pick<Coordinator, "changePauses">;
  readonly #waiting: WaitingChange[] = [];
  readonly #releasedIds = new Map<string, ReadonlySet<string>>();
  #isWriting = false;
  #isCostly = false;
  #writesWithoutLinger = 0;

  constructor(coordinator: Pick<Coordinator, "changePauses">) {
    this.#coordinator = coordinator;
  }

  /** Resolves with all markers as they were stored. */
  write(change: Change, mayLinger: boolean): Promise<readonly CancelMarker[]> {
    const result = Promise.withResolvers<readonly CancelMarker[]>();
    this.#waiting.push({ ...result, change, mayLinger });
    if (this.#isWriting) this.#writesWithoutLinger = 0;
    else void this.#writeAll();
    return result.promise;
  }

  /**
   * The markers' action no longer looks them up by id, so the next cancel may merge them at once. Otherwise a quick series
   * of cancels would fill the record, which every node reads several times for each cancel.
   */
  release(topic: string, ids: ReadonlySet<string>, storedIds: ReadonlySet<string>): void {
    this.#releasedIds.set(topic, this.releasedIdsOf(topic).intersection(storedIds).union(ids));
  }

  releasedIdsOf(topic: string): ReadonlySet<string> {
    return this.#releasedIds.get(topic) ?? new Set();
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    while (this.#waiting.length > 0) {
      if (this.#writesWithoutLinger > 0) this.#writesWithoutLinger--;
      else if (this.#isCostly) await this.#linger();
      await this.#writeBatch(this.#waiting.splice(0));
    }
    this.#isWriting = false;
  }

  async #linger(): Promise<void> {
    const waiting = this.#waiting;
    for (let step = 0, seen = 0; step < LINGER_STEPS_MAX && waiting.length > seen; step++) {
      if (waiting.some(({ mayLinger }) => !mayLinger)) return;
      seen = waiting.length;
      await Bun.sleep(LINGER_STEP_MS);
    }
    if (waiting.length === 1) this.#writesWithoutLinger = WRITES_WITHOUT_LINGER;
  }

  async #writeBatch(batch: readonly WaitingChange[]): Promise<void> {
    const accepted = new Set(batch);
    const changeAll = (record: PausesRecord): PausesRecord => {
      let { marks = [] } = record;
      for (const each of accepted)
        try {
          marks = each.change(marks);
        } catch (error) {
          each.reject(error);
          accepted.delete(each);
          if (accepted.size === 0) throw error;
        }
      return { ...record, marks };
    };
    try {
      const { marks = [] } = await this.#coordinator.changePauses(changeAll);
      this.#isCostly = isCostlyToWrite(marks);
      for (const { resolve } of accepted) resolve(marks);
    } catch (error) {
      for (const { reject } of accepted) reject(error);
    }
  }
}
