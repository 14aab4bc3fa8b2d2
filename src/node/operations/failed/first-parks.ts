/**
 * Finds the errors of the tasks that were parked again without a run (`readFirstPark`), for `FailureIndex`. A rerun
 * still uses the task's newest dead letter, which says what operators have decided.
 */
import { readFirstPark, type UnresolvedEntry } from "../../unresolved/entry-records.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import { deadLetterKeys, entryKeys, type KeyRules } from "./dead-letter-keys.ts";
import type { LetterPositions } from "./letter-positions.ts";

/** The dead letter of a first park. `packedPosition` is -1 unless it was found. */
export interface FirstPark {
  readonly entry: number;
  readonly taskId: string;
  readonly key: number;
  /** Of the record that was parked first. */
  readonly position: string;
  packedPosition: number;
  pattern: string;
}

export class FirstParks {
  readonly byEntry = new Map<number, FirstPark>();
  readonly #rules: KeyRules;

  constructor(rules: KeyRules) {
    this.#rules = rules;
  }

  add(unresolved: UnresolvedEntry): void {
    const origin = readFirstPark(unresolved);
    if (origin === unresolved.origin) return;
    const entry = unresolved.record.offset;
    const { key } = entryKeys({ ...unresolved, origin }, this.#rules);
    this.byEntry.set(entry, {
      entry,
      taskId: unresolved.taskId,
      key,
      position: origin,
      packedPosition: -1,
      pattern: "",
    });
  }

  /** Returns the headers of the first parks of these entries, by entry. */
  async readHeaders(
    entries: readonly number[],
    positions: LetterPositions,
  ): Promise<Map<number, TaskRecord["headers"]>> {
    const located = entries
      .flatMap((entry) => this.byEntry.get(entry) ?? [])
      .filter((park) => park.packedPosition >= 0);
    const found = new Map<number, TaskRecord["headers"]>();
    for await (const [{ entry, key }, deadLetter] of positions.read(located))
      if (deadLetter !== null && deadLetterKeys(deadLetter, this.#rules)?.key === key)
        found.set(entry, deadLetter.headers);
    return found;
  }
}
