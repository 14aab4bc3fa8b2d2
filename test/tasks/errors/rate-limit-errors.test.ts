/** The errors have the fields that each client's own error has after a 429 with `Retry-After: 2`. */
import { expect, test } from "bun:test";
import { classifyThrown, findServiceFailure } from "../../../src/tasks/errors/outcome-errors.ts";

const errorOf = (message: string, fields: object = {}): Error => Object.assign(new Error(message), fields);

const HEADERS = { "retry-after": "2" };
const WEBHOOK = ["An HTTP protocol error occurred: statusCode = 429", { code: "slack_webhook_http_error" }] as const;
const webhookError = (fields: object): Error => Object.assign(errorOf(...WEBHOOK), fields);
const API_LIMIT = errorOf("A rate limit was exceeded (url: https://slack.com/api/chat.postMessage, retry-after: 2)");
const TELEGRAM_TEXT = "429: Too Many Requests: retry after 2";
const parameters = { retry_after: 2 };

test.each<[string, Error, number]>([
  [
    "@slack/webhook 8",
    webhookError({ statusCode: 429, body: '{"retry_after":2,"ok":false,"error":"rate_limited"}' }),
    2_000,
  ],
  ["@slack/webhook 8, with another body", webhookError({ statusCode: 429, body: "rate_limited" }), 0],
  [
    "@slack/webhook 7",
    webhookError({ original: errorOf("429", { response: { status: 429, headers: HEADERS } }) }),
    2_000,
  ],
  ["@slack/web-api 8", errorOf(`A request error occurred: ${API_LIMIT.message}`, { cause: API_LIMIT }), 2_000],
  ["@slack/web-api 7", API_LIMIT, 2_000],
  ["grammY", errorOf(`Call to 'sendMessage' failed! (${TELEGRAM_TEXT})`, { error_code: 429, parameters }), 2_000],
  ["Telegraf", errorOf(TELEGRAM_TEXT, { code: 429, parameters, response: { error_code: 429, parameters } }), 2_000],
  ["node-telegram-bot-api", errorOf(TELEGRAM_TEXT, { code: "ETELEGRAM", errorCode: 429, parameters }), 2_000],
  ["discord.js", errorOf("", { name: "RateLimitError[/channels/:id/messages]", retryAfter: 2_050 }), 2_050],
  ["HubSpot's client", errorOf("HTTP-Code: 429\nMessage: An error occurred.", { code: 429, headers: HEADERS }), 2_000],
])("a 429 of %s is a refusal, and keeps its pause", (_, error, retryAfterMs) => {
  for (const thrown of [error, new Error("the message was not sent", { cause: error })])
    expect([classifyThrown(thrown, false), findServiceFailure(thrown)]).toEqual(["failed", { retryAfterMs }]);
});

test("a server error of such a client stays in doubt, whatever its body says", () => {
  const fields = { code: "slack_webhook_http_error", statusCode: 500, body: '{"retry_after":2}' };
  const errors = [errorOf("failed", fields), errorOf("502: Bad Gateway", { error_code: 502, parameters })];
  expect(errors.map((error) => classifyThrown(error, false))).toEqual(["threw", "threw"]);
});
