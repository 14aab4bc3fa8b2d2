/**
 * Reads and writes the cell's records as steps of a `CellLog`, within one session or for a command. A read writes no
 * step. Like a read from a ZooKeeper server, it is at least as new as this process's last write, and a broker that is
 * cut off can keep newer ones from it. Whatever must be certain is a condition of a step.
 */
import { VouchError } from "../../../util/errors.ts";
import type { CellView, MemberInfo, MemberRecord, Versioned, WatermarksRecord, WriteOutcome } from "../coordinator.ts";
import { mustWrite, type NamedRecord, type RecordStore, type Stored, WATERMARKS } from "../record-store.ts";
import { decodeMember, decodeOrThrow, encodeRecord } from "../records.ts";
import { isReplaceable } from "../replacement.ts";
import type { Cell, Leadership } from "../session-coordinator.ts";
import type { CellLog } from "./cell-log.ts";
import { type CellState, type Outcome, versionOf } from "./state.ts";
import type { Request } from "./steps.ts";

/** A node's session, as its `KafkaCell` needs it. */
export interface CellOwner {
  readonly session: string;
  readonly sessionMs: number;
  /** 0 if this node neither replaces a leader nor can be replaced. */
  readonly leaseMs: number;
  /** False once the session is lost. A later step would count for this process's next session. */
  isLive(): boolean;
  /** Calls `onChange` whenever a watched record changes. */
  watch(onChange: () => void): void;
}

/** All nodes confirm a pause at the same moment, and only one write of each round succeeds. */
const TRIES_MAX = 32;

/** In the order of their node ids. Leaves out a record that this release cannot read. */
function memberRecordsOf({ sessions }: CellState): MemberRecord[] {
  return sessions.flatMap(({ member }) => decodeMember(member) ?? []).sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
}

export function viewOf(state: CellState): CellView {
  const { leader } = state;
  return {
    members: memberRecordsOf(state).map(({ suspects: _suspects, ...member }) => member),
    leader: leader && { nodeId: leader.nodeId, bootId: leader.bootId, epoch: leader.epoch },
  };
}

/** What a command may do, too. It has no session. */
export class KafkaRecords implements RecordStore {
  protected readonly log: CellLog;

  constructor(log: CellLog) {
    this.log = log;
  }

  async observe(): Promise<CellView> {
    await this.log.catchUp();
    return viewOf(this.log.state);
  }

  async read<T>(stored: Stored<T>): Promise<Versioned<T>> {
    // Every node asks for a watched record each second. The log is followed all the time, so that needs no request.
    if (!stored.isWatched) await this.log.catchUp();
    return this.#decoded(stored);
  }

  change<T extends object>(stored: Stored<T>, change: (record: T) => T): Promise<T> {
    return this.changeIf(stored, change, (before, text) => mustWrite(stored, before, text));
  }

  protected put(request: Extract<Request, { type: "put" }>): Promise<Outcome> {
    return this.log.submit({ ...request, isVisitor: true });
  }

  protected async changeIf<T extends object>(
    stored: NamedRecord<T>,
    change: (record: T) => T,
    isNeeded: (before: T, text: string) => boolean,
  ): Promise<T> {
    const { name } = stored;
    await this.log.catchUp();
    for (let attempt = 0; attempt < TRIES_MAX; attempt++) {
      const { value: before, version } = this.#decoded(stored);
      const record = change(before);
      const value = encodeRecord(record);
      if (!isNeeded(before, value)) return record;
      if ((await this.put({ type: "put", name, value, version })).result === "applied") return record;
    }
    throw new VouchError("unavailable", `the coordinator's record ${name} changes too often to be written`);
  }

  #decoded<T>({ name, decode, initial }: NamedRecord<T>): Versioned<T> {
    const { state } = this.log;
    const text = state.records.get(name)?.value;
    const value = text === undefined ? initial : decodeOrThrow(`the coordinator's record ${name}`, text, decode);
    return { value, version: versionOf(state, name) };
  }
}

export class KafkaCell extends KafkaRecords implements Cell {
  readonly session: string;
  readonly #owner: CellOwner;

  constructor(log: CellLog, owner: CellOwner) {
    super(log);
    this.#owner = owner;
    this.session = owner.session;
  }

  override read<T>(stored: Stored<T>, onChange?: () => void): Promise<Versioned<T>> {
    if (onChange !== undefined) this.#owner.watch(onChange);
    return super.read(stored);
  }

  readWatermarks(): Promise<Versioned<WatermarksRecord>> {
    return this.read(WATERMARKS);
  }

  async readMemberRecords(): Promise<readonly MemberRecord[]> {
    await this.log.catchUp();
    return memberRecordsOf(this.log.state);
  }

  ensure<T extends object>(record: NamedRecord<T>): Promise<T> {
    const isMissing = (): boolean => !this.log.state.records.has(record.name);
    return this.changeIf(record, (value) => value, isMissing);
  }

  async replace(name: string, value: string): Promise<void> {
    await this.put({ type: "put", name, value });
  }

  async elect(_candidate: MemberInfo, known: number, replaces?: number): Promise<Leadership | null> {
    const { session, sessionMs, leaseMs } = this.#owner;
    const promise = { leaseMs, isReplaceable: isReplaceable(sessionMs, leaseMs) };
    const { value: epoch } = await this.#submitOrThrow({ type: "elect", known, replaces, ...promise });
    if (epoch === undefined) return null;
    const isNewest = async (): Promise<boolean> => (await this.#submit({ type: "beat", epoch })).result === "applied";
    const write = async (name: string, value: string, version?: number): Promise<WriteOutcome> => {
      const { result, value: written } = await this.#submit({ type: "put", name, value, version, epoch });
      if (written !== undefined) return { outcome: "written", version: written };
      return { outcome: "refused", reason: result === "conflict" ? "conflict" : "fenced" };
    };
    return {
      session,
      epoch,
      guard: promise.isReplaceable ? { leaseMs, nowMs: this.log.machine.nowMs, isNewest } : undefined,
      compareAndSet: ({ name }, text, version) => write(name, text, version),
      writeWatermarks: async (record) => {
        const { name } = WATERMARKS;
        const value = encodeRecord(record);
        const isStored = (): boolean => this.log.state.records.get(name)?.value === value;
        // An idle cell need not write them again. The second look is for an earlier write that has landed late.
        if (isStored() && (await isNewest()) && isStored())
          return { outcome: "written", version: versionOf(this.log.state, name) };
        return write(name, value);
      },
      resign: async () => {
        await this.#submit({ type: "resign", epoch });
      },
    };
  }

  protected override put(request: Extract<Request, { type: "put" }>): Promise<Outcome> {
    return this.#submitOrThrow(request);
  }

  async #submit(request: Request): Promise<Outcome> {
    return this.#owner.isLive() ? this.log.submit(request) : { result: "no-session" };
  }

  async #submitOrThrow(request: Request): Promise<Outcome> {
    const outcome = await this.#submit(request);
    if (outcome.result === "no-session") throw new VouchError("unavailable", "this node's session has ended");
    return outcome;
  }
}
