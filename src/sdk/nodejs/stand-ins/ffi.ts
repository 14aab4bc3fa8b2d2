/**
 * `bun:ffi` for Node.js, for the kill timer and the lock file. It uses koffi's binary for this platform directly,
 * because the package `koffi` has an install script.
 */
import { ConfigurationError, describeError, TO_DO } from "../../../util/errors.ts";

const PACKAGE = `@koromix/koffi-linux-${process.arch}`;
const C_TYPES = { i32: "int32_t", i64: "int64_t", ptr: "void *" };

type Functions = Record<string, { args: (keyof typeof C_TYPES)[]; returns: keyof typeof C_TYPES }>;

interface Koffi {
  load(library: string): { func(name: string, returns: string, args: string[]): unknown };
}

/** A tracer such as `@vercel/nft` finds only the names that are written out. */
function loadKoffi(): Koffi {
  return process.arch === "arm64" ? require("@koromix/koffi-linux-arm64") : require("@koromix/koffi-linux-x64");
}

/** An incomplete installation must not weaken a guarantee. @throws ConfigurationError */
export function assertFfiLoads(): void {
  try {
    if (process.platform === "linux") loadKoffi();
  } catch (error) {
    const why = `the kill timer needs ${PACKAGE}, which cannot be loaded: ${describeError(error).split("\n")[0]}`;
    throw new ConfigurationError([`${why}${TO_DO}install vouch with its optional dependencies, on this platform`]);
  }
}

export function dlopen(name: string, functions: Functions): { symbols: Record<string, unknown>; close(): void } {
  const library = loadKoffi().load(name);
  const symbols = Object.entries(functions).map(([symbol, { args, returns }]) => {
    const types = args.map((type) => C_TYPES[type]);
    return [symbol, library.func(symbol, C_TYPES[returns], types)] as const;
  });
  return { symbols: Object.fromEntries(symbols), close() {} }; // libc stays loaded anyway
}
