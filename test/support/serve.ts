/** `Bun.serve` on loopback, for tests that also run in Node.js. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";

export interface Served extends AsyncDisposable {
  /** Without a last slash. */
  readonly url: string;
  readonly port: number;
  /** Also closes the open connections. */
  stop(): Promise<void>;
}

export async function serve(respond: (request: Request) => Response | Promise<Response>, wanted = 0): Promise<Served> {
  async function answer(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const bytes = await buffer(incoming);
    const init = { method: incoming.method!, headers: incoming.headers as Record<string, string> };
    const response = await respond(new Request(url + incoming.url, { ...init, body: bytes.length > 0 ? bytes : null }));
    outgoing.writeHead(response.status, Object.fromEntries(response.headers));
    for await (const chunk of response.body ?? []) outgoing.write(chunk);
    outgoing.end();
  }
  const server = createServer((incoming, outgoing) => void answer(incoming, outgoing).catch(() => outgoing.destroy()));
  await once(server.listen(wanted, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const url = `http://127.0.0.1:${port}`;
  const stop = (): Promise<void> => new Promise((resolve) => server.close(() => resolve()).closeAllConnections());
  return { url, port, stop, [Symbol.asyncDispose]: stop };
}
