/**
 * Some clients turn a 429 into an error without its status or without its headers. `Retry-After` is then in:
 *
 * - @slack/web-api: `retryAfter` with the option `rejectRateLimitedCalls`, and otherwise only the message.
 * - @slack/webhook 8: the text of the body, where Slack repeats it.
 * - grammY, Telegraf and node-telegram-bot-api: `parameters.retry_after`.
 * - discord.js: `retryAfter`, in milliseconds.
 *
 * A field `retryAfter` of any other error is not read, because its unit is not known.
 */
import { parseObjectOrEmpty } from "../../util/values.ts";
import { clampPauseMs } from "./retry-after.ts";

export interface RateLimitFields {
  readonly name?: unknown;
  readonly code?: unknown;
  readonly message?: unknown;
  readonly statusCode?: unknown;
  readonly body?: unknown;
  readonly retryAfter?: unknown;
  readonly error_code?: unknown;
  readonly errorCode?: unknown;
  readonly parameters?: { readonly retry_after?: unknown } | null;
}

const SLACK_MESSAGE = /^(?:A request error occurred: )?A rate limit was exceeded \(url: \S+, retry-after: (\d+)\)$/;

/** Returns the pause that such an error asks for, which is 0 if it names none. Returns null for any other error. */
export function readRateLimitMs(error: RateLimitFields): number | null {
  const { name, code, message, statusCode, body, retryAfter, parameters } = error;
  if (code === "slack_webapi_rate_limited_error") return fromSeconds(retryAfter);
  if (code === "slack_webhook_http_error" && statusCode === 429 && typeof body === "string")
    return fromSeconds(parseObjectOrEmpty(body)["retry_after"]);
  if ([code, error.error_code, error.errorCode].includes(429) && parameters?.retry_after !== undefined)
    return fromSeconds(parameters.retry_after);
  if (typeof name === "string" && name.startsWith("RateLimitError[")) return clampPauseMs(retryAfter) ?? 0;
  const seconds = typeof message === "string" ? SLACK_MESSAGE.exec(message)?.[1] : undefined;
  return seconds === undefined ? null : fromSeconds(seconds);
}

function fromSeconds(seconds: unknown): number {
  return clampPauseMs(Number(seconds) * 1_000) ?? 0;
}
