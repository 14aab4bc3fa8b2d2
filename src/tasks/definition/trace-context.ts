/** Reads and writes the headers of W3C Trace Context. */
import { createTraceState, isSpanContextValid, type SpanContext, trace } from "@opentelemetry/api";

export const TRACE_HEADER_LENGTH_MAX = 512;
/** Version, trace id, span id and flags. A version after 00 may have more fields. */
const TRACEPARENT = /^([\da-f]{2})-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})(-.*)?$/;

/** `header` returns "" for a header that is missing. Returns null if there is no valid `traceparent`. */
export function parseTraceParent(header: (name: string) => string): SpanContext | null {
  const [, version, traceId, spanId, flags, more] = TRACEPARENT.exec(header("traceparent")) ?? [];
  if (traceId === undefined || spanId === undefined || flags === undefined) return null;
  if (version === "ff" || (version === "00" && more !== undefined)) return null;
  const span: SpanContext = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
  if (!isSpanContextValid(span)) return null;
  const state = header("tracestate");
  return state === "" ? span : { ...span, traceState: createTraceState(state) };
}

export function activeSpan(): SpanContext | null {
  const span = trace.getActiveSpan()?.spanContext();
  return span !== undefined && isSpanContextValid(span) ? span : null;
}

export function formatTraceHeaders(span: SpanContext): (readonly [name: string, value: string])[] {
  const flags = span.traceFlags.toString(16).padStart(2, "0");
  const parent = ["traceparent", `00-${span.traceId}-${span.spanId}-${flags}`] as const;
  const state = span.traceState?.serialize() ?? "";
  return state === "" ? [parent] : [parent, ["tracestate", state]];
}
