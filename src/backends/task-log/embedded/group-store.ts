/**
 * The embedded stand-in for Kafka's group coordinator, used by `EmbeddedConsumer`. The membership has a SQLite file of
 * its own, so that no heartbeat waits for a transaction of records.
 *
 * When a member comes, leaves or dies, the group *prepares* the next generation: each live member runs `onRevoke` and
 * joins again. The generation begins when all have joined, or at a deadline without the missing members.
 *
 * Each step is one transaction that any member may make. So the death of a process between two steps stops nothing.
 */

import type { Database } from "bun:sqlite";

import { type BootClock, isBeforeReboot } from "../../../util/boot-clock.ts";
import { all, get, run, SharedDatabase } from "../../sqlite.ts";
import { assignSticky, type PartitionsByTopic } from "../sticky-assignment.ts";
import type { CoPartitionedTopics, TopicRoles } from "../task-log.ts";

const schemaVersion = 1;
const schema = `
  CREATE TABLE groups (
    group_id TEXT PRIMARY KEY,
    generation INTEGER NOT NULL,
    preparing INTEGER NOT NULL,
    deadline_ms INTEGER NOT NULL,
    partition_counts TEXT NOT NULL
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE members (
    group_id TEXT NOT NULL,
    member_id TEXT NOT NULL,
    boot_id TEXT NOT NULL,
    expires_at_ms INTEGER NOT NULL,
    session_timeout_ms INTEGER NOT NULL,
    rebalance_timeout_ms INTEGER NOT NULL,
    topics TEXT NOT NULL,
    joined INTEGER NOT NULL,
    generation INTEGER NOT NULL,
    owned TEXT NOT NULL,
    PRIMARY KEY (group_id, member_id)
  ) STRICT, WITHOUT ROWID;
`;

export interface Membership {
  readonly groupId: string;
  readonly memberId: string;
  readonly topics: readonly string[];
  readonly coPartitionedTopics?: readonly CoPartitionedTopics[];
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
}

/** What the group needs from the file of records. `fence` is the newest generation whose members may have committed. */
export interface GroupFacts {
  readonly partitionCounts: ReadonlyMap<string, number>;
  readonly fence: number;
  readonly topicRoles?: TopicRoles | undefined;
}

/**
 * - unknown: the group does not have this member.
 * - joining: the member waits for the next generation.
 * - rejoin: the group prepares the next generation, and the member must join again.
 * - member: the member is part of `generation`.
 */
export type MemberView =
  | { readonly state: "unknown" }
  | { readonly state: "joining" }
  | { readonly state: "rejoin" }
  | { readonly state: "member"; readonly generation: number; readonly owned: PartitionsByTopic };

export type MachineClock = Pick<BootClock, "id" | "nowMs">;

interface GroupRow {
  readonly generation: number;
  readonly preparing: number;
  readonly deadline_ms: number;
  readonly partition_counts: string;
}

interface MemberRow {
  readonly member_id: string;
  readonly boot_id: string;
  readonly expires_at_ms: number;
  readonly session_timeout_ms: number;
  readonly rebalance_timeout_ms: number;
  /** JSON: topic names, and pairs of co-partitioned topics. Older releases take a pair for a missing topic. */
  readonly topics: string;
  /** 1 if the member has joined the generation that is being prepared. */
  readonly joined: number;
  readonly generation: number;
  readonly owned: string;
}

export class GroupStore {
  readonly #database: SharedDatabase;
  readonly #clock: MachineClock;

  private constructor(database: SharedDatabase, clock: MachineClock) {
    this.#database = database;
    this.#clock = clock;
  }

  static async open(path: string, clock: MachineClock): Promise<GroupStore> {
    return new GroupStore(await SharedDatabase.open(path, { schema, version: schemaVersion }), clock);
  }

  version(): Promise<number> {
    return this.#database.version();
  }

  close(): void {
    this.#database.close();
  }

  /** Call this only after `onRevoke` has ended. */
  join(member: Membership, facts: GroupFacts): Promise<void> {
    return this.#database.write((database) => {
      const { groupId, memberId, sessionTimeoutMs, rebalanceTimeoutMs, topics, coPartitionedTopics = [] } = member;
      const addGroup = `INSERT INTO groups (group_id, generation, preparing, deadline_ms, partition_counts)
        VALUES (?, 0, 0, 0, '[]') ON CONFLICT DO NOTHING`;
      run(database, addGroup, groupId);
      const joinGroup = `INSERT INTO members (group_id, member_id, boot_id, expires_at_ms, session_timeout_ms,
          rebalance_timeout_ms, topics, joined, generation, owned) VALUES (?, ?, ?, ?, ?, ?, ?, 1, 0, '[]')
        ON CONFLICT DO UPDATE SET joined = 1, boot_id = excluded.boot_id, expires_at_ms = excluded.expires_at_ms,
          topics = excluded.topics`;
      const times = [this.#nowMs() + sessionTimeoutMs, sessionTimeoutMs, rebalanceTimeoutMs];
      run(
        database,
        joinGroup,
        groupId,
        memberId,
        this.#clock.id,
        ...times,
        JSON.stringify([...topics, ...coPartitionedTopics]),
      );
      this.#prepare(database, groupId);
      this.#advance(database, groupId, facts);
    });
  }

  heartbeat(member: Membership, facts: GroupFacts): Promise<MemberView> {
    return this.#database.write((database) => {
      const { groupId, memberId, sessionTimeoutMs, topics } = member;
      // Renew this member first. Otherwise `#advance` would remove the member if this heartbeat is late.
      const renew = "UPDATE members SET boot_id = ?, expires_at_ms = ? WHERE group_id = ? AND member_id = ?";
      run(database, renew, this.#clock.id, this.#nowMs() + sessionTimeoutMs, groupId, memberId);
      const counts = groupRow(database, groupId)?.partition_counts;
      if (counts !== undefined && countsDiffer(counts, topics, facts.partitionCounts)) this.#prepare(database, groupId);
      this.#advance(database, groupId, facts);
      return readMemberView(database, groupId, memberId);
    });
  }

  view(groupId: string, memberId: string): Promise<MemberView> {
    return this.#database.read((database) => readMemberView(database, groupId, memberId));
  }

  leave(groupId: string, memberId: string, facts: GroupFacts): Promise<void> {
    return this.#database.write((database) => {
      this.#remove(database, groupId, memberId);
      this.#advance(database, groupId, facts);
    });
  }

  #nowMs(): number {
    return Math.round(this.#clock.nowMs());
  }

  /** Starts a rebalance, unless one is already running. */
  #prepare(database: Database, groupId: string): void {
    const longestMs = Math.max(0, ...memberRows(database, groupId).map((row) => row.rebalance_timeout_ms));
    const sql = "UPDATE groups SET preparing = 1, deadline_ms = ? WHERE group_id = ? AND preparing = 0";
    run(database, sql, this.#nowMs() + longestMs, groupId);
  }

  #remove(database: Database, groupId: string, memberId: string): void {
    const removed = run(database, "DELETE FROM members WHERE group_id = ? AND member_id = ?", groupId, memberId);
    if (removed > 0) this.#prepare(database, groupId);
  }

  /** Removes expired members. Begins the next generation when all members have joined or the deadline has passed. */
  #advance(database: Database, groupId: string, facts: GroupFacts): void {
    const nowMs = this.#nowMs();
    for (const row of memberRows(database, groupId)) {
      const isOfEarlierBoot =
        row.boot_id !== this.#clock.id || isBeforeReboot(this.#clock, row.expires_at_ms - row.session_timeout_ms);
      if (isOfEarlierBoot || row.expires_at_ms < nowMs) this.#remove(database, groupId, row.member_id);
    }
    const group = groupRow(database, groupId);
    if (group === null || group.preparing === 0) return;
    const rows = memberRows(database, groupId);
    if (rows.some((row) => row.joined === 0)) {
      if (nowMs < group.deadline_ms) return;
      for (const row of rows) if (row.joined === 0) this.#remove(database, groupId, row.member_id);
    }
    beginGeneration(database, groupId, Math.max(group.generation, facts.fence) + 1, facts);
  }
}

function beginGeneration(database: Database, groupId: string, generation: number, facts: GroupFacts): void {
  const members = memberRows(database, groupId).map((row) => ({
    memberId: row.member_id,
    ...parseTopics(row.topics),
    owned: parseOwned(row.owned),
    generation: row.generation,
  }));
  for (const [memberId, owned] of assignSticky(members, facts.partitionCounts, facts.topicRoles)) {
    const sql = "UPDATE members SET joined = 0, generation = ?, owned = ? WHERE group_id = ? AND member_id = ?";
    run(database, sql, generation, JSON.stringify([...owned]), groupId, memberId);
  }
  const topics = new Set(members.flatMap((member) => member.topics));
  const counts = [...facts.partitionCounts].filter(([topic]) => topics.has(topic));
  const sql =
    "UPDATE groups SET generation = ?, preparing = 0, deadline_ms = 0, partition_counts = ? WHERE group_id = ?";
  run(database, sql, generation, JSON.stringify(counts), groupId);
}

function readMemberView(database: Database, groupId: string, memberId: string): MemberView {
  const group = groupRow(database, groupId);
  const row = memberRows(database, groupId).find((candidate) => candidate.member_id === memberId);
  if (group === null || row === undefined) return { state: "unknown" };
  if (row.joined === 1) return { state: "joining" };
  if (group.preparing === 1) return { state: "rejoin" };
  return { state: "member", generation: row.generation, owned: parseOwned(row.owned) };
}

function groupRow(database: Database, groupId: string): GroupRow | null {
  return get(database, "SELECT * FROM groups WHERE group_id = ?", groupId);
}

function memberRows(database: Database, groupId: string): MemberRow[] {
  return all(database, "SELECT * FROM members WHERE group_id = ? ORDER BY member_id", groupId);
}

function countsDiffer(assignedCounts: string, topics: readonly string[], now: ReadonlyMap<string, number>): boolean {
  const counts = new Map(JSON.parse(assignedCounts) as [string, number][]);
  return topics.some((topic) => (counts.get(topic) ?? 0) !== (now.get(topic) ?? 0));
}

function parseTopics(text: string): {
  readonly topics: readonly string[];
  readonly coPartitionedTopics: readonly CoPartitionedTopics[];
} {
  const all = JSON.parse(text) as (string | CoPartitionedTopics)[];
  return {
    topics: all.filter((each) => typeof each === "string"),
    coPartitionedTopics: all.filter((each) => typeof each !== "string"),
  };
}

function parseOwned(text: string): PartitionsByTopic {
  return new Map(JSON.parse(text) as [string, number[]][]);
}
