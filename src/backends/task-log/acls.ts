/**
 * The Kafka ACLs that Vouch needs, and what fails without each. `vouch doctor`, a node's messages and the table in
 * docs/operate/security.md all come from this list.
 */

export type Operation = "Read" | "Write" | "Create" | "Delete" | "DescribeConfigs" | "IdempotentWrite";

/**
 * "deadLetters": the topics `.dead` and `.parked`. "cell": the topic of `--coordinator kafka`. "destinations" get tasks
 * from `context.send`, HTTP or the outbox. "failures": the dead-letter topics of definitions with `onFailed`. "initial":
 * the task topics of definitions with `initialPartitions`. "marked": those whose finished records the leader deletes.
 */
export type Resource =
  | "tasks"
  | "initial"
  | "marked"
  | "later"
  | "deadLetters"
  | "failures"
  | "journal"
  | "cell"
  | "destinations"
  | "group"
  | "cluster";

export interface AclRequirement {
  /** A sender is `vouch produce`, or the client with `kafkaBrokers`. */
  readonly who: "node" | "sender";
  readonly operation: Operation;
  readonly on: readonly Resource[];
  readonly needed: "always" | "advised" | "if it is missing" | "before Kafka 2.8";
  /** What happens without this ACL. It completes the sentence "The user lacks this ACL, so …". */
  readonly without: string;
}

function row(who: AclRequirement["who"], needed: AclRequirement["needed"]) {
  return (operation: Operation, on: readonly Resource[], without: string): AclRequirement => {
    return { who, needed, operation, on, without };
  };
}

const always = row("node", "always");
const advised = row("node", "advised");
const OWN: readonly Resource[] = ["later", "deadLetters", "journal", "cell"];

export const ACL_REQUIREMENTS: readonly AclRequirement[] = [
  always("Read", ["tasks"], "its tasks wait"),
  always("Read", ["group"], "all tasks wait"),
  always("Read", ["cell"], "no node joins the cell, and all tasks wait"),
  always("Write", ["cell"], "no node joins the cell, and all tasks wait"),
  always("Read", ["journal"], "tasks with an id wait"),
  always("Write", ["journal"], "no task is committed"),
  always("Read", ["later"], "delayed tasks, long retries and reruns wait"),
  always("Write", ["later"], "no task is delayed or rerun, and schedules wait"),
  always("Write", ["deadLetters"], "dead or parked tasks hold up their partitions"),
  always("Read", ["failures"], "the calls of onFailed wait"),
  always("Write", ["destinations"], "no task can be sent to it"),
  advised("Read", ["deadLetters"], "vouch failed shows no errors, and vouch rerun refuses"),
  advised("Delete", ["marked"], "its finished records stay, and it grows"),
  advised("DescribeConfigs", ["tasks"], "its settings are not checked, and it grows if it is marked"),
  advised("DescribeConfigs", OWN, "its settings are neither copied nor checked"),
  row("node", "if it is missing")("Create", OWN, "a node does not start"),
  row("node", "if it is missing")("Create", ["initial"], "a node does not start"),
  row("node", "before Kafka 2.8")("IdempotentWrite", ["cluster"], "nothing is written"),
  row("sender", "always")("Write", ["tasks"], "no task is sent"),
  row("sender", "if it is missing")("Create", ["tasks"], "vouch produce fails; the client creates no topic"),
  row("sender", "before Kafka 2.8")("IdempotentWrite", ["cluster"], "no task is sent"),
];

/** One ACL on one concrete resource. */
export interface Acl extends Omit<AclRequirement, "who" | "on"> {
  readonly type: "topic" | "group" | "cluster";
  /** "" for the cluster. */
  readonly name: string;
}

export type ResourceNames = Readonly<Record<Exclude<Resource, "cluster">, readonly string[]>>;

/** Expands the table for these resource names. Each ACL appears once, even if task topics share a dead-letter topic. */
export function listRequiredAcls(who: AclRequirement["who"], names: ResourceNames): readonly Acl[] {
  const acls = new Map<string, Acl>();
  for (const { operation, on, needed, without } of ACL_REQUIREMENTS.filter((each) => each.who === who))
    for (const resource of on)
      for (const name of resource === "cluster" ? [""] : names[resource]) {
        const type = resource === "group" || resource === "cluster" ? resource : "topic";
        const acl: Acl = { operation, type, name, needed, without };
        if (!acls.has(formatAcl(acl))) acls.set(formatAcl(acl), acl);
      }
  return [...acls.values()];
}

/** In the words of `kafka-acls.sh`. */
export function formatAcl({ operation, type, name }: Pick<Acl, "operation" | "type" | "name">): string {
  return `${operation} on ${type === "cluster" ? "the cluster" : `${type} ${name}`}`;
}

export function missingAclText(acl: Acl): string {
  return (
    `the Kafka user lacks the ACL ${formatAcl(acl)}, so ${acl.without}; ` +
    `to do: allow it, or remove the ACL that denies it (vouch doctor --print gives the commands)`
  );
}
