/** Gets OAuth tokens from a function that the user supplies (`--kafka-oauth-provider`), and validates its results. */
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { describeError, VouchError } from "../../../../util/errors.ts";
import type { FetchToken } from "./token-cache.ts";
import { parseToken } from "./token.ts";

export type Provider = (signal: AbortSignal) => unknown;

/** @param given the function, or the path of a module that exports it */
export function providedTokens(given: Provider | string): FetchToken {
  const provider = typeof given === "string" ? resolve(given) : given;
  return async (signal) => {
    const result = await (typeof provider === "string" ? await importProvider(provider) : provider)(signal);
    const { token, expiresAt } = (typeof result === "string" ? { token: result } : Object(result)) as Record<
      string,
      unknown
    >;
    if (typeof token !== "string")
      throw providerError(`expected a text or { token, expiresAt }, got ${describeShape(result)}`);
    if (expiresAt === undefined) return parseToken(token);
    if ((typeof expiresAt === "number" || expiresAt instanceof Date) && !Number.isNaN(Number(expiresAt)))
      return parseToken(token, Number(expiresAt));
    throw providerError(`expiresAt: expected a valid Date or milliseconds since 1970, got ${describeShape(expiresAt)}`);
  };
}

async function importProvider(path: string): Promise<Provider> {
  const module = (await import(pathToFileURL(path).href).catch((error: unknown) => {
    throw providerError(`the module cannot be loaded: ${describeError(error)}`);
  })) as { readonly default?: unknown };
  if (typeof module.default === "function") return module.default as Provider;
  throw providerError(`expected a function as the default export, got ${describeShape(module.default)}`);
}

function providerError(message: string): VouchError {
  return new VouchError("refused", message);
}

/** Describes a value by its type or its keys only, because its contents may include a token. */
function describeShape(value: unknown): string {
  if (value === undefined || value === null) return String(value);
  return typeof value === "object" ? `{ ${Object.keys(value).slice(0, 10).join(", ")} }` : `a ${typeof value}`;
}
