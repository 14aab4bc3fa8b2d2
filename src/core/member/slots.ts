/**
 * The handler slots of this node. Each topic has a share, so that slow tasks of one topic cannot take all slots. The
 * user's check function takes a slot too.
 */
import { type PartitionId, topicIndexOf } from "../identity.ts";
import type { TopicSettings } from "../settings.ts";
import { Turns } from "./turns.ts";

interface TopicSlots {
  readonly most: number;
  /** How many slots are kept for the topic. While the topic does not use them, they stay free. */
  kept: number;
  running: number;
  checking: number;
}

const usedBy = ({ running, checking }: TopicSlots): number => running + checking;
const keptFree = (topic: TopicSlots): number => Math.max(0, topic.kept - usedBy(topic));

class SlotsState {
  readonly concurrency: number;
  running = 0;
  checking = 0;
  readonly #topics: readonly TopicSlots[];
  #keptFree = 0;
  #checkWasLast = false;
  /** The order in which partitions get free slots for their granted tasks. */
  readonly turns = new Turns();

  constructor(concurrency: number, topics: readonly Pick<TopicSettings, "concurrency">[]) {
    this.concurrency = concurrency;
    this.#topics = topics.map((topic) => ({
      most: Math.min(concurrency, topic.concurrency),
      kept: 0,
      running: 0,
      checking: 0,
    }));
  }

  get free(): number {
    return this.concurrency - this.running - this.checking;
  }

  /**
   * Half of the slots are divided equally among the topics that this node works on. Any topic can use the other half.
   */
  share(pids: Iterable<PartitionId>): void {
    const present = new Set(Array.from(pids, topicIndexOf));
    const each = Math.max(1, Math.floor(this.concurrency / 2 / present.size));
    this.#topics.forEach((topic, index) => {
      topic.kept = present.has(index) ? Math.min(each, topic.most) : 0;
    });
    this.#keptFree = this.#topics.reduce((sum, topic) => sum + keptFree(topic), 0);
  }

  /** How many more tasks of this topic may start now. */
  roomFor(pid: PartitionId): number {
    const topic = this.#topics[topicIndexOf(pid)]!;
    const own = keptFree(topic);
    // With more topics than slots, at most half of the slots are kept for others.
    const others = Math.min(this.#keptFree - own, Math.floor(this.concurrency / 2));
    return Math.min(topic.most - usedBy(topic), Math.max(Math.min(own, this.free), this.free - others));
  }

  /** How many checks may start before the granted tasks. With a single slot, checks and granted tasks take turns. */
  get checksFirst(): number {
    if (this.concurrency === 1) return this.#checkWasLast ? 0 : 1;
    return Math.max(1, Math.floor(this.concurrency / 10));
  }

  usedBy(pid: PartitionId): number {
    return usedBy(this.#topics[topicIndexOf(pid)]!);
  }

  checksOf(pid: PartitionId): number {
    return this.#topics[topicIndexOf(pid)]!.checking;
  }

  handlersBegin(pid: PartitionId, count: number): void {
    this.#count(pid, count, 0);
  }

  handlersEnded(pid: PartitionId, count: number): void {
    this.#count(pid, -count, 0);
  }

  tookGranted(pid: PartitionId): void {
    this.#checkWasLast = false;
    this.turns.took(pid);
  }

  checkBegins(pid: PartitionId): void {
    this.#count(pid, 0, 1);
    this.#checkWasLast = true;
  }

  checkEnded(pid: PartitionId): void {
    this.#count(pid, 0, -1);
  }

  #count(pid: PartitionId, handlers: number, checks: number): void {
    const topic = this.#topics[topicIndexOf(pid)]!;
    const before = keptFree(topic);
    topic.running += handlers;
    topic.checking += checks;
    this.running += handlers;
    this.checking += checks;
    this.#keptFree += keptFree(topic) - before;
  }
}

export type Slots = Readonly<SlotsState>;

export function newSlots(concurrency: number, topics: readonly Pick<TopicSettings, "concurrency">[]): Slots {
  return new SlotsState(concurrency, topics);
}
