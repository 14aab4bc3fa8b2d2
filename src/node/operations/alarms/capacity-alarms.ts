/**
 * Raises `too-few-nodes` while fewer nodes run than `--min-in-sync`, and `no-handler` while a topic has tasks but no
 * node has its handler. Nothing is broken in either case, but tasks wait.
 */
import { type Incarnation, nodeIdOf } from "../../../core/protocol/identity.ts";
import type { CoreSettings } from "../../../core/protocol/settings.ts";
import { describeError } from "../../../util/errors.ts";
import type { RuntimeLog } from "../../../util/log.ts";
import { WAITING_PARTITION } from "../../../tasks/records/later.ts";
import { EntryCounter, type EntryCounts } from "../../unresolved/entry-counter.ts";
import { counted } from "../../../admin/text/words.ts";
import { type Condition, toConditions } from "./alarms.ts";
import type { GroupOffset, TaskLog } from "../../../backends/task-log/task-log.ts";
import type { TopicHandlers } from "../../topics/cell-topics.ts";
import { closing } from "../../../util/closing.ts";

export interface CapacityAlarmsOptions {
  readonly settings: Pick<CoreSettings, "minInSync" | "leaseMs" | "dedupEpoch">;
  readonly taskLog: Pick<TaskLog, "admin" | "journal">;
  readonly groupId: string;
  readonly log: RuntimeLog;
}

/** What was last counted in a topic without a handler. */
interface Backlog {
  /** The uncommitted records of the topic, and of the due partitions of `<topic>.later`. */
  records: number;
  entries: EntryCounts;
  readonly counter: EntryCounter;
}

const NO_ENTRIES: EntryCounts = { later: 0, dead: 0, parked: 0 };

/**
 * A shortage raises its alarm after one lease. If it has existed since this node started, it does so only after this
 * many leases, because other nodes may still be starting.
 */
const START_LEASES = 10;
const COUNT_EVERY_LEASES = 3;
const NODES = ""; // the subject of `too-few-nodes`, which cannot be the name of a topic

export class CapacityAlarms {
  readonly #options: CapacityAlarmsOptions;
  /** By subject: from when on a shortage raises its alarm. Each poll that finds no shortage moves this time forward. */
  readonly #alarmAt = new Map<string, number>();
  /** By topic without a handler. A deleted topic has no entry. */
  #backlogs: ReadonlyMap<string, Backlog> = new Map();
  /** For which topics, and when, the records were last counted. */
  #counted = { topics: "", at: Number.NEGATIVE_INFINITY };
  #isCounting = false;
  #failure = "";
  #lacksNodes = false;

  constructor(options: CapacityAlarmsOptions) {
    this.#options = options;
  }

  /** True as soon as nodes are missing, even before the alarm is raised. */
  get lacksNodes(): boolean {
    return this.#lacksNodes;
  }

  get unhandledTopics(): readonly string[] {
    return [...this.#backlogs.keys()];
  }

  /** Call this regularly. */
  poll(registered: readonly Incarnation[], topics: readonly TopicHandlers[], now: number): readonly Condition[] {
    const { settings } = this.#options;
    const nodes = new Set(registered.map(nodeIdOf)).size;
    this.#lacksNodes = nodes < settings.minInSync;
    const tooFew = this.#hasLasted(NODES, this.#lacksNodes, now) ? tooFewText(nodes, settings.minInSync) : "";
    const unhandled = topics.filter(({ topic, isHandled }) => this.#hasLasted(topic, !isHandled, now));
    this.#backlogs = new Map([...this.#backlogs].filter(([name]) => unhandled.some(({ topic }) => topic === name)));
    void this.#countBacklogs(unhandled, now);
    const messages = [...this.#backlogs].map(([topic, backlog]) => [topic, noHandlerText(topic, backlog)] as const);
    return [
      ...toConditions("too-few-nodes", tooFew, () => "enough nodes run again"),
      ...toConditions("no-handler", messages, (topic) => `no record of ${topic} waits for a handler any more`),
    ];
  }

  /** Whether the subject's shortage has lasted long enough for an alarm. */
  #hasLasted(subject: string, isShort: boolean, now: number): boolean {
    const { leaseMs } = this.#options.settings;
    if (!isShort) this.#alarmAt.set(subject, now + leaseMs);
    else if (!this.#alarmAt.has(subject)) this.#alarmAt.set(subject, now + START_LEASES * leaseMs);
    return now >= this.#alarmAt.get(subject)!;
  }

  async #countBacklogs(unhandled: readonly TopicHandlers[], now: number): Promise<void> {
    const { settings, groupId, log } = this.#options;
    const topics = unhandled.map(({ topic }) => topic).join();
    const isFresh = topics === this.#counted.topics && now < this.#counted.at + COUNT_EVERY_LEASES * settings.leaseMs;
    if (this.#isCounting || isFresh) return;
    this.#counted = { topics, at: now };
    this.#isCounting = true;
    const backlogs = new Map<string, Backlog>();
    const failures: string[] = [];
    for (const each of unhandled) {
      const backlog = this.#backlogs.get(each.topic) ?? {
        records: 0,
        entries: NO_ENTRIES,
        counter: new EntryCounter({ group: groupId, dedupEpoch: settings.dedupEpoch }),
      };
      backlogs.set(each.topic, backlog);
      try {
        if (!(await this.#recount(each, backlog))) backlogs.delete(each.topic);
      } catch (error) {
        failures.push(`the records of ${each.topic}, which has no handler, cannot be counted: ${describeError(error)}`);
      }
    }
    const failure = failures.join("; ");
    if (failure !== "" && failure !== this.#failure) log("warn", failure, {});
    this.#failure = failure;
    this.#backlogs = backlogs;
    this.#isCounting = false;
  }

  /** Returns false if the topic was deleted, and has left no delayed task in its `<topic>.later`. */
  async #recount({ topic, laterTopic, hasDeadLetters }: TopicHandlers, backlog: Backlog): Promise<boolean> {
    await using admin = closing(this.#options.taskLog.admin());
    const offsetsOf = async (name: string): Promise<readonly GroupOffset[] | null> =>
      (await admin.describeTopic(name)) === null ? null : admin.groupOffsets(this.#options.groupId, name);
    const offsets = await offsetsOf(topic);
    const laterOffsets = await offsetsOf(laterTopic);
    // Partition 0 of `<topic>.later` is left out: its offsets do not show how many tasks still wait there.
    const due = (laterOffsets ?? []).filter(({ partition }) => partition !== WAITING_PARTITION);
    // Dead letters keep coming after `onFailed` was removed, and wait for no handler.
    const unread = hasDeadLetters === true ? [] : (offsets ?? []);
    backlog.records = [...unread, ...due].reduce(
      (sum, { committed, logStart, logEnd }) => sum + Math.max(0, logEnd - Math.max(committed ?? 0, logStart)),
      0,
    );
    backlog.entries = laterOffsets === null ? NO_ENTRIES : await this.#countEntries(laterTopic, backlog.counter);
    return offsets !== null || backlog.entries.later > 0;
  }

  async #countEntries(name: string, counter: EntryCounter): Promise<EntryCounts> {
    await using topic = closing(this.#options.taskLog.journal(name));
    return await counter.count({ name, topic });
  }
}

function tooFewText(nodes: number, minInSync: number): string {
  const instead = nodes === 1 ? "this one with --single-node" : `all with --min-in-sync ${nodes}`;
  return (
    `too few nodes: only ${nodes} ${nodes === 1 ? "runs" : "run"}, and --min-in-sync is ${minInSync}, so no task ` +
    `starts. Start ${minInSync - nodes} more, or restart ${instead}`
  );
}

/** Returns "" if the topic has no tasks. */
function noHandlerText(topic: string, { records, entries: { later, dead, parked } }: Backlog): string {
  const counts = { "unfinished record": records, "delayed task": later, "dead task": dead, "parked task": parked };
  const tasks = Object.entries(counts).flatMap(([noun, count]) => (count === 0 ? [] : counted(count, noun)));
  if (tasks.length === 0) return "";
  return (
    `no node has a handler for topic ${topic}, which has ${tasks.join(" and ")}. Start a node with its handler. ` +
    "To retire the topic without losing tasks, follow docs/operate/changes.md"
  );
}
