/** How tests start a node on Node.js. */
import { join } from "node:path";
import { installNodejs } from "../../../scripts/setup/nodejs.ts";

/** A command that takes `run MODULE… FLAG…`, as `VOUCH` does. */
export async function vouchOnNodejs(): Promise<string[]> {
  return [await installNodejs(), join(import.meta.dir, "run.mjs")];
}
