/**
 * Sends requests to the HTTP ports of nodes, for the command line, the client and other nodes. `getJson` and
 * `getFromMember` do not throw: a failure becomes a reply with an `error`, so one bad node cannot spoil a report.
 */
import { unescape } from "node:querystring";
import { setTimeout as sleep } from "node:timers/promises";
import type { LeaderInfo, MemberInfo } from "../../backends/coordinator/coordinator.ts";
import { directFetch, withUsualHeaders } from "../../util/direct-fetch.ts";
import { codeOf, describeError } from "../../util/errors.ts";
import { isLoopback } from "../../util/address.ts";
import { FAIL_OVER_HEADER } from "../api/fail-over.ts";
import { SENT_AT_HEADER } from "../api/sent-at.ts";
import type { NodeTrust } from "./node-trust.ts";
import { parseObjectOrEmpty } from "../../util/values.ts";

/** Values of `NodeReply.refusal`. */
export const BAD_REQUEST = 400;
export const NOT_FOUND = 404;

/** Why a request to a node has failed. With "refused" and "starting", the node has answered. */
type RequestFailure = "timeout" | "closed" | "no-connection" | "refused" | "starting";

export interface NodeReply {
  /** "" if the node was addressed by its URL alone. */
  readonly nodeId: string;
  readonly url: string;
  readonly body: unknown;
  /** Why there is no `body`; "" after a success. */
  readonly error: string;
  readonly failure?: RequestFailure;
  /** The HTTP status, if the node responded with an error status. */
  readonly refusal?: number;
}

export interface RequestOptions {
  /** The admin token; "" for none. */
  readonly token?: string | undefined;
  /** `user:password` for a proxy with basic authentication; "" for none. */
  readonly login?: string | undefined;
  /** For a port with TLS. */
  readonly trust?: NodeTrust | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Ignores `HTTP_PROXY`. Nodes reach each other directly, and the proxy of their handlers must not get the token. */
  readonly isDirect?: boolean;
  /** JSON, which makes the request a POST. */
  readonly body?: string;
  readonly accept?: string;
  /** See `FAIL_OVER_HEADER`. */
  readonly canFailOver?: boolean;
}

/** Returns the base URL of a node's HTTP port, or "" if the node has none. */
export function memberUrl({ httpAddress, httpTls }: Pick<MemberInfo, "httpAddress" | "httpTls">): string {
  return httpAddress === "" ? "" : `${httpTls === true ? "https" : "http"}://${httpAddress}`;
}

/** `path` begins with a slash. It is appended to any path in `nodeUrl`, which selects the cell behind a proxy. */
export function routeUrl(nodeUrl: string, path: string): URL {
  const base = new URL(nodeUrl);
  base.pathname = base.pathname.replace(/\/*$/, "/");
  return new URL(`.${path}`, base);
}

/** Takes the user and the password out of a URL, so that no message shows them. */
export function splitLogin(given: string): { readonly url: string; readonly login: string } {
  const url = new URL(given);
  if (url.username + url.password === "") return { url: given, login: "" };
  return { url: url.origin + url.pathname, login: unescape(`${url.username}:${url.password}`) };
}

/** The nodes from which a report is collected. `ask` sends a GET to one of them, and must not throw. */
export interface NodeSet<Member> {
  readonly members: readonly Member[];
  readonly leader: LeaderInfo | null;
  readonly ask: (member: Member, path: string) => Promise<NodeReply>;
}

export async function getFromMember(
  member: MemberInfo,
  path: string,
  ms: number,
  options?: RequestOptions,
): Promise<NodeReply> {
  const { nodeId } = member;
  const url = memberUrl(member);
  if (url === "") return { ...failedReply(url, "no-connection", "this node has no HTTP port"), nodeId };
  return { ...(await getJson(url, path, ms, options)), nodeId };
}

/** Sends a GET, or a POST of `body`, and parses the JSON. After a 429, it tries again if `timeoutMs` allows that. */
export async function getJson(
  url: string,
  path: string,
  timeoutMs: number,
  options: RequestOptions = {},
): Promise<NodeReply> {
  const endsAt = performance.now() + timeoutMs;
  const timeout = AbortSignal.timeout(timeoutMs);
  const signal = options.signal === undefined ? timeout : AbortSignal.any([timeout, options.signal]);
  try {
    const response = await fetchFromNode(routeUrl(url, path), { ...options, signal, endsAt });
    if (!response.ok) return await replyToErrorStatus(response, url);
    const body: unknown = await response.json();
    if (typeof body !== "object" || body === null)
      return failedReply(url, "no-connection", `${path} answered no object`);
    return { nodeId: "", url, body, error: "" };
  } catch (error) {
    return replyToError(error, url, timeoutMs);
  }
}

/**
 * With a `body`, the request is a POST of that JSON. After a 429 it is sent again once `Retry-After` has passed, unless
 * that would be after `endsAt` (by `performance.now`).
 */
export async function fetchFromNode(
  url: URL,
  options: RequestOptions & { readonly endsAt: number },
): Promise<Response> {
  const { token = "", login = "", trust, signal, isDirect = false, body, accept, endsAt } = options;
  const headers = withUsualHeaders(token === "" ? {} : { authorization: `Bearer ${token}` });
  if (body !== undefined) {
    headers.set("content-type", "application/json");
    headers.set(SENT_AT_HEADER, String(Date.now()));
  }
  if (accept !== undefined) headers.set("accept", accept);
  if (options.canFailOver === true) headers.set(FAIL_OVER_HEADER, "true");
  const request: BunFetchRequestInit = { headers, signal: signal ?? null };
  if (body !== undefined) Object.assign(request, { method: "POST", body, redirect: "manual" });
  if (login !== "") headers.set("authorization", `Basic ${Buffer.from(login).toString("base64")}`);
  if (login !== "" && token !== "") {
    headers.set("vouch-token", token);
    request.redirect = "manual"; // unlike `Authorization`, this header would follow to another host
  }
  // The proxy in `HTTP_PROXY` would get the token, and could not reach this machine's loopback address.
  if (isDirect || isLoopback(url.hostname.replace(/^\[|\]$/g, ""))) request.proxy = false;
  for (;;) {
    const response = await (url.protocol === "https:" && trust ? trust.fetch(url, request) : directFetch(url, request));
    const pauseMs = response.status === 429 ? Number(response.headers.get("retry-after")) * 1_000 : 0;
    if (!(pauseMs > 0) || performance.now() + pauseMs >= endsAt) return response;
    await response.body?.cancel();
    await sleep(pauseMs, undefined, { signal });
  }
}

/** If so, the node has certainly not got the request. */
export function isConnectionRefused(error: unknown): boolean {
  return ["ConnectionRefused", "ECONNREFUSED"].includes(codeOf(error));
}

function failedReply(url: string, failure: RequestFailure, error: string): NodeReply {
  return { nodeId: "", url, body: null, error, failure };
}

/** `fetch` does not name the address of a refused connection, so this reply does. */
export function replyToError(error: unknown, url: string, timeoutMs: number): NodeReply {
  if (error instanceof DOMException && error.name === "TimeoutError")
    return failedReply(url, "timeout", `no answer within ${timeoutMs} ms`);
  const code = codeOf(error);
  if (code === "ECONNRESET") return failedReply(url, "closed", "it has closed the connection");
  if (isConnectionRefused(error))
    return failedReply(url, "no-connection", `no program listens at ${new URL(url).host}`);
  const hasNoRoute = /^E(NET|HOST)UNREACH$/.test(code);
  const why = hasNoRoute ? `there is no route to ${new URL(url).host}` : describeError(error);
  return failedReply(url, "no-connection", why);
}

export async function replyToErrorStatus(response: Response, url: string): Promise<NodeReply> {
  const { error, isStarting } = parseObjectOrEmpty(await response.text().catch(() => ""));
  let why = typeof error === "string" ? `: ${error}` : "";
  if (response.status === 401 && /^basic\b/i.test(response.headers.get("www-authenticate") ?? ""))
    why = ": a proxy expected its user and password, as in https://USER:PASSWORD@HOST";
  const failure = isStarting === true ? "starting" : "refused";
  return { ...failedReply(url, failure, `answered ${response.status}${why}`), refusal: response.status };
}
