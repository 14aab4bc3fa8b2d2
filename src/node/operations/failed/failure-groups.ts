/**
 * The groups of one topic's unresolved failures. Each group has a small number, which `FailureIndex` stores for each
 * task. Groups are reference-counted: a number is reused when the group's last task has left.
 *
 * A group has the dead or parked tasks with the same reason, the same pattern of error, and the same need for a rerun.
 */
import { endName, sideTopicForOutcome, reasonForOutcome } from "../../../core/protocol/outcomes.ts";
import type { FailureGroup } from "../../../admin/api/failures.ts";
import { rerunNeeds as needsOfEnd } from "../../../tasks/records/decision.ts";

export type GroupIdentity = Pick<FailureGroup, "key" | "topic" | "kind" | "reason" | "error" | "rerunNeeds">;

interface Group {
  readonly name: GroupIdentity;
  /** The group's key in `#numbers`. */
  readonly text: string;
  count: number;
  /** One of its tasks, which may have left it since. */
  example: { readonly entry: number; readonly id: string } | null;
}

/** Beyond this many groups, all new errors of a reason share one group. */
export const GROUPS_MAX = 500;
export const OTHER_ERRORS = "(other errors)";

export class FailureGroups {
  readonly #topic: string;
  readonly #hasCheck: boolean;
  readonly #groups: Group[] = [];
  readonly #numbers = new Map<string, number>();
  readonly #free: number[] = [];

  constructor(topic: string, hasCheck: boolean) {
    this.#topic = topic;
    this.#hasCheck = hasCheck;
  }

  at(number: number): Group {
    return this.#groups[number]!;
  }

  /**
   * Adds a task, and returns the number of its group. `end` is its `JournalOutcome`, and `pattern` its error with
   * placeholders. `lacksId` is true if its dead letter has no task id.
   */
  join(end: number, pattern: string, lacksId: boolean): number {
    const text = `${reasonForOutcome(end)} ${this.#needsOf(end, lacksId)} ${pattern}`;
    let number = this.#numbers.get(text);
    if (number === undefined) {
      if (this.#numbers.size >= GROUPS_MAX && pattern !== OTHER_ERRORS) return this.join(end, OTHER_ERRORS, lacksId);
      number = this.#free.pop() ?? this.#groups.length;
      this.#groups[number] = { name: this.identify(end, pattern, lacksId), text, count: 0, example: null };
      this.#numbers.set(text, number);
    }
    this.at(number).count++;
    return number;
  }

  /** Removes a task from its group. -1 means that it had none. */
  leave(number: number): void {
    if (number < 0 || --this.at(number).count > 0) return;
    this.#numbers.delete(this.at(number).text);
    this.#free.push(number);
  }

  /** Describes a group without joining it. Operators pass its `key` to commands. */
  identify(end: number, pattern: string, lacksId: boolean = false): GroupIdentity {
    const topic = this.#topic;
    const reason = reasonForOutcome(end);
    const rerunNeeds = this.#needsOf(end, lacksId);
    const hash = Bun.hash.xxHash3(`${topic} ${reason} ${rerunNeeds} ${pattern}`);
    const key = hash.toString(16).padStart(16, "0").slice(0, 12);
    return { key, topic, kind: kindOf(end), reason, error: pattern, rerunNeeds };
  }

  /** What a rerun of such a task requires, such as a new task id, or the operator's word that it did not happen. */
  #needsOf(end: number, lacksId: boolean): GroupIdentity["rerunNeeds"] {
    return lacksId ? "new-id" : needsOfEnd(endName(end), this.#hasCheck);
  }
}

export function kindOf(end: number): "dead" | "parked" {
  return sideTopicForOutcome(end) === "dead" ? "dead" : "parked";
}
