/**
 * Monitors the side topics (`.dead`, `.parked` and `.later`). It warns if their settings become weaker, and raises
 * `topic-settings` if they, or those of the cell's topic or a task topic, are unsafe. It raises `copies-gone` if
 * delayed tasks are missing. `GET /task` also asks it whether one task was lost.
 */
import type { UnresolvedTasksRecord } from "../../../backends/coordinator/coordinator.ts";
import { countText } from "../../../admin/text/layout.ts";
import { timeText } from "../../../admin/text/words.ts";
import { isUserDefined } from "../../../tasks/definition/task-type.ts";
import type { OpenedTopic } from "../../topics/opened-topic.ts";
import type { RuntimeLog } from "../../../util/log.ts";
import { type Condition, toConditions } from "./alarms.ts";
import type { TaskAdmin } from "../../../backends/task-log/task-log.ts";
import { EVENT_SHOWN_MS } from "./core-alarms.ts";
import { describeTaskLoss } from "../../topics/task-loss.ts";
import { listSideTopics, checkDurability, type DurabilityReport } from "../../topics/side-topics.ts";
import type { UnresolvedEntry } from "../../unresolved/entry-records.ts";
import type { UnresolvedTaskReconciler } from "../../unresolved/reconciler.ts";
import { describeUnsafeSettings } from "./unsafe-settings.ts";
import { closing } from "../../../util/closing.ts";

type Admin = Pick<TaskAdmin, "describeDurability" | "describeTopic" | "close">;

export interface SideTopicMonitorOptions {
  readonly topics: readonly Pick<OpenedTopic, "task" | "partitions">[];
  /** Whether the cell has not begun to read the topic. Its settings then raise the alarm `start-at`. */
  readonly isNew: (topic: string) => boolean;
  readonly kafkaBrokers: readonly string[];
  /** Only with Kafka as the coordinator: the settings of `<group>.cell` with which no node would start. */
  readonly findCellViolations?: (admin: Admin) => Promise<readonly string[]>;
  readonly unresolvedTasks: Pick<UnresolvedTaskReconciler, "indexes" | "stored">;
  readonly admin: () => Admin;
  /** The side topics that delete old records by time. This set belongs to the runner, and the monitor adds to it. */
  readonly withTimeRetention: Set<string>;
  readonly log: RuntimeLog;
}

const POLL_MS = 30_000;

export class SideTopicMonitor {
  readonly #options: SideTopicMonitorOptions;
  /**
   * By side topic: the last report on its settings. The first look logs nothing, because the node has done that when it
   * started.
   */
  readonly #reports = new Map<string, DurabilityReport>();
  /** The topics whose `<topic>.later` does not exist, and how many tasks waited there. */
  #deleted: ReadonlyMap<string, number> = new Map();
  /** The messages of `topic-settings` by task topic. The subject "" is for the other topics of the cell. */
  #unsafeSettings: ReadonlyMap<string, string> = new Map();
  #pollsAt = 0;

  constructor(options: SideTopicMonitorOptions) {
    this.#options = options;
  }

  /** Call this regularly. `now` is the node's clock. */
  poll(now: number): readonly Condition[] {
    if (now >= this.#pollsAt) {
      this.#pollsAt = Infinity;
      // If the brokers or the coordinator are unreachable, other alarms report it.
      void this.#inspect()
        .catch(() => undefined)
        .then(() => (this.#pollsAt = now + POLL_MS));
    }
    const { indexes } = this.#options.unresolvedTasks;
    const messages = new Map<string, string>();
    for (const { task } of this.#options.topics) {
      const waited = this.#deleted.get(task.topic);
      const gone = indexes.get(task.topic)?.gone;
      if (waited !== undefined) messages.set(task.topic, deletedText(task.laterTopic, waited));
      else if (gone !== undefined && Date.now() < gone.atMs + EVENT_SHOWN_MS)
        messages.set(task.topic, goneText(task.laterTopic, gone));
    }
    return [
      ...toConditions("copies-gone", messages, (topic) => `this node sees no new loss of waiting tasks of ${topic}`),
      ...toConditions(
        "topic-settings",
        this.#unsafeSettings,
        (topic) => `the settings of ${topic || "the cell's own topics"} are safe from now on`,
      ),
    ];
  }

  /** Whether this node knows that the task, which moved to `<topic>.later` at `atMs`, was lost there. */
  async isGone(topic: string, taskId: string, atMs: number): Promise<boolean> {
    if (this.#deleted.has(topic)) return true;
    const unresolved = this.#options.unresolvedTasks.indexes.get(topic);
    if (unresolved?.gone === undefined || !unresolved.isRead || unresolved.gone.atMs < atMs) return false;
    return !(await unresolved.find(taskId)).some(({ kind }) => kind === "later");
  }

  /** Returns the task's entries in `<topic>.later`. The list is empty unless this node owns partition 0 of that topic. */
  async entriesOf(topic: string, taskId: string): Promise<readonly UnresolvedEntry[]> {
    return (await this.#options.unresolvedTasks.indexes.get(topic)?.find(taskId)) ?? [];
  }

  async #inspect(): Promise<void> {
    const { topics, unresolvedTasks } = this.#options;
    await using admin = closing(this.#options.admin());
    const deleted = new Map<string, number>();
    const described = await Promise.all(topics.map(({ task }) => admin.describeTopic(task.laterTopic)));
    for (const [index, { task }] of topics.entries())
      if (described[index] === null) deleted.set(task.topic, (await unresolvedTasks.stored(task.topic)).waiting);
    this.#deleted = deleted;
    if (deleted.size === 0) await this.#inspectSettings(admin);
  }

  async #inspectSettings(admin: Admin): Promise<void> {
    const { topics, isNew, kafkaBrokers, findCellViolations, withTimeRetention, log } = this.#options;
    const sideTopics = listSideTopics(topics);
    const found = await checkDurability(sideTopics, admin);
    for (const report of found) {
      const { name, warning, notice, hasTimeRetention } = report;
      const before = this.#reports.get(name) ?? report;
      this.#reports.set(name, report);
      if (hasTimeRetention) withTimeRetention.add(name);
      if (warning !== "" && warning !== before.warning) log("warn", warning, {});
      if (notice !== "" && notice !== before.notice) log("info", notice, {});
    }
    const settings = new Map(found.map((report) => [report.name, report.settings]));
    const cellViolations = (await findCellViolations?.(admin)) ?? [];
    const tasks = topics.map(({ task }) => task).filter(isUserDefined);
    // A `<topic>.later` is judged together with its task topic.
    const others = sideTopics.filter(({ name }) => !tasks.some(({ laterTopic }) => laterTopic === name));
    const losses = tasks.map((task) => {
      const loss = isNew(task.topic) ? "" : describeTaskLoss(task, settings, kafkaBrokers);
      return [task.topic, loss === "" ? "" : `topic ${task.topic} ${loss}`] as const;
    });
    this.#unsafeSettings = new Map([["", describeUnsafeSettings(others, settings, cellViolations)], ...losses]);
  }
}

const HOW_TO_RESEND =
  "`history --outcome later` lists the tasks that moved there. Send again only those that `task` calls gone, each " +
  "with its own id. One without an id may still run if it was due already";

function deletedText(name: string, waited: number): string {
  return (
    `topic ${name} was deleted, with about ${countText(waited)} waiting tasks: they will not run, and no task can ` +
    `move there. Restart the nodes, which create the topic again. ${HOW_TO_RESEND}`
  );
}

/** A mirrored topic has another id and other offsets, so it cannot be told from a new one with new tasks. */
function goneText(name: string, { count, atMs }: NonNullable<UnresolvedTasksRecord["gone"]>): string {
  return (
    `topic ${name} may have lost about ${countText(count)} waiting tasks so far, the last ones before ${timeText(atMs)}. ` +
    "If it was mirrored or restored, send nothing again: the tasks in the copy will run. Otherwise it was deleted, " +
    `lost its end, or lacks cleanup.policy=compact. ${HOW_TO_RESEND}`
  );
}
