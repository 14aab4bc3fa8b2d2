/**
 * The writes of a partition's records to a side topic (`.dead`, `.parked`, `.later`) that are not acknowledged, by
 * offset.
 */
import { PriorityQueue } from "../../collections/priority-queue.ts";
import { JournalOutcome } from "../../protocol/outcomes.ts";
import type { SideTopicWrite } from "./task-life.ts";

interface Write extends SideTopicWrite {
  readonly retryAt: number; // when the next write begins; Infinity while a write is under way
  readonly hasFailed: boolean; // the last write was not acknowledged
}

/** Whether the write parks a task whose run has just ended on this node. See `parkWhenSettled`. */
export function parksAfterRun({ outcome, from }: SideTopicWrite): boolean {
  return outcome === JournalOutcome.parked && from !== undefined;
}

export class Writes extends Map<number, Write> {
  /** The offsets of the writes that begin later, by that time. */
  readonly due = new PriorityQueue<number>();

  /** Whether any write has been sent, and waits for Kafka's response. */
  get isUnderWay(): boolean {
    return this.values().some(({ retryAt }) => retryAt === Infinity);
  }

  schedule(offset: number, retryAt: number, hasFailed = false): void {
    const write = this.get(offset);
    if (write === undefined) return;
    this.set(offset, { ...write, retryAt, hasFailed });
    this.due.set(offset, retryAt);
  }
}
