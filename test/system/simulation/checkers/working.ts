/**
 * Decides whether the cell can work now, for V10 (free-slots.ts). It uses only the faults, the processes, the
 * coordinator's records and the consumer group.
 */
import { nodeIdOf } from "../../../../src/core/protocol/identity.ts";
import type { FaultKind, HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Observer } from "../observer.ts";
import { Tracker } from "./checker.ts";

/** Deploys, rebalances, and the trouble of the user's code. No node or server fails in them. */
const EVERYDAY = new Set<FaultKind>([
  "drain",
  "move",
  "rebalance-storm",
  "other",
  "check-trouble",
  "slow-handlers",
  "failing-handlers",
  "nothing-succeeds",
]);

export class Working extends Tracker implements Observer {
  /** A node has crashed, a server or the network has had a fault, or all nodes have stopped. It stays true. */
  hasFailed = false;
  electedAt = 0;
  /** The last rebalance, election or change of the in-sync set. */
  changedAt = 0;
  /** When each member of the group was last seen to work. */
  wholeAt = -Infinity;
  #inSync: readonly string[] = [];
  #generation = 0;

  onHistory(event: HistoryEvent): void {
    if (event.type === "fault") this.hasFailed ||= !EVERYDAY.has(event.kind);
    else if (event.type === "process") this.hasFailed ||= this.#isCrash(event);
    else if (event.type === "leads") this.changedAt = this.electedAt = event.at;
  }

  #isCrash({ what, pid, detail }: HistoryEventOf<"process">): boolean {
    if (what !== "killed" && what !== "exited") return false;
    return !detail.startsWith("drained") || this.world.runs.some((run) => run.pid === pid && run.endedAt === Infinity);
  }

  /** Whether the node is in the in-sync set, and no former process of it is in the group. */
  works(name: string): boolean {
    const { nodes, inSync, groupMembers } = this.world;
    const node = nodes.get(name);
    if (node === undefined || !inSync.includes(node.incarnation)) return false;
    return (
      groupMembers.some(({ pid }) => pid === node.process.pid) &&
      groupMembers.every((each) => each.name !== name || each.state === "running")
    );
  }

  /** Returns whether tasks can start now. Call this regularly. */
  canStartTasks(): boolean {
    const { now, inSync, groupGeneration, groupMembers, leader, nodes, past, settings } = this.world;
    this.#noteMembers(inSync, groupGeneration);
    if (this.hasFailed || past.draining.values().some((pid) => !past.ended.has(pid))) return false;
    const runs = (incarnation: string): boolean => {
      const node = nodes.get(nodeIdOf(incarnation));
      return node?.incarnation === incarnation && node.process.state === "running";
    };
    if (inSync.length < settings.minInSync || !inSync.every(runs)) return false;
    if (!inSync.includes(leader?.incarnation ?? "") || groupMembers.length === 0) return false;
    if (groupMembers.every(({ name }) => this.works(name))) this.wholeAt = now;
    return true;
  }

  #noteMembers(inSync: readonly string[], generation: number): void {
    const { now, past } = this.world;
    if (inSync.join() !== this.#inSync.join() || generation !== this.#generation) this.changedAt = now;
    const gone = this.#inSync.filter((incarnation) => !inSync.includes(incarnation));
    const hasDrained = (incarnation: string): boolean =>
      past.draining.values().some((pid) => past.incarnations.get(pid) === incarnation);
    if (gone.length > 0) this.hasFailed ||= gone.length === this.#inSync.length || !gone.every(hasDrained);
    [this.#inSync, this.#generation] = [inSync, generation];
  }
}
