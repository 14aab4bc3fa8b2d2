/**
 * Implements `Coordinator` for ZooKeeper, Kafka and the embedded coordinator, which each supply a `CellAccess`. It ties
 * leadership to the session: once the session in which a node won its election is lost, the node's writes as leader are
 * refused. Elections and the leader's writes return "unknown" instead of throwing if there is no response.
 */
import { VouchError } from "../../util/errors.ts";
import type {
  CellView,
  Coordinator,
  CoordinatorEvent,
  ElectionOutcome,
  InSyncRecord,
  MemberInfo,
  MemberRecord,
  Succession,
  TopicList,
  TopicRecord,
  Versioned,
  VisitedCell,
  VisitedTopics,
  WatermarksRecord,
  WriteOutcome,
} from "./coordinator.ts";
import type { PausesRecord } from "./pauses-record.ts";
import { EpochChecks, type EpochGuard } from "./epoch-checks.ts";
import {
  IN_SYNC,
  type NamedRecord,
  PAUSES,
  type RecordStore,
  type Stored,
  TOPIC_LIST,
  TOPIC_PREFIX,
} from "./record-store.ts";
import { decodeTopic, encodeInSync, encodeRecord } from "./records.ts";
import { SessionEventEmitter } from "./session-event-emitter.ts";

/**
 * Access to a cell's records within one session. Methods throw VouchError "unavailable" if a request gets no response.
 */
export interface Cell extends RecordStore, Pick<Coordinator, "observe" | "readMemberRecords" | "readWatermarks"> {
  readonly session: string;
  /** Returns the record, after storing `initial` if there was none. */
  ensure<T extends object>(record: NamedRecord<T>): Promise<T>;
  replace(name: string, text: string): Promise<void>;
  /**
   * Returns null if another session leads. `replaces`: the epoch of a leader that this node may take over from,
   * although that leader's session still lives.
   */
  elect(candidate: MemberInfo, highestKnownEpoch: number, replaces?: number): Promise<Leadership | null>;
}

/** An election that this node won. After a later election, writes are refused ("fenced"). */
export interface Leadership {
  readonly session: string;
  readonly epoch: number;
  /**
   * Present if the leader is replaceable: another node may take over while this session lives. The leader must then
   * check again and again, with this guard, that its epoch is still the newest.
   */
  readonly guard?: EpochGuard | undefined;
  compareAndSet(stored: Stored<object>, text: string, version: number): Promise<WriteOutcome>;
  /** Watermarks have their own methods because they are large: ZooKeeper splits them, and Kafka skips a repetition. */
  writeWatermarks(record: WatermarksRecord): Promise<WriteOutcome>;
  resign(): Promise<void>;
}

/** Keeps a session alive, and starts a new one when the session is lost. */
export interface CellSession extends Pick<Coordinator, "remainingMs" | "close"> {
  readonly clusterUuid: string | null;
  /** null once the session is lost, but not while the session is suspended. */
  sessionId(): string | null;
  /** null while requests cannot be sent. */
  cell(): Cell | null;
  /**
   * Publishes that this node has lost contact with the leader of `epoch`; null withdraws that. Absent if the
   * coordinator has no replaceable leaders.
   */
  suspect?(epoch: number | null): void;
  /** Absent if the coordinator cannot end the session of a live process early. */
  quarantineDelayMs?(): number;
  warn(message: string): void;
}

export type VisitedStore = RecordStore & Pick<Coordinator, "observe">;

/** `join` registers a node. `observe` and `visit` use the cell without registering. */
export interface CellAccess extends Pick<Coordinator, "missingTopic"> {
  /** How long a silent node keeps its registration and its leadership. */
  readonly sessionMs: number;
  join(self: MemberInfo, events: SessionEventEmitter, succession?: Succession): CellSession;
  observe(): Promise<CellView>;
  visit<T>(use: (store: VisitedStore) => Promise<T>): Promise<T | null>;
}

const SESSION_MS_MIN = 100;
const FENCED: WriteOutcome = { outcome: "refused", reason: "fenced" };
/** What a record that does not exist reads as. No real record has the generation 0. */
const NO_TOPIC: TopicRecord = { generation: 0, dedupEpoch: 0, startAt: "wait" };

function storedTopic(topic: string): Stored<TopicRecord> {
  return { name: TOPIC_PREFIX + topic, decode: decodeTopic, initial: NO_TOPIC, exists: "after-start" };
}

export class SessionCoordinator implements Coordinator {
  readonly #access: CellAccess;
  #self: MemberInfo | null = null;
  #session: CellSession | null = null;
  #won: Leadership | null = null;
  #checks: EpochChecks | null = null;
  #closed = false;

  constructor(access: CellAccess) {
    if (!(access.sessionMs >= SESSION_MS_MIN)) {
      throw new VouchError("configuration", `session: expected at least ${SESSION_MS_MIN} ms, got ${access.sessionMs}`);
    }
    this.#access = access;
  }

  async start(self: MemberInfo, onEvent: (event: CoordinatorEvent) => void, succession?: Succession): Promise<void> {
    if (this.#session !== null || this.#closed) throw new VouchError("closed", "a coordinator starts once");
    this.#self = self;
    const events = new SessionEventEmitter(self.nodeId, this.#access.sessionMs, onEvent);
    this.#session = this.#access.join(self, events, succession);
    await events.started.promise;
  }

  clusterUuid(): string {
    const uuid = this.#session?.clusterUuid ?? null;
    if (uuid === null) throw new VouchError("unavailable", "the coordinator has not started yet");
    return uuid;
  }

  /** How long this node may still rely on its session. Negative after that, and before `start`. */
  remainingMs(): number {
    return this.#session?.remainingMs() ?? -this.#access.sessionMs;
  }

  async compete(highestKnownEpoch: number, replaces?: number): Promise<ElectionOutcome> {
    const self = this.#self;
    const cell = this.#session?.cell() ?? null;
    if (self === null || cell === null) return { outcome: "unknown" };
    const won = await this.#tryOr(() => cell.elect(self, highestKnownEpoch, replaces), "unknown");
    if (won === "unknown") return { outcome: "unknown" };
    // `elect` may have found an earlier win whose response was lost. So the right to lead begins with a fresh check.
    const checks = won?.guard === undefined ? null : new EpochChecks(won.guard);
    const isNewest = checks === null || (await this.#tryOr(() => checks.check(), "unknown"));
    if (isNewest === "unknown" || this.#session?.sessionId() !== cell.session) return { outcome: "unknown" };
    if (won === null || !isNewest) return { outcome: "lost" };
    this.#won = won;
    this.#checks?.stop();
    this.#checks = checks;
    checks?.repeat(() => {
      if (this.#session?.sessionId() === won.session) void this.#tryOr(() => checks.check(), false);
      else checks.stop();
    });
    return { outcome: "won", epoch: won.epoch };
  }

  epochConfirmedAgoMs(): number | null {
    return this.#checks?.confirmedAgoMs ?? null;
  }

  quarantineDelayMs(): number {
    return this.#session?.quarantineDelayMs?.() ?? 0;
  }

  suspect(epoch: number | null): void {
    this.#session?.suspect?.(epoch);
  }

  async readMemberRecords(): Promise<readonly MemberRecord[]> {
    return this.#cell().readMemberRecords();
  }

  async resign(epoch: number): Promise<void> {
    const won = this.#won;
    if (won?.epoch !== epoch) return;
    this.#won = null;
    this.#checks?.stop();
    // Stop trying when the session is lost, because the leader record then disappears by itself.
    while (this.#session?.sessionId() === won.session) {
      const isConnected = this.#session.cell() !== null;
      if (isConnected && (await this.#tryOr(() => won.resign(), "unknown")) !== "unknown") return;
      await Bun.sleep(this.#access.sessionMs / 60);
    }
  }

  async readInSync(): Promise<Versioned<InSyncRecord>> {
    return this.#cell().read(IN_SYNC);
  }

  async readWatermarks(): Promise<Versioned<WatermarksRecord>> {
    return this.#cell().readWatermarks();
  }

  writeInSync(epoch: number, record: InSyncRecord, version: number): Promise<WriteOutcome> {
    return this.#writeAsLeader(epoch, (won) => won.compareAndSet(IN_SYNC, encodeInSync(record), version));
  }

  writeWatermarks(epoch: number, record: WatermarksRecord): Promise<WriteOutcome> {
    return this.#writeAsLeader(epoch, (won) => won.writeWatermarks(record));
  }

  async ensureTopic(topic: string, initial: TopicRecord): Promise<TopicRecord> {
    return this.#cell().ensure({ name: TOPIC_PREFIX + topic, decode: decodeTopic, initial });
  }

  async replaceTopic(topic: string, record: TopicRecord): Promise<void> {
    return this.#cell().replace(TOPIC_PREFIX + topic, encodeRecord(record));
  }

  async changeTopicList(change: (list: TopicList) => TopicList): Promise<TopicList> {
    return this.#cell().change(TOPIC_LIST, change);
  }

  async readPauses(onChange?: () => void): Promise<PausesRecord> {
    return (await this.#cell().read(PAUSES, onChange)).value;
  }

  async changePauses(change: (record: PausesRecord) => PausesRecord): Promise<PausesRecord> {
    return this.#cell().change(PAUSES, change);
  }

  observe(): Promise<CellView> {
    return (this.#session?.cell() ?? this.#access).observe();
  }

  missingTopic(): string | undefined {
    return this.#access.missingTopic?.();
  }

  visit<T>(use: (cell: VisitedCell & VisitedTopics) => Promise<T>): Promise<T | null> {
    return this.#access.visit((store) =>
      use({
        observe: () => store.observe(),
        readInSync: () => store.read(IN_SYNC),
        readTopicList: async () => (await store.read(TOPIC_LIST)).value,
        readPauses: async (onChange) => (await store.read(PAUSES, onChange)).value,
        changePauses: (change) => store.change(PAUSES, change),
        changeTopicList: (change) => store.change(TOPIC_LIST, change),
        async readTopic(topic) {
          const { value } = await store.read(storedTopic(topic));
          return value === NO_TOPIC ? null : value;
        },
        replaceTopic: async (topic, record) => {
          await store.change(storedTopic(topic), () => record);
        },
      }),
    );
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#won = null;
    this.#checks?.stop();
    await this.#session?.close();
  }

  async #writeAsLeader(epoch: number, write: (won: Leadership) => Promise<WriteOutcome>): Promise<WriteOutcome> {
    const won = this.#won;
    // After a lost session this node must not write, even if no other node was elected yet.
    if (won?.epoch !== epoch || this.#session?.sessionId() !== won.session) return FENCED;
    if (this.#session.cell() === null) return { outcome: "unknown" };
    return this.#tryOr(() => write(won), { outcome: "unknown" });
  }

  /** Returns the result of `call`, or the given fallback if it fails with a VouchError. */
  async #tryOr<T, const U>(call: () => Promise<T>, fallback: U): Promise<T | U> {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof VouchError)) throw error;
      if (error.code !== "unavailable") this.#session?.warn(error.message);
      return fallback;
    }
  }

  #cell(): Cell {
    const cell = this.#session?.cell() ?? null;
    if (cell === null || this.remainingMs() <= 0) {
      throw new VouchError(this.#closed ? "closed" : "unavailable", "the coordinator has no live session");
    }
    return cell;
  }
}
