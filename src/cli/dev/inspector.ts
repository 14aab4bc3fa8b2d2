/**
 * Bun's inspector for the node of `vouch dev`: its flags, its address, and how the node's process gets it.
 * `pausing-clock.ts` lets that node survive a breakpoint.
 */
import { once } from "node:events";
import { lstatSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { NODE_INSPECT_VARIABLE } from "../../config/bun-variables.ts";
import { type Option, type OptionValues, valueFlag } from "../../config/option.ts";
import type { OptionType } from "../../config/option-types.ts";
import { codeOf, ConfigurationError } from "../../util/errors.ts";
import type { CliContext } from "../command.ts";
import { ownCommand } from "../own-process.ts";

/** Each flag, and the suffix of `BUN_INSPECT` that means the same. */
const SUFFIXES = { "inspect-brk": "?break=1", "inspect-wait": "?wait=1", inspect: "" } as const;

export interface Inspector {
  readonly flag: keyof typeof SUFFIXES;
  /** The same for each restart of the node, so that an editor can attach again. */
  readonly url: string;
}

const EXPECTED = "a port, or an address such as localhost:6499/vouch";
/** The addresses by which editors connect. They go to Bun as they are. */
const EDITOR_URL = /^(ws\+unix|unix|tcp):./;

const inspectorAddress: OptionType<string> = {
  placeholder: "",
  optionalValue: "ADDRESS",
  parse(raw) {
    const value = raw === false ? "" : toUrl(raw === true ? "" : String(raw));
    return value === null ? { ok: false, expected: EXPECTED } : { ok: true, value };
  },
};

const inspectOption = (description: string): Option<string> => valueFlag("Debugging", inspectorAddress, description);

export const inspectOptions = {
  inspect: inspectOption("lets a debugger attach to the node, by default at localhost:6499; so does BUN_INSPECT"),
  inspectWait: inspectOption("like --inspect, and the node starts only when a debugger has attached"),
  inspectBrk: inspectOption("like --inspect-wait, and the node stops at its first line"),
};

/** Completes `[host:][port][/path]` as Bun does. The random path keeps other programs from attaching. */
function toUrl(address: string): string | null {
  if (EDITOR_URL.test(address)) return address;
  if (address.includes("://")) return address.startsWith("ws://") ? (URL.parse(address)?.href ?? null) : null;
  const url = URL.parse(`ws://${address.replace(/^:?(?=\d*(\/|$))/, "localhost:")}`);
  if (url === null) return null;
  url.port ||= "6499";
  if (!address.includes("/")) url.pathname = crypto.randomUUID();
  return url.href;
}

/** A flag wins over `BUN_INSPECT`. Returns null if neither is given. */
export function chooseInspector(
  { inspect, inspectWait, inspectBrk }: OptionValues<typeof inspectOptions>,
  environment: CliContext["environment"],
): Inspector | null {
  const [given, ...more] = [inspect, inspectWait, inspectBrk].filter((url) => url !== "");
  if (more.length > 0)
    throw new ConfigurationError(["--inspect, --inspect-wait and --inspect-brk: expected one of them, got several"]);
  if (given !== undefined)
    return { flag: inspect ? "inspect" : inspectWait ? "inspect-wait" : "inspect-brk", url: given };
  const variable = environment[NODE_INSPECT_VARIABLE] || environment["BUN_INSPECT"];
  if (!variable) return null;
  const [flag, suffix] = Object.entries(SUFFIXES).find(([, each]) => variable.endsWith(each))!;
  const url = toUrl(variable.slice(0, variable.length - suffix.length));
  if (url === null) throw new ConfigurationError([`BUN_INSPECT: expected ${EXPECTED}, got "${variable}"`]);
  return { flag: flag as Inspector["flag"], url };
}

/**
 * How to start the node's process. A flag is better than the variable, which a Bun that a handler spawns would inherit,
 * and then fail on the taken port. But the executable takes no flags of Bun.
 */
export function nodeLaunch(inspector: Inspector | null): {
  readonly command: readonly string[];
  readonly variables: CliContext["environment"];
} {
  if (inspector === null) return { command: ownCommand(), variables: {} };
  const { flag, url } = inspector;
  const BUN_INSPECT = Bun.isStandaloneExecutable ? url + SUFFIXES[flag] : undefined;
  return { command: ownCommand([`--${flag}=${url}`]), variables: { BUN_INSPECT, [NODE_INSPECT_VARIABLE]: undefined } };
}

/** Bun leaves the file of its Unix socket behind, and cannot listen there again. A socket in use is left alone. */
export async function removeStaleSocket({ url }: Inspector): Promise<void> {
  const path = url.startsWith("ws+unix:") ? URL.parse(url)?.pathname : undefined;
  if (path === undefined) return;
  const probe = connect({ path });
  try {
    await once(probe, "connect");
  } catch (error) {
    if (codeOf(error) === "ECONNREFUSED" && lstatSync(path).isSocket()) rmSync(path);
  } finally {
    probe.destroy();
  }
}

/** Call this in the node's process, so that `child_process` does not pass the inspector on. */
export function hideInspectorFromChildren(): void {
  delete process.env["BUN_INSPECT"];
  process.execArgv = process.execArgv.filter((flag) => !flag.startsWith("--inspect"));
}
