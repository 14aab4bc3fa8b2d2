/**
 * Maintains each topic's `effectSettleMs` in the cell's topic list, for `CellTopics`. That is how long an effect can
 * still arrive after its handler has stopped, and so how long a check must wait. During a deploy, nodes can have
 * different values, and the list must have the largest (R19). So it rises at once. It falls only after the nodes that
 * needed more are gone, and their effects have settled.
 *
 * The list has a row in `known` for each node: its incarnation, the version of the list that it knows, and the values
 * that it needs, by topic number. A check is the user's function that finds out whether a task was done.
 */
import type { CellTopic, Coordinator, TopicList } from "../../backends/coordinator/coordinator.ts";
import type { Incarnation } from "../../core/protocol/identity.ts";
import { readNodes } from "../pauses/acks.ts";
import type { OpenedTopic } from "./opened-topic.ts";

export type SettleCoordinator = Pick<Coordinator, "changeTopicList" | "observe" | "readInSync">;

export class SettleTimes {
  readonly #coordinator: SettleCoordinator;
  readonly #own: ReadonlyMap<string, number>;
  /** Set while a value could fall: a fingerprint of the list, and since when it has stayed the same. */
  #waiting: { readonly state: string; readonly since: number | null } | null = null;

  constructor(coordinator: SettleCoordinator, own: readonly OpenedTopic[]) {
    this.#coordinator = coordinator;
    this.#own = new Map(own.map(({ task }) => [task.topic, task.effectSettleMs]));
  }

  /** What this node needs, by topic number. */
  needs({ topics }: TopicList): number[] {
    return topics.map(({ topic }) => this.#own.get(topic) ?? 0);
  }

  /**
   * Returns the list with each value raised to what any node needs. Call this at every read of the list.
   */
  raise(list: TopicList): TopicList {
    const all = [this.needs(list), ...list.known.map(([, , needs = []]) => needs)];
    return withValues(
      list,
      list.topics.map(({ effectSettleMs }, at) => Math.max(effectSettleMs, ...all.map((needs) => needs[at] ?? 0))),
    );
  }

  /**
   * Lowers the values that no active node has needed for long enough. Call this regularly, with a list that was read
   * after `now`.
   */
  async lower(list: TopicList, now: number): Promise<void> {
    const before = this.#waiting;
    this.#waiting = null;
    if (list.topics.every(({ topic, effectSettleMs }) => effectSettleMs <= (this.#own.get(topic) ?? Infinity))) return;
    // An evicted node may not have stopped yet (R15d).
    const { present, evicted } = await readNodes(this.#coordinator);
    const active = present.union(new Set(evicted));
    const values = this.#neededBy(active, list);
    const falling = list.topics.filter(({ effectSettleMs }, at) => values[at]! < effectSettleMs);
    if (falling.length === 0) return;
    const state = computeFingerprint(list, values);
    // The first look found this state at some time after its `now`. So the wait begins with the second look.
    const since = before?.state === state ? (before.since ?? now) : null;
    this.#waiting = { state, since };
    if (since === null || falling.some(({ effectSettleMs }) => now < since + effectSettleMs)) return;
    await this.#coordinator.changeTopicList((latest) => {
      if (computeFingerprint(latest, values) !== state) return latest;
      // Drop the needs of the nodes that are gone, or `raise` would put the old value back.
      const known = latest.known.map((row) => (active.has(row[0]) ? row : ([row[0], row[1]] as const)));
      return withValues({ ...latest, known }, values);
    });
  }

  /** A node whose needs are not in the list may need the present value. */
  #neededBy(nodes: ReadonlySet<Incarnation>, { topics, known }: TopicList): number[] {
    const all = [...nodes].map((node) => known.find(([name]) => name === node)?.[2]);
    return topics.map(({ topic, effectSettleMs }, at) => {
      const others = all.map((needs) => (needs === undefined ? effectSettleMs : (needs[at] ?? 0)));
      return Math.max(this.#own.get(topic) ?? effectSettleMs, ...others);
    });
  }
}

/** A fingerprint that changes when a node starts, even if the node is gone again before the next look. */
function computeFingerprint({ topics, known }: TopicList, values: readonly number[]): string {
  return JSON.stringify([topics, known.map(([node]) => node).toSorted(), values]);
}

export function highestVersion(topics: readonly CellTopic[]): number {
  return Math.max(0, ...topics.map(({ version }) => version));
}

function withValues(list: TopicList, values: readonly number[]): TopicList {
  const version = highestVersion(list.topics) + 1;
  const topics = list.topics.map((topic, at) =>
    topic.effectSettleMs === values[at] ? topic : { ...topic, effectSettleMs: values[at]!, version },
  );
  return { ...list, topics };
}
