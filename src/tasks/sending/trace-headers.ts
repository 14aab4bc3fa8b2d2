/** Passes the sender's span on to the task, in the headers of W3C Trace Context. */
import type { SpanContext } from "@opentelemetry/api";
import { activeSpan, formatTraceHeaders } from "../definition/trace-context.ts";
import type { OutgoingTask } from "./outgoing-task.ts";

/** A `traceparent` that the sender has set is kept. `fallback` is used if no span is active. */
export function withTrace(task: OutgoingTask, fallback: SpanContext | null = null): OutgoingTask {
  const span = activeSpan() ?? fallback;
  if (span === null || task.headers.some(([name]) => name.toLowerCase() === "traceparent")) return task;
  return { ...task, headers: [...task.headers, ...formatTraceHeaders(span)] };
}
