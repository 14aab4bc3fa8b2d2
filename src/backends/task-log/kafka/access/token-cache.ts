/**
 * Caches one OAuth token for all connections of a task log. The token is renewed in the background after half of its
 * lifetime, so a short outage of the token source does not affect logins. There is no timer: each login and each
 * request to a broker calls `renewIfDue`.
 */
import { describeError, VouchError } from "../../../../util/errors.ts";
import { type Token, type TokenSource, requireUnexpired } from "./token.ts";
import { rejectOnAbort } from "../../../../util/waiting.ts";

/** Throws a VouchError with the code `refused` if trying again cannot help. */
export type FetchToken = (signal: AbortSignal) => Promise<Token>;

const FETCH_MS_MAX = 10_000;
const PAUSE_MS_MIN = 500;
const PAUSE_MS_MAX = 5_000;
/** The lifetime that is assumed for a token without an expiry, to decide when to renew it. */
const UNKNOWN_LIFE_MS = 120_000;
const CLOSED = "the client is closed";

export class TokenCache implements TokenSource {
  readonly #source: string;
  readonly #fetch: FetchToken;
  readonly #fetchMsMax: number;
  #token: Token | null = null;
  #askedAtMs = 0;
  #renewAtMs = 0;
  /** From this time on, a login waits for a running renewal instead of using the cached token. */
  #staleAtMs = 0;
  #renewing: Promise<void> | null = null;
  #failure: VouchError | null = null;
  #failures = 0;
  /** Aborts the running request to the token source. */
  #abortController: AbortController | null = null;
  #isClosed = false;

  /** @param source the name of the token source in error messages */
  constructor(source: string, fetch: FetchToken, fetchMsMax: number = FETCH_MS_MAX) {
    this.#source = source;
    this.#fetch = fetch;
    this.#fetchMsMax = fetchMsMax;
  }

  get lastError(): string | null {
    return this.#failure?.message ?? null;
  }

  async token(): Promise<Token> {
    this.renewIfDue();
    const isWorthWaiting = Date.now() >= this.#staleAtMs && this.#failure === null;
    if (isWorthWaiting || !this.#hasValidToken()) await this.#renewing;
    if (this.#failure !== null && !this.#hasValidToken()) throw this.#failure;
    return requireUnexpired(this.#token!, this.#source);
  }

  renewIfDue(): void {
    if (this.#renewing !== null || Date.now() < this.#renewAtMs) return;
    this.#renewing = this.#renew().finally(() => (this.#renewing = null));
  }

  /** Renews a rejected token early, but not at once: a broker that rejects all tokens must not flood the source. */
  refused(token: Token): void {
    if (token === this.#token) this.#renewAtMs = Math.min(this.#renewAtMs, this.#askedAtMs + PAUSE_MS_MAX);
  }

  close(): void {
    this.#isClosed = true;
    this.#abortController?.abort(new Error(CLOSED));
  }

  #hasValidToken(): boolean {
    return this.#token !== null && Date.now() < this.#token.expiresAtMs;
  }

  async #renew(): Promise<void> {
    try {
      const token = requireUnexpired(await this.#fetchInTime(), this.#source);
      const nowMs = Date.now();
      const lifeMs = token.expiresAtMs === Infinity ? UNKNOWN_LIFE_MS : token.expiresAtMs - nowMs;
      this.#token = token;
      this.#failure = null;
      this.#failures = 0;
      this.#askedAtMs = nowMs;
      this.#renewAtMs = nowMs + Math.max(PAUSE_MS_MIN, lifeMs / 2);
      this.#staleAtMs = nowMs + lifeMs * 0.75;
    } catch (thrown) {
      this.#failure = thrown as VouchError;
      this.#askedAtMs = Date.now();
      this.#renewAtMs = Date.now() + Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN * 2 ** this.#failures++);
    }
  }

  /** The error that this throws has no `cause`, because an HTTP client's error can hold the request with its secret. */
  async #fetchInTime(): Promise<Token> {
    if (this.#isClosed) throw new VouchError("unavailable", CLOSED);
    const limit = (this.#abortController = new AbortController());
    const timer = setTimeout(() => limit.abort(new Error(`no answer within ${this.#fetchMsMax} ms`)), this.#fetchMsMax);
    try {
      return await Promise.race([rejectOnAbort(limit.signal), this.#fetch(limit.signal)]);
    } catch (thrown) {
      const code = thrown instanceof VouchError && thrown.code === "refused" ? "refused" : "unavailable";
      throw new VouchError(code, `${this.#source} gave no token: ${describeError(thrown)}`);
    } finally {
      clearTimeout(timer);
      this.#abortController = null;
    }
  }
}
