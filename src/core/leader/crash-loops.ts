/**
 * Keeps a burst of poison tasks from killing nodes faster than they restart (R23g).
 *
 * A partition's next owner starts its next task within a second, but a killed node needs several to come back. So with
 * three nodes, each further poison task takes the quorum. For example, n1 has just restarted after a crash, and leads.
 * Now n2 dies with a task of a topic in which nothing has succeeded since. That topic is **held back**: n1 and n3 start
 * none of its tasks until a third node is in the in-sync set again, or for a quarantine at most.
 *
 * The first crash holds nothing back, because it usually has another cause. Nor does any crash while the cell can spare
 * another node. Nothing here is replicated, and no rule of safety depends on it.
 */
import { type Incarnation, topicIndexOf } from "../protocol/identity.ts";
import { HELD_TOPICS_MAX } from "../protocol/messages.ts";
import { quarantineMs } from "../protocol/settings.ts";
import type { LeaderState } from "./leader-state.ts";
import type { Peer } from "./replication/peer.ts";

/** A crash within this time of the leader's own restart may have the same cause. */
const LOOP_MS = 120_000;

export class CrashLoops {
  readonly #leader: LeaderState;
  #topics: readonly number[] = [];
  #until = -Infinity;

  constructor(leader: LeaderState) {
    this.#leader = leader;
  }

  /** For the response to a node's report. Undefined if no topic is held back, or the node's release cannot read that. */
  heldTopicsFor({ incarnation }: Peer): readonly number[] | undefined {
    const { ctx, movingNodes } = this.#leader;
    return this.#topics.length > 0 && ctx.now < this.#until && movingNodes.has(incarnation) ? this.#topics : undefined;
  }

  /** Call this with the former in-sync set, whenever a new one is stored. */
  setChanged(before: readonly Incarnation[]): void {
    const { ctx, inSync, replica } = this.#leader;
    const { length } = inSync.members;
    if (length > ctx.settings.minInSync) this.#topics = [];
    if (length > ctx.settings.minInSync || length >= before.length) return;
    // A leader that was not in the former set has not seen its successes, and may have crashed together with the others.
    if (ctx.now >= ctx.restartedAt + LOOP_MS || !before.includes(ctx.incarnation)) return;
    const lost = new Set(before).difference(new Set(inSync.members));
    const interrupted = new Set<number>();
    const succeeded = new Set<number>();
    for (const [partitionId, table] of replica.table.partitions)
      if (table.hasSeenSuccess) succeeded.add(topicIndexOf(partitionId));
      else if (table.openOffsets().some((offset) => lost.has(table.holderOf(offset))))
        interrupted.add(topicIndexOf(partitionId));
    this.#topics = [...interrupted.difference(succeeded)].slice(0, HELD_TOPICS_MAX);
    const holdMs = quarantineMs(ctx.settings);
    this.#until = ctx.now + holdMs;
    if (this.#topics.length === 0) return;
    const names = this.#topics.map((topic) => ctx.topics[topic]?.name ?? `topic ${topic}`).join(", ");
    ctx.log(
      "warn",
      `crash loop: no task of ${names} starts until another node is in the in-sync set, for at most ${holdMs} ms; ` +
        "none has succeeded since this node's own crash, and the lost node had some",
    );
  }
}
