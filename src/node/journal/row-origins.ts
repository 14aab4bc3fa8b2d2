/**
 * Finds out which send a row of `<topic>.later` belongs to. A row does not name the original record, and the record in
 * `<topic>.later` that does is soon compacted away. But a decision names the record that it answers, and every copy has
 * the payload hash of its original.
 *
 * Example: pay-7 is sent as pay:0:1 with 100 cents, and dies. It is sent again as pay:0:2 with 200 cents, moves to
 * `pay.later`, and succeeds as pay.later:1:9. That row has the hash of 200 cents, so its origin is pay:0:2.
 *
 * Of sends with equal payloads, the one that has moved last is taken. That can be the wrong one, but not the wrong
 * payload. The hashes stay in this class, because a caller who may not see a payload could guess it from its hash.
 */
import { carriesTask } from "../../core/protocol/decisions.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import { type NamedPosition, positionText, type TaskEnd } from "../../admin/api/task-end.ts";
import type { NamedRows } from "./format/journal-columns.ts";
import { noteAt } from "./format/journal-notes.ts";

interface Link {
  /** "" if the row has none, or is that of a cancel or a close. */
  readonly payloadHash: string;
  /** Only for a decision. */
  readonly answers: NamedPosition | undefined;
  /** Only for the first record of a task that has bypassed a backlog, and so has no row in its topic. */
  readonly noted: NamedPosition | undefined;
}

interface Send {
  readonly origin: NamedPosition;
  readonly payloadHash: string;
  /** Its newest row is a move to `<topic>.later`. */
  readonly hasMoved: boolean;
}

export class RowOrigins {
  readonly #links = new WeakMap<TaskEnd, Link>();

  /** `end` describes row `i`. */
  note(end: TaskEnd, { topic, payloads, decision, notes }: NamedRows, i: number): void {
    const hasTask = decision === undefined || carriesTask(decision.action);
    const [hi = 0, lo = 0] = hasTask ? [payloads[2 * i], payloads[2 * i + 1]] : [];
    const answers = decision && { topic, partition: decision.answers[0], offset: decision.answers[1] };
    const origin = end.partition < LATER_FROM ? undefined : noteAt(notes, i)?.origin;
    const noted = origin && { topic, partition: origin[0], offset: origin[1] };
    this.#links.set(end, { payloadHash: hi === 0 && lo === 0 ? "" : `${hi}.${lo}`, answers, noted });
  }

  /** Returns the original record for each position of these rows, as far as they tell. They must have been noted. */
  find(ends: readonly TaskEnd[]): Map<string, NamedPosition> {
    const origins = new Map<string, NamedPosition>();
    const inOrder = ends.toSorted((a, b) => Date.parse(a.at) - Date.parse(b.at));
    for (const ofId of Map.groupBy(inOrder, ({ topic, taskId }) => `${topic} ${taskId}`).values())
      this.#link(ofId, origins);
    return origins;
  }

  /** Returns a function that adds `origin` to a row of `<topic>.later`, or to a copy of one, if `ends` tell it. */
  marker(ends: readonly TaskEnd[]): <End extends TaskEnd>(end: End) => End & { readonly origin?: string } {
    const origins = this.find(ends);
    return (end) => {
      const origin = end.partition < LATER_FROM ? undefined : origins.get(positionText(end));
      return origin === undefined ? end : { ...end, origin: positionText(origin) };
    };
  }

  #link(ofId: readonly TaskEnd[], origins: Map<string, NamedPosition>): void {
    /** By origin. The one with the newest row is last. */
    const sends = new Map<string, Send>();
    const originAt = ({ topic, partition, offset }: NamedPosition): NamedPosition | undefined =>
      partition < LATER_FROM ? { topic, partition, offset } : origins.get(positionText({ topic, partition, offset }));
    const hasSucceeded = ofId.some(({ outcome }) => outcome === "executed" || outcome === "checked");
    // The row of a move can be late, so the sends are collected in a round of their own.
    const firsts = ofId.filter((end) => end.partition < LATER_FROM || this.#links.get(end)?.noted !== undefined);
    for (const end of [...firsts, ...ofId]) {
      const { payloadHash = "", answers, noted } = this.#links.get(end) ?? {};
      const origin =
        noted ??
        originAt(end) ??
        (answers && originAt(answers)) ??
        matchPayload([...sends.values()], payloadHash) ??
        (hasSucceeded && end.action === "dismiss" ? findOnlyMoved([...sends.values()]) : undefined);
      if (origin === undefined) continue;
      const name = positionText(origin);
      const send = { origin, payloadHash: sends.get(name)?.payloadHash || payloadHash };
      origins.set(positionText(end), origin);
      sends.delete(name);
      sends.set(name, { ...send, hasMoved: end.outcome === "later" });
    }
  }
}

/**
 * The two rows of a dismissal can push that of its conflict out of the dedup index. Once an id has succeeded, none of
 * its sends waits any more. So one whose rows end with a move has lost its last row.
 */
function findOnlyMoved(sends: readonly Send[]): NamedPosition | undefined {
  const moved = sends.filter(({ hasMoved }) => hasMoved);
  return moved.length === 1 ? moved[0]!.origin : undefined;
}

/** A task without an id of its own has no hash at first, but then it has only one send. */
function matchPayload(sends: readonly Send[], payloadHash: string): NamedPosition | undefined {
  if (sends.length === 1 && (payloadHash === "" || sends[0]!.payloadHash === "")) return sends[0]!.origin;
  const equal = sends.filter((send) => payloadHash !== "" && send.payloadHash === payloadHash);
  return (equal.findLast(({ hasMoved }) => hasMoved) ?? equal.at(-1))?.origin;
}
