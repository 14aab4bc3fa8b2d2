/** What a service's answer, or the lack of one, says about a task. */
import type { CheckAnswer } from "../../core/protocol/events.ts";
import { summarizeError } from "../../support/errors.ts";
import { escapeText } from "../../support/escape.ts";
import { isServerTrouble, losesAnswer, refusalOf } from "../ambiguous-errors.ts";
import {
  failedAtService,
  FailedForGood,
  isFailedForGood,
  isNothingHappened,
  NothingHappened,
  OutcomeUnknown,
  refusedInDoubt,
  Snooze,
  snoozedInDoubt,
  snoozeMsOf,
  troubleOf,
  waitsInDoubt,
} from "../outcome-errors.ts";
import { retryAfterIn } from "../retry-after.ts";

/** Says more than the status can, such as that a refusal is about this task, and not about the service. */
const OUTCOME = "vouch-outcome";
/** With a 2xx: the task was executed before, and the user's handler was not called. */
const SKIPPED = "skipped";
const BODY_BYTES_MAX = 16_384;
const QUOTE_LENGTH_MAX = 300;
/** A shorter word is no secret, and hiding it would garble the quote. */
const SECRET_LENGTH_MIN = 8;
/** Some frameworks answer a text as JSON, in quotes. */
const CHECK_ANSWER = /^("?)(executed|not-executed|unknown)\1$/;

/**
 * The client did not trust the certificate, and so it sent nothing. EPROTO proves no such thing: Bun reports it as a
 * failed handshake also when the answer to a request is no TLS.
 */
const UNTRUSTED =
  /^(?:CERT_[A-Z_]+|\w*SELF_SIGNED_CERT\w*|UNABLE_TO_(?:GET_ISSUER_CERT\w*|VERIFY_LEAF_SIGNATURE)|ERR_TLS_CERT_ALTNAME_INVALID)$/;

/** Credentials can be renewed. With 421 and 425, the server itself asks for another try. */
const PASSING_STATUSES: ReadonlySet<number> = new Set([401, 403, 421, 425]);
/** These are about the way to the service, which all tasks share. A gateway answers so while it has no route. */
const ROUTE_STATUSES: ReadonlySet<number> = new Set([404, 405, 407, 410, 426]);

export interface Body {
  readonly text: string;
  /** False if the body broke off, was too long or came too slowly. */
  readonly isWhole: boolean;
}

export interface Answer {
  readonly status: number;
  readonly text: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export const SKIPPED_ANSWER: Answer = { status: 200, text: "", headers: { [OUTCOME]: SKIPPED } };

export function saysSkipped({ headers }: Response): boolean {
  return headers.get(OUTCOME) === SKIPPED;
}

/** The reverse of `errorOfAnswer`. Returns null for an error that only says that the effect may have happened. */
export function answerOfError(thrown: unknown, hasCheck: boolean): Answer | null {
  const text = summarizeError(thrown, QUOTE_LENGTH_MAX);
  if (isFailedForGood(thrown)) return { status: 422, text };
  const trouble = troubleOf(thrown);
  // As in a node, an error that shows a refusal, such as a 429, makes the task wait for the pause and then for its check.
  const isRefusal = trouble !== null && trouble.retryAfterMs !== null;
  const isInDoubt = waitsInDoubt(thrown) || (hasCheck && isRefusal && !isNothingHappened(thrown));
  if (!isInDoubt && !isNothingHappened(thrown)) return null;
  const snoozeMs = snoozeMsOf(thrown);
  const outcome = snoozeMs !== null ? "snooze" : trouble === null ? "failed" : null;
  const seconds = String(Math.ceil((snoozeMs ?? trouble?.retryAfterMs ?? 0) / 1_000));
  const headers = { "retry-after": seconds, ...(outcome !== null && { [OUTCOME]: outcome }) };
  // A node of any release takes a 409 for unknown, so it asks the check even if it does not know these headers.
  return { status: isInDoubt ? 409 : 503, text, headers };
}

/** `response` has no 2xx status. */
export function errorOfAnswer(response: Response, message: string): Error {
  const { status } = response;
  const refusal = refusalOf(response);
  const outcome = response.headers.get(OUTCOME);
  // A snooze may be longer than the day to which a pause is cut.
  const seconds = /^\d{1,9}$/.exec(response.headers.get("retry-after") ?? "")?.[0];
  if (refusal !== null && outcome === "snooze")
    return new Snooze(seconds === undefined ? refusal.retryAfterMs : Number(seconds) * 1_000);
  if (refusal !== null && outcome === "failed") return new NothingHappened(message);
  if (refusal !== null) return new NothingHappened(message, { retryAfterMs: refusal.retryAfterMs });
  // With a pause, even of 0, the failure uses no attempt. Else a token that has expired would make tasks dead in seconds.
  if (PASSING_STATUSES.has(status))
    return new NothingHappened(message, { retryAfterMs: retryAfterIn(response.headers) ?? 0 });
  if (ROUTE_STATUSES.has(status)) return failedAtService(message);
  const unknown = (): OutcomeUnknown => Object.assign(new OutcomeUnknown(message), { status }); // the status tells an outage
  // An earlier request may still be at work. That is no fault of this attempt, but only the check can tell how it ends.
  if (status === 409)
    return outcome === "snooze" && seconds !== undefined
      ? snoozedInDoubt(unknown(), Number(seconds) * 1_000)
      : refusedInDoubt(unknown(), retryAfterIn(response.headers) ?? 0);
  if (status >= 400 && status < 500 && status !== 408) return new FailedForGood(message);
  return unknown();
}

/** Keeps only the code of what `fetch` threw, because its message and its fields can hold the whole URL. */
export function errorOfRequest(thrown: unknown, request: string): Error {
  const outer = thrown instanceof Error ? thrown : new Error();
  const error: Error & { readonly code?: unknown } = outer.cause instanceof Error ? outer.cause : outer;
  const code = typeof error.code === "string" ? error.code : error.name;
  if (neverConnected(error)) return new NothingHappened(`${request} got no connection: ${code}`, { retryAfterMs: 0 });
  return Object.assign(new OutcomeUnknown(`${request} got no answer: ${code}`), { code });
}

/** True if the error proves that no byte of the request was sent. Node.js has one error for each address of a host. */
function neverConnected(error: Error & { readonly code?: unknown }): boolean {
  if (error instanceof AggregateError && error.errors.length > 0) return error.errors.every(neverConnected);
  return UNTRUSTED.test(String(error.code)) || (isServerTrouble(error) && !losesAnswer(error, [error], null));
}

/** Returns null unless the answer is explicit. A status alone can come from a proxy, or from a wrong path. */
export function checkAnswerOf(status: number, { text, isWhole }: Body): CheckAnswer | null {
  const word = status === 200 && isWhole ? CHECK_ANSWER.exec(text.trim())?.[2] : undefined;
  return (word as CheckAnswer | undefined) ?? null;
}

/** Never rejects. Gives up after `withinMs`; with null, only when the request's signal is aborted. */
export async function bodyOf(response: Response, withinMs: number | null): Promise<Body> {
  const reader = response.body?.getReader();
  if (reader === undefined) return { text: "", isWhole: true };
  const chunks: Uint8Array[] = [];
  let isWhole = true;
  const giveUp = (): void => {
    isWhole = false;
    reader.cancel().catch(() => undefined);
  };
  const timer = withinMs === null ? undefined : setTimeout(giveUp, withinMs);
  try {
    let bytes = 0;
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      chunks.push(next.value.subarray(0, Math.max(0, BODY_BYTES_MAX - bytes)));
      bytes += next.value.length;
      if (bytes > BODY_BYTES_MAX) giveUp();
    }
  } catch {
    isWhole = false;
  }
  clearTimeout(timer);
  return { text: Buffer.concat(chunks).toString(), isWhole };
}

/** The start of a body, for an error's text. Services like to repeat a token that they refuse, so `secrets` are hidden. */
export function quoteOf({ text, isWhole }: Body, secrets: readonly string[]): string {
  const words = secrets
    .flatMap((secret) => secret.split(/[\s;,=]+/))
    .filter((word) => word.length >= SECRET_LENGTH_MIN);
  words.sort((a, b) => b.length - a.length); // one can be a part of another
  const hidden = words.reduce((rest, word) => rest.replaceAll(word, "[hidden]"), text);
  const line = hidden.replace(/\s+/g, " ").trim();
  const quote = escapeText(line.slice(0, QUOTE_LENGTH_MAX));
  return isWhole && line.length <= QUOTE_LENGTH_MAX ? quote : `${quote}…`;
}
