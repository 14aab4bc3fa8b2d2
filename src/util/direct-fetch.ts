/**
 * A `fetch` that sends exactly one request, straight to its URL. Bun's does so with `proxy: false` and
 * `redirect: "manual"`. That of Node.js repeats a POST after a 421, takes no certificate authority, and obeys the
 * application's global dispatcher, with its proxy and retries. It also resolves names in the thread pool. So there, this
 * uses `node:http`.
 */
import http from "node:http";
import https from "node:https";
import { HOST_LOOKUP } from "./host-lookup.ts";

/** Shorter than the time after which a node, or a server of Node.js, closes an idle connection. */
export const KEEP_ALIVE = { keepAlive: true, timeout: 4_000 };
const STATUSES_WITHOUT_BODY = [204, 205, 304];

const agents = { http: new http.Agent(KEEP_ALIVE), https: new https.Agent(KEEP_ALIVE) };

/** The runtimes have different defaults for these. Firewalls refuse a request without `User-Agent`, and some without `Accept`. */
const USUAL_HEADERS = { "user-agent": "Vouch", accept: "*/*", "accept-encoding": "identity" };

/** Each request of Vouch begins with these headers. Those in `own` take the place of the usual ones. */
export function withUsualHeaders(own: Readonly<Record<string, string>>): Headers {
  const headers = new Headers(own);
  for (const [name, value] of Object.entries(USUAL_HEADERS)) if (!headers.has(name)) headers.set(name, value);
  return headers;
}

/** The body must be a string or bytes. `tls` applies only in Node.js. */
export function directFetch(url: URL, init: BunFetchRequestInit, tls: https.RequestOptions = {}): Promise<Response> {
  if (process.versions["bun"] !== undefined) return fetch(url, init);
  const { method, signal, keepalive } = init;
  const [{ request, globalAgent }, own] = url.protocol === "https:" ? [https, agents.https] : [http, agents.http];
  // The global agent has `proxyEnv` if Node.js was started with `--use-env-proxy`.
  const agent = init.proxy !== false && Object(globalAgent).options?.proxyEnv ? globalAgent : own;
  const headers = Object.fromEntries(new Headers(init.headers));
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const sent = request(url, { method, headers, agent: keepalive !== false && agent, ...HOST_LOOKUP, ...tls });
    let incoming: http.IncomingMessage | undefined;
    const abort = (): unknown => (incoming ?? sent).destroy(signal!.reason);
    signal?.addEventListener("abort", abort);
    sent.on("error", reject).on("close", () => {
      signal?.removeEventListener("abort", abort);
      if (incoming === undefined) reject(new Error("the connection closed without a response"));
    });
    sent.on("response", (response) => {
      try {
        resolve(toResponse((incoming = response)));
      } catch (error) {
        response.destroy(); // `Response` refuses a status such as 999
        reject(error);
      }
    });
    sent.end(init.body ?? undefined);
  });
}

function toResponse(incoming: http.IncomingMessage): Response {
  const status = incoming.statusCode!;
  const headers = Object.entries(incoming.headersDistinct).map(([name, all]): [string, string] => [
    name,
    all!.join(", "),
  ]);
  if (STATUSES_WITHOUT_BODY.includes(status) || incoming.headers["content-length"] === "0") {
    incoming.resume(); // frees the connection
    return new Response(null, { status, headers });
  }
  // The body stays a stream, so that a caller sees the progress of a long action, and can give up on an endless one.
  const chunks: AsyncIterator<Uint8Array> = incoming[Symbol.asyncIterator]();
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: () => void incoming.destroy(),
  });
  return new Response(body, { status, headers });
}
