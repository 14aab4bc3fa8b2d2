/**
 * Bundles the code of the watchdog's thread into lib/watchdog-thread.txt. Bun normally loads a thread from its source
 * file, but a bundled program has no such file, so it carries the code as a text.
 */
import { join } from "node:path";

const FOLDER = join(import.meta.dir, "../../src/node/handlers/watchdog");
export const THREAD = join(import.meta.dir, "../..", "lib", "watchdog-thread.txt");

export async function threadText(): Promise<string> {
  const { outputs } = await Bun.build({
    entrypoints: [join(FOLDER, "watchdog-worker.ts")],
    root: FOLDER,
    target: "node",
    format: "cjs",
  });
  return `// Made from watchdog-worker.ts by \`npm run generate\`; do not edit it here.\n${await outputs[0]!.text()}`;
}
