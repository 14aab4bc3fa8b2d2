/**
 * Reports the Kafka ACLs that this node lacks. It asks at the start and then regularly, so that an operator learns of a
 * missing ACL before the node needs it.
 */
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import type { RuntimeLog } from "../../util/log.ts";
import {
  missingAclText,
  type ResourceNames,
  type Acl,
  listRequiredAcls,
  formatAcl,
} from "../../backends/task-log/acls.ts";
import type { TaskAdmin, TaskLog } from "../../backends/task-log/task-log.ts";
import { timeLimitOf } from "./task-loss.ts";

/** While no required ACL is missing, the node asks once in this many lease times. */
const EVERY_LEASES = 10;

interface CellNames {
  readonly tasks: readonly TaskType[];
  readonly consumer: { readonly groupId: string };
  readonly journalTopic: string;
  readonly coordinatorKind: "zookeeper" | "kafka";
  readonly cellTopic: string;
}

/** `marked` has every task topic. Pass the ACLs through `withoutNeedlessDelete` to leave out those without a mark. */
export function resourceNames(names: CellNames, destinations: readonly string[] = []): ResourceNames {
  const { tasks } = names;
  const taskTopics = tasks.filter(isUserDefined).map(({ topic }) => topic);
  return {
    tasks: taskTopics,
    initial: tasks.flatMap(({ topic, initialPartitions }) => (initialPartitions === undefined ? [] : topic)),
    marked: taskTopics,
    failures: tasks.flatMap((task) => (isUserDefined(task) ? [] : task.topic)),
    later: tasks.map(({ laterTopic }) => laterTopic),
    deadLetters: tasks.flatMap(({ deadTopic, parkedTopic }) => [deadTopic, parkedTopic]),
    journal: [names.journalTopic],
    cell: names.coordinatorKind === "kafka" ? [names.cellTopic] : [],
    group: [names.consumer.groupId],
    destinations,
  };
}

/**
 * `Delete` also lets a user delete the whole topic, so it is asked for only where the leader needs it: if the topic is
 * marked, if the command of `task-loss.ts` will mark it, or if it is missing, since Vouch creates marked ones.
 */
export async function withoutNeedlessDelete(
  acls: readonly Acl[],
  tasks: readonly TaskType[],
  admin: Pick<TaskAdmin, "describeDurability">,
): Promise<readonly Acl[]> {
  const topics = acls.flatMap(({ operation, name }) => (operation === "Delete" ? name : []));
  if (topics.length === 0) return acls;
  const settings = await admin.describeDurability(topics);
  const needsDelete = (name: string): boolean => {
    const own = settings.get(name)!;
    if (own.keepsFinishedMs !== undefined || own.cleanupPolicy === null) return true;
    return timeLimitOf(own) !== null && tasks.find(({ topic }) => topic === name)?.allowExpiry !== true;
  };
  return acls.filter(({ operation, name }) => operation !== "Delete" || needsDelete(name));
}

interface Options extends CellNames {
  readonly taskLog: Pick<TaskLog, "admin">;
  /** The lease time serves only as the unit of the polling interval here. */
  readonly health: { readonly leaseMs: number };
  readonly log: RuntimeLog;
}

export class AclMonitor {
  readonly #options: Options;
  readonly #needed: readonly Acl[];
  #denied: readonly Acl[] = [];
  #hasAcls = false; // false for a task log without ACLs
  #isAsking = false;
  #askedAt: number | null = null;

  constructor(options: Options) {
    this.#options = options;
    this.#needed = listRequiredAcls("node", resourceNames(options));
  }

  /** The messages of the alarm `rights`. An ACL that is only advised raises none, because a node can do without it. */
  get missingAcls(): ReadonlyMap<string, string> {
    const needed = this.#denied.filter((acl) => acl.needed === "always");
    return new Map(needed.map((acl) => [formatAcl(acl), missingAclText(acl)]));
  }

  /** Logs all missing ACLs at once, because the start may end at the first refused request. */
  async begin(admin: TaskAdmin): Promise<void> {
    this.#hasAcls = admin.deniedAcls !== undefined;
    if (!this.#hasAcls) return;
    // The topics whose settings are hidden get one warning together, when they are opened.
    for (const acl of await this.#newlyDenied(admin))
      if (acl.operation !== "DescribeConfigs") this.#options.log("warn", missingAclText(acl), {});
  }

  /** Call this regularly. */
  poll(now: number): void {
    if (!this.#hasAcls || this.#isAsking) return;
    this.#askedAt ??= now;
    // An alarm must end soon after its cause.
    const leases = this.#denied.some(({ needed }) => needed === "always") ? 1 : EVERY_LEASES;
    if (now < this.#askedAt + leases * this.#options.health.leaseMs) return;
    this.#isAsking = true;
    this.#askedAt = now;
    void this.#ask()
      .catch(() => undefined) // the task log is closed
      .finally(() => (this.#isAsking = false));
  }

  async #ask(): Promise<void> {
    const admin = this.#options.taskLog.admin();
    for (const acl of await this.#newlyDenied(admin))
      if (acl.needed === "advised") this.#options.log("warn", missingAclText(acl), {});
    await admin.close();
  }

  /** If Kafka does not respond, the last result stays. Other alarms report that Kafka is unreachable. */
  async #newlyDenied(admin: TaskAdmin): Promise<readonly Acl[]> {
    const before = this.#denied;
    this.#denied =
      (await admin
        .deniedAcls?.(this.#needed)
        .then((denied) => withoutNeedlessDelete(denied, this.#options.tasks, admin))
        .catch(() => null)) ?? before;
    return this.#denied.filter((acl) => !before.includes(acl));
  }
}
