/**
 * A shutdown marker is a record in the journal which says that a node has stopped cleanly. Without these markers, nobody
 * could know whether a copy of the journal in another Kafka cluster is complete (J11).
 */
import { type Incarnation, toIncarnation } from "../../core/protocol/identity.ts";
import { recordShutdown } from "../journal/journal-topic.ts";
import { describeError } from "../../util/errors.ts";
import type { Tally } from "../journal/format/journal-throughput.ts";
import type { RuntimeOptions } from "./options.ts";
import type { NodeParts } from "./start-up.ts";

/** Never rejects: a failure is logged, and the node stops all the same. */
export async function writeShutdownMarker(
  incarnation: Incarnation,
  journal: NodeParts["journal"],
  tally: Tally,
  { coordinator, log }: Pick<RuntimeOptions, "coordinator" | "log">,
): Promise<void> {
  try {
    const { members } = await coordinator.observe();
    const registered = members.map(({ nodeId, bootId }) => toIncarnation(nodeId, bootId));
    const others = registered.filter((other) => other !== incarnation);
    await recordShutdown(coordinator, await journal.writeShutdownMarker({ incarnation, others }, tally));
  } catch (error) {
    log("warn", `the journal has no shutdown marker of this node: ${describeError(error)}`, {});
  }
}
