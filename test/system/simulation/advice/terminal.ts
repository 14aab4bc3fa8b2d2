/** Runs the real command line against the real routes of a simulated node. Only the socket and its gate are left out. */
import type { AdminServices } from "../../../../src/node/operations/admin-services.ts";
import { json } from "../../../../src/node/operations/http/route.ts";
import { adminRoutes } from "../../../../src/node/operations/routes.ts";
import { execute } from "../../../../src/cli/cli.ts";
import { loadCommands } from "../../../../src/cli/commands.ts";
import type { Simulation } from "../simulation.ts";

export interface Output {
  readonly code: number;
  readonly text: string;
}

/** Loaded in advance, because virtual time does not wait for an import. */
const commands = await loadCommands();
const environment = { VOUCH_NODE: "http://127.0.0.1:1" };

export function vouch(cell: Simulation, ...argv: readonly string[]): Output {
  const { process, operator } = cell.nodes.get(cell.names[0]!)!;
  const toNode = (url: URL, init: RequestInit): Promise<Response> => respond(operator!, new Request(url.href, init));
  // A second spy would remove that of `simulateHttp` when it ends.
  const before = globalThis.fetch;
  globalThis.fetch = toNode as typeof fetch;
  using _ = { [Symbol.dispose]: () => void (globalThis.fetch = before) };
  const output = { code: NaN, text: "" };
  const out = (text: string): void => void (output.text += text);
  const command = commands.find(({ name }) => name === argv[0])!;
  const context = {
    argv: argv.slice(1),
    environment,
    out,
    err: out,
    stream: async (text: string) => out(text),
    live: false,
  };
  process.enter(() => void execute(command, context).then((code) => (output.code = code)));
  if (!cell.until(() => !Number.isNaN(output.code), 120_000, 5)) throw new Error(`vouch ${argv.join(" ")} did not end`);
  return output;
}

async function respond(services: AdminServices, request: Request): Promise<Response> {
  const { pathname, searchParams: query } = new URL(request.url);
  if (pathname === "/status") return json(services.node.status());
  const { signal } = request;
  const route = adminRoutes(() => services, String).find(({ path }) => path === pathname)!;
  return route.respond({
    request,
    query,
    signal,
    access: { needsToken: false, mayAct: true, why: "" },
    isClient: false,
    seesPayloads: true,
    stream: async (_type, chunks) => new Response(toBytes(chunks[Symbol.asyncIterator]())),
  });
}

function toBytes(chunks: AsyncIterator<string>): ReadableStream<Uint8Array> {
  return new ReadableStream({
    async pull(controller) {
      const next = await chunks.next();
      if (next.done === true) controller.close();
      else controller.enqueue(Buffer.from(next.value));
    },
  });
}
