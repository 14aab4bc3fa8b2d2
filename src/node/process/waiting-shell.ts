/**
 * Warns of a process above the node that ends on SIGTERM before the node has drained. npm and pnpm start `"start": "vouch run …"` like this:
 *
 *     npm start                 gets SIGTERM, and passes it on
 *       sh -c "vouch run …"     dash waits for its command, and dies of the signal without passing it on
 *         the node              never drains, and is killed with its container while tasks run
 *
 * A shell that has replaced itself with the node (by `exec`, or as bash does for a last command) is no longer among the
 * node's ancestors. Yarn 1 and `pnpm exec` do not wait for the node, with or without a shell. The ancestors are read from /proc, so only Linux gets the warning.
 */
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { codeOf } from "../../util/errors.ts";

const SHELLS = ["sh", "ash", "bash", "dash", "ksh", "zsh"];
/** SIGTERM is signal 15, and the masks in /proc begin with signal 1. */
const SIGTERM_BIT = 1n << 14n;
/** The `&` that starts a command in the background; not that of `&&`, `2>&1` or `&>`. */
const BACKGROUND = /(?<![&<>])&(?![&>])/;
const FLAG = /^[-+]/;
/** As in `-eo pipefail`. */
const FLAG_WITH_VALUE = /^[-+][a-z]*o$/i;
const COMMAND_FLAG = /^-[a-z]*c/;
const STARTS_NODE = /\bvouch\s+run\b/;
/** As in `yarn.js`, `yarnpkg`, `yarn-1.22.22.cjs` and `pnpm.cjs`. */
const MANAGER = /^(yarn|pnpm)/;

interface Ancestor {
  readonly pid: number;
  readonly argv: readonly string[];
  readonly handlesSigterm: boolean;
}

/** `environment` has the variables with which a package manager describes itself and its script. */
export function stopSignalWarning(environment: Readonly<Record<string, string | undefined>>): string | null {
  const ancestors = listAncestors();
  const packageScript = environment["npm_lifecycle_script"] ?? "";
  const manager = nameImpatientManager(environment["npm_config_user_agent"] ?? "", environment["npm_command"]);
  // The variables are inherited, also by a node that a test starts below "yarn test", and stops itself.
  const starters = STARTS_NODE.test(packageScript)
    ? ancestors
    : ancestors.filter(({ argv }) => !SHELLS.includes(basename(argv[0] ?? ""))).slice(0, 1);
  const starter = starters.find(({ argv }) => argv.slice(0, 2).some((word) => MANAGER.test(basename(word))));
  if (manager !== null && starter !== undefined)
    return (
      `this node was started through ${manager} (process ${starter.pid}), which ends on SIGTERM without waiting for it. ` +
      "A container then stops before the node has drained, and its running tasks are in doubt; " +
      "to do: start node_modules/.bin/vouch directly"
    );
  const shell = ancestors.find((ancestor, index) => keepsSigterm(ancestor, index === 0, packageScript));
  if (shell === undefined) return null;
  return (
    `this node was started through a shell (${basename(shell.argv[0]!)}, process ${shell.pid}), which does not pass SIGTERM on. ` +
    "A stop of the shell or of its package manager does not drain the node, and leaves its running tasks in doubt; " +
    'to do: start the node directly, or with exec, as in "start": "exec vouch run …"'
  );
}

function nameImpatientManager(userAgent: string, command: string | undefined): string | null {
  if (userAgent.startsWith("yarn/1.")) return "Yarn 1";
  return userAgent.startsWith("pnpm/") && command === "exec" ? "pnpm exec" : null;
}

function keepsSigterm({ argv, handlesSigterm }: Ancestor, isParent: boolean, packageScript: string): boolean {
  const [program = "", ...given] = argv;
  // A shell with a `trap` for the signal is taken to pass it on.
  if (!SHELLS.includes(basename(program)) || handlesSigterm) return false;
  // The first argument after the flags is the text for `-c`, or else a script file. An interactive shell has neither.
  const at = given.findIndex((each, index) => !FLAG.test(each) && !FLAG_WITH_VALUE.test(given[index - 1] ?? ""));
  const command = given[at];
  if (command === undefined) return false;
  const isFile = !given.slice(0, at).some((flag) => COMMAND_FLAG.test(flag));
  if (isFile) return isParent && packageScript !== "";
  // A program such as dotenv may stand between the script's shell and the node. But a script like "bun test" does not
  // start the node itself: the program that does also stops it.
  if (packageScript !== "" && command.startsWith(packageScript)) return isParent || STARTS_NODE.test(command);
  // Whoever starts a node in the background stops it by its own process id.
  return isParent && !BACKGROUND.test(command);
}

/** The parent comes first. The list ends at the first process that cannot be read. */
function listAncestors(): readonly Ancestor[] {
  const ancestors: Ancestor[] = [];
  try {
    for (let pid = process.ppid; pid > 0;) {
      const status = readFileSync(`/proc/${pid}/status`, "latin1");
      const field = (name: string): string => new RegExp(`^${name}:\\s*(\\w+)`, "m").exec(status)?.[1] ?? "0";
      const argv = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").slice(0, -1);
      ancestors.push({ pid, argv, handlesSigterm: (BigInt(`0x${field("SigCgt")}`) & SIGTERM_BIT) !== 0n });
      pid = Number(field("PPid"));
    }
  } catch (error) {
    if (codeOf(error) === "") throw error;
  }
  return ancestors;
}
