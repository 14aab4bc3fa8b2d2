/** The topics whose definitions on this node have limits for the whole cell, and what the leader knows of them (R27). */
import type { Share, Usage } from "../../../protocol/shares.ts";
import type { PartitionWindow } from "../../partition/window.ts";
import type { SharedState } from "../../state/shared-state.ts";
import type { Plan } from "../plan.ts";
import { Demand } from "./demand.ts";

type Needs = Pick<SharedState, "ctx" | "slots" | "lease" | "draining">;

export class LimitedTopics {
  readonly #state: Needs;
  readonly #line: () => readonly PartitionWindow[];
  #made: readonly Demand[] | null = null;
  #told: readonly Usage[] = [];
  /** The number of the lease during which the clock jumped. */
  #jumpedIn = -1;

  /** `line` returns the partitions that have waiting tasks. */
  constructor(state: Needs, line: () => readonly PartitionWindow[]) {
    this.#state = state;
    this.#line = line;
  }

  /** Made at the first use: the member's state has no slots yet when it makes its scheduler. */
  get #demands(): readonly Demand[] {
    const state = this.#state;
    return (this.#made ??= state.slots.topics.flatMap((topic) =>
      topic.share === null ? [] : new Demand(state, topic, topic.share),
    ));
  }

  take(shares: readonly Share[]): void {
    for (const share of shares) this.#state.slots.topics[share.topic]?.share?.take(share);
  }

  leaderLost(): void {
    for (const { share } of this.#demands) share.leaderLost();
  }

  /** The machine may have slept for longer than a quarantine. */
  clockJumped(): void {
    this.#jumpedIn = this.#state.lease.number;
  }

  /**
   * Gives up the slots before any leader can have given them to another node (R12). Call this before a lease is renewed:
   * the process may have stood still since the last turn.
   */
  expire(): void {
    const { ctx, lease, draining } = this.#state;
    if (lease.valid(ctx.now) && !draining) return;
    const isCutOff = ctx.now >= lease.lastUntil + ctx.settings.isolationGraceMs || lease.number === this.#jumpedIn;
    for (const { share } of this.#demands) {
      share.dropTokens();
      if (isCutOff || draining) share.dropSlots();
    }
  }

  /** Call this after the starts of a turn. */
  turn(): void {
    if (this.#demands.length === 0) return;
    this.expire();
    const line = this.#line();
    for (const demand of this.#demands) demand.measure(line);
  }

  reserve(plan: Plan): void {
    if (this.#demands.length === 0) return;
    const line = this.#line();
    for (const demand of this.#demands) demand.reserveOne(line, plan);
  }

  /** Whether the leader would deal otherwise if it had a report now. */
  get hasNews(): boolean {
    return this.#demands.length > 0 && this.#usage().some((usage, i) => differs(usage, this.#told[i]));
  }

  /** For a report. Returns undefined if no topic has limits. */
  tell(): readonly Usage[] | undefined {
    if (this.#demands.length === 0) return undefined;
    this.#told = this.#usage();
    return this.#told;
  }

  #usage(): Usage[] {
    const { ctx, lease, draining } = this.#state;
    const isActive = lease.valid(ctx.now) && !draining;
    return this.#demands.map(({ topic, share }) => share.usage(topic.used, isActive));
  }
}

function differs(usage: Usage, told: Usage | undefined): boolean {
  if (told?.number !== usage.number || told.isActive !== usage.isActive) return true;
  if (told.tokensWanted !== usage.tokensWanted) return true;
  if (usage.concurrency === 0) return false;
  if (told.slots !== usage.slots || told.slotsWanted !== usage.slotsWanted) return true;
  return Math.max(told.used, told.slots) !== Math.max(usage.used, usage.slots);
}
