/**
 * Changes two settings that Bun reads only from environment variables, at the start of the process. To set them, the
 * command restarts itself with `execve`. The defaults that a node must avoid:
 *
 * - Bun queues the calls of `fetch` beyond 256, and a handler's time limit runs while its request waits.
 * - Bun collects garbage every second, however little there is. A pause of any node delays the grants of the whole
 *   cell.
 */
import { readBunfig, WITHOUT_ENV_FILES } from "./env-files.ts";

const VARIABLE = "BUN_CONFIG_MAX_HTTP_REQUESTS";
const BUN_DEFAULT = 256;
const BUN_MAX = 65_535;
const GC_VARIABLE = "BUN_GC_TIMER_INTERVAL";
const GC_EVERY_MS = 10_000;
/** The limit of `fetch` with which this process was started. It is set after a restart, so there is no second one. */
const fetchLimitAtStart = process.env[VARIABLE] || undefined;

/** Returns the variables for a node's process. Values that the user has set are kept. */
export function bunVariables(): Record<string, string> {
  return {
    [VARIABLE]: process.env[VARIABLE] || String(BUN_MAX),
    [GC_VARIABLE]: process.env[GC_VARIABLE] || String(GC_EVERY_MS),
  };
}

let isRestartDeferred = false;

/**
 * Restarts the process if that is needed. A restart would run Bun's preload scripts a second time. So if there are any,
 * the decision is deferred to `restartIfNeeded`, which restarts only if the node needs the higher limit.
 *
 * `hasNewVariables` is true if this process has changed its environment. That needs a restart too, because `Bun.spawn`
 * and Bun's own settings see only the variables of the start.
 */
export function restartWithVariables(hasNewVariables: boolean): void {
  isRestartDeferred = !Bun.isStandaloneExecutable && hasPreload();
  if (!isRestartDeferred && (fetchLimitAtStart === undefined || hasNewVariables)) restart();
}

/** `runs`: how many handlers and checks can run at once. */
export function restartIfNeeded(runs: number): void {
  if (isRestartDeferred && fetchLimitAtStart === undefined && runs > BUN_DEFAULT) restart();
}

/** Holds `BUN_INSPECT` in the supervisor of `vouch dev`, where Bun must not see it. */
export const NODE_INSPECT_VARIABLE = "_VOUCH_NODE_INSPECT";

/**
 * Closes the inspector that `BUN_INSPECT` has opened in the supervisor of `vouch dev`, whose node needs the address.
 * `bin/vouch` renames the variable before Bun starts, so this is for the executable and for `bun node.ts`.
 */
export function restartWithoutInspector(): void {
  const { BUN_INSPECT, ...others } = process.env;
  if (BUN_INSPECT && !others[NODE_INSPECT_VARIABLE]) restart({ ...others, [NODE_INSPECT_VARIABLE]: BUN_INSPECT });
}

function hasPreload(): boolean {
  if (process.execArgv.some((flag) => /^(-r|--(preload|require|import)(=|$))/.test(flag))) return true;
  return "preload" in readBunfig();
}

/** Starts this program again under the same process id. Returns if that would lose something. */
function restart(env: typeof process.env = process.env): void {
  const { argv, execArgv, execPath } = process;
  if (process.send !== undefined) return; // the IPC channel to the parent would be lost
  // Under the profiler, the restarted process sometimes ends or hangs.
  if (execArgv.some((flag) => flag.startsWith("--cpu-prof"))) return;
  // Bytes that are not UTF-8 cannot be passed on, nor can open files such as that of `--config <(…)`.
  if ([...argv, ...Object.values(env)].some((text = "") => /\uFFFD|\/(dev|proc\/self)\/fd\//.test(text))) return;
  // `--cwd` is dropped, because the process is in that folder already.
  const flags = execArgv.filter((flag, i) => !/^--cwd(=|$)/.test(flag) && execArgv[i - 1] !== "--cwd");
  // The `.env` files are in `env` already. With a NODE_ENV from one of them, further ones would be loaded.
  const script = Bun.isStandaloneExecutable ? [] : [WITHOUT_ENV_FILES, ...flags, Bun.main];
  try {
    process.execve?.(execPath, [execPath, ...script, ...argv.slice(2)], { ...env, ...bunVariables() });
  } catch {
    // The node warns if the limit is too low for it.
  }
}

/** `runs`: how many handlers and checks can run at once. */
export function fetchLimitWarnings(runs: number): string[] {
  const given = /^\d+$/.test(fetchLimitAtStart ?? "") ? Number(fetchLimitAtStart) : 0;
  const limit = given >= 1 && given <= BUN_MAX ? given : BUN_DEFAULT;
  if (runs <= limit || process.versions["bun"] === undefined) return [];
  const cure = limit < BUN_MAX ? `start the process with ${VARIABLE}=${BUN_MAX}` : "lower --concurrency";
  return [
    `${runs} handlers and checks can run at once, but Bun's fetch sends only ${limit} requests at once, and the others may time out while they wait: ${cure}`,
  ];
}
