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

/** The units of one topic that bring one kind of work. Of 8 units, 3 subscribers get 2 each, and two an extra. */
interface Pool {
  readonly units: readonly PartitionsByTopic[];
  /** By subscriber: its units, as indexes. At first, those that it owned before. */
  readonly held: ReadonlyMap<string, number[]>;
  readonly free: number[];
  /** The subscribers that get an extra unit. */
  readonly extras: Set<string>;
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
  let taskExtras: ReadonlyMap<string, number> = new Map();
  for (const kind of KINDS_OF_WORK) {
    const pools = topics.flatMap(({ topic, unitsByKind, subscribers }) => {
      const units = unitsByKind.get(kind);
      return units === undefined || subscribers.length === 0 ? [] : createPool(topic, units, subscribers);
    });
    const extras = chooseExtras(pools, taskExtras);
    if (kind === "new tasks") taskExtras = extras;
    for (const pool of pools)
      for (const [memberId, indexes] of distributeUnits(pool))
        for (const [name, partitions] of indexes.flatMap((index) => [...pool.units[index]!]))
          assignment
            .get(memberId)!
            .getOrInsert(name, [])
            .push(...partitions);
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
 * Fills each pool's `extras`, and returns how many each member has got. Members keep the extras that they had, and the
 * rest go to those with the fewest. Then extras move one by one, from the member with the most to the one with the
 * fewest, while that improves the balance. A tie goes to the member with fewer `taskExtras`: its extras of new tasks.
 */
function chooseExtras(pools: readonly Pool[], taskExtras: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
  const ids = [...new Set(pools.flatMap(({ held }) => [...held.keys()]))];
  const counts = new Map<string, number>();
  const countOf = (id: string): number => counts.get(id) ?? 0;
  const byTasks = (a: string, b: string): number => (taskExtras.get(a) ?? 0) - (taskExtras.get(b) ?? 0);
  const byLoad = (a: string, b: string): number => countOf(a) - countOf(b) || byTasks(a, b);
  const isFull = ({ units, held, extras }: Pool): boolean => extras.size === units.length % held.size;
  const lightest = ({ held, extras }: Pool): string =>
    [...held.keys()].filter((id) => !extras.has(id)).sort(byLoad)[0]!;
  const give = ({ extras }: Pool, id: string): void => {
    extras.add(id);
    counts.set(id, countOf(id) + 1);
  };
  const moveOne = (): boolean => {
    for (const from of ids.toSorted((a, b) => byLoad(b, a)))
      for (const to of ids.toSorted(byLoad)) {
        const gap = countOf(from) - countOf(to);
        if (gap < 1 || (gap === 1 && byTasks(from, to) <= 0)) break;
        const pool = pools.find(({ held, extras }) => extras.has(from) && held.has(to) && !extras.has(to));
        if (pool === undefined) continue;
        pool.extras.delete(from);
        counts.set(from, countOf(from) - 1);
        give(pool, to);
        return true;
      }
    return false;
  };

  for (const pool of pools) {
    const { units, held } = pool;
    const keepers = [...held.keys()].filter((id) => held.get(id)!.length > units.length / held.size);
    for (const id of keepers.sort(byLoad)) if (!isFull(pool)) give(pool, id);
  }
  for (const pool of pools) while (!isFull(pool)) give(pool, lightest(pool));
  while (moveOne());
  return counts;
}

/** Each member keeps what it owned, up to its share, and the rest goes to the members with the fewest units. */
function distributeUnits({ units, held, free, extras }: Pool): ReadonlyMap<string, readonly number[]> {
  const shareOf = (memberId: string): number => Math.floor(units.length / held.size) + Number(extras.has(memberId));
  for (const [memberId, own] of held) free.push(...own.splice(shareOf(memberId)));
  for (const index of free.sort((a, b) => a - b)) {
    const open = [...held].filter(([memberId, own]) => own.length < shareOf(memberId)).map(([, own]) => own);
    open.reduce((fewest, own) => (own.length < fewest.length ? own : fewest)).push(index);
  }
  return held;
}

/** Finds each unit's previous owner. If several members owned a partition, the one of the highest generation counts. */
function createPool(topic: string, units: readonly PartitionsByTopic[], subscribers: readonly GroupMember[]): Pool {
  const previousOwners = new Map<number, GroupMember>();
  for (const member of subscribers) {
    for (const partition of member.owned.get(topic) ?? [])
      if ((previousOwners.get(partition)?.generation ?? -1) < member.generation) previousOwners.set(partition, member);
  }
  const held = new Map(subscribers.map(({ memberId }) => [memberId, [] as number[]]));
  const free: number[] = [];
  for (const [index, unit] of units.entries()) {
    const owner = previousOwners.get(unit.get(topic)![0]!);
    if (owner === undefined) free.push(index);
    else held.get(owner.memberId)!.push(index);
  }
  return { units, held, free, extras: new Set() };
}
