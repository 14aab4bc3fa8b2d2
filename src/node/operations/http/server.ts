/**
 * The node's HTTP server. For each request it finds the route, authorises the caller, applies the rate limit, and turns
 * errors into responses. It logs refused tokens, and the use of routes that ask for it.
 */
import { isUtf8 } from "node:buffer";
import { maySeePayloads } from "../../../admin/api/access.ts";
import { describeError, VouchError } from "../../../util/errors.ts";
import type { TlsFiles } from "../../../util/files/tls-files.ts";
import type { RuntimeLog } from "../../../util/log.ts";
import { LogThrottle } from "../../../util/log-throttle.ts";
import { readBody } from "./body.ts";
import { admit, type CallerName, callerName, CLIENT, type Gate, TokenRefused, type Tokens } from "./gate.ts";
import { Limits } from "./limits.ts";
import { HttpListener, type Server } from "./listener.ts";
import { nodeRoutes, type NodeState } from "./node-routes.ts";
import { type Call, HttpError, json, NotServing, type Route } from "./route.ts";
import { streamed } from "./stream.ts";
import type { Address } from "../../../util/address.ts";

export interface HttpOptions extends NodeState, Tokens {
  readonly listen: Address;
  /** With a certificate, the port speaks only TLS. */
  readonly tls?: TlsFiles | undefined;
  /** The routes besides the probes, the metrics and the status, which are always served. */
  readonly routes?: readonly Route[];
  readonly log?: RuntimeLog;
  readonly isDev?: boolean | undefined;
}

export type HttpServer = HttpListener;

/** A line of the log has nothing that the caller has written: no token, no query and no body. */
interface LoggedCall {
  readonly caller: CallerName;
  readonly path: string;
  readonly address: string;
}

/** Ends a stream whose reader has stopped reading. */
const STREAM_IDLE_SECONDS = 60;

const SECURITY_HEADERS = Object.entries({
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
});

/** @throws VouchError "configuration" when the address cannot be opened. */
export function openHttp(options: HttpOptions): HttpServer {
  const routes = [...nodeRoutes(options), ...(options.routes ?? [])];
  const tls = options.tls?.certificate ? options.tls : undefined;
  const gate: Gate = { ...options, listenHost: options.listen.host, scheme: tls === undefined ? "http" : "https" };
  const limits = new Limits(() => performance.now());
  const throttle = new LogThrottle(() => performance.now());

  function logCall(level: "info" | "warn", message: string, call: LoggedCall, throttleKey: string): void {
    const repeated = throttle.pass(throttleKey);
    if (repeated !== null) options.log?.(level, message, { ...call, ...(repeated > 0 && { repeated }) });
  }

  async function handleRequest(request: Request, server: Server): Promise<Response> {
    // `request.url` contains the `Host` header, which need not be a valid host.
    const [, path = "", search = ""] = /^(?:https?:\/\/[^/]*)?([^?]*)(.*)$/s.exec(request.url) ?? [];
    const route = routes.find((each) => each.path === path);
    if (route === undefined)
      return json({ error: "not found", paths: routes.flatMap(({ usage }) => usage ?? []) }, 404);
    const methods = route.access === "act" || route.isPost ? ["POST"] : ["GET", "HEAD"];
    if (!methods.includes(request.method))
      throw new HttpError(405, `only ${methods[0]}`, { allow: methods.join(", ") });
    const address = server.requestIP(request)?.address ?? "";
    try {
      const { signal, headers } = request;
      const access = admit(gate, route, headers);
      const isClient = access === CLIENT;
      const caller = { address, isClient, mayAct: access.mayAct, acts: route.access === "act" };
      if (route.access !== "open" && route.unlimited !== true) limits.countRequest(caller);
      if (route.logsAs !== undefined) {
        const name = callerName(access);
        logCall("info", route.logsAs, { caller: name, path, address }, `${name} ${path} ${address}`);
      }
      const stream: Call["stream"] = async (contentType, chunks) => {
        if (request.method === "HEAD") return new Response(null, { headers: { "content-type": contentType } });
        const place = route.unlimited ? null : limits.openStream(caller);
        server.timeout(request, STREAM_IDLE_SECONDS);
        // A stream does not outlive the token that opened it.
        return streamed(contentType, chunks, { signal, place, beforeChunk: () => void admit(gate, route, headers) });
      };
      const seesPayloads = maySeePayloads(access) && !isClient;
      return await route.respond({
        request,
        query: parseQuery(search),
        signal,
        access,
        isClient,
        seesPayloads,
        stream,
      });
    } catch (error) {
      // All addresses share one throttle, so that strangers with many addresses cannot fill the log.
      if (error instanceof TokenRefused)
        logCall("warn", `a token was refused: ${error.caller}`, { caller: error.caller, path, address }, error.caller);
      if (!(error instanceof NotServing) || route.access !== "act") throw error;
      // Discard the body first: the response closes the connection, so a caller that still writes would get EPIPE.
      await readBody(request, 0).catch(() => undefined);
      return json({ error: error.message, mayBeStored: false }, error.status);
    }
  }

  const respond = async (request: Request, server: Server): Promise<Response> =>
    withHeaders(await handleRequest(request, server).catch(errorResponse));
  return new HttpListener(options.listen, respond, tls);
}

/**
 * Refuses bytes that are not UTF-8. `URLSearchParams` would replace them, and the response would be about another task.
 */
function parseQuery(search: string): URLSearchParams {
  const runs = search.match(/(%[\da-f]{2})+/gi) ?? [];
  if (runs.every((run) => isUtf8(Buffer.from(run.replaceAll("%", ""), "hex")))) return new URLSearchParams(search);
  throw new HttpError(400, "the query: expected UTF-8, got other bytes");
}

const STATUS_OF_CODE: Readonly<Record<string, number>> = { usage: 400, unavailable: 503, closed: 503 };

function errorResponse(error: unknown): Response {
  const body = { error: describeError(error) };
  if (error instanceof VouchError) return json(body, STATUS_OF_CODE[error.code] ?? 500);
  return error instanceof HttpError ? json(body, error.status, error.headers) : json(body, 500);
}

function withHeaders(response: Response): Response {
  for (const [name, value] of SECURITY_HEADERS) response.headers.set(name, value);
  if (!response.headers.has("cache-control")) response.headers.set("cache-control", "no-store");
  // A Kubernetes Service chooses a node for each connection. On this one, every retry would reach this node again.
  if (response.status >= 500) response.headers.set("connection", "close");
  return response;
}
