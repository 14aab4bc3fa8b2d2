/** The entry point of the `vouch` command. It prepares the process, and then hands over to `src/cli`. */
import { plugin } from "bun";
import { prepareProcess } from "./src/cli/own-process.ts";
import { refuseNamesake } from "./src/task-types/own-imports.ts";

prepareProcess(process.argv.slice(2), import.meta.main);
// `prepareProcess` may restart the process. These imports come after it, so that they are not loaded twice.
const { runCli } = await import("./src/cli/cli.ts");
const library = await import("./src/index.ts");
const postgres = await import("./src/adapters/postgres/index.ts");

// Gives a task module this program's own library for `import … from "vouch"`. The package may not be installed beside
// the module.
plugin({
  name: "vouch",
  setup(build) {
    build.module("vouch", () => ({ exports: { ...library }, loader: "object" }));
    build.module("vouch/postgres", () => ({ exports: { ...postgres }, loader: "object" }));
    refuseNamesake(build);
  },
});

// Exit quietly if the reader closes the pipe early, as `head` does.
process.stdout.on("error", (error: Error & { readonly code?: string }) => {
  if (error.code !== "EPIPE") throw error;
  process.exit(0);
});

process.exitCode = await runCli({
  argv: process.argv.slice(2),
  environment: process.env,
  out: (text) => process.stdout.write(text),
  stream: (text) => new Promise((resolve) => process.stdout.write(text, () => resolve())),
  err: (text) => process.stderr.write(text),
  live: process.stderr.isTTY === true,
});

// A task module may have left timers or connections open. They must not keep the process alive.
setTimeout(() => process.exit(), 1_000).unref();
