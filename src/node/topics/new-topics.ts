/**
 * Watches the topics that are new to the cell and could not begin when this node started (`topic-start.ts`). One that is
 * missing, or whose settings lose tasks, begins without a restart once it exists with safe settings. One that lacks its
 * `startAt` needs another definition, so only its message is kept up to date.
 */
import type { Coordinator } from "../../backends/coordinator/coordinator.ts";
import type { TaskAdmin, TaskLog } from "../../backends/task-log/task-log.ts";
import { closing } from "../../util/closing.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { mapConcurrently } from "../../util/map-concurrently.ts";
import { BackgroundPoll } from "../../util/waiting.ts";
import type { OpenedTopic } from "./opened-topic.ts";
import { describeTaskLoss, type SettingsByTopic } from "./task-loss.ts";
import { beginTopic, countUnread, waitText } from "./topic-start.ts";

export interface NewTopicsOptions {
  readonly coordinator: Pick<Coordinator, "ensureTopic" | "replaceTopic">;
  readonly taskLog: Pick<TaskLog, "admin">;
  readonly consumer: { readonly groupId: string };
  readonly kafkaBrokers: readonly string[];
  readonly log: RuntimeLog;
}

export class NewTopics {
  /** By topic that waits: how many of its records would run if it began now. */
  readonly unreadRecords = new Map<string, number>();
  readonly #options: NewTopicsOptions;
  readonly #onBegin: (topic: string) => void;
  readonly #topics: Map<string, OpenedTopic>;
  readonly #missing: Set<string>;
  readonly #messages: Map<string, string>;
  /** If the brokers or the coordinator are unreachable, other alarms report it. */
  readonly #poll = new BackgroundPoll(0);

  constructor(options: NewTopicsOptions, own: readonly OpenedTopic[], onBegin: (topic: string) => void) {
    this.#options = options;
    this.#onBegin = onBegin;
    const unread = own.filter(({ record }) => record.startAt === "wait");
    this.#topics = new Map(unread.map((each) => [each.task.topic, each]));
    this.#missing = new Set(unread.flatMap(({ task, partitions }) => (partitions === 0 ? task.topic : [])));
    this.#messages = new Map(unread.flatMap(({ task, waiting }) => (waiting === "" ? [] : [[task.topic, waiting]])));
  }

  /** The messages of the alarm `start-at`, by topic. The map follows the changes. */
  get messages(): ReadonlyMap<string, string> {
    return this.#messages;
  }

  get missing(): ReadonlySet<string> {
    return this.#missing;
  }

  /** Whether this node must not read the topic yet. */
  has(topic: string): boolean {
    return this.#topics.has(topic);
  }

  /** Call this every few seconds. */
  poll(): void {
    if (this.#topics.size > 0) this.#poll.runIfDue(0, () => this.#inspect());
  }

  async #inspect(): Promise<void> {
    await using admin = closing(this.#options.taskLog.admin());
    const topics = await this.#findExisting(admin);
    if (topics.length === 0) return;
    const settings = await admin.describeDurability(topics.flatMap(({ task }) => [task.topic, task.laterTopic]));
    await mapConcurrently(topics, async (each) => {
      await this.#tryToBegin(each, settings);
      const { topic } = each.task;
      if (!this.#topics.has(topic)) return;
      const offsets = await admin.groupOffsets(this.#options.consumer.groupId, topic);
      this.unreadRecords.set(topic, countUnread(each.record, offsets));
    });
  }

  /** A missing topic has no settings, which must not pass for safe ones. */
  async #findExisting(admin: TaskAdmin): Promise<readonly OpenedTopic[]> {
    const found = await mapConcurrently([...this.#topics], async ([topic, opened]) => {
      const described = await admin.describeTopic(topic).catch(() => undefined); // the other topics go on
      if (described === null) this.#missing.add(topic);
      if (described === null || described === undefined) return [];
      this.#missing.delete(topic);
      return [opened];
    });
    return found.flat();
  }

  async #tryToBegin({ task, record, startAt, question }: OpenedTopic, settings: SettingsByTopic): Promise<void> {
    const { coordinator, kafkaBrokers, log } = this.#options;
    const { topic } = task;
    const message = waitText(topic, question, describeTaskLoss(task, settings, kafkaBrokers));
    if (message !== "") return this.#report(topic, message);
    const begun = await beginTopic(topic, record, coordinator);
    // This node's core still has the earlier plan, and would begin at other offsets than the newer nodes.
    if (begun.startAt !== startAt)
      return this.#report(topic, `topic ${topic} now begins at "${begun.startAt}", and waits for this node's restart`);
    this.#topics.delete(topic);
    this.unreadRecords.delete(topic);
    if (this.#messages.delete(topic)) log("info", `topic ${topic} waits no longer`, { alarm: "start-at", over: true });
    this.#onBegin(topic);
  }

  #report(topic: string, message: string): void {
    if (this.#messages.get(topic) !== message) this.#options.log("error", message, { alarm: "start-at" });
    this.#messages.set(topic, message);
  }
}
