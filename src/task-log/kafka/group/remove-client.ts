/** A killed process stays a member of its group until its session expires, and each join waits for all members. */

import type { Kafka } from "kafkajs";
import type Cluster from "kafkajs/src/cluster";
import { coordinatorOf } from "../admin-requests.ts";
import { isUnknownGroup, withCode } from "../client/kafka-errors.ts";
import { newCluster } from "../client/kafkajs-hooks.ts";

const isUnknownMember = withCode("UNKNOWN_MEMBER_ID");

/** Removes the members that have this client id. Returns false if there is none. It needs no more ACLs than a consumer. */
export async function removeClient(cluster: Cluster, groupId: string, clientId: string): Promise<boolean> {
  const coordinator = await coordinatorOf(cluster, groupId);
  const { groups } = await coordinator.describeGroups({ groupIds: [groupId] }).catch((error: unknown) => {
    if (isUnknownGroup(error)) return { groups: [] };
    throw error;
  });
  const found = groups.flatMap(({ members }) => members).filter((member) => member.clientId === clientId);
  for (const { memberId } of found)
    await coordinator.leaveGroup({ groupId, memberId }).catch((error: unknown) => {
      if (!isUnknownMember(error)) throw error;
    });
  return found.length > 0;
}

/** A restarted node removes its predecessor so, and a node that stops during its first join removes itself. */
export async function tryToRemoveClient(kafka: Kafka, groupId: string, clientId: string): Promise<void> {
  const cluster = await newCluster(kafka);
  try {
    await cluster.connect();
    await removeClient(cluster, groupId, clientId);
  } catch {
    // Without the removal, the group waits until the member's session expires.
  } finally {
    await cluster.disconnect();
  }
}
