/**
 * Lets Kafka's initial rebalance delay pass while a node starts, and only once.
 *
 * The problem: the first join of an empty group waits for `group.initial.rebalance.delay.ms`, by default 3 s. If another
 * member joins meanwhile, Kafka repeats the delay, up to the first member's rebalance timeout. (Kafka 3 does that only
 * in a new group.) And a node may join only when the cell has a leader. So nodes that join at 2 s are ready at 8 s.
 *
 * Therefore a placeholder with a short rebalance timeout joins early, say at 1 s, and is removed at once. The broker's
 * timer runs on, and answers the nodes' joins at 4 s. If they come later than that, the delay begins anew. A consumer
 * cannot use the short timeout itself, because it would count in the next rebalance too.
 *
 * Invariant: a placeholder subscribes to nothing, and neither syncs nor commits. If its process dies, the next consumer
 * removes it (`remove-members.ts`).
 */
import { AssignerProtocol } from "kafkajs";
import type Broker from "kafkajs/src/broker";
import type Cluster from "kafkajs/src/cluster";
import { formatAddress } from "../../../../util/address.ts";
import { endsWithin } from "../../../../util/waiting.ts";
import type { CellGroup } from "../../task-log.ts";
import { describeGroup, findGroupCoordinator } from "../admin-requests.ts";
import { readBrokerNumber } from "../broker-support.ts";
import { createClient, type KafkaConnection } from "../client/client.ts";
import { connectTo } from "../client/kafkajs-hooks.ts";
import { PLACEHOLDER_CLIENT_ID, removeMembers } from "./remove-members.ts";
import { assignerName, SUBSCRIPTION_VERSION } from "./sticky-assigner.ts";

const REBALANCE_TIMEOUT_MS = 500;
const REMOVE_EVERY_MS = 20;

/** Does nothing if the group is in use, or if the broker is known to have no delay. */
export async function beginInitialDelay(
  cluster: Cluster,
  connection: KafkaConnection,
  group: CellGroup,
): Promise<void> {
  const { groupId, cellTag } = group;
  const coordinator = await findGroupCoordinator(cluster, groupId);
  if (!(await describeGroup(coordinator, groupId)).isUnused) return;
  const delayMs = await readBrokerNumber(coordinator, Number(coordinator.nodeId), "group.initial.rebalance.delay.ms");
  if (delayMs === 0) return;
  // The join blocks its connection.
  const client = createClient({ ...connection, clientId: PLACEHOLDER_CLIENT_ID }, () => {});
  try {
    const broker = await connectTo(client.kafka, formatAddress(coordinator.connectionPool));
    const joining = Promise.allSettled([joinAsPlaceholder(broker, group)]);
    // A removal may overtake the join. The one that finds the member makes the join fail.
    for (let hasEnded = false; !hasEnded;) {
      hasEnded = await endsWithin(joining, REMOVE_EVERY_MS);
      await removeMembers(cluster, groupId, { clientId: PLACEHOLDER_CLIENT_ID, cellTag });
    }
  } finally {
    client.closeSockets();
  }
}

function joinAsPlaceholder(broker: Broker, { groupId, cellTag, sessionTimeoutMs }: CellGroup): Promise<unknown> {
  const subscription = { version: SUBSCRIPTION_VERSION, topics: [], userData: Buffer.alloc(0) };
  return broker.joinGroup({
    groupId,
    sessionTimeout: sessionTimeoutMs,
    rebalanceTimeout: REBALANCE_TIMEOUT_MS,
    groupProtocols: [{ name: assignerName(cellTag), metadata: AssignerProtocol.MemberMetadata.encode(subscription) }],
  });
}
