/** Keeps a task module's imports of Vouch away from npm's registry, where the name `vouch` is another project's. */
import type { PluginBuilder } from "bun";

const ENTRY_POINTS: readonly string[] = ["vouch", "vouch/client", "vouch/http", "vouch/postgres", "vouch/test"];
const INSTALL =
  'install Vouch beside the module as docs/start/getting-started.md#installing tells: "vouch" in npm\'s registry is another project';
/** A file in Bun's cache of downloads, such as `cache/vouch@1.0.0@@@1/client.js`. */
const DOWNLOADED = /\/[^@/][^/]*\/vouch@[^/]+@@@\d+\//;

/** What to do about an import of `vouch` or `vouch/…` that was not found. */
export function ownImportAdvice(specifier: string): string {
  if (ENTRY_POINTS.includes(specifier)) return INSTALL;
  return `expected one of Vouch's entry points (${ENTRY_POINTS.join(", ")}), got ${specifier}`;
}

/**
 * If a module has no `node_modules` above it, Bun downloads the packages that it imports. A plugin cannot prevent that,
 * because `onResolve` is not called for such names. It can keep the downloaded code from running.
 */
export function refuseNamesake(build: PluginBuilder): void {
  build.onLoad({ filter: DOWNLOADED }, () => {
    throw new Error(INSTALL);
  });
}
