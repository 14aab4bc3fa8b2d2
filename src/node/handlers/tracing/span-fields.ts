/** Builds the attributes and exceptions of a task's span, by OpenTelemetry's conventions for messaging and Kafka. */
import type { Attributes } from "@opentelemetry/api";
import { partitionOf } from "../../../core/protocol/identity.ts";
import { classOf, formatStack, summarizeError } from "../../../util/errors.ts";
import { decodeUtf8Strictly } from "../../../util/utf8.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import { hashedTaskId } from "../../../tasks/records/task-id.ts";
import type { TaskMaker } from "../../../tasks/decoding/task-maker.ts";
import type { Attempt } from "../attempt.ts";

const KEY_BYTES_MAX = 256;
const CLASS_LENGTH_MAX = 100;
const TEXT_LENGTH_MAX = 4_000;

export interface SpanSource {
  readonly nodeId: string;
  readonly group: string;
  /** `--journal-ids hashed`. Then spans have no keys and no texts of errors either, because both can contain the id. */
  readonly hashesIds: boolean;
}

export interface SpanException {
  readonly name: string;
  readonly message?: string;
  readonly stack?: string;
}

export function operationOf({ attempt }: Attempt): "process" | "check" {
  return attempt === 0 ? "check" : "process";
}

/** A task that comes from `<topic>.later` is shown with the partition and offset of its original record. */
export function buildAttributes(
  attempt: Attempt,
  maker: TaskMaker,
  record: TaskRecord,
  source: SpanSource,
): Attributes {
  const operation = operationOf(attempt);
  const { partition, offset } = record.origin ?? { partition: partitionOf(attempt.partitionId), offset: record.offset };
  const attributes: Attributes = {
    "messaging.system": "kafka",
    "messaging.operation.name": operation,
    "messaging.destination.name": maker.type.topic,
    "messaging.destination.partition.id": String(partition),
    "messaging.kafka.offset": offset,
    "messaging.consumer.group.name": source.group,
    "messaging.client.id": source.nodeId,
  };
  if (operation === "process") {
    attributes["messaging.operation.type"] = "process";
    attributes["vouch.attempt"] = attempt.attempt;
  }
  const id = maker.idOf(record);
  if (typeof id === "string") attributes["messaging.message.id"] = source.hashesIds ? hashedTaskId(id) : id;
  const key = source.hashesIds ? null : decodeKey(record);
  if (key !== null) attributes["messaging.kafka.message.key"] = key;
  if (record.value === null) attributes["messaging.kafka.message.tombstone"] = true;
  return attributes;
}

function decodeKey({ key }: TaskRecord): string | null {
  return key === null || key.length > KEY_BYTES_MAX ? null : decodeUtf8Strictly(key);
}

export function toSpanException(thrown: unknown, { hashesIds }: SpanSource): SpanException {
  const name = cut(classOf(thrown), CLASS_LENGTH_MAX);
  if (hashesIds) return { name };
  return {
    name,
    message: summarizeError(thrown, TEXT_LENGTH_MAX).toWellFormed(),
    stack: cut(formatStack(thrown), TEXT_LENGTH_MAX),
  };
}

function cut(text: string, lengthMax: number): string {
  return text.slice(0, lengthMax).toWellFormed();
}
