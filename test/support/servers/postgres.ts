/** The machine's PostgreSQL, empty, and its PgBouncer, on loopback. */
import { chownSync } from "node:fs";
import { join } from "node:path";
import { findPgBouncer, findPostgres } from "../../../scripts/setup/programs.ts";
import { type ChildProcess, freePort, startProcess, temporaryFolder } from "./processes.ts";

const NOBODY = 65_534;
const START_MS = 60_000;

/** The server ends with `stack`. Returns its URL. */
export async function startPostgres(stack: AsyncDisposableStack): Promise<string> {
  return (await startRestartablePostgres(stack)).url;
}

/** `restart` does a fast shutdown, which ends every session, and resolves when the server is back. */
export async function startRestartablePostgres(
  stack: AsyncDisposableStack,
): Promise<{ readonly url: string; readonly restart: () => Promise<void> }> {
  const programs = findPostgres();
  if (programs === null) throw new Error("expected a PostgreSQL server on this machine; `npm run setup` installs it");
  const { path } = stack.use(await temporaryFolder("vouch-postgres"));
  const user = asOwnerOf(path);
  const start = (program: string, ...flags: string[]) =>
    stack.use(startProcess(program, [...user, join(programs, program), "-D", "data", ...flags], { cwd: path }));

  const setUp = start("initdb", "--username=vouch", "--auth=trust", "--no-sync", "--no-locale");
  if ((await setUp.exited) !== 0) throw new Error(`initdb failed:\n${setUp.output()}`);
  const port = await freePort();
  const serve = async (): Promise<ChildProcess> => {
    const started = start("postgres", "-h", "127.0.0.1", "-p", String(port), "-k", "");
    await started.waitForOutput(/ready to accept/, START_MS);
    return started;
  };
  let server = await serve();
  const restart = async (): Promise<void> => {
    server.kill("SIGINT");
    await server.exited;
    server = await serve();
  };
  return { url: `postgres://vouch@127.0.0.1:${port}/postgres`, restart };
}

/** Pools all databases of the server by transaction. It ends with `stack`. Returns its URL. */
export async function startPgBouncer(stack: AsyncDisposableStack, postgresUrl: string): Promise<string> {
  const program = findPgBouncer();
  if (program === null) throw new Error("expected PgBouncer on this machine; `npm run setup` installs it");
  const { path } = stack.use(await temporaryFolder("vouch-pgbouncer"));
  const port = await freePort();
  const lines = [
    ["[databases]", `* = host=127.0.0.1 port=${new URL(postgresUrl).port} user=vouch`],
    ["[pgbouncer]", "listen_addr = 127.0.0.1", `listen_port = ${port}`, "unix_socket_dir =", "auth_type = any"],
    // With round robin, a client's next transaction gets another connection to the server.
    ["pool_mode = transaction", "server_round_robin = 1", "default_pool_size = 4"],
  ];
  await Bun.write(join(path, "pgbouncer.ini"), `${lines.flat().join("\n")}\n`);
  const command = [...asOwnerOf(path), program, "pgbouncer.ini"];
  await stack.use(startProcess("pgbouncer", command, { cwd: path })).waitForOutput(/process up/, START_MS);
  return `postgres://vouch@127.0.0.1:${port}/postgres`;
}

/** Neither server runs as root. For root, this gives the folder to another user, and returns the command to become it. */
function asOwnerOf(folder: string): string[] {
  if (process.getuid?.() !== 0) return [];
  chownSync(folder, NOBODY, NOBODY);
  return ["setpriv", `--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups", "--pdeathsig=KILL"];
}
