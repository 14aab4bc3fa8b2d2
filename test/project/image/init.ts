/** Starts a program as the images do, without building one. This machine needs Debian's package `tini`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const TINI = "tini-static";

const dockerfile = readFileSync(join(import.meta.dir, "../../../Dockerfile"), "utf8");
const entryPoint = JSON.parse(/^ENTRYPOINT (.*)$/m.exec(dockerfile)![1]!) as string[];

/** What stands between the init process and the node's command. */
export const INIT_FLAGS: readonly string[] = entryPoint.slice(1, entryPoint.indexOf("--") + 1);
