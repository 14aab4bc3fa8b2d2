/**
 * Lets the calls of `onFailed` go on when an operator has deleted a dead-letter topic and created it again (R7).
 *
 * The cell knows a call by its position, in the grant table, the watermarks and the journal. In the new topic, other
 * dead letters have the same offsets, and would count as done. A topic of tasks stops for that reason. But a dead-letter
 * topic is emptied in ordinary operation. So the node reads the new topic as a continuation of the old one: in the nth
 * successor, it adds n times `RECREATED_OFFSET_STEP` to each offset. If the old topic was read up to 40, the first dead
 * letter of the new one is the call 1,000,000,000,000, and the core sees a log whose earlier records are deleted.
 *
 * This file counts the successors, by Kafka's topic ids. `shifted-log.ts` and `shifted-consumer.ts` add the shift to
 * what comes from Kafka, and subtract it from what goes there.
 *
 * Invariant: all nodes shift a topic id by the same number, because it is stored before a record is delivered.
 */
import type { Coordinator, TopicList } from "../../backends/coordinator/coordinator.ts";
import { Shift } from "./shift.ts";

export class RecreatedTopics {
  readonly #coordinator: Pick<Coordinator, "changeTopicList" | "ensureTopic">;
  readonly #topics: readonly string[];
  /** The ids that each topic has had, the oldest first. */
  readonly #ids = new Map<string, readonly string[]>();

  /** `topics` are the dead-letter topics whose calls this node runs. */
  constructor(coordinator: Pick<Coordinator, "changeTopicList" | "ensureTopic">, topics: readonly string[]) {
    this.#coordinator = coordinator;
    this.#topics = topics;
  }

  mayContinue(topic: string): boolean {
    return this.#topics.includes(topic);
  }

  /** Takes what other nodes have stored. The list can be older than one that this node has seen. */
  take({ recreated = [] }: Pick<TopicList, "recreated">): void {
    for (const [topic, ids] of recreated)
      if (ids.length >= (this.#ids.get(topic)?.length ?? 0)) this.#ids.set(topic, ids);
  }

  shiftOf(topic: string): Shift {
    return new Shift((this.#ids.get(topic)?.length ?? 1) - 1);
  }

  /** The id by which the rest of the node knows the topic, and which is part of each call's id. */
  firstIdOf(topic: string): string | undefined {
    return this.#ids.get(topic)?.[0];
  }

  /**
   * Stores the id that Kafka has just given for the topic. Returns true if the cell did not know of this successor.
   * @throws if the coordinator does not answer, or the id is out of date
   */
  async register(topic: string, id: string): Promise<boolean> {
    if (this.#ids.get(topic)?.at(-1) === id) return false;
    // The record exists since the start of the node, so this only reads it.
    const { topicId } = await this.#coordinator.ensureTopic(topic, { generation: 1, dedupEpoch: 0, startAt: "wait" });
    let isNew = false;
    const stored = await this.#coordinator.changeTopicList((list) => {
      const recreated = new Map(list.recreated);
      const known = recreated.get(topic) ?? [topicId ?? id];
      // The record has no id after a move to another cluster. There the same log has another id, and keeps its shift.
      isNew = !known.includes(id) && topicId !== undefined;
      if (known.includes(id)) return list;
      return { ...list, recreated: [...recreated.set(topic, [...(isNew ? known : known.slice(0, -1)), id])] };
    });
    this.take({ recreated: [[topic, [id]], ...(stored.recreated ?? [])] });
    const newest = this.#ids.get(topic)!.at(-1);
    if (newest !== id) throw new Error(`expected the topic id ${newest}, got ${id}`);
    return isNew;
  }
}
