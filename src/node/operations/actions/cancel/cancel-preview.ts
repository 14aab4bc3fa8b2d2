/**
 * What the dry run of a cancel says about the tasks for which the cancel can be too late. Their outcome is "pending",
 * as for every task that a dry run selects. Only the words differ.
 *
 * Example: 40 payments wait for a retry after a timeout, and 14 of them were charged. "40 would be cancelled" would
 * promise that nobody is charged. A dry run asks no check, so it cannot name the 14. It says that all 40 depend on it.
 */
import type { PositionInTopic } from "../../../../core/protocol/events.ts";
import { DedupClass } from "../../../../core/protocol/outcomes.ts";
import { DeadLetterHeader } from "../../../../tasks/records/dead-letter.ts";
import { readHeaderText } from "../../../../tasks/records/headers.ts";
import { DueRecord } from "../../../../tasks/records/later.ts";
import { reasonMeansMayHaveRun } from "../../../../tasks/records/redrive.ts";
import type { TaskRecord } from "../../../../backends/task-log/task-log.ts";
import { mayHaveRun } from "../lookup/too-late.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import type { Commits } from "../lookup/unfinished-records.ts";
import type { ActionContext } from "../markers/cancel-marker-store.ts";
import type { Preview } from "../progress/tally.ts";

const IN_DOUBT = "an attempt may have had its effect";
const TOO_LATE: Preview = { text: `it would be too late: ${IN_DOUBT}`, countedAs: "would be too late" };
const UNLESS_CHECKED: Preview = {
  text: `it would be too late, or cancelled if its check finds no effect: ${IN_DOUBT}`,
  countedAs: "would be too late, or cancelled if the check finds no effect",
};
const IF_BEGUN: Preview = {
  text: "it has begun or is about to: it would be too late if an attempt runs or is in doubt",
  countedAs: "would be too late if an attempt runs or is in doubt",
};
const MEANING = `"too late" means that ${IN_DOUBT}, but no further one starts`;

/** For a task that may have run. No check is asked in a pause. */
export function previewInDoubt({ mayHaveCheck, node, topic }: LocalTopicView): Preview {
  return mayHaveCheck && !node.parts.pauses.has(topic) ? UNLESS_CHECKED : TOO_LATE;
}

/** Counts the tasks of `cancel --waiting --dry-run`. */
export class WaitingPreview {
  readonly #context: ActionContext;
  readonly #commits: Commits;
  /** The ids of tasks that look harmless, but have a row that may put them in doubt. */
  readonly #suspects: string[] = [];
  #mayBeTooLate = false;

  constructor(context: ActionContext, commits: Commits) {
    this.#context = context;
    this.#commits = commits;
  }

  /** `first` is the position of the task's original record. */
  add(record: TaskRecord, first: PositionInTopic, id: string): void {
    const { view, records } = this.#context;
    const hasMoved = record instanceof DueRecord;
    const isInDoubt = hasMoved
      ? reasonMeansMayHaveRun(readHeaderText(record.laterHeaders, DeadLetterHeader.reason))
      : view.tableOf(first[0])?.isDirty(first[1]) === true;
    const rows = isInDoubt ? [] : view.locateRows(view.lazyIndex.index.storedId(id));
    if (isInDoubt) this.#count(id, previewInDoubt(view));
    else if (rows.some(({ outcomeClass }) => outcomeClass >= DedupClass.unknown)) this.#suspects.push(id);
    else this.#count(id, !hasMoved && records.statusOf(first, this.#commits) === "may-run" ? IF_BEGUN : undefined);
  }

  async finish(): Promise<void> {
    const { view, tally } = this.#context;
    const storedId = (id: string): string => view.lazyIndex.index.storedId(id);
    const rows = await view.readRows(new Set(this.#suspects.map(storedId)), DedupClass.unknown);
    // `cancel --waiting` asks the check only about a task's last attempt.
    for (const id of this.#suspects) this.#count(id, mayHaveRun(rows.get(storedId(id))!) ? TOO_LATE : undefined);
    if (this.#mayBeTooLate) tally.cautions.push(MEANING);
  }

  #count(id: string, preview: Preview | undefined): void {
    this.#mayBeTooLate ||= preview !== undefined;
    this.#context.tally.countSelected(id, preview);
  }
}
