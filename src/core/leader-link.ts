/**
 * The connection of a node that does not lead to its leader. It dials, and dials again with a back-off. It applies what
 * the leader replicates (snapshots and deltas of the grant table) to the `Replica`, and passes all other messages on to
 * the `Member`, which runs the tasks. `core/node.ts` calls it.
 *
 * The grant table says which node may run which task. A delta is a numbered batch of changes to it.
 */
import type { Context } from "./context.ts";
import type { Incarnation } from "./protocol/identity.ts";
import type { Member } from "./member/member.ts";
import type { Delta, PeerMessage, StateChunkMessage, StateRequestMessage } from "./protocol/messages.ts";
import type { Replica } from "./replica/replica.ts";
import { SnapshotSender } from "./replica/snapshot-chunks.ts";

/** The first wait is short, because a node can learn of a new leader before that leader does. */
const REDIAL_MS = 25;
const REDIAL_MAX_MS = 2_000;
const DIAL_TIMEOUT_MS = 3_000;

interface Link {
  readonly peer: Incarnation;
  readonly connection: number; // 0 while dialling
  readonly since: number;
  welcomed: boolean; // the leader has accepted the connection
}

export class LeaderLink {
  readonly #ctx: Context;
  readonly #replica: Replica;
  readonly #member: Member;
  #link: Link | null = null;
  /** Set while this node sends its own state to a new leader. */
  #snapshotSender: SnapshotSender | null = null;
  #redialAt = 0;
  #failedDials = 0;

  constructor(ctx: Context, replica: Replica, member: Member) {
    this.#ctx = ctx;
    this.#replica = replica;
    this.#member = member;
  }

  get exists(): boolean {
    return this.#link !== null;
  }

  get welcomed(): boolean {
    return this.#link?.welcomed === true;
  }

  uses(connection: number): boolean {
    return this.#link?.connection === connection;
  }

  leaderChanged(): void {
    this.#failedDials = 0;
    this.#redialAt = this.#ctx.now;
  }

  /** Makes sure that the link goes to `leader`, and dials if there is none. With "" (no known leader) a link stays. */
  ensureConnected(leader: Incarnation): void {
    const { now } = this.#ctx;
    const link = this.#link;
    if (link !== null && leader !== "" && link.peer !== leader) this.drop();
    if (link !== null && link.connection === 0 && now - link.since >= DIAL_TIMEOUT_MS) this.drop();
    if (this.#link !== null || leader === "" || leader === this.#ctx.incarnation || now < this.#redialAt) return;
    this.#link = { peer: leader, connection: 0, since: now, welcomed: false };
    this.#ctx.emit({ type: "dial", peer: leader });
  }

  dialFailed(peer: Incarnation): void {
    if (this.#link?.peer === peer && this.#link.connection === 0) this.drop();
  }

  opened(connection: number, peer: Incarnation, epoch: number): void {
    const link = this.#link;
    if (link === null || link.peer !== peer || link.connection !== 0) {
      this.#ctx.emit({ type: "disconnect", connection, reason: "no longer wanted" });
      return;
    }
    this.#link = { peer, connection, since: this.#ctx.now, welcomed: false };
    this.#member.reports.connected();
    const { appliedEpoch, appliedSeq } = this.#replica;
    const { draining } = this.#member.state;
    this.send({ kind: "attach", epoch, appliedEpoch, appliedSeq, draining });
  }

  closed(connection: number): void {
    if (!this.uses(connection)) return;
    this.#forget();
    this.#member.detach();
  }

  drop(): void {
    const connection = this.#link?.connection ?? 0;
    this.#forget();
    if (connection === 0) return;
    this.#ctx.emit({ type: "disconnect", connection, reason: "link dropped" });
    this.#member.detach();
  }

  #forget(): void {
    const link = this.#link;
    if (link === null) return;
    this.#link = null;
    this.#snapshotSender = null;
    this.#replica.abortSync();
    const backoffMs = Math.min(REDIAL_MAX_MS, REDIAL_MS * 2 ** this.#failedDials);
    this.#redialAt = this.#ctx.now + backoffMs * (0.5 + this.#ctx.random());
    if (!link.welcomed) this.#failedDials = Math.min(this.#failedDials + 1, 10);
  }

  /** Drops the message if no connection is open. The member reports everything again to the next leader. */
  send(message: PeerMessage): void {
    const link = this.#link;
    if (link !== null && link.connection !== 0) this.#ctx.send(link.connection, link.peer, message);
  }

  /** The caller has already checked the epoch of the message. */
  receive(message: PeerMessage): void {
    switch (message.kind) {
      case "welcome":
        if (this.#link !== null) this.#link.welcomed = true;
        this.#failedDials = 0;
        this.#member.attach(message.active, message.member);
        return;
      case "delta":
        // The next report states how many deltas and chunks this node has processed, so that the leader may send more.
        this.#member.reports.took();
        this.#apply(message.delta);
        return;
      case "state-chunk":
        this.#member.reports.took();
        if (message.purpose === "sync") this.#applySnapshotChunk(message);
        return;
      case "state-request":
        this.#sendSnapshot(message);
        return;
      default:
        this.#member.receive(message);
    }
  }

  #apply(delta: Delta): void {
    const { epoch, seq } = this.#replica.position;
    if (delta.epoch !== epoch || delta.seq <= seq) return;
    if (delta.seq !== seq + 1) {
      this.#ctx.log("warn", `delta ${delta.seq} arrived after ${seq}: connecting to the leader again`);
      this.drop();
      return;
    }
    // `seen`: the tasks that the leader granted as new, although this node's Bloom filter knows their ids.
    const seen = this.#replica.apply(delta);
    this.#member.reports.applied(this.#replica.appliedEpoch, this.#replica.appliedSeq, seen);
  }

  /** A new leader collects the members' tables. `taken`: how many chunks it has received; 0 starts the transfer. */
  #sendSnapshot({ epoch, taken }: StateRequestMessage): void {
    const replica = this.#replica;
    if (taken === 0) this.#snapshotSender = new SnapshotSender(replica, this.#ctx.settings.limits);
    const common = { kind: "state-chunk", epoch, purpose: "merge", replace: false, seq: replica.appliedSeq } as const;
    for (const part of this.#snapshotSender?.takeDueChunks(taken) ?? []) this.send({ ...common, ...part });
  }

  #applySnapshotChunk(chunk: StateChunkMessage): void {
    const replica = this.#replica;
    this.#snapshotSender = null;
    if (chunk.first && chunk.replace) replica.clear();
    // The state is incomplete until its last chunk arrives, so reports must not acknowledge any delta before that.
    // The epoch 0 means "no complete state".
    if (chunk.first && replica.appliedEpoch === 0) this.#member.reports.applied(0, 0, []);
    const refusal = replica.addChunk(chunk);
    if (refusal !== "") {
      replica.markPartial();
      this.#member.reports.applied(0, 0, []);
      this.#ctx.counters.refusedMessages++;
      this.#ctx.log("warn", `a part of the leader's state was refused (${refusal}): connecting to the leader again`);
      this.drop();
      return;
    }
    if (!chunk.last) return;
    this.#ctx.counters.syncs++;
    this.#member.reports.applied(chunk.epoch, chunk.seq, []);
  }
}
