/** A killed process stays a member of its group until its session expires, and each join waits for all members. */

import type Broker from "kafkajs/src/broker";
import type Cluster from "kafkajs/src/cluster";
import { describeGroup, findGroupCoordinator } from "../admin-requests.ts";
import { withCode } from "../client/kafka-errors.ts";
import { assignerName } from "./sticky-assigner.ts";

/** See `initial-delay.ts`. No node has this client id. */
export const PLACEHOLDER_CLIENT_ID = "vouch.placeholder";

/** One member, or each that a node of this cell has in the group, together with all placeholders. */
export type Members = { readonly memberId: string } | NodeClient;

interface NodeClient {
  readonly clientId: string;
  readonly cellTag: string;
}

const isUnknownMember = withCode("UNKNOWN_MEMBER_ID");

/** Returns false if it finds no member. It needs no more ACLs than a consumer. */
export async function removeMembers(cluster: Cluster, groupId: string, members: Members): Promise<boolean> {
  const coordinator = await findGroupCoordinator(cluster, groupId);
  const memberIds = "memberId" in members ? [members.memberId] : await findMemberIds(coordinator, groupId, members);
  for (const memberId of memberIds)
    await coordinator.leaveGroup({ groupId, memberId }).catch((error: unknown) => {
      if (!isUnknownMember(error)) throw error;
    });
  return memberIds.length > 0;
}

/**
 * A cell that was given another cell's group by mistake may have the same node ids. The group's assigner says whose the
 * members are, except during a rebalance, when Kafka names none.
 */
async function findMemberIds(coordinator: Broker, groupId: string, client: NodeClient): Promise<readonly string[]> {
  const { assigner, members } = await describeGroup(coordinator, groupId);
  if (assigner !== "" && assigner !== assignerName(client.cellTag)) return [];
  return members
    .filter(({ clientId }) => clientId === client.clientId || clientId === PLACEHOLDER_CLIENT_ID)
    .map(({ memberId }) => memberId);
}
