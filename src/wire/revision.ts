import type { DoubtPage, PeerMessage } from "../core/protocol/messages.ts";

/** Returns the message as a node of revision 0 can read it. To such a node, a delayed task is dead. */
export function forRevisionZero(message: PeerMessage): PeerMessage {
  if (message.kind === "report")
    return {
      ...message,
      doubts: message.doubts.map(withoutCopies),
      finished: message.finished.map(({ partitionId, phase, offsets, hashes }) => ({
        partitionId,
        phase,
        offsets,
        hashes,
      })),
    };
  if (message.kind !== "answer") return message;
  const items = message.items.map((item) => (item.status === "delayed" ? { ...item, status: "dead" as const } : item));
  return { ...message, items };
}

function withoutCopies(page: DoubtPage): DoubtPage {
  const { checkedTo, ...known } = page;
  return checkedTo === undefined ? page : known;
}
