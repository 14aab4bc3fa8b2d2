/**
 * Connects `sticky-assignment.ts` to kafkajs, whose own assigner moves almost every partition in each rebalance. Each
 * member sends what it owned as JSON with its subscription, and the group's leader computes the assignment from that.
 */

import { AssignerProtocol, type GroupMember as EncodedMember, type PartitionAssigner } from "kafkajs";
import type Cluster from "kafkajs/src/cluster";
import { assignSticky, type GroupMember } from "../../sticky-assignment.ts";
import type { Assignment, ConsumerOptions, CoPartitionedTopics } from "../../task-log.ts";
import { parseObjectOrEmpty } from "../../../../util/values.ts";

/** The JSON in the user data of a subscription. Members of other releases read it, so its keys must not change. */
export interface Ownership {
  readonly generation: number;
  readonly partitions: Readonly<Record<string, readonly number[]>>;
  /** The topics that must be co-partitioned. Older releases neither write nor read this. */
  readonly twins?: readonly CoPartitionedTopics[];
}

export const NO_OWNERSHIP: Ownership = { generation: -1, partitions: {} };

export function toOwnership({ generation, partitions }: Assignment): Ownership {
  const byTopic = Map.groupBy(partitions, ({ topic }) => topic);
  const numbers = [...byTopic].map(([topic, own]) => [topic, own.map(({ partition }) => partition)] as const);
  return { generation, partitions: Object.fromEntries(numbers) };
}

const PROTOCOL_NAME = "vouch-sticky";
/**
 * Version 1 of Kafka's subscription ends with a list that kafkajs does not write, so a broker cannot parse ours. That
 * is wanted: a broker that could parse it would mix Vouch with members that have `group.protocol=consumer`, and would
 * then ignore the assigner's name, which is what keeps other programs out of the group.
 */
export const SUBSCRIPTION_VERSION = 1;

/**
 * `cellTag` becomes part of the assigner's name. All members of a group need the same assigner, so Kafka refuses
 * members of other cells.
 */
export function stickyAssigner(
  owned: () => Ownership,
  onCluster: (cluster: Cluster) => void,
  { cellTag = "", topicRoles }: Pick<ConsumerOptions, "cellTag" | "topicRoles">,
): PartitionAssigner {
  const name = assignerName(cellTag);
  return ({ cluster: described }) => {
    // kafkajs's published type lacks some methods of this object.
    const cluster = described as unknown as Cluster;
    onCluster(cluster);
    return {
      name,
      version: SUBSCRIPTION_VERSION,
      protocol({ topics }) {
        const userData = Buffer.from(JSON.stringify(owned()));
        return {
          name,
          metadata: AssignerProtocol.MemberMetadata.encode({ version: SUBSCRIPTION_VERSION, topics, userData }),
        };
      },
      async assign({ members, topics }) {
        const all = members.map(decodeMember);
        const read = [...new Set(all.flatMap((member) => member.topics))];
        // During a deploy, other members may read topics that this one does not.
        if (read.some((topic) => !topics.includes(topic))) await loadMetadata(cluster, read);
        const counts = new Map(read.map((topic) => [topic, cluster.findTopicPartitionMetadata(topic).length]));
        const assigned = assignSticky(all, counts, topicRoles);
        return [...assigned].map(([memberId, assignment]) => ({
          memberId,
          memberAssignment: AssignerProtocol.MemberAssignment.encode({
            version: SUBSCRIPTION_VERSION,
            assignment: Object.fromEntries([...assignment].map(([topic, partitions]) => [topic, [...partitions]])),
            userData: Buffer.alloc(0),
          }),
        }));
      },
    };
  };
}

/** If a topic was deleted meanwhile, its partitions are left out, and the next rebalance looks again. */
async function loadMetadata(cluster: Cluster, topics: readonly string[]): Promise<void> {
  try {
    await cluster.addMultipleTargetTopics(topics);
  } catch {
    for (const topic of topics) await cluster.addTargetTopic(topic).catch(() => undefined);
  }
}

/** Returns the topics of each member of a described group, unless its `assigner` is another program's, or is "". */
export function subscriptionsOf(assigner: string, members: readonly EncodedMember[]): (readonly string[])[] {
  return assigner.startsWith(PROTOCOL_NAME) ? members.map((member) => decodeMember(member).topics) : [];
}

function decodeMember({ memberId, memberMetadata }: EncodedMember): GroupMember {
  const metadata = memberMetadata.length === 0 ? null : AssignerProtocol.MemberMetadata.decode(memberMetadata);
  const { generation, partitions, twins: coPartitionedTopics = [] } = parseOwnership(metadata?.userData ?? null);
  return {
    memberId,
    topics: metadata?.topics ?? [],
    coPartitionedTopics,
    owned: new Map(Object.entries(partitions)),
    generation,
  };
}

export function parseOwnership(bytes: Buffer | null): Ownership {
  const { generation, partitions, twins } = parseObjectOrEmpty(bytes?.toString("utf8") ?? "");
  if (!Number.isSafeInteger(generation) || typeof partitions !== "object" || partitions === null) return NO_OWNERSHIP;
  const valid: [string, number[]][] = Object.entries(partitions).flatMap(([topic, list]) =>
    Array.isArray(list)
      ? [[topic, list.filter((each): each is number => Number.isSafeInteger(each) && each >= 0)]]
      : [],
  );
  return {
    generation: Number(generation),
    partitions: Object.fromEntries(valid),
    ...(Array.isArray(twins) && { twins: twins.filter(isPair) }),
  };
}

function isPair(value: unknown): value is CoPartitionedTopics {
  return Array.isArray(value) && value.length === 2 && value.every((name) => typeof name === "string");
}

export function assignerName(cellTag: string): string {
  return cellTag === "" ? PROTOCOL_NAME : `${PROTOCOL_NAME}-${cellTag}`;
}

/** The reverse of `assignerName`; "" for the assigner of another program. */
export function cellTagIn(assigner: string): string {
  return assigner.startsWith(`${PROTOCOL_NAME}-`) ? assigner.slice(PROTOCOL_NAME.length + 1) : "";
}
