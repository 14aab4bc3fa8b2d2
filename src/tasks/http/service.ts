/**
 * The HTTP client behind `httpTasks`: it sends a POST for each attempt, and a GET for each check. It never repeats a
 * POST and never follows a redirect, because either could repeat the effect.
 */
import { randomUUID } from "node:crypto";
import type { CheckAnswer } from "../../core/protocol/events.ts";
import type { InternalContext, Task, TaskContext } from "../definition/define.ts";
import { flagAsUncounted, isFailedForGood, isNothingHappened, NothingHappened } from "../errors/outcome-errors.ts";
import {
  type Body,
  readBody,
  parseCheckAnswer,
  responseToError,
  classifyFetchError,
  quoteBody,
  isSkippedResponse,
} from "./responses.ts";
import { ClosingMonitor } from "./closing-monitor.ts";
import {
  contentTypeOf,
  headerViolations,
  type HeaderValues,
  type HttpHeaders,
  toIdempotencyKey,
  sharedHeaders,
} from "./headers.ts";
import { directFetch } from "../../util/direct-fetch.ts";
import { Lockstep } from "./lockstep.ts";
import type { Fingerprints } from "./service-keys.ts";

/** How long to wait for the body of a response whose status has already decided the outcome. */
const BODY_MS = 1_000;
/** The time limit of a second check (see `lockstep.ts`). It is short, because it can reach an instance that hangs. */
const SECOND_CHECK_MS = 1_000;
const CLOSED_PAUSE_MS = 1_000;
/** The values of these headers are not hidden when an error quotes a response. */
const NO_SECRETS = /^(?:accept|content-type|user-agent)$/i;
/** Nor is such a segment of the path, like "payments", if it stands alone. */
const PLAIN_WORD = /^[a-z]{1,15}$/;

interface Outgoing {
  readonly method: "POST" | "GET";
  readonly headers: Headers;
  readonly body: Uint8Array | null;
  readonly signal: AbortSignal;
}

interface ServiceOptions {
  readonly reusesConnections: boolean;
  readonly nodeKeys: Fingerprints;
  readonly checkTimeoutMs: number | undefined;
}

interface CheckResponse {
  readonly status: number;
  /** An error if the response is not one of the check's three answers. */
  readonly answer: CheckAnswer | Error;
}

export class Service<T> {
  readonly #headers: HttpHeaders<T>;
  readonly #options: ServiceOptions;
  readonly #closing = new ClosingMonitor();
  readonly #lockstep = new Lockstep();

  constructor(headers: HttpHeaders<T>, options: ServiceOptions) {
    this.#headers = headers;
    this.#options = options;
  }

  async execute(url: URL, task: Task<T>, context: TaskContext): Promise<void> {
    try {
      await this.#post(url, task, context);
      this.#lockstep.forget(task.reference);
    } catch (thrown) {
      if (!isNothingHappened(thrown)) this.#lockstep.postEndedInDoubt(task.reference);
      throw thrown;
    }
  }

  async check(url: URL, task: Task<T>, context: TaskContext): Promise<CheckAnswer> {
    let { answer } = await this.#sendCheck(url, task, context, context.signal);
    if (answer === "not-executed" && this.#lockstep.needsSecondCheck(task.reference))
      answer = await this.#sendSecondCheck(url, task, context);
    if (answer instanceof Error) throw answer;
    if (answer === "executed") this.#lockstep.forget(task.reference);
    return answer;
  }

  async #post(url: URL, task: Task<T>, context: InternalContext): Promise<void> {
    let own = await this.#userHeaders(task, context);
    if (this.#closing.needsProbe) {
      await this.#probe(url, own, context.signal);
      own = await this.#userHeaders(task, context);
    }
    const headers = sharedHeaders(task, context, own, this.#options.nodeKeys);
    headers.set("idempotency-key", toIdempotencyKey(task.reference));
    if (!headers.has("content-type")) headers.set("content-type", contentTypeOf(task));
    context.noteHttpRequest?.();
    // Bun repeats a PUT by itself when a reused connection breaks, but never a POST.
    const response = await this.#send(url, { method: "POST", headers, body: task.value, signal: context.signal });
    this.#closing.recordResponse(response);
    if (response.ok) {
      if (isSkippedResponse(response)) context.noteSkipped?.();
      // The task is done, whatever becomes of the body. Reading it frees the connection.
      if (response.headers.get("content-length") !== "0") void readBody(response, BODY_MS);
      return;
    }
    const answer = describeResponse(response, await readBody(response, BODY_MS), collectSecrets(url, own));
    throw responseToError(response, `${requestText("POST", url)} answered ${answer}`);
  }

  /**
   * Tests whether the service is open again, with a GET that has no key. `createHandler` refuses it and runs nothing.
   * @throws NothingHappened unless the service is open again
   */
  async #probe(url: URL, own: HeaderValues, signal: AbortSignal): Promise<void> {
    const send = async (): Promise<Response> => {
      const headers = new Headers(own);
      headers.set("cache-control", "no-store, no-cache");
      const response = await this.#send(url, { method: "GET", headers, body: null, signal });
      void readBody(response, BODY_MS);
      return response;
    };
    if (await this.#closing.probe(send).catch(() => false)) return;
    const message = `${requestText("POST", url)} was not sent: its handler was closed, and no new one has answered`;
    throw flagAsUncounted(new NothingHappened(message, { retryAfterMs: CLOSED_PAUSE_MS }));
  }

  /**
   * Asks the check again after it has said "not-executed". This request may reach the instance that had the POST. So
   * its answer replaces the first one, and so does a 409, which means that the task still runs there. If the request
   * merely fails, the first answer stands.
   */
  async #sendSecondCheck(url: URL, task: Task<T>, context: TaskContext): Promise<CheckAnswer | Error> {
    const limitMs = Math.min(SECOND_CHECK_MS, Math.ceil((this.#options.checkTimeoutMs ?? Infinity) / 4));
    const signal = AbortSignal.any([context.signal, AbortSignal.timeout(limitMs)]);
    const second = await this.#sendCheck(url, task, context, signal).catch(() => null);
    // Otherwise a check whose time limit is too short for both requests would never answer.
    if (context.signal.aborted) this.#lockstep.forget(task.reference);
    context.signal.throwIfAborted();
    if (second === null || (second.answer instanceof Error && second.status !== 409)) return "not-executed";
    return second.answer;
  }

  /**
   * Sends one request of a check. The key goes into the query, and not into `Idempotency-Key`: a layer that replays
   * responses by that header would mix up the POST and the check.
   */
  async #sendCheck(url: URL, task: Task<T>, context: TaskContext, signal: AbortSignal): Promise<CheckResponse> {
    const own = await this.#userHeaders(task, context);
    const headers = sharedHeaders(task, context, own, this.#options.nodeKeys);
    headers.set("cache-control", "no-store, no-cache");
    const asked = new URL(url);
    asked.searchParams.set("idempotency_key", toIdempotencyKey(task.reference));
    asked.searchParams.set("nonce", randomUUID()); // an old "not-executed" from a cache would run the task twice
    const response = await this.#send(asked, { method: "GET", headers, body: null, signal });
    const { status } = response;
    const body = await readBody(response, status === 200 ? null : BODY_MS);
    const answer = parseCheckAnswer(status, body);
    if (answer !== null) return { status, answer };
    const came = describeResponse(response, body, collectSecrets(url, own));
    const message = `${requestText("GET", url)}: expected 200 with executed, not-executed or unknown, got ${came}`;
    return { status, answer: new Error(message) };
  }

  async #userHeaders(task: Task<T>, context: TaskContext): Promise<HeaderValues> {
    if (typeof this.#headers !== "function") return this.#headers;
    let headers: HeaderValues;
    try {
      headers = await this.#headers(task, context);
    } catch (cause) {
      if (isFailedForGood(cause)) throw cause;
      throw flagAsUncounted(
        new NothingHappened("no request was sent, because `headers` threw", { cause, retryAfterMs: 0 }),
      );
    }
    const violations = headerViolations("what `headers` returned", headers);
    if (violations.length > 0) throw new NothingHappened(`no request was sent: ${violations.join("; ")}`);
    return headers;
  }

  async #send(url: URL, request: Outgoing): Promise<Response> {
    if (!this.#options.reusesConnections) request.headers.set("connection", "close");
    const options: BunFetchRequestInit = {
      ...request,
      redirect: "manual",
      proxy: false, // the 404 or 407 of a proxy from `HTTP_PROXY` would count as the service's response
      timeout: false, // the signal has the time limit
      decompress: false,
      ...(!this.#options.reusesConnections && { keepalive: false }),
    };
    request.signal.throwIfAborted();
    try {
      return await directFetch(url, options);
    } catch (thrown) {
      request.signal.throwIfAborted();
      throw classifyFetchError(thrown, requestText(request.method, url));
    }
  }
}

/** Leaves out the path and the query, which can hold a secret. */
function requestText(method: string, { origin }: URL): string {
  return `${method} ${origin}`;
}

function describeResponse({ status }: Response, body: Body, secrets: readonly string[]): string {
  const note = status >= 300 && status < 400 ? " (redirects are not followed)" : "";
  const quote = quoteBody(body, secrets);
  return `${status}${note}${quote === "" ? "" : `: ${quote}`}`;
}

function collectSecrets(url: URL, own: HeaderValues): string[] {
  const values = Object.entries(own).flatMap(([name, value]) => (NO_SECRETS.test(name) ? [] : [value]));
  const segments = url.pathname.split("/").filter((segment) => !PLAIN_WORD.test(segment));
  return [...values, url.pathname, ...segments, ...url.searchParams.values(), ...url.search.slice(1).split("&")];
}
