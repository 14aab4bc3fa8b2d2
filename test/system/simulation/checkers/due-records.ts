/**
 * Tracks the records of `<topic>.later` that Kafka has delivered to a node, and that no acknowledged commit has passed.
 * V10 uses this to decide whether a lost node may have held a task.
 */
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../../src/core/protocol/events.ts";
import { isLater, type PartitionId, topicIndexOf } from "../../../../src/core/protocol/identity.ts";
import type { Observer, SimulatedNode } from "../observer.ts";
import { partitionOf } from "../partition-numbers.ts";
import { type Commit, shared, Tracker } from "./checker.ts";
import type { Loss } from "./working.ts";

interface Delivery {
  readonly node: string;
  readonly at: number;
  readonly topic: number;
  readonly partitionId: PartitionId;
  readonly offset: number;
  readonly taskId: string;
}

class DueRecords extends Tracker implements Observer {
  readonly quietSteps = ["delivered", "commit-result"] as const;
  #open: Delivery[] = [];
  /** By process. */
  readonly #commitsInFlight = new Map<number, Commit>();

  /** The uncommitted records that the node had received when it was lost. */
  heldAt({ node, at }: Loss): readonly Delivery[] {
    return this.#open.filter((delivery) => delivery.node === node && delivery.at <= at);
  }

  onStep({ name: node, process }: SimulatedNode, event: CoreEvent, effects: readonly CoreEffect[]): void {
    if (event.type === "delivered" && isLater(event.batch.partitionId)) {
      const { partitionId, offsets } = event.batch;
      for (const offset of offsets) {
        const taskId = this.world.taskIdOf(partitionOf(partitionId), offset);
        this.#open.push({ node, at: this.world.now, topic: topicIndexOf(partitionId), partitionId, offset, taskId });
      }
    } else if (event.type === "commit-result" && event.outcome === "committed") {
      for (const { partitionId, position } of this.#commitsInFlight.get(process.pid)?.commits ?? [])
        if (isLater(partitionId) && event.except?.includes(partitionId) !== true)
          this.#open = this.#open.filter((each) => each.partitionId !== partitionId || each.offset >= position);
    }
    for (const effect of effects) if (effect.type === "commit") this.#commitsInFlight.set(process.pid, effect);
  }
}

export const dueRecordsOf = shared((world) => new DueRecords(world));
