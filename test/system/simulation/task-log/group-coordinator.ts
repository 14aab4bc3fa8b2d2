/**
 * The group coordinator of the simulated Kafka. Heartbeats are not messages here: every 200 ms the group coordinator
 * checks which members run and are connected.
 */
import type { Random } from "../random.ts";
import type { SimulatedProcess, VirtualTime } from "../virtual-time.ts";
import { Group, type GroupError } from "./group.ts";
import type { BrokerLink } from "./link.ts";
import { within } from "./settings.ts";

export interface GroupClient {
  readonly process: SimulatedProcess;
  readonly groupId: string;
  readonly heartbeatIntervalMs: number;
  /** The membership in whose name the client sends heartbeats; null while it sends none, as during a join. */
  readonly beatsAs: { readonly memberId: string; readonly generation: number } | null;
  readonly hasLost: boolean;
  onHeartbeat(memberId: string, error: GroupError): void;
  onReachable(): void;
  onUnreachable(): void;
}

interface Attached {
  readonly client: GroupClient;
  /** When a heartbeat is due that will fail. Infinity if none is. */
  nextBeatAt: number;
  retrying: boolean;
  cutOffAt: number; // the time of the next `onUnreachable`; Infinity while the client is connected
}

const POLL_MS = 200;
const RETRY_MS = [50, 1_000] as const;

export class GroupCoordinator {
  readonly groups = new Map<string, Group>();
  /** The group coordinator does not respond, but the brokers still serve fetches. */
  isAway = false;
  readonly #time: VirtualTime;
  readonly #link: BrokerLink;
  readonly #random: Random;
  readonly #newGroup: (groupId: string) => Group;
  readonly #attached = new Set<Attached>();
  #isPolling = false;

  constructor(link: BrokerLink, random: Random, newGroup: (groupId: string) => Group) {
    this.#time = link.time;
    this.#link = link;
    this.#random = random;
    this.#newGroup = newGroup;
  }

  group(groupId: string): Group {
    const known = this.groups.get(groupId);
    if (known !== undefined) return known;
    const group = this.#newGroup(groupId);
    group.onPreparing = () => this.#tellAll(group);
    this.groups.set(groupId, group);
    return group;
  }

  attach(client: GroupClient): () => void {
    const attached: Attached = { client, nextBeatAt: Infinity, retrying: false, cutOffAt: Infinity };
    this.#attached.add(attached);
    if (!this.#isPolling) this.#lookLater();
    return () => this.#attached.delete(attached);
  }

  /** The client's heartbeats have become more frequent, so it hears sooner of a rebalance that has begun. */
  beatSooner(client: GroupClient): void {
    const beat = client.beatsAs;
    if (beat === null || this.group(client.groupId).heartbeat(beat.memberId, beat.generation) === null) return;
    for (const attached of this.#attached) if (attached.client === client) this.#tell(attached);
  }

  #lookLater(): void {
    this.#isPolling = true;
    this.#time.after(POLL_MS, () => this.#look());
  }

  #look(): void {
    this.#isPolling = false;
    for (const attached of this.#attached) {
      if (attached.client.process.state === "dead") this.#attached.delete(attached);
      else this.#lookAt(attached);
    }
    let members = 0;
    for (const group of this.groups.values()) members += this.#expire(group);
    if (members > 0 || this.#attached.size > 0) this.#lookLater();
  }

  #lookAt(attached: Attached): void {
    const { client } = attached;
    if (this.isAway || !this.#link.hears(client.process)) return this.#lookAtSilent(attached);
    attached.cutOffAt = Infinity;
    const beat = client.beatsAs;
    if (beat !== null) {
      const group = this.group(client.groupId);
      const member = group.members.get(beat.memberId);
      if (member !== undefined) member.lastHeardAt = this.#time.now;
      if (group.heartbeat(beat.memberId, beat.generation) !== null) this.#tell(attached);
    }
    if (client.hasLost && !attached.retrying) {
      attached.retrying = true;
      this.#time.after(within(this.#random, RETRY_MS), () => {
        attached.retrying = false;
        if (this.#link.hears(client.process)) client.process.enter(() => client.onReachable());
      });
    }
  }

  #lookAtSilent(attached: Attached): void {
    const { process } = attached.client;
    if (process.state !== "running") return;
    if (attached.cutOffAt === Infinity) {
      attached.cutOffAt = this.#time.now + within(this.#random, this.#link.settings.disconnectMs);
    }
    if (this.#time.now < attached.cutOffAt) return;
    attached.cutOffAt = this.#time.now + within(this.#random, this.#link.settings.disconnectMs);
    process.enter(() => attached.client.onUnreachable());
  }

  #expire(group: Group): number {
    for (const { memberId, lastHeardAt, request, joined } of group.members.values()) {
      const waits = joined && group.state === "preparing"; // an open join request keeps the member alive
      if (!waits && this.#time.now - lastHeardAt > request.sessionTimeoutMs) group.evict(memberId);
    }
    return group.members.size;
  }

  #tellAll(group: Group): void {
    for (const attached of this.#attached) if (attached.client.groupId === group.groupId) this.#tell(attached);
  }

  #tell(attached: Attached): void {
    const { client } = attached;
    if (attached.nextBeatAt <= this.#time.now + client.heartbeatIntervalMs || client.beatsAs === null) return;
    const inMs = this.#random.next() * client.heartbeatIntervalMs;
    const at = (attached.nextBeatAt = this.#time.now + inMs);
    this.#time.after(inMs, () => {
      if (attached.nextBeatAt !== at) return;
      attached.nextBeatAt = Infinity;
      const beat = client.beatsAs;
      if (beat === null || this.isAway || !this.#link.hears(client.process)) return;
      const error = this.group(client.groupId).heartbeat(beat.memberId, beat.generation);
      if (error !== null) this.#link.answer(client.process, () => client.onHeartbeat(beat.memberId, error));
    });
  }
}
