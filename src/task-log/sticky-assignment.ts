/**
 * Assigns the partitions of a consumer group to its members, for Kafka's assigner and for the embedded group. It
 * guarantees:
 *
 * - Each partition of a subscribed topic has exactly one owner, which subscribes to the topic.
 * - All subscribers of a user's topic own equally many of its partitions, or differ by one. The same holds for the
 *   partitions of its `<topic>.later` that get due tasks.
 * - Each kind of work is also balanced over all topics. So a partition that is mostly idle never takes the place of
 *   one with tasks.
 * - A partition moves only when its owner is gone or balance demands it.
 * - The same input always gives the same result.
 * - If any member asks for it, a partition of a task topic has the same owner as its co-partition: the partition of
 *   `<topic>.later` through which its delayed tasks return. Balance is then counted in such units, not in partitions.
 */
import { spreadOf } from "./later-layout.ts";
import type { CoPartitionedTopics, TopicRole, TopicRoles } from "./task-log.ts";

export interface GroupMember {
  readonly memberId: string;
  readonly topics: readonly string[];
  readonly coPartitionedTopics?: readonly CoPartitionedTopics[];
  /** What this member owned in `generation`. Another member may own these partitions now. */
  readonly owned: PartitionsByTopic;
  readonly generation: number;
}

export type PartitionsByTopic = ReadonlyMap<string, readonly number[]>;

/** What a partition costs its owner, in the order in which the partitions are assigned. */
const KINDS_OF_WORK = ["new tasks", "due tasks", "waiting tasks", "little"] as const;
type KindOfWork = (typeof KINDS_OF_WORK)[number];

/** By member: how often it has got one unit more than the others. The next extra unit goes to the lowest counts. */
interface Extras {
  readonly ofKind: Map<string, number>;
  readonly inAll: Map<string, number>;
}

/** Returns each member's partitions, by member id. */
export function assignSticky(
  members: readonly GroupMember[],
  partitionCounts: ReadonlyMap<string, number>,
  roles: TopicRoles = new Map(),
): Map<string, PartitionsByTopic> {
  const ordered = members.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1));
  const assignment = new Map(ordered.map(({ memberId }) => [memberId, new Map<string, number[]>()]));
  const coPartitioned = findCoPartitionedTopics(ordered, partitionCounts);
  const topics = [...partitionCounts.keys()].sort().map((topic) => {
    const role = roles.get(topic) ?? guessRole(topic);
    const unitsByKind = Map.groupBy(splitIntoUnits(topic, partitionCounts, coPartitioned), (unit) =>
      kindOfWork(role, unit.get(topic)![0]!, partitionCounts.get(topic)!),
    );
    return { topic, unitsByKind, subscribers: ordered.filter((member) => member.topics.includes(topic)) };
  });
  const zeros = (): Map<string, number> => new Map(ordered.map(({ memberId }) => [memberId, 0]));
  const inAll = zeros();
  for (const kind of KINDS_OF_WORK) {
    const extras = { ofKind: zeros(), inAll };
    for (const { topic, unitsByKind, subscribers } of topics) {
      const units = unitsByKind.get(kind);
      if (units === undefined || subscribers.length === 0) continue;
      const firsts = units.map((unit) => unit.get(topic)![0]!);
      for (const [memberId, indexes] of distributeUnits(topic, firsts, subscribers, extras))
        for (const [name, partitions] of indexes.flatMap((index) => [...units[index]!]))
          assignment
            .get(memberId)!
            .getOrInsert(name, [])
            .push(...partitions);
    }
  }
  for (const own of assignment.values()) for (const partitions of own.values()) partitions.sort((a, b) => a - b);
  return assignment;
}

/** For a topic that only other members read. It probably has the default name, and a wrong guess costs only balance. */
function guessRole(topic: string): TopicRole {
  if (/\.(dead|parked)(\.later)?$/.test(topic)) return "failures";
  return topic.endsWith(".later") ? "later" : "tasks";
}

function kindOfWork(role: TopicRole, partition: number, partitions: number): KindOfWork {
  if (role !== "later") return role === "tasks" ? "new tasks" : "little";
  if (partition === 0) return "waiting tasks";
  return partition <= spreadOf(partitions - 1) ? "due tasks" : "little";
}

/** The pairs that the members ask for, except those with a missing topic, or of which some member reads only one. */
function findCoPartitionedTopics(
  members: readonly GroupMember[],
  counts: ReadonlyMap<string, number>,
): CoPartitionedTopics[] {
  const found: CoPartitionedTopics[] = [];
  for (const [topic, later] of members.flatMap(({ coPartitionedTopics = [] }) => coPartitionedTopics)) {
    const exists = (counts.get(topic) ?? 0) > 0 && (counts.get(later) ?? 0) > 1;
    const isNew = topic !== later && !found.flat().some((name) => name === topic || name === later);
    if (exists && isNew && members.every(({ topics }) => topics.includes(topic) === topics.includes(later)))
      found.push([topic, later]);
  }
  return found;
}

/**
 * Splits a topic into units: sets of partitions that must have one owner. A co-partition is part of a unit of its task
 * topic. With 4 partitions in `t` and 3 in `t.later`, the units of `t` are {t 0, t 2, t.later 1} and {t 1, t 3,
 * t.later 2}, and the only unit of `t.later` is {t.later 0}.
 */
function splitIntoUnits(
  topic: string,
  counts: ReadonlyMap<string, number>,
  coPartitioned: readonly CoPartitionedTopics[],
): PartitionsByTopic[] {
  const partitionsOf = (name: string): number[] => Array.from({ length: counts.get(name)! }, (_, each) => each);
  const alone = (partition: number): PartitionsByTopic => new Map([[topic, [partition]]]);
  const [main, later] = coPartitioned.find((pair) => pair.includes(topic)) ?? [];
  if (main === undefined || later === undefined) return partitionsOf(topic).map(alone);
  // The core maps a partition to its co-partition by the same formula. This folder may not import the core.
  const byCoPartition = Map.groupBy(partitionsOf(main), (partition) => 1 + (partition % (counts.get(later)! - 1)));
  if (topic === later) return partitionsOf(later).flatMap((each) => (byCoPartition.has(each) ? [] : [alone(each)]));
  return [...byCoPartition].map(
    ([coPartition, partitions]) =>
      new Map([
        [main, partitions],
        [later, [coPartition]],
      ]),
  );
}

/**
 * Distributes the units of one topic. Each member keeps what it owned, up to its share, and the rest goes to the
 * members with the fewest units. Returns each member's units as indexes into `firsts`, which has each unit's first
 * partition.
 */
function distributeUnits(
  topic: string,
  firsts: readonly number[],
  subscribers: readonly GroupMember[],
  { ofKind, inAll }: Extras,
): ReadonlyMap<string, readonly number[]> {
  const { held, free } = findPreviousOwners(topic, firsts, subscribers);
  const count = firsts.length;
  const heldBy = (memberId: string): number[] => held.get(memberId)!;
  const least = Math.floor(count / subscribers.length);
  const over = count % subscribers.length;
  const shares = subscribers
    .map(({ memberId }) => memberId)
    .toSorted(
      (a, b) => ofKind.get(a)! - ofKind.get(b)! || inAll.get(a)! - inAll.get(b)! || heldBy(b).length - heldBy(a).length,
    )
    .map((memberId, index) => ({ memberId, share: least + (index < over ? 1 : 0) }));
  for (const { memberId, share } of shares) {
    if (share > least) for (const extras of [ofKind, inAll]) extras.set(memberId, extras.get(memberId)! + 1);
    free.push(...heldBy(memberId).splice(share));
  }
  for (const index of free.sort((a, b) => a - b)) {
    const open = shares.filter(({ memberId, share }) => heldBy(memberId).length < share);
    const least = Math.min(...open.map(({ memberId }) => heldBy(memberId).length));
    heldBy(open.find(({ memberId }) => heldBy(memberId).length === least)!.memberId).push(index);
  }
  return held;
}

/** Finds each unit's previous owner. If several members owned a partition, the one of the highest generation counts. */
function findPreviousOwners(
  topic: string,
  firsts: readonly number[],
  subscribers: readonly GroupMember[],
): { readonly held: ReadonlyMap<string, number[]>; readonly free: number[] } {
  const previousOwners = new Map<number, GroupMember>();
  for (const member of subscribers) {
    for (const partition of member.owned.get(topic) ?? [])
      if ((previousOwners.get(partition)?.generation ?? -1) < member.generation) previousOwners.set(partition, member);
  }
  const held = new Map(subscribers.map(({ memberId }) => [memberId, [] as number[]]));
  const free: number[] = [];
  for (const [index, partition] of firsts.entries()) {
    const owner = previousOwners.get(partition);
    if (owner === undefined) free.push(index);
    else held.get(owner.memberId)!.push(index);
  }
  return { held, free };
}
