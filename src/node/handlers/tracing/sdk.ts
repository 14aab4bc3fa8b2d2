/**
 * Finds the OpenTelemetry SDK that user code has registered, perhaps through another copy of the API. A copy sees only
 * what its own minor version, or a later one, has registered. So ours stays at 1.9, which finds the SDKs 2 and 3.
 */
import { ProxyTracerProvider, trace, type TracerProvider } from "@opentelemetry/api";
import { describeError } from "../../../util/errors.ts";
import { endsWithin } from "../../../util/waiting.ts";
import type { RuntimeLog } from "../../../util/log.ts";

const FLUSH_MS = 3_000;
/** All copies of the API keep what is registered under this key of `globalThis`. */
const REGISTRY = Symbol.for("opentelemetry.js.api.1");

interface Sdk extends TracerProvider {
  /** The API does not demand this method, but the SDKs have it. */
  forceFlush?(): Promise<void>;
}

interface Registered extends Sdk {
  getDelegate?(): Sdk;
}

interface Registry {
  readonly version: string;
  readonly trace?: Registered;
}

/** The no-op provider that the API returns when no SDK is registered. */
const NO_SDK: TracerProvider = new ProxyTracerProvider().getDelegate();

function registryOfApi(): Registry | undefined {
  return (globalThis as { readonly [REGISTRY]?: Registry })[REGISTRY];
}

/** Returns null if there is no SDK. Allocates nothing. */
export function registeredSdk(): Sdk | null {
  if (registryOfApi()?.trace === undefined) return null;
  const provider: Registered = trace.getTracerProvider();
  const sdk = provider.getDelegate?.() ?? provider;
  return sdk === NO_SDK ? null : sdk;
}

/** The API hides an SDK that was registered through an older minor version of it. Returns that version, or null. */
export function findTooOldApiVersion(): string | null {
  const registry = registryOfApi();
  return registry?.trace === undefined || registry.trace === trace.getTracerProvider() ? null : registry.version;
}

/**
 * Makes the SDK export the spans that it still holds. Leaves the SDK running, because it is the user's. Never rejects.
 */
export async function flushSpans(log: RuntimeLog): Promise<void> {
  const warn = (why: string): void => log("warn", `the last spans may be lost: ${why}`, {});
  const flush = async (sdk: Sdk): Promise<void> => {
    try {
      await sdk.forceFlush?.();
    } catch (thrown) {
      // The SDK rejects with an array that has one error for each span processor.
      warn([thrown].flat().map(describeError).join("; "));
    }
  };
  const sdk = registeredSdk();
  if (sdk === null || (await endsWithin(flush(sdk), FLUSH_MS))) return;
  warn(`the OpenTelemetry SDK did not export them within ${FLUSH_MS} ms`);
}
