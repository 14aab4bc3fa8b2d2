/** Recognises a Bun that is too old. This file must load on any version, so it imports no other code. */

/** On earlier versions, a node's start fails with "@@asyncDispose must be callable". */
const VERSION_MIN = "1.3.12";
const VERSION_TESTED = "1.5.0";

/** Returns "" if a node can start on this version, or if this is not Bun. */
export function whyBunIsTooOld(version: string | undefined = process.versions["bun"]): string {
  if (version === undefined || Bun.semver.order(version, VERSION_MIN) >= 0) return "";
  const tested = `Vouch is tested on ${VERSION_TESTED}`;
  return `expected Bun ${VERSION_MIN} or newer (${tested}), got Bun ${version} at ${process.execPath}`;
}
