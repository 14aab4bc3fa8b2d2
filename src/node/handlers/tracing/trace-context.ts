/** Reads the producer's span from the headers of a record, for the link of a task's span and for its follow-ups. */
import type { SpanContext } from "@opentelemetry/api";
import { parseTraceParent, TRACE_HEADER_LENGTH_MAX } from "../../../tasks/definition/trace-context.ts";
import { decodeUtf8Strictly } from "../../../util/utf8.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import { findHeader } from "../../../tasks/records/headers.ts";

/** Returns null if the record has no valid `traceparent`. */
export function parseProducerSpan({ headers }: TaskRecord): SpanContext | null {
  return parseTraceParent((name) => readHeaderText(headers, name));
}

function readHeaderText(headers: TaskRecord["headers"], name: string): string {
  const bytes = findHeader(headers, name);
  return bytes === undefined || bytes.length > TRACE_HEADER_LENGTH_MAX ? "" : (decodeUtf8Strictly(bytes)?.trim() ?? "");
}
