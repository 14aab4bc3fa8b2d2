/** Prepares Preact's modules as files that a node serves to the dashboard. */
import { PREACT_TEXTS } from "./preact-texts.js";

/**
 * Rewrites imports of "preact" to relative paths. A browser resolves a package's name only through an import map, which
 * is an inline script, and the Content Security Policy allows none.
 */
export function withRelativeImports(script: string): string {
  return script.replace(/\bfrom ?"(preact(?:\/[\w-]+)?)"/g, (_, name: string) => `from "./${fileOf(name)}"`);
}

function fileOf(module: string): string {
  return `${module.replace("/", "-")}.js`;
}

export const PREACT_FILES: readonly (readonly [name: string, text: string])[] = Object.entries(PREACT_TEXTS).map(
  ([module, text]) => [fileOf(module), withRelativeImports(text).replace(/^\/\/# sourceMappingURL=.*/m, "")],
);
