/**
 * Proves that another node's process is dead, so that its tasks need not wait for the quarantine (R12). There are two
 * proofs. Either this node, in the same pid namespace, saw the process alive and later saw it gone. Or the node's next
 * process has taken over its lock file (`node-lock.ts`), and has published that in its registration.
 *
 * The quarantine is the time after which a silent node has certainly stopped its handlers.
 */
import type { MemberInfo, ProcessIdentity } from "../../backends/coordinator/coordinator.ts";
import { toIncarnation, type Incarnation } from "../../core/protocol/identity.ts";
import type { ProcessState } from "./process-identity.ts";

export const POLL_MS = 250;
const CALM_POLL_MS = 2_000;
/** After `pollOften`, the detector polls every `POLL_MS` for this long, and then every `CALM_POLL_MS` again. */
const SUSPECT_MS = 5_000;
const WATCHED_MAX = 64;
/** A process usually ends a little after its node has left the member list, so it is watched for longer. */
const WATCHED_AFTER_MS = 600_000;

interface Watched {
  readonly pid: number;
  /** With the pid, it identifies the process, because a pid can be used again. */
  readonly startTime: string;
  seenAlive: boolean;
  /** Since when the node is no longer registered; Infinity while it is. */
  unlistedSince: number;
}

export class DeathDetector {
  readonly #self: ProcessIdentity;
  readonly #onProven: (incarnation: Incarnation, proof: string) => void;
  readonly #read: (pid: number) => ProcessState;
  readonly #watched = new Map<Incarnation, Watched>();
  #predecessors: readonly Incarnation[] = [];
  #suspectUntil = 0;
  #polledAt = Number.NEGATIVE_INFINITY;

  constructor(
    self: ProcessIdentity,
    onProven: (incarnation: Incarnation, proof: string) => void,
    read: (pid: number) => ProcessState,
  ) {
    this.#self = self;
    this.#onProven = onProven;
    this.#read = read;
  }

  /** Call this whenever the list of registered nodes has changed. */
  members(members: readonly MemberInfo[], now: number): void {
    this.#takePredecessors(members);
    const listed = new Set<Incarnation>();
    for (const member of members) {
      const incarnation = toIncarnation(member.nodeId, member.bootId);
      listed.add(incarnation);
      const known = this.#watched.get(incarnation);
      if (known !== undefined) known.unlistedSince = Number.POSITIVE_INFINITY;
      else if (this.#canWatch(member.process) && this.#watched.size < WATCHED_MAX) {
        const { pid, startTime } = member.process;
        this.#watched.set(incarnation, { pid, startTime, seenAlive: false, unlistedSince: Number.POSITIVE_INFINITY });
      }
    }
    for (const [incarnation, watched] of this.#watched) {
      if (!listed.has(incarnation)) watched.unlistedSince = Math.min(watched.unlistedSince, now);
    }
    this.pollOften(now);
    // Look at new members now: a death proves something only if the process was seen alive before.
    this.#poll(now);
  }

  #takePredecessors(members: readonly MemberInfo[]): void {
    const known = this.#predecessors;
    this.#predecessors = members.flatMap(({ nodeId, predecessor }) =>
      predecessor === undefined ? [] : toIncarnation(nodeId, predecessor),
    );
    for (const dead of this.#predecessors)
      if (!known.includes(dead)) this.#onProven(dead, "its successor has its lock");
  }

  /**
   * Makes the detector poll often for a while. A death closes the links of its process, so this is needed only after a
   * link or the list of members has changed.
   */
  pollOften(now: number): void {
    this.#suspectUntil = now + SUSPECT_MS;
  }

  /** Call this regularly. */
  pollIfDue(now: number): void {
    if (now - this.#polledAt >= (now < this.#suspectUntil ? POLL_MS : CALM_POLL_MS)) this.#poll(now);
  }

  /** True if the other process is in this node's `/proc`. A field is "" if its platform cannot supply it. */
  #canWatch(other: ProcessIdentity): boolean {
    const self = this.#self;
    return (
      self.kernelBootId !== "" &&
      self.pidNamespace !== "" &&
      other.kernelBootId === self.kernelBootId &&
      other.pidNamespace === self.pidNamespace &&
      other.startTime !== "" &&
      // Another node in this same process cannot die before this node does.
      other.pid !== self.pid
    );
  }

  #poll(now: number): void {
    this.#polledAt = now;
    for (const [incarnation, watched] of this.#watched) {
      // null means that there is no such process.
      const state = this.#read(watched.pid);
      if (state === "unreadable") continue;
      const alive = state !== null && state.startTime === watched.startTime && !state.zombie;
      if (alive) {
        watched.seenAlive = true;
        if (now - watched.unlistedSince > WATCHED_AFTER_MS) this.#watched.delete(incarnation);
        continue;
      }
      this.#watched.delete(incarnation);
      if (watched.seenAlive) this.#onProven(incarnation, "this node saw it end");
    }
  }
}
