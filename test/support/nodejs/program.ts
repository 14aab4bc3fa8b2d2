/** How tests start a node on Node.js. */
import { join } from "node:path";

/** A command that takes `run MODULE… FLAG…`, as `VOUCH` does. */
export const NODEJS_COMMAND: readonly string[] = ["node", join(import.meta.dir, "run.mjs")];
