/** The interface between the HTTP server and its routes, and helpers for parsing queries and building responses. */
import { escapedJson } from "../../../util/escape.ts";
import type { Access } from "../../../admin/api/access.ts";

/** `Context` has the services that the route needs. */
export interface Route<Context = void> {
  /** Without a query. */
  readonly path: string;
  /**
   * "open": anybody may GET it. "read": a GET that needs the token, if the node has one.
   * "act": a POST of JSON, from a caller who may act.
   */
  readonly access: "open" | "read" | "act";
  /** A route that only reads, but whose question needs a body. */
  readonly isPost?: true;
  /** The client token is accepted for this route too. */
  readonly forClients?: true;
  /** This route is a POST but changes nothing, so the read token is accepted too. */
  readonly forReaders?: true;
  /** Calls of this route are logged with this message. */
  readonly logsAs?: string;
  /** How the 404 response lists this route. Internal routes and the dashboard's files have none, and are not listed. */
  readonly usage?: string;
  /**
   * Exempts the route from the limits on requests and streams, for routes that programs poll or send tasks to. Open
   * routes are exempt too.
   */
  readonly unlimited?: true;
  /** May throw an `HttpError`, or a `VouchError`: the code "usage" becomes 400, and "unavailable" becomes 503. */
  respond(call: Call, context: Context): Response | Promise<Response>;
}

export interface Call {
  readonly request: Request;
  readonly query: URLSearchParams;
  /** Aborted when the caller disconnects, or the port closes. */
  readonly signal: AbortSignal;
  readonly access: Access;
  /** True if the caller has only the client token. */
  readonly isClient: boolean;
  readonly seesPayloads: boolean;
  /**
   * Returns a streaming response, which may last any time. It begins with the first chunk, so an error before that
   * chunk still gets its own HTTP status. `chunks` must yield every few seconds, and end when `signal` is aborted.
   */
  stream(contentType: string, chunks: AsyncIterable<string>): Promise<Response>;
}

export class HttpError extends Error {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: number, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message);
    this.name = "HttpError";
    this.status = status;
    this.headers = headers;
  }
}

/** This node cannot serve the request at present, and has done nothing with it. Another node may be able to. */
export class NotServing extends HttpError {
  constructor(message: string) {
    super(503, message);
  }
}

/** `limit` follows "expected at most". The caller may ask again after so many seconds. */
export function tooMany(limit: string, seconds: number = 1): HttpError {
  return new HttpError(429, `expected at most ${limit}, got more`, { "retry-after": String(seconds) });
}

export function json(body: unknown, status = 200, more: HttpError["headers"] = {}): Response {
  const headers = { "content-type": "application/json;charset=utf-8", ...more };
  return new Response(escapedJson(body), { status, headers });
}

export function requireTopic(topic: string, topics: readonly string[]): void {
  if (!topics.includes(topic)) throw new HttpError(404, `no topic ${topic} in this cell (it has ${topics.join(", ")})`);
}

/** Parses a query parameter as a whole number. Returns undefined if it is missing. @throws HttpError 400 */
export function numberParameter(
  query: URLSearchParams,
  name: string,
  [min, max]: readonly [number, number],
): number | undefined {
  const text = query.get(name) ?? "";
  if (text === "") return undefined;
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new HttpError(400, `${name}: expected a whole number from ${min} to ${max}, got ${escapedJson(text)}`);
}

/** Returns undefined if the parameter is missing. @throws HttpError */
export function choiceParameter<const Choice extends string>(
  query: URLSearchParams,
  name: string,
  choices: readonly Choice[],
): Choice | undefined {
  const text = query.get(name);
  const choice = choices.find((each) => each === text);
  if (text === null || choice !== undefined) return choice;
  throw new HttpError(400, `${name}: expected ${choices.join(" or ")}, got ${escapedJson(text)}`);
}

/** A list has payloads only on request, because scripts write its JSON into logs. */
export function asksForPreviews(query: URLSearchParams): boolean {
  return choiceParameter(query, "previews", ["true", "false"]) === "true";
}
