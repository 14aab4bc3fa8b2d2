/** The headers that tracers add to each send. They say where a task comes from, not what it does (R30). */

const NAMES: ReadonlySet<string> = new Set([
  // W3C Trace Context and Baggage: OpenTelemetry, and most others beside their own
  "traceparent",
  "tracestate",
  "baggage",
  "b3", // Zipkin
  "dd-pathway-ctx", // Datadog
  "dd-pathway-ctx-base64",
  "elastic-apm-traceparent",
  "elasticapmtraceparent",
  "grpc-trace-bin", // OpenCensus
  "newrelic",
  "sentry-task-enqueued-time",
  "sentry-trace",
  "singularityheader", // AppDynamics
  "sw8", // SkyWalking
  "uber-trace-id", // Jaeger
  "x-amzn-trace-id",
  "x-cloud-trace-context", // Google Cloud
  "x-dynatrace",
]);
const PREFIXES = /^(ot-tracer-|sw8-|x-b3-|x[-_]datadog[-_]|x[-_]instana[-_])/;

export function isTracerHeader(lowerCaseName: string): boolean {
  return NAMES.has(lowerCaseName) || PREFIXES.test(lowerCaseName);
}
