/**
 * Decides whether a topic with limits waits for them or for this node, so that `vouch_topic_runnable` has no spikes.
 *
 * One look cannot tell. Under a rate, a node has a token in hand every so often, and a backlog that has just come has
 * met no limit yet. An autoscaler that takes the maximum of a minute would add nodes for either. So such a backlog is
 * runnable only after the node itself was in the way at most of the latest looks.
 */
import type { TopicStatus } from "../../../admin/api/topic-status.ts";
import type { LimitedTopic } from "../../inspect/read-topics.ts";
import { LACKS_CAPACITY } from "../../inspect/wait-reasons.ts";

const POLL_MS = 900;
const LOOKS_KEPT = 10;
const LOOKS_NEEDED = 8;

export class LimitMonitor {
  /** By topic number, the newest last. */
  #looks = new Map<number, readonly LimitedTopic[]>();
  #pollsAt = 0;

  /** Call this at least once a second. */
  poll(core: { limitedTopics(now: number): readonly LimitedTopic[] }, isInGroup: boolean, now: number): void {
    // In a rebalance the node has no partitions, so it keeps what it has seen.
    if (now < this.#pollsAt || (!isInGroup && this.#looks.size > 0)) return;
    this.#pollsAt = now + POLL_MS;
    const earlier = (topic: number): readonly LimitedTopic[] => this.#looks.get(topic)?.slice(1 - LOOKS_KEPT) ?? [];
    this.#looks = new Map(core.limitedTopics(now).map((look) => [look.topic, [...earlier(look.topic), look]]));
  }

  /** Corrects the number that the core has counted at this moment. */
  runnable(topic: number, { runnable, running }: Pick<TopicStatus, "runnable" | "running">): number {
    const looks = this.#looks.get(topic);
    if (looks === undefined || looks.filter(({ reason }) => LACKS_CAPACITY.has(reason)).length >= LOOKS_NEEDED)
      return runnable;
    const { hasCellLimit, reason } = looks.at(-1)!;
    return hasCellLimit && reason !== null ? 0 : Math.min(runnable, running);
  }
}
