/**
 * Logs a hint if records have a well-known format (CloudEvents, Debezium, Kafka Connect) that the task definition does
 * not handle. Each hint is logged once per topic. Only invalid records and a sample of the others are examined.
 */
import type { RecordHints, TaskType } from "../definition/task-type.ts";
import { parseJson } from "../definition/json.ts";
import { fieldsOf } from "../../util/values.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { findHeader, readHeaderText } from "../records/headers.ts";

const FIRST_RECORDS = 100;
/** After the first records, the sample has one in this many. */
const SAMPLE_EVERY = 1_000;
const PARSED_BYTES_MAX = 256 * 1024;
/** A zero, and four bytes with the number of the schema. */
const WIRE_HEAD_BYTES = 5;

type Fields = Readonly<Record<string, unknown>>;

interface ExaminedRecord {
  readonly record: TaskRecord;
  /** The value, if it is a JSON object; otherwise empty. */
  readonly json: Fields;
  readonly type: TaskType;
}

interface HintKind {
  /** The heading in docs/tasks/payloads.md. */
  readonly section: string;
  readonly text: string;
  /**
   * Whether such records would run under this definition. If not, they turn up as invalid records, and the sample need
   * not look for them.
   */
  readonly canRun: (type: TaskType) => boolean;
  readonly fits: (seen: ExaminedRecord) => boolean;
}

const RUNS_TWICE = "but the definition has no taskId, so an event that comes twice runs twice";

const KINDS: readonly HintKind[] = [
  {
    section: "cloudevents",
    text: `a record is a CloudEvent with the header ce_id, ${RUNS_TWICE}. Make the id from ce_source and ce_id`,
    canRun: hasNoIdRule,
    fits: (seen) => lacksId(seen) && hasHeader(seen, "ce_id") && !isStructuredEvent(seen),
  },
  {
    section: "cloudevents",
    text: `a record is a structured CloudEvent, ${RUNS_TWICE}. Make the id from its fields source and id`,
    canRun: hasNoIdRule,
    fits: (seen) => lacksId(seen) && isStructuredEvent(seen),
  },
  {
    section: "debeziums-outbox",
    text: `a record has the header id, as Debezium's outbox events do, ${RUNS_TWICE}. Set taskId: { header: "id" }`,
    canRun: hasNoIdRule,
    fits: (seen) => lacksId(seen) && hasHeader(seen, "id") && !hasHeader(seen, "ce_id"),
  },
  {
    section: "debeziums-change-events",
    text: "a record looks like a change event of Debezium, which neither its position nor its key names. Make taskId from its source and its key",
    canRun: (type) => hasNoIdRule(type) || type.idRule === "key",
    fits: (seen) =>
      (lacksId(seen) || seen.type.idRule === "key") &&
      isChangeEvent(isEnvelope(seen.json) ? fieldsOf(seen.json["payload"]) : seen.json),
  },
  {
    section: "kafka-connects-envelope",
    text: "a record looks like the envelope of Kafka Connect, so task.payload is { schema, payload }. Unwrap it in decode",
    canRun: ({ decodedBy }) => decodedBy === "json",
    fits: ({ json, type }) => type.decodedBy !== "decode" && isEnvelope(json),
  },
  {
    section: "a-schema-registry",
    text: "a record is dead, and looks like Confluent's wire format. Read it in decode, with a client of the schema registry",
    canRun: () => false,
    fits: ({ record: { value }, type }) =>
      type.decodedBy !== "decode" && value !== null && value.length >= WIRE_HEAD_BYTES && value[0] === 0,
  },
  {
    section: "tombstones",
    text: "a record without a value, a tombstone, is dead. Skip such records with filter: ({ value }) => value !== null",
    canRun: () => false,
    fits: ({ record }) => record.value === null,
  },
];

export function withHints(type: TaskType, warn: (message: string) => void): TaskType {
  return { ...type, hints: new Hints(type, warn) };
}

class Hints implements RecordHints {
  readonly #type: TaskType;
  readonly #warn: (message: string) => void;
  /** The kinds whose hint has not been logged yet. Each invalid record is tested for these. */
  readonly #notYetLogged = new Set(KINDS);
  /** Those of them for which the sample is tested. */
  readonly #sampled: Set<HintKind>;
  #firstLeft = FIRST_RECORDS;
  #sinceSample = 0;

  constructor(type: TaskType, warn: (message: string) => void) {
    this.#type = type;
    this.#warn = warn;
    this.#sampled = new Set(KINDS.filter((kind) => kind.canRun(type)));
  }

  delivered(records: readonly TaskRecord[], filtered: ReadonlyMap<number, unknown>): void {
    this.#sinceSample += records.length - filtered.size;
    for (const record of records) {
      if (this.#sampled.size === 0 || (this.#firstLeft === 0 && this.#sinceSample < SAMPLE_EVERY)) return;
      if (filtered.has(record.offset)) continue;
      this.#firstLeft = Math.max(0, this.#firstLeft - 1);
      this.#sinceSample = 0;
      this.#examine(record, this.#sampled);
    }
  }

  invalid(record: TaskRecord): void {
    this.#examine(record, this.#notYetLogged);
  }

  #examine(record: TaskRecord, kinds: ReadonlySet<HintKind>): void {
    const seen = { record, json: parseJsonObject(record), type: this.#type };
    for (const kind of kinds) {
      if (!kind.fits(seen)) continue;
      this.#notYetLogged.delete(kind);
      this.#sampled.delete(kind);
      this.#warn(`topic ${this.#type.topic}: ${kind.text} (docs/tasks/payloads.md#${kind.section})`);
    }
  }
}

function parseJsonObject({ value }: TaskRecord): Fields {
  try {
    return value === null || value.length > PARSED_BYTES_MAX ? {} : fieldsOf(parseJson(value));
  } catch {
    return {};
  }
}

function hasNoIdRule({ idRule }: TaskType): boolean {
  return idRule === undefined;
}

function lacksId({ type, record }: ExaminedRecord): boolean {
  return hasNoIdRule(type) && record.knownId === undefined;
}

function hasHeader({ record }: ExaminedRecord, name: string): boolean {
  return findHeader(record.headers, name) !== undefined;
}

function isStructuredEvent({ record, json }: ExaminedRecord): boolean {
  if (/^application\/cloudevents/i.test(readHeaderText(record.headers, "content-type"))) return true;
  return ["specversion", "id", "source"].every((name) => typeof json[name] === "string");
}

function isEnvelope(json: Fields): boolean {
  const { schema } = json;
  const isSchema = schema === null || typeof fieldsOf(schema)["type"] === "string";
  return isSchema && "payload" in json && Object.keys(json).length === 2;
}

function isChangeEvent(json: Fields): boolean {
  return typeof json["op"] === "string" && typeof fieldsOf(json["source"])["connector"] === "string";
}
