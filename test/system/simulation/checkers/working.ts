/**
 * Decides whether the cell can work now, for V10 (free-slots.ts). It uses only the faults, the processes, the
 * coordinator's records and the consumer group, and tracks which nodes were lost.
 */
import { quarantineDelayMs } from "../../../../src/backends/coordinator/replacement.ts";
import { nodeIdOf } from "../../../../src/core/protocol/identity.ts";
import { quarantineMs } from "../../../../src/core/protocol/settings.ts";
import type { FaultKind, HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Observer } from "../observer.ts";
import { shared, Tracker } from "./checker.ts";

/** A request to Kafka that a fault has hit ends after this time. */
export const REQUEST_MS = 15_000;

/**
 * These faults need no recovery time: they stop nothing, or what they stop shows in the processes, the coordinator's
 * records or the group.
 */
const VISIBLE = new Set<FaultKind>([
  "kill",
  "power-loss",
  "drain",
  "move",
  "rebalance-storm",
  "retention",
  "stale-commit-accepted",
  "other",
  "check-trouble",
  "slow-handlers",
  "failing-handlers",
  "nothing-succeeds",
]);
const OF_LOG = new Set<FaultKind>([
  "cut-log",
  "cut-all",
  "slow-log",
  "commit-trouble",
  "set-aside-trouble",
  "journal-trouble",
  "journal-loss",
  "rights-lost",
  "broker-restart",
]);

export interface Loss {
  readonly node: string;
  readonly at: number;
}

class Working extends Tracker implements Observer {
  #calmFrom = 0;
  #inSync: readonly string[] = [];
  #generation = 0;
  electedAt = 0;
  readonly #drained = new Set<string>();
  /** The last rebalance, election or change of the in-sync set. */
  changedAt = 0;
  /** By incarnation: the nodes that have died or have left the in-sync set, unless they have finished a drain. */
  readonly losses = new Map<string, Loss>();
  /** When each member of the group was last seen to work. */
  wholeAt = -Infinity;
  allLostAt = -Infinity;

  onHistory(event: HistoryEvent): void {
    if (event.type === "fault" || event.type === "heal") {
      if (!VISIBLE.has(event.kind)) this.#calmFrom = Math.max(this.#calmFrom, event.at + this.#aftermathMs(event));
    } else if (event.type === "leads") this.changedAt = this.electedAt = event.at;
    else if (event.type === "process") this.#processChanged(event);
  }

  #processChanged({ what, pid, node, detail, at }: HistoryEventOf<"process">): void {
    if (what !== "killed" && what !== "exited") return;
    const incarnation = this.world.past.incarnations.get(pid)!;
    const isBusy = this.world.runs.some((run) => run.pid === pid && run.endedAt === Infinity);
    if (detail.startsWith("drained") && !isBusy && !this.#isDisturbed) {
      this.#drained.add(incarnation);
      this.losses.delete(incarnation);
    } else this.losses.set(incarnation, { node, at });
  }

  /** Tasks from before this time can be in doubt. */
  get doubtedAt(): number {
    return Math.max(this.#calmFrom, ...this.losses.values().map(({ at }) => at));
  }

  get #isDisturbed(): boolean {
    return this.world.now < this.#calmFrom || this.world.lastingFaults.some((kind) => !VISIBLE.has(kind));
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

  #aftermathMs({ kind, detail }: HistoryEventOf<"fault" | "heal">): number {
    const { sessionMs } = this.world.settings.timing;
    if (kind === "truncation") return Infinity; // other records have the offsets of the known ones
    if (kind === "block" || kind === "stop-before-handler") return (Number.parseInt(detail) || 0) + sessionMs;
    return OF_LOG.has(kind) ? REQUEST_MS : sessionMs;
  }

  /** R12: until then, a node that was lost at this time may still run what it was given. */
  quarantineEnd(lostAt: number): number {
    const { timing, effectSettleMs } = this.world.settings;
    const notBefore = this.electedAt + quarantineDelayMs(timing.sessionMs, timing.leaseMs);
    return Math.max(lostAt, notBefore) + quarantineMs(timing) + effectSettleMs;
  }

  /** Returns whether tasks can start now. Call this regularly. */
  canStartTasks(): boolean {
    const { now, inSync, groupGeneration, groupMembers, nodes, settings } = this.world;
    if (inSync.join() !== this.#inSync.join() || groupGeneration !== this.#generation) this.changedAt = now;
    const lost = this.#inSync.filter((incarnation) => !inSync.includes(incarnation));
    for (const incarnation of lost)
      if (!this.#drained.has(incarnation)) this.losses.set(incarnation, { node: nodeIdOf(incarnation), at: now });
    if (lost.length > 0 && lost.length === this.#inSync.length) this.allLostAt = now;
    [this.#inSync, this.#generation] = [inSync, groupGeneration];
    if (this.#isDisturbed) return false;
    const runs = (incarnation: string): boolean => {
      const node = nodes.get(nodeIdOf(incarnation));
      return (
        node?.incarnation === incarnation &&
        node.process.state === "running" &&
        !this.world.past.draining.has(node.process.pid)
      );
    };
    if (inSync.length < settings.minInSync || !inSync.every(runs)) return false;
    if (!inSync.includes(this.world.leader?.incarnation ?? "")) return false;
    if (groupMembers.length === 0) return false;
    if (groupMembers.every(({ name }) => this.works(name))) this.wholeAt = now;
    return this.wholeAt >= this.allLostAt; // R15e: after a loss of all nodes, each partition must be read first
  }
}

export const workingOf = shared((world) => new Working(world));
