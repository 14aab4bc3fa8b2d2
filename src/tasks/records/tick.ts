/**
 * Builds and recognises the record of a tick: the task that a schedule creates at one of its times (R29).
 *
 * A tick is written straight to `<topic>.later`, in the format of a requeued record, but has no original record. So its
 * origin is made up: an offset from 9e14 on, which no real partition reaches, derived from the tick's id. Nodes that
 * send the same tick twice give it the same id and origin, and it runs once. A cancel names an origin, so each trigger
 * gets one of its own: the cancel of an earlier record with the same id does not stop it.
 */
import { createHash } from "node:crypto";
import type { TaskType } from "../definition/task-type.ts";
import type { Schedule } from "../definition/schedules/schedules.ts";
import { parseTrigger, type Trigger } from "../../core/protocol/operator.ts";
import { parseObjectOrEmpty } from "../../util/values.ts";
import { describeError } from "../../util/errors.ts";
import { isThenable } from "../../util/settled.ts";
import type { OutgoingHeader, OutgoingRecord, TaskRecord } from "../../backends/task-log/task-log.ts";
import { isPlainRecord, readHeaderText } from "./headers.ts";
import { toWaitingRecord } from "./later.ts";
import { buildDeadLetter, DeadLetterHeader } from "./dead-letter.ts";
import { type CellScope, parseRedriveHeaders } from "./redrive.ts";

/** Tells the handler which schedule its task is of. */
const SCHEDULE_HEADER = "vouch-schedule";
/** The made-up offsets are 9e14 up to 1e15, because the offset in a position can have at most 15 digits. */
const TICK_OFFSETS_FROM = 9e14;
const TICK_OFFSET_COUNT = 1e14;

export interface Tick extends CellScope {
  readonly topic: string;
  readonly schedule: Schedule;
  /** The scheduled time, in milliseconds since 1970. */
  readonly tickMs: number;
  /** The partition of the user's topic that the tick names as its origin. */
  readonly partition: number;
  /** The header `vouch-checked`: the journal offset from which the leader looks for an earlier run of this tick. */
  readonly checked?: OutgoingHeader;
  readonly trigger?: Trigger;
}

/** Returns an id like `nightly:2027-01-31T03:00:00Z`. Only an operator's extra tick has milliseconds. */
export function tickId(name: string, tickMs: number): string {
  return `${name}:${tickTimeText(tickMs)}`;
}

export function tickTimeText(tickMs: number): string {
  return new Date(tickMs).toISOString().replace(".000Z", "Z");
}

/** `nowMs` becomes part of the record's key, so that compaction does not replace a first write with a second one. */
export function tickRecord({ schedule, tickMs, trigger, ...tick }: Tick, nowMs: number): OutgoingRecord {
  const taskId = tickId(schedule.name, tickMs);
  const record = syntheticOriginal(schedule, tickMs, trigger);
  // A requeued record is built from a dead letter, with which it shares most headers. Nothing has failed here.
  const unused = { reason: "later", attempts: 0, error: null, conflict: null, parked: null, keepsTime: false };
  return toWaitingRecord(record, buildDeadLetter({ ...tick, ...unused, record, taskId }), { dueAtMs: nowMs });
}

/** Returns who has triggered the task of this record, if it is a tick. Other tasks' producers could forge the header. */
export function readTrigger({ origin, laterHeaders }: TaskRecord): Trigger | undefined {
  if (laterHeaders === undefined || !isTickOffset(origin?.offset ?? 0)) return undefined;
  return parseTrigger(parseObjectOrEmpty(readHeaderText(laterHeaders, DeadLetterHeader.trigger)));
}

/** Returns the time in the id of a tick of this schedule, or null if it is no such id. */
export function parseTickId(name: string, id: string): number | null {
  const tickMs = Date.parse(id.slice(name.length + 1));
  return tickMs >= 0 && tickId(name, tickMs) === id ? tickMs : null;
}

/** The record that a tick would have in its topic. It has the schedule's present key and payload. */
export function syntheticOriginal({ name, key, valueBase64 }: Schedule, tickMs: number, trigger?: Trigger): TaskRecord {
  const digest = createHash("sha256")
    .update(tickId(name, tickMs) + (trigger?.at ?? ""))
    .digest();
  return {
    offset: TICK_OFFSETS_FROM + (digest.readUIntBE(0, 6) % TICK_OFFSET_COUNT),
    timestampMs: tickMs,
    key: key === null ? null : Buffer.from(key),
    value: Buffer.from(valueBase64, "base64"),
    headers: { [SCHEDULE_HEADER]: Buffer.from(name) },
    ...(trigger && { laterHeaders: { [DeadLetterHeader.trigger]: Buffer.from(JSON.stringify(trigger)) } }),
  };
}

/**
 * Returns a violation for each schedule whose payload the topic could never decode. It does not call a definition's own
 * `decode`, nor wait for an async schema, because those may ask a server.
 */
export function undecodableTicks({ schedules = [], decode, decodedBy }: TaskType): string[] {
  if (decodedBy === "decode") return [];
  return schedules.flatMap((schedule) => {
    try {
      const payload = decode(syntheticOriginal(schedule, 0));
      if (isThenable(payload)) payload.then(undefined, () => undefined);
      return [];
    } catch (thrown) {
      return `schedules.${schedule.name}.payload: a tick could not run: ${describeError(thrown)}`;
    }
  });
}

export function isTickOffset(offset: number): boolean {
  return offset >= TICK_OFFSETS_FROM;
}

/** Also true for the dead letter of a tick that an operator has redriven. */
export function isTick(record: TaskRecord, topic: string): boolean {
  if (isTickOffset(record.origin?.offset ?? record.offset)) return true;
  return !isPlainRecord(record) && isTickOffset(parseRedriveHeaders(record.headers, topic)?.origin?.[1] ?? 0);
}
