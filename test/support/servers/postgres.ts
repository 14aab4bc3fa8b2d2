/** The machine's PostgreSQL, empty, on loopback. */
import { chownSync } from "node:fs";
import { join } from "node:path";
import { findPostgres } from "../../../scripts/setup/programs.ts";
import { freePort, startProcess, temporaryFolder } from "./processes.ts";

const NOBODY = 65_534;
const START_MS = 60_000;

/** The server ends with `stack`. Returns its URL. */
export async function startPostgres(stack: AsyncDisposableStack): Promise<string> {
  const programs = findPostgres();
  if (programs === null) throw new Error("expected a PostgreSQL server on this machine; `npm run setup` installs it");
  const { path } = stack.use(await temporaryFolder("vouch-postgres"));
  // PostgreSQL refuses to run as root.
  const isRoot = process.getuid?.() === 0;
  if (isRoot) chownSync(path, NOBODY, NOBODY);
  const user = isRoot
    ? ["setpriv", `--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups", "--pdeathsig=KILL"]
    : [];
  const start = (program: string, ...flags: string[]) =>
    stack.use(startProcess(program, [...user, join(programs, program), "-D", "data", ...flags], { cwd: path }));

  const setUp = start("initdb", "--username=vouch", "--auth=trust", "--no-sync", "--no-locale");
  if ((await setUp.exited) !== 0) throw new Error(`initdb failed:\n${setUp.output()}`);
  const port = await freePort();
  await start("postgres", "-h", "127.0.0.1", "-p", String(port), "-k", "").waitForOutput(/ready to accept/, START_MS);
  return `postgres://vouch@127.0.0.1:${port}/postgres`;
}
