/** `vouch health`: requests `/livez` or `/readyz` from the node on this machine, for a container's health check. */
import { ms, offByDefault } from "../../config/option.ts";
import { nodeOptions } from "../../config/option-table.ts";
import { fetchFromNode } from "../../admin/requests/node-request.ts";
import { localUrl } from "../../util/address.ts";
import { ConfigurationError, describeError, VouchError } from "../../util/errors.ts";
import { escapeText } from "../../util/escape.ts";
import type { CommandContext, Command } from "../command.ts";
import { ExitCode } from "../../util/exit-code.ts";
import { commandTrust, trustOptions } from "./command-trust.ts";

const GROUP = "Health";

const options = {
  httpListen: nodeOptions.httpListen,
  ...trustOptions,
  ready: offByDefault(GROUP, "ask /readyz (does it take part in the work?) instead of /livez (must it be restarted?)"),
  timeoutMs: ms(GROUP, 3_000, "how long to wait for the answer", 1, 600_000),
};

export const healthCommand: Command = {
  name: "health",
  summary: "says whether the node on this machine works",
  details:
    "Made for health checks: the exit code is 0 when all is well. Asks --http-listen for /livez, or with --ready for /readyz.",
  positionals: [],
  options,
  run: health,
};

async function health(context: CommandContext): Promise<ExitCode> {
  const { values, violations } = context.load(options);
  const off = ["--http-listen (VOUCH_HTTP_LISTEN): expected the address that the node answers on, got off"];
  if (values.httpListen === null) throw new ConfigurationError([...violations, ...off]);
  if (violations.length > 0) throw new ConfigurationError(violations);
  const url = `${localUrl(values.httpListen, values.httpCertFile)}${values.ready ? "/readyz" : "/livez"}`;
  const asking = { trust: commandTrust(values, true), isDirect: true, endsAt: 0 };
  const signal = AbortSignal.timeout(values.timeoutMs);
  const response = await fetchFromNode(new URL(url), { ...asking, signal }).catch((error: unknown) => {
    const what = `no answer from ${url} within ${values.timeoutMs} ms (${describeError(error)})`;
    throw new VouchError("unavailable", `${what}: does a node run here, with this --http-listen?`, { cause: error });
  });
  (response.ok ? context.out : context.err)(`${escapeText(await response.text())}\n`);
  return response.ok ? ExitCode.done : ExitCode.gaveUp;
}
