/**
 * Reads and writes the cell's records in ZooKeeper, within one session, for `presence.ts` and `SessionCoordinator`.
 * Methods throw VouchError "unavailable" if a request gets no response, and "refused" if ZooKeeper refuses it.
 *
 * Elections and fencing rest on the version of the epoch record. One transaction creates the ephemeral leader record
 * and writes the next epoch, which raises that version, for example from 7 to 8. Each write of this leader is a
 * transaction that first checks for version 8. After the next election the version is 9, so all its writes fail.
 *
 * A record is "guarded" if its version is used for compare-and-set. Such a record must have at least version 1, because
 * the client library sends version 0 as "any version".
 */
import { VouchError } from "../../../util/errors.ts";
import type {
  CellView,
  LeaderInfo,
  LeaderRecord,
  MemberInfo,
  MemberRecord,
  Versioned,
  WatermarksRecord,
  WriteOutcome,
} from "../coordinator.ts";
import { CREATED_AT_START, type NamedRecord, type Stored } from "../record-store.ts";
import { decodeOrThrow, decodeEpoch, decodeLeader, decodeMember, encodeRecord, detectNewerFormat } from "../records.ts";
import { isReplaceable, mayReplace } from "../replacement.ts";
import type { Cell, Leadership } from "../session-coordinator.ts";
import type { CellPaths } from "./connect-string.ts";
import type { Connection, CreateMode } from "./connection-port.ts";
import { type NodeData, type Operation, type Refusal, type Reply, unwrapReplyOrNull, unwrapReply } from "./requests.ts";
import type { ZooKeeperSession } from "./session.ts";
import { readWatermarks, writeWatermarks } from "./watermark-pages.ts";

/** For a node that follows the members or the leader. */
export interface Watch {
  readonly onChange: () => void;
  /** Gets a warning for each record that was left out. */
  readonly warn: (message: string) => void;
}

export interface LeaderResult {
  readonly leader: LeaderInfo | null;
  /** Whether this node may replace that leader. */
  readonly isReplaceable: boolean;
  readonly sessionMs?: number | undefined;
}

const TRIES_MAX = 5;
/** All nodes confirm a pause at the same moment, and only one write of each round succeeds. */
const GUARD_TRIES_MAX = 32;

function decodedNode<T>(path: string, text: string, decode: (text: string) => T | null): T {
  return decodeOrThrow(`ZooKeeper node ${path}`, text, decode);
}

function whyUnreadable(path: string, text: string, otherwise: string): string {
  return detectNewerFormat(path, text)?.message ?? `${path} ${otherwise}`;
}

export class ZooKeeperCell implements Cell {
  readonly session: string;
  readonly paths: CellPaths;
  /** Sends a request in this session. Once the session is over, the reply is "unsent". */
  readonly ask: <T>(send: (connection: Connection) => Promise<Reply<T>>) => Promise<Reply<T>>;
  readonly #sessions: ZooKeeperSession;
  readonly #leaseMs: number;

  /**
   * `leaseMs`: how long a node may start handlers without hearing from its leader. It is 0 if this node neither
   * replaces a leader nor can be replaced. To replace a leader is to take over while its session still lives.
   */
  constructor(sessions: ZooKeeperSession, session: string, paths: CellPaths, leaseMs: number = 0) {
    this.#sessions = sessions;
    this.#leaseMs = leaseMs;
    this.session = session;
    this.paths = paths;
    this.ask = (send) => sessions.request(session, send);
  }

  /** Returns false after one of the `expected` refusals. */
  async transact(what: string, operations: readonly Operation[], ...expected: readonly Refusal[]): Promise<boolean> {
    return unwrapReplyOrNull(await this.ask((connection) => connection.multi(operations)), what, ...expected) !== null;
  }

  /** Returns false after one of the `expected` refusals. */
  async #set(path: string, text: string, version: number | "any", ...expected: readonly Refusal[]): Promise<boolean> {
    const reply = await this.ask((connection) => connection.setData(path, text, version));
    return unwrapReplyOrNull(reply, `set ${path}`, ...expected) !== null;
  }

  /** The names in a folder. There are none if it is missing, or after one of the `expected` refusals. */
  async list(folder: string, ...expected: readonly Refusal[]): Promise<readonly string[]> {
    const reply = await this.ask((connection) => connection.getChildren(folder));
    return unwrapReplyOrNull(reply, `list ${folder}`, "no-node", ...expected) ?? [];
  }

  /** A refusal with "no-auth" proves that the path exists. What is below it has its own ACLs, and may be usable. */
  async exists(path: string): Promise<boolean> {
    const reply = await this.ask((connection) => connection.exists(path));
    return unwrapReplyOrNull(reply, `look for ${path}`, "no-auth") ?? true;
  }

  /** Returns false if the node exists already. */
  async #create(path: string, text: string, mode: CreateMode = "persistent"): Promise<boolean> {
    const reply = await this.ask((connection) => connection.create(path, text, mode));
    return unwrapReplyOrNull(reply, `create ${path}`, "node-exists") !== null;
  }

  async #read(path: string, watcher?: () => void): Promise<NodeData | null> {
    const reply = await this.ask((connection) => connection.getData(path, watcher));
    return unwrapReplyOrNull(reply, `read ${path}`, "no-node");
  }

  async readRequired(path: string): Promise<NodeData> {
    const node = await this.#read(path);
    if (node === null) throw new VouchError("unavailable", `ZooKeeper node ${path} is missing`);
    return node;
  }

  /** The session that holds an ephemeral record; null if there is no such record. */
  async readOwner(path: string): Promise<string | null> {
    return (await this.#read(path))?.owner ?? null;
  }

  async readUuid(): Promise<string | null> {
    return (await this.#read(this.paths.uuid))?.text ?? null;
  }

  /** Creates the cell's folders and records where they are missing, and returns the cluster UUID. */
  async prepare(): Promise<string> {
    const { paths } = this;
    // Look before creating: without write permission, ZooKeeper refuses to create a node even if the node exists.
    const folders = [...paths.ancestors(), paths.members, paths.topics];
    const there = await Promise.all(folders.map((path) => this.exists(path)));
    for (const path of folders.filter((_, index) => !there[index]))
      await this.#create(path, "", path.length < paths.base.length ? "shared" : "persistent");
    await Promise.all([
      this.prepareGuarded(paths.epoch, "0"),
      ...CREATED_AT_START.map(({ name, initial }) => this.prepareGuarded(paths.record(name), encodeRecord(initial))),
    ]);
    const known = await this.readUuid();
    if (known !== null) return known;
    await this.#create(paths.uuid, this.#sessions.drawUuid());
    return (await this.readRequired(paths.uuid)).text;
  }

  /**
   * Creates the record if it is missing, and raises its version to at least 1. The library sends version 0 as "any
   * version", so version 0 could not guard a write.
   */
  async prepareGuarded(path: string, initial: string): Promise<void> {
    for (let attempt = 0; attempt < TRIES_MAX; attempt++) {
      const node = await this.#read(path);
      if (node === null) await this.#create(path, initial);
      else if (node.version >= 1) return;
      else await this.#set(path, node.text, 0, "bad-version", "no-node");
    }
    throw new VouchError("unavailable", `ZooKeeper node ${path} changes too often to be prepared`);
  }

  /** Reads a record, after raising its version to 1 if it was 0. */
  async readGuarded(path: string): Promise<NodeData> {
    const node = await this.readRequired(path);
    if (node.version >= 1) return node;
    await this.prepareGuarded(path, node.text);
    return this.readRequired(path);
  }

  /**
   * Creates or updates this node's record. The write also brings the connected server up to date with all earlier
   * writes. Returns "taken" while another session owns the record.
   */
  async register(self: MemberRecord): Promise<"registered" | "taken"> {
    const path = this.paths.member(self.nodeId);
    const text = encodeRecord(self);
    for (let attempt = 0; attempt < TRIES_MAX; attempt++) {
      const node = await this.#read(path);
      if (node !== null && node.owner !== this.session) return "taken";
      const isWritten =
        node === null
          ? await this.#create(path, text, "ephemeral")
          : await this.#set(path, text, node.version, "no-node", "bad-version");
      if (isWritten) return "registered";
    }
    throw new VouchError("unavailable", `ZooKeeper node ${path} changes too often to be registered`);
  }

  /**
   * Returns null if another session leads and may not be replaced. Repeating a call that has won returns that win.
   * `replaces`: the epoch of the leader that this node wants to take over from.
   */
  async elect(
    { nodeId, bootId }: MemberInfo,
    highestKnownEpoch: number,
    replaces?: number,
  ): Promise<Leadership | null> {
    const { paths } = this;
    for (let attempt = 0; attempt < TRIES_MAX; attempt++) {
      const leader = await this.#read(paths.leader);
      const node = await this.readGuarded(paths.epoch);
      const recorded = decodedNode(paths.epoch, node.text, decodeEpoch);
      // Compare sessions, not names: an earlier session of this node may have written the same name (CURATOR-696).
      if (leader?.owner === this.session) {
        const own = decodedNode(paths.leader, leader.text, decodeLeader);
        if (own.epoch === recorded) return this.#leadership(own, node.version);
        continue; // the leader changed between the two reads
      }
      if (leader !== null) {
        const other = decodeLeader(leader.text);
        if (other?.epoch !== recorded || recorded !== replaces || !mayReplace(other, this.#leaseMs)) return null;
      }
      const epoch = Math.max(recorded, highestKnownEpoch) + 1;
      const leaseMs = this.#leaseMs;
      const sessionMs = this.#sessions.timeoutMs;
      const promise = isReplaceable(sessionMs, leaseMs) ? { replaceable: { leaseMs } } : { sessionMs };
      const record: LeaderRecord = { nodeId, bootId, epoch, ...promise };
      // Every election changes the epoch's version. So this removes no other record than the one that was read.
      const removal: Operation[] = leader === null ? [] : [{ type: "remove", path: paths.leader, version: "any" }];
      const election: Operation[] = [
        ...removal,
        { type: "create-ephemeral", path: paths.leader, text: encodeRecord(record) },
        { type: "set", path: paths.epoch, text: String(epoch), version: node.version },
      ];
      if (await this.transact("elect a leader", election, "no-node", "node-exists", "bad-version"))
        return this.#leadership(record, node.version + 1);
    }
    throw new VouchError("unavailable", "the leader node changes too often");
  }

  /** The leader's writes succeed only while the epoch record has the version `guard` (R3). */
  #leadership({ epoch, replaceable }: LeaderRecord, guard: number): Leadership {
    const { session, paths } = this;
    const isNewest: Operation = { type: "check", path: paths.epoch, version: guard };
    const write = async (path: string, text: string, version: number | "any"): Promise<WriteOutcome> => {
      const reply = await this.ask((connection) => connection.multi([isNewest, { type: "set", path, text, version }]));
      if (reply.kind === "refused" && reply.refusal === "bad-version") {
        return { outcome: "refused", reason: reply.operation === 0 ? "fenced" : "conflict" };
      }
      return { outcome: "written", version: unwrapReply(reply, `set ${path}`)[1]! };
    };
    return {
      session,
      epoch,
      guard: replaceable && {
        leaseMs: replaceable.leaseMs,
        nowMs: () => this.#sessions.nowMs(),
        isNewest: () => this.transact("check the epoch", [isNewest], "no-node", "bad-version"),
      },
      compareAndSet: ({ name }, text, version) => write(paths.record(name), text, version),
      writeWatermarks: (record) => writeWatermarks(this, record, (path, text) => write(path, text, "any")),
      resign: async () => {
        // If the check of the epoch passes, the leader record belongs to this node.
        const remove: Operation = { type: "remove", path: paths.leader, version: "any" };
        await this.transact("resign", [isNewest, remove], "no-node", "bad-version");
      },
    };
  }

  async read<T>({ name, decode, initial, exists }: Stored<T>, onChange?: () => void): Promise<Versioned<T>> {
    const path = this.paths.record(name);
    const node = await (exists === "always" ? this.readGuarded(path) : this.#read(path, onChange));
    return { value: node === null ? initial : decodedNode(path, node.text, decode), version: node?.version ?? 0 };
  }

  readWatermarks(): Promise<Versioned<WatermarksRecord>> {
    return readWatermarks(this);
  }

  async ensure<T extends object>({ name, decode, initial }: NamedRecord<T>): Promise<T> {
    const path = this.paths.record(name);
    const node = await this.#read(path);
    if (node !== null) return decodedNode(path, node.text, decode);
    if (await this.#create(path, encodeRecord(initial))) return initial;
    return decodedNode(path, (await this.readRequired(path)).text, decode);
  }

  async replace(name: string, text: string): Promise<void> {
    const path = this.paths.record(name);
    for (let attempt = 0; attempt < TRIES_MAX; attempt++)
      if ((await this.#set(path, text, "any", "no-node")) || (await this.#create(path, text))) return;
    throw new VouchError("unavailable", `ZooKeeper node ${path} changes too often to be replaced`);
  }

  change<T extends object>(stored: Stored<T>, change: (record: T) => T): Promise<T> {
    return stored.exists === "after-change" ? this.#changeByGuard(stored, change) : this.#changeInPlace(stored, change);
  }

  async #changeInPlace<T extends object>({ name, decode, isWatched }: Stored<T>, change: (record: T) => T): Promise<T> {
    const path = this.paths.record(name);
    for (let attempt = 0; attempt < TRIES_MAX; attempt++) {
      const { text, version } = await this.readGuarded(path);
      const record = change(decodedNode(path, text, decode));
      const changed = encodeRecord(record);
      if (changed === text && !isWatched) return record;
      if (await this.#set(path, changed, version, "bad-version")) return record;
    }
    throw new VouchError("unavailable", `ZooKeeper node ${path} changes too often to be written`);
  }

  /**
   * The compare-and-set uses the version of an empty node beside the record. `prepareGuarded` has to write once without
   * a reliable version check, and in the record itself that write could undo a concurrent change.
   */
  async #changeByGuard<T extends object>({ name, decode, initial }: Stored<T>, change: (record: T) => T): Promise<T> {
    const path = this.paths.record(name);
    const guard = this.paths.guard(name);
    for (let attempt = 0; attempt < GUARD_TRIES_MAX; attempt++) {
      // ZooKeeper handles a session's requests in order, so the record is no older than the guard.
      const [guarding, node] = await Promise.all([this.#read(guard), this.#read(path)]);
      const version = guarding?.version ?? 0;
      if (node === null || version < 1) {
        if (node === null) await this.#create(path, encodeRecord(initial));
        await this.prepareGuarded(guard, "");
        continue;
      }
      const record = change(decodedNode(path, node.text, decode));
      const writes: Operation[] = [
        { type: "set", path: guard, text: "", version },
        { type: "set", path, text: encodeRecord(record), version: "any" },
      ];
      if (await this.transact(`set ${path}`, writes, "bad-version")) return record;
    }
    throw new VouchError("unavailable", `ZooKeeper node ${path} changes too often to be written`);
  }

  async observe(): Promise<CellView> {
    const [members, { leader }] = await Promise.all([this.readMembers(), this.readLeader()]);
    return { members, leader };
  }

  /** Leaves out `suspects` (the epoch of a leader that the member no longer hears). No watch reports its changes. */
  async readMembers(watch?: Watch): Promise<readonly MemberInfo[]> {
    return (await this.readMemberRecords(watch)).map(({ suspects: _suspects, ...member }) => member);
  }

  async readMemberRecords(watch?: Watch): Promise<readonly MemberRecord[]> {
    const { members } = this.paths;
    const reply = await this.ask((connection) => connection.getChildren(members, watch?.onChange));
    const names = unwrapReplyOrNull(reply, "list the members", "no-node") ?? [];
    const paths = names.toSorted().map((name) => `${members}/${name}`);
    const nodes = await Promise.all(paths.map((path) => this.#read(path)));
    return nodes.flatMap((node, index) => {
      if (node === null) return [];
      const member = decodeMember(node.text);
      if (member === null) watch?.warn(whyUnreadable(paths[index]!, node.text, "is not a member's record: ignored"));
      return member ?? [];
    });
  }

  async readLeader(watch?: Watch): Promise<LeaderResult> {
    const path = this.paths.leader;
    if (watch !== undefined) {
      const reply = await this.ask((connection) => connection.exists(path, watch.onChange));
      if (!unwrapReply(reply, "look for the leader")) return { leader: null, isReplaceable: false };
    }
    const node = await this.#read(path);
    const record = node && decodeLeader(node.text);
    if (node !== null && record === null) watch?.warn(whyUnreadable(path, node.text, "is not a leader's record"));
    return {
      leader: record && { nodeId: record.nodeId, bootId: record.bootId, epoch: record.epoch },
      isReplaceable: record !== null && mayReplace(record, this.#leaseMs),
      sessionMs: record?.sessionMs,
    };
  }
}
