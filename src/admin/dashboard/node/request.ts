/** Requests to the node that served the page. Paths are relative, because a proxy may put a prefix before them. */
import { NO_TOKEN } from "../../api/access.ts";
import { SENT_AT_HEADER } from "../../api/sent-at.ts";
import { inLocalTime } from "../format.ts";
import { parseAnswer } from "./parse-answer.ts";
import { storedToken } from "./stored.ts";

/** The node, or a proxy in front of it, has responded with an error status. */
export class Refused extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Sends a GET, or a POST if there is a body. @throws Refused unless the response has a success status */
export async function request(path: string, signal: AbortSignal, body?: object): Promise<Response> {
  const headers = new Headers();
  // `Authorization` is left to the browser, which needs it for a proxy with basic authentication.
  headers.set("vouch-token", storedToken.get() || NO_TOKEN);
  if (body !== undefined) {
    headers.set("content-type", "application/json");
    headers.set(SENT_AT_HEADER, String(Date.now()));
  }
  const post = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
  // `fetch` refuses a relative path if the address of the page has a password.
  const response = await fetch(new URL(path, location.origin + location.pathname), {
    headers,
    signal,
    cache: "no-store",
    ...post,
  });
  if (response.ok) return response;
  const answer = (await response.json().catch(() => null)) as { readonly error?: unknown } | null;
  const text = typeof answer?.error === "string" ? inLocalTime(answer.error) : `the answer was HTTP ${response.status}`;
  throw new Refused(response.status, text);
}

export async function requestJson<Answer>(path: string, signal: AbortSignal, body?: object): Promise<Answer> {
  return parseAnswer<Answer>(await (await request(path, signal, body)).text());
}

export function describeRequestError(error: unknown): string {
  return error instanceof Refused ? error.message : "the node does not answer";
}
