/**
 * Monitors how far back each topic remembers task ids: its dedup window (J12). It raises `dedup-window` if a window is
 * shorter than the definition asks for, and `ids-deleted` if the journal's retention has deleted rows of a window. Its
 * poll also passes the journal topic's retention to the journal, which writes ids forward before they expire.
 */
import type { WindowSize } from "../../../core/journal/id-index.ts";
import type { TaskType } from "../../../tasks/definition/task-type.ts";
import type { DedupWindow } from "../../../admin/api/node-status.ts";
import { ageText, counted } from "../../../admin/text/words.ts";
import type { RuntimeLog } from "../../../util/log.ts";
import { type Condition, toConditions } from "./alarms.ts";
import type { TaskAdmin } from "../../../backends/task-log/task-log.ts";
import { EVENT_SHOWN_MS } from "./core-alarms.ts";
import type { Age } from "../../journal/journal-ages.ts";
import type { Remembered } from "../../../core/journal/id-memory.ts";
import { computeJournalBytes } from "../../journal/journal-topic.ts";
import type { RetentionLoss } from "../../journal/journal-window.ts";
import type { Journal } from "../../journal/journal.ts";
import { closing } from "../../../util/closing.ts";

const SETTINGS_FIRST_MS = 5_000;
const SETTINGS_EVERY_MS = 60_000;
/** The suggested `--remember` is larger by this factor, because the rate of a topic varies. */
const ADVICE_FACTOR = 1.1;

export interface DedupWindowMonitorOptions {
  readonly journal: Pick<Journal, "poll" | "window">;
  readonly journalTopic: string;
  readonly remember: number;
  readonly canRemember: (ids: number) => boolean;
  /** The cell's topics, by their number. */
  readonly topics: readonly string[];
  readonly tasks: readonly Pick<TaskType, "topic" | "dedupWindowMs">[];
  readonly admin: () => Pick<TaskAdmin, "describeDurability" | "close">;
  readonly log: RuntimeLog;
}

export class DedupWindowMonitor {
  readonly #options: DedupWindowMonitorOptions;
  /**
   * The journal's retention. `bytes` is capped at the recommended size: with a longer retention, snapshots should come
   * just as often, because they also limit what a starting node must read.
   */
  #retention: Age;
  /** When the journal topic's settings are read next; null before the first poll, and Infinity during a read. */
  #settingsAt: number | null = null;
  /** What was last logged about those settings; "" if they are fine. */
  #settingsWarning = "";
  /** By topic: the message of the alarm `dedup-window`. */
  #short: ReadonlyMap<string, string> = new Map();
  #cut = { message: "", at: -Infinity };

  constructor(options: DedupWindowMonitorOptions) {
    this.#options = options;
    this.#retention = { bytes: computeJournalBytes(options.remember), ms: Infinity };
  }

  status({ windows }: Remembered): readonly DedupWindow[] {
    return windows.map(({ topic, ids, share, atMs }) => ({
      topic: this.#options.topics[topic] ?? "?",
      ids,
      ageMs: Math.max(0, Math.round(Date.now() - atMs)),
      isFull: ids >= share,
    }));
  }

  /** Call this regularly. `now` is the node's clock. */
  poll(ids: Remembered, leads: boolean, now: number): readonly Condition[] {
    const { journal, journalTopic, remember } = this.#options;
    this.#settingsAt ??= now + SETTINGS_FIRST_MS;
    if (now >= this.#settingsAt) void this.#readSettings(now);
    journal.poll(ids, leads ? this.#retention : null);
    const cut = journal.window.takeRetentionLoss(ids);
    if (cut !== null) this.#cut = { message: cutText(journalTopic, remember, cut), at: now };
    // While a node is still replaying the journal, its windows end in the past, and their length means nothing.
    if (journal.window.isRead(ids)) this.#short = this.#tooShort(ids.windows);
    const kept = `the journal ${journalTopic} has deleted no remembered task ids for ${ageText(EVENT_SHOWN_MS)}`;
    return [
      ...toConditions("ids-deleted", now < this.#cut.at + EVENT_SHOWN_MS ? this.#cut.message : "", () => kept),
      ...toConditions("dedup-window", this.#short, (topic) => `${topic} remembers long enough again`),
    ];
  }

  /**
   * A full window holds between 100 and 125 % of its share of `--remember`. Its age is scaled to exactly the share, so
   * that the alarm does not flap.
   */
  #tooShort(windows: readonly WindowSize[]): ReadonlyMap<string, string> {
    const { tasks, topics, remember, canRemember } = this.#options;
    const messages = new Map<string, string>();
    for (const { topic, ids, share, atMs } of windows) {
      const name = topics[topic]!;
      const neededMs = tasks.find((task) => task.topic === name)?.dedupWindowMs ?? 0;
      const ms = (Math.max(1, Date.now() - atMs) * share) / ids;
      if (ids < share || ms >= neededMs) continue;
      // Every topic that has used up its share would get the larger share too.
      const wanted = (share * neededMs) / ms;
      const sum = windows.reduce((all, other) => all + (other.ids >= share ? wanted : other.ids), 0);
      const advice = Math.ceil(Number((ADVICE_FACTOR * sum).toPrecision(2)));
      const cure = canRemember(advice)
        ? `${advice} would do`
        : `it takes ${advice} ids, more than this node can remember: lower dedupWindowMs, or spread the tasks over more cells`;
      messages.set(
        name,
        `${name} remembers its task ids for only ${ageText(ms)}, and its dedupWindowMs asks for ${ageText(neededMs)}: ` +
          `a later duplicate runs again. --remember is ${remember}; at the present rate, ${cure}`,
      );
    }
    return messages;
  }

  async #readSettings(now: number): Promise<void> {
    const { journalTopic: name, remember, log } = this.#options;
    const wanted = computeJournalBytes(remember);
    this.#settingsAt = Infinity;
    try {
      await using admin = closing(this.#options.admin());
      const { retentionBytes, retentionMs } = (await admin.describeDurability([name])).get(name)!;
      const bytes = Math.min(wanted, limitOf(retentionBytes));
      const ms = limitOf(retentionMs);
      this.#retention = { bytes, ms };
      const warning = [
        ...(ms < Infinity ? [`retention.ms is ${ms}, should be -1`] : []),
        ...(bytes < wanted ? [`retention.bytes is ${bytes}, should be ${wanted}`] : []),
      ].join("; ");
      if (warning !== "" && warning !== this.#settingsWarning)
        log(
          "warn",
          `the journal ${name} deletes rows early, so task ids are written forward more often: ${warning}`,
          {},
        );
      this.#settingsWarning = warning;
    } catch {
      // The last settings are used until the next read. If the brokers are unreachable, the alarm `journal` reports it.
    }
    this.#settingsAt = now + SETTINGS_EVERY_MS;
  }
}

function limitOf(setting: number | null): number {
  return setting === null || setting < 0 ? Infinity : setting;
}

function cutText(journal: string, remember: number, { count, of }: RetentionLoss): string {
  const gone = counted(count, of);
  return (
    `the journal ${journal} has deleted rows whose task ids the cell should remember, so their duplicates can run ` +
    `again. Gone: ${gone}. Give the topic retention.ms=-1 and retention.bytes=${computeJournalBytes(remember)} or more`
  );
}
