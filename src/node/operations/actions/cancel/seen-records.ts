/**
 * Limits a cancel or a reschedule to the records that the request names in `only`.
 *
 * Example: inv-7 was sent as invoices:0:3 with 450 cents, and an operator opens the dialog for it. Then it is sent again,
 * as invoices:0:4 with 45,000. The action searches by id, and finds both.
 *
 * Invariant: every search of the action passes through here. So no other record of these ids gets a decision or a
 * marker, however late it arrives.
 */
import type { OnlySeen } from "../../../../admin/api/actions.ts";
import { isSamePosition } from "../../../../core/leader/dedup/task-rows.ts";
import { carriesTask } from "../../../../core/protocol/decisions.ts";
import type { FoundRecord } from "../lookup/backlog-index.ts";
import { withoutCancelled } from "../lookup/earlier-decisions.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import type { LaterRecord } from "../lookup/unfinished-records.ts";
import { NOT_SELECTED, type Tally } from "../progress/tally.ts";

const NOT_SEEN = "another record with this id is unfinished; it was not selected, and is left as it is";

export class SeenRecords {
  readonly #view: LocalTopicView;
  /** The operator's ids, by stored id. Other ids pass, such as those of the replays that a forced cancel stops. */
  readonly #ids: ReadonlyMap<string, string>;
  readonly #origins: Set<string>;
  /** The due times that the operator has seen, by origin. */
  readonly #dueTimes: ReadonlyMap<string, number>;
  /** The records that were left out, by origin. */
  readonly #inBacklog = new Map<string, FoundRecord>();
  readonly #inLater = new Map<string, LaterRecord>();

  constructor(view: LocalTopicView, { ids, only }: OnlySeen & { readonly ids: readonly string[] }) {
    this.#view = view;
    this.#ids = view.lazyIndex.index.byStoredId(only === undefined ? [] : ids);
    this.#origins = new Set(only?.map(({ origin }) => origin));
    this.#dueTimes = new Map(only?.flatMap(({ origin, dueAt }) => (dueAt ? [[origin, Date.parse(dueAt)]] : [])));
  }

  /** Whether the task waits for a time that a reschedule has set, and that the operator has not seen. */
  hasUnseenTime({ task, due }: LaterRecord): boolean {
    if (task?.isRescheduled !== true) return false;
    if (due !== null && task.dueAtMs <= this.#view.node.cellClock.nowMs()) return false;
    const seenMs = this.#dueTimes.get(this.#view.positionText([task.origin.partition, task.origin.offset]));
    return seenMs !== undefined && seenMs !== task.dueAtMs;
  }

  ofBacklog(found: readonly FoundRecord[]): FoundRecord[] {
    return found.filter((each) => {
      const origin = this.#view.positionText([each.partition, each.record.offset]);
      if (!this.#ids.has(each.id) || this.#origins.has(origin)) return true;
      this.#inBacklog.set(origin, each);
      return false;
    });
  }

  ofLaterTopic(found: readonly LaterRecord[]): LaterRecord[] {
    return found.filter((each) => {
      const { task, due } = each;
      // The entry of a failure and an earlier cancel only tell what has become of the id.
      const hasTask = task !== null && (task.decision === null || carriesTask(task.decision.action));
      if (!hasTask || !this.#ids.has(each.id)) return true;
      const origin = this.#view.positionText([task.origin.partition, task.origin.offset]);
      // A record that was named by its present position is known by its origin from now on, because it can move.
      if (due !== null && this.#origins.has(this.#view.positionText(due))) this.#origins.add(origin);
      if (this.#origins.has(origin)) return true;
      this.#inLater.set(origin, each);
      return false;
    });
  }

  /** Gives a result to each id of which an unfinished record was left out. */
  async countOthers(tally: Tally): Promise<void> {
    const unseen = <Found>(found: Map<string, Found>): Found[] =>
      [...found].flatMap(([origin, each]) => (this.#origins.has(origin) ? [] : [each]));
    const [inBacklog, inLater] = [unseen(this.#inBacklog), unseen(this.#inLater)];
    if (inBacklog.length + inLater.length === 0) return;
    const rows = await this.#view.readRows(new Set(this.#ids.keys()));
    // A record that has moved or ended has a row before it is committed.
    const hasRow = ({ id, partition, record: { offset } }: FoundRecord): boolean =>
      rows.get(id)!.some((row) => isSamePosition(row, this.#view.recordAt([partition, offset])));
    const ids = [
      ...inBacklog.flatMap((each) => (hasRow(each) ? [] : each.id)),
      ...(await withoutCancelled(this.#view, inLater, rows)).map(({ id }) => id),
    ];
    for (const id of new Set(ids)) {
      tally.total++;
      tally.count(this.#ids.get(id)!, "refused", NOT_SEEN, { mayStillRun: true, countedAs: NOT_SELECTED });
    }
  }
}
