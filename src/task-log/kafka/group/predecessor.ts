/**
 * A killed process stays a member of its group until its session expires, and each join waits for all members. So a
 * restarted node first removes its predecessor from the group. A node that stops during its first join removes itself so.
 */

import type { Kafka } from "kafkajs";
import { askOnce } from "../client/client.ts";
import { leaveGroup } from "../client/kafkajs-hooks.ts";

export async function removeClient(kafka: Kafka, groupId: string, clientId: string): Promise<void> {
  try {
    const { groups } = await askOnce(kafka, (admin) => admin.describeGroups([groupId]));
    const found = groups.flatMap(({ members }) => members).filter((member) => member.clientId === clientId);
    for (const { memberId } of found) await leaveGroup(kafka, groupId, memberId);
  } catch {
    // Without the removal, the group waits until the member's session expires.
  }
}
