/** Recognises a Bun that is too old. This file must load on any version, so it imports no other code. */

const VERSION_MIN = "1.5.0";

/** Returns "" if this version will do, or if this is not Bun. */
export function whyBunIsTooOld(version: string | undefined = process.versions["bun"]): string {
  if (version === undefined || Bun.semver.order(version, VERSION_MIN) >= 0) return "";
  return `expected Bun ${VERSION_MIN} or newer, got Bun ${version} at ${process.execPath}`;
}
