/**
 * The coordinator's state, as a pure function of the records in `<group>.cell`. It has no clock. Every process applies
 * every record with `applyRecord`, so all agree on what each step did.
 *
 * The problem: Kafka stores whatever it is sent. A write of a replaced leader is stored, and an append that failed can
 * be stored minutes later, or twice. Only this function refuses such steps: they are **void**.
 *
 * Example: leader a sends `put` as its step 7, and gets no response. It sends `read` as step 8, reads that back, and
 * sees the old value. When step 7 lands afterwards, it is not above the session's last step, and is void. So what a has
 * concluded stays true.
 *
 * Invariants:
 * - A node id has at most one session, and so has a writer. The leader has a session, and the newest epoch.
 * - Epochs and versions only rise.
 * - No step takes effect twice, and a session that has ended never comes back.
 *
 * Whatever changes the result of this file changes the stored format (see `steps.ts`).
 */
import { createHash } from "node:crypto";
import { VouchError } from "../../../util/errors.ts";
import { parseObjectOrEmpty } from "../../../util/values.ts";
import type { LeaderRecord, Versioned } from "../coordinator.ts";
import { mayReplace } from "../replacement.ts";
import { isCount, isName, isShaped, isText, listOf, namedRows } from "../../../util/shapes.ts";
import { addPiece, decodeStep, dropAbandoned, type Step, type StepOf, type Unfinished } from "./steps.ts";

export interface Session {
  readonly writer: string;
  readonly nodeId: string;
  readonly bootId: string;
  readonly sessionMs: number;
  /** The offset of its "join", which identifies the session. */
  readonly joinedAt: number;
  member: string;
  /** The number and the offset of its last step. */
  seq: number;
  lastOffset: number;
}

export interface CellState {
  /** The offset after the last record, the running hash of all records, and about how much room they took. */
  next: number;
  hash: string;
  bytes: number;
  /** null until the cell is created. */
  uuid: string | null;
  /** The name of the cell; null if "create" had none. */
  cell: string | null;
  epoch: number;
  leader: (LeaderRecord & { readonly writer: string }) | null;
  sessions: Session[];
  /** The offset of the last step that may have freed a node id; -1 if there is none. */
  freedAt: number;
  readonly records: Map<string, Versioned<string>>;
  readonly parts: Unfinished[];
}

/**
 * "applied", or why the step is void:
 * - no-cell, exists: the cell has not been created, or has been already.
 * - repeated: its number is not above that of the session's last step.
 * - no-session: the writer's session is over.
 * - taken: another session has the node id, or leads.
 * - outdated: the writer had not seen a step that matters for this one.
 * - fenced: the writer does not lead in that epoch.
 * - conflict: the record has another version.
 */
export type Result =
  "applied" | "no-cell" | "exists" | "repeated" | "no-session" | "taken" | "outdated" | "fenced" | "conflict";

export interface Outcome {
  readonly result: Result;
  /** What an applied step has yielded: the epoch of "elect", the version of "put", the session of "join". */
  readonly value?: number;
}

export interface LogRecord {
  readonly offset: number;
  readonly value: Uint8Array | null;
}

/** The version of a record that was never written. */
const ABSENT_VERSION = 1;
/** What Kafka adds to a record that is alone in its batch, rounded up. */
const RECORD_OVERHEAD_BYTES = 80;
const HASH_CHARACTERS = 16;
const NO_BYTES = new Uint8Array();
const APPLIED: Outcome = { result: "applied" };
const decoder = new TextDecoder();

export function emptyState(): CellState {
  const cell = { uuid: null, cell: null, epoch: 0, leader: null, sessions: [], freedAt: -1, records: new Map() };
  return { next: 0, hash: "", bytes: 0, ...cell, parts: [] };
}

export function sessionOf({ sessions }: CellState, writer: string): Session | undefined {
  return sessions.find((session) => session.writer === writer);
}

export function versionOf({ records }: CellState, name: string): number {
  return records.get(name)?.version ?? ABSENT_VERSION;
}

/**
 * Changes `state`. Returns null for a record that is no step. The last part of a large step returns that step.
 * @throws VouchError at a step that this release does not know
 */
export function applyRecord(state: CellState, record: LogRecord): { step: Step; outcome: Outcome } | null {
  const { offset } = record;
  if (offset < state.next) throw new Error(`expected an offset from ${state.next} on, got ${offset}`);
  const value = record.value ?? NO_BYTES;
  let step = decodeStep(decoder.decode(value), offset);
  state.next = offset + 1;
  state.hash = createHash("sha256").update(state.hash).update(value).digest("hex").slice(0, HASH_CHARACTERS);
  state.bytes += value.length + RECORD_OVERHEAD_BYTES;
  dropAbandoned(state.parts, offset);
  const whole = step?.type === "part" ? addPiece(state.parts, step, offset) : null;
  if (whole !== null) step = decodeStep(whole, offset);
  return step && { step, outcome: applyStep(state, step, offset) };
}

function applyStep(state: CellState, step: Step, offset: number): Outcome {
  if (step.type === "part" || step.type === "snapshot") return APPLIED;
  if (step.type === "create") return create(state, step);
  if (state.uuid === null) return { result: "no-cell" };
  // Every new step of a session renews it, even one that turns out to be void.
  const session = sessionOf(state, step.writer);
  if (session !== undefined) {
    if (step.seq <= session.seq) return { result: "repeated" };
    session.seq = step.seq;
    session.lastOffset = offset;
  }
  switch (step.type) {
    case "read":
      return APPLIED;
    case "join":
      return join(state, step, offset);
    case "leave":
      return free(state, step.writer, offset); // also without a session, because its "join" may still be on its way
    case "expire":
      if (sessionOf(state, step.session)?.lastOffset !== step.lastOffset) return { result: "outdated" };
      return free(state, step.session, offset);
    case "resign":
      if (state.leader?.epoch !== step.epoch) return { result: "fenced" };
      state.leader = null;
      return APPLIED;
    case "put":
      return session === undefined && step.isVisitor !== true ? { result: "no-session" } : put(state, step);
    case "beat":
      if (session === undefined) return { result: "no-session" };
      return isFenced(state, step) ? { result: "fenced" } : APPLIED;
    case "update":
      if (session === undefined) return { result: "no-session" };
      session.member = step.member;
      return APPLIED;
    case "elect":
      return session === undefined ? { result: "no-session" } : elect(state, step, session);
    default:
      return step satisfies never;
  }
}

function create(state: CellState, { cell, uuid, epoch, records = [] }: StepOf<"create">): Outcome {
  if (state.uuid !== null) return { result: "exists" };
  state.uuid = uuid;
  state.cell = cell ?? null;
  state.epoch = epoch;
  for (const [name, value] of records) state.records.set(name, { value, version: ABSENT_VERSION + 1 });
  return APPLIED;
}

function join(state: CellState, step: StepOf<"join">, offset: number): Outcome {
  const { writer, seq, nodeId, bootId, sessionMs, member } = step;
  const holder = state.sessions.find((session) => session.nodeId === nodeId);
  if (holder !== undefined && holder.writer !== writer && holder.writer !== step.replaces) return { result: "taken" };
  // The state forgets ended sessions. Without this, a second copy of a "join" would bring its session back, and the
  // copies of that session's later steps would count again.
  if (step.after[0] <= state.freedAt) return { result: "outdated" };
  endSession(state, writer);
  if (holder !== undefined) endSession(state, holder.writer);
  state.sessions.push({ writer, nodeId, bootId, sessionMs, joinedAt: offset, member, seq, lastOffset: offset });
  return { result: "applied", value: offset };
}

function free(state: CellState, writer: string, offset: number): Outcome {
  endSession(state, writer);
  state.freedAt = offset;
  return APPLIED;
}

function endSession(state: CellState, writer: string): void {
  state.sessions = state.sessions.filter((session) => session.writer !== writer);
  if (state.leader?.writer === writer) state.leader = null;
}

/** A session that leads already gets its epoch again. */
function elect(state: CellState, step: StepOf<"elect">, { writer, nodeId, bootId }: Session): Outcome {
  const { leader } = state;
  const { known, replaces, leaseMs, isReplaceable } = step;
  if (leader?.writer === writer) return { result: "applied", value: leader.epoch };
  if (leader !== null && (leader.epoch !== replaces || !mayReplace(leader, leaseMs))) return { result: "taken" };
  state.epoch = Math.max(state.epoch, known) + 1;
  state.leader = { writer, nodeId, bootId, epoch: state.epoch, ...(isReplaceable && { replaceable: { leaseMs } }) };
  return { result: "applied", value: state.epoch };
}

function put(state: CellState, step: StepOf<"put">): Outcome {
  if (isFenced(state, step)) return { result: "fenced" };
  const version = versionOf(state, step.name);
  if (step.version !== undefined && step.version !== version) return { result: "conflict" };
  state.records.set(step.name, { value: step.value, version: version + 1 });
  return { result: "applied", value: version + 1 };
}

function isFenced({ leader }: CellState, { writer, epoch }: StepOf<"beat" | "put">): boolean {
  return epoch !== undefined && (leader?.writer !== writer || leader.epoch !== epoch);
}

/** The text of a snapshot. */
export function encodeState(state: CellState): string {
  return JSON.stringify({ ...state, records: [...state.records] });
}

const isLeader = isShaped({ writer: isName, nodeId: isName, bootId: isText, epoch: isCount });
const isState = isShaped<CellState>({
  next: isCount,
  hash: isText,
  bytes: isCount,
  uuid: (value) => value === null || isName(value),
  cell: (value) => value === null || isName(value),
  epoch: isCount,
  leader: (value) => value === null || isLeader(value),
  sessions: listOf(
    isShaped<Session>({
      writer: isText,
      nodeId: isName,
      bootId: isText,
      sessionMs: isCount,
      joinedAt: isCount,
      member: isText,
      seq: isCount,
      lastOffset: isCount,
    }),
  ),
  freedAt: Number.isSafeInteger,
  records: namedRows(isShaped<Versioned<string>>({ value: isText, version: isCount })),
  parts: listOf(isShaped<Unfinished>({ writer: isText, seq: isCount, texts: listOf(isText), lastOffset: isCount })),
});

export function decodeState(text: string): CellState {
  const stored = parseObjectOrEmpty(text);
  if (!isState(stored))
    throw new VouchError("protocol", `the coordinator's snapshot is unreadable: ${text.slice(0, 200)}`);
  return { ...stored, records: new Map(stored.records) };
}
