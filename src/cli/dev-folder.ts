/**
 * The data folder of `vouch dev` (`.vouch`), and how the other commands find it. While `vouch dev` runs, it holds an
 * exclusive SQLite lock on a file in that folder. The lock keeps a second `vouch dev` out, and shows commands such as
 * `vouch status` that they should use this node.
 */
import { Database } from "bun:sqlite";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { prefixed } from "../config/option.ts";
import type { NodeConfig } from "../config/option-table.ts";
import { isRunning } from "../node/membership/process-identity.ts";
import { closing } from "../util/closing.ts";
import { codeOf, describeError, VouchError } from "../util/errors.ts";
import type { CliContext, Command } from "./command.ts";
import { beforeDashes } from "../config/flags.ts";

export const DEV_FOLDER = ".vouch";
const LOCK_FILE = "dev.lock";
/** Lists the incarnations of the last nodes that crashed, one per line. */
const DEAD_FILE = "dev.dead";
const DEAD_MAX = 16;
/** Another command may hold the lock briefly, to test whether `vouch dev` runs. */
const LOCK_WAIT_MS = 250;

const SERVER_VARIABLES = ["KAFKA_BROKERS", "ZOOKEEPER_CONNECT"].flatMap((name) => [name, prefixed(name)]);
const CELL_VARIABLES = [
  ...SERVER_VARIABLES,
  "VOUCH_COORDINATOR",
  "VOUCH_NODE",
  "VOUCH_DATA_DIR",
  "VOUCH_CELL",
  "VOUCH_CONFIG",
];
const OTHER_CELL_VARIABLE =
  /^((VOUCH_)?(KAFKA|ZOOKEEPER)_|VOUCH_(COORDINATOR|NODE|CELL|CONFIG|((ADMIN|READ)_TOKEN|CELL_SECRET)(_FILE)?)$)/;
const CELL_FLAG = /^--(node|http-listen|data-dir|cell|config|kafka-brokers|coordinator|zookeeper)(=|$)/;

/** Returns the names of the variables that are set and point to Kafka or ZooKeeper. */
export function serverVariables(environment: CliContext["environment"]): string[] {
  return SERVER_VARIABLES.filter((name) => environment[name]);
}

/**
 * Creates the folder if necessary, and locks it. The kernel frees the lock when this process ends, however it ends.
 * @throws VouchError "data-dir" if the folder cannot be written, or is in use
 */
export async function lockFolder(config: NodeConfig): Promise<Disposable> {
  const { openCoordinator } = await import("../node/lifecycle/backends.ts"); // every command loads this file
  const { dataDir } = config;
  const refusal = (why: string): VouchError => new VouchError("data-dir", `${dataDir} ${why}`);
  let lock: Database | undefined;
  try {
    mkdirSync(dataDir, { recursive: true });
    // A folder with other files may be a part of the project.
    if (readdirSync(dataDir).length === 0) writeFileSync(join(dataDir, ".gitignore"), "*\n");
    lock = new Database(join(dataDir, LOCK_FILE), { create: true });
    lock.run(`PRAGMA busy_timeout = ${LOCK_WAIT_MS}; PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE`);
  } catch (error) {
    lock?.close();
    if (!isLocked(error)) throw refusal(`cannot be used: ${describeError(error)}`);
    throw refusal("is in use by another vouch dev: stop that one, or choose another --data-dir");
  }
  using taken = new DisposableStack();
  taken.adopt(lock, (held) => held.close());
  await using coordinator = closing(openCoordinator(config, () => undefined));
  const { members } = await coordinator.observe();
  const user = members.find((member) => isRunning(member.process) === true);
  if (user !== undefined)
    throw refusal(
      `is in use by node ${user.nodeId} (process ${user.process.pid}): stop it, or choose another --data-dir`,
    );
  return taken.move();
}

/**
 * Returns the incarnations whose processes the supervisor has seen crash. They certainly run no handlers any more, so
 * the next node need not wait out their quarantine (rule R12).
 */
export function readDeadNodes(dataDir: string): string[] {
  try {
    return readFileSync(join(dataDir, DEAD_FILE), "utf8").split("\n");
  } catch {
    return [];
  }
}

export function recordDeadNode(dataDir: string, incarnation: string): void {
  try {
    writeFileSync(join(dataDir, DEAD_FILE), [incarnation, ...readDeadNodes(dataDir)].slice(0, DEAD_MAX).join("\n"));
  } catch {
    // Harmless: the next node then waits for the full quarantine.
  }
}

export function hasDevFolder(folder: string = DEV_FOLDER): boolean {
  return existsSync(join(folder, LOCK_FILE));
}

function devRunsHere(): boolean {
  if (!hasDevFolder()) return false;
  try {
    using lock = new Database(join(DEV_FOLDER, LOCK_FILE), { readonly: true });
    lock.run("PRAGMA user_version");
    return false;
  } catch (error) {
    return isLocked(error);
  }
}

function isLocked(error: unknown): boolean {
  return codeOf(error) === "SQLITE_BUSY";
}

/**
 * Points `produce` and the commands that query a cell at the dev folder, by returning a context with other variables.
 *
 * While `vouch dev` runs in the working directory, they use its node unless a flag names another cell. Variables that
 * name a cell are ignored then, because a project's `.env` often points to the production servers. While `vouch dev` is
 * stopped, only `produce` uses the folder, and only if no variable names a cell: its tasks wait there for the next
 * start.
 */
export function withDevFolder(command: Command, context: CliContext): CliContext {
  const { argv, environment, err } = context;
  if (command.name !== "produce" && !("node" in command.options)) return context;
  const flags = beforeDashes(argv);
  if (flags.some((flag) => CELL_FLAG.test(flag))) return context;
  const named = CELL_VARIABLES.filter((name) => environment[name]);
  const waitsForDev = command.name === "produce" && named.length === 0 && hasDevFolder();
  if (!waitsForDev && !devRunsHere()) return context;
  if (named.length > 0) err(`ignoring ${named.join(" and ")}: vouch dev runs in this folder; a flag overrules it\n`);
  const kept = Object.entries(environment).filter(([name]) => !OTHER_CELL_VARIABLE.test(name));
  return { ...context, environment: { ...Object.fromEntries(kept), VOUCH_DATA_DIR: DEV_FOLDER } };
}
