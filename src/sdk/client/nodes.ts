/**
 * The client's HTTP requests to the nodes of a cell. They stay with one node, and go to the next one after a failure.
 *
 * A node that has lost its connection to Kafka still responds, but knows of no new end and can store nothing. So a
 * request asks to be refused by such a node (`FAIL_OVER_HEADER`). If all nodes fail, the trouble may be Kafka's, and a
 * late or partial answer is better than none. Then the requests do not ask for that for a while.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { fetchFromNode, splitLogin } from "../../admin/requests/node-request.ts";
import { NO_HANDSHAKE, NodeTrust } from "../../admin/requests/node-trust.ts";
import { codeOf, describeError, type ErrorCode, VouchError } from "../../util/errors.ts";
import { TlsFiles } from "../../util/files/tls-files.ts";
import { parseObjectOrEmpty } from "../../util/values.ts";
import { endsWithin } from "../../util/waiting.ts";
import { type ClientSettings, parseToken } from "./options.ts";
import { SendError } from "../../tasks/sending/send-error.ts";

/**
 * A request fails if the node sends nothing for this long. That is longer than a node takes to report that it could not
 * store tasks. An action can take any time, because the node streams its progress.
 */
const SILENCE_MS = 10_000;
const HEDGE_AFTER_MS = 250;
const PAUSE_MIN_MS = 50;
const PAUSE_MAX_MS = 1_000;
/** Behind one URL there can be several nodes, of which each connection gets any. */
const FAIL_OVERS_MIN = 3;
const NO_FAIL_OVER_MS = 5_000;
const NOT_CONNECTED = /^(ConnectionRefused|ECONNREFUSED|ENOTFOUND|EAI_AGAIN)$/;
const CODES: Readonly<Record<number, ErrorCode>> = {
  400: "usage",
  401: "refused",
  403: "refused",
  404: "task-log",
  408: "unavailable",
  413: "usage",
  422: "usage",
  429: "unavailable",
};

export interface NodeRequest<Answer> {
  /** Without the first slash. */
  readonly path: string;
  readonly body?: unknown;
  /** Gets the last line of the response, parsed as JSON. Returns undefined if it is not what a node would send. */
  readonly read: (answer: Readonly<Record<string, unknown>>) => Answer | undefined;
  /** Gets each complete line of a successful response as it arrives, parsed as JSON. */
  readonly onLine?: (line: Readonly<Record<string, unknown>>) => void;
  /** Aborts a request whose answer is no longer needed. That does not count against the node. */
  readonly signal?: AbortSignal;
  /** The limit for the whole request. By default it is `SILENCE_MS`, which suits a response in one piece. */
  readonly timeoutMs?: number;
  readonly takesAnyStatus?: boolean;
}

export class Nodes {
  readonly #settings: ClientSettings;
  readonly #trust: NodeTrust;
  readonly #inFlight = new Set<AbortController>();
  #current: number;
  /** True if the last request got no response at all. */
  #hasLostContact = false;
  /** How often the client has gone to the next node since its last success. */
  #failOvers = 0;
  /** By `performance.now`. */
  #noFailOverUntilMs = -Infinity;

  /** @throws ConfigurationError */
  constructor(settings: ClientSettings) {
    const { httpCaFile: caFile, httpServerName: serverName } = settings;
    this.#trust = new NodeTrust({
      files: new TlsFiles({ prefix: "http", caFile, certFile: "", keyFile: "" }),
      serverName,
    });
    this.#settings = settings;
    this.#current = Math.floor(Math.random() * settings.node.length);
  }

  /** Repeats the request while that may help, until `deadlineMs`. @throws VouchError */
  async request<Answer>(request: Omit<NodeRequest<Answer>, "timeoutMs">, deadlineMs: number): Promise<Answer> {
    for (let pauseMs = PAUSE_MIN_MS; ; pauseMs = Math.min(PAUSE_MAX_MS, 2 * pauseMs)) {
      const timeoutMs = Math.ceil(deadlineMs - performance.now());
      try {
        return await this.requestOnce({ ...request, timeoutMs: Math.max(timeoutMs, PAUSE_MIN_MS) });
      } catch (thrown) {
        const { code, message, retriable } = thrown as SendError;
        if (!retriable || performance.now() + pauseMs >= deadlineMs) throw new VouchError(code, message);
      }
      await sleep(pauseMs);
    }
  }

  /**
   * If the last request got no response, tests the connection with a request that has no effect. Call this before
   * sending tasks. `fetch` does not report whether a request has left, so tasks that only waited in it for a connection
   * would have to count as "may be stored".
   * @throws SendError
   */
  async reconnect(): Promise<void> {
    if (this.#hasLostContact) await this.requestOnce({ path: "livez", read: () => true, takesAnyStatus: true });
  }

  /**
   * An abort through `controller`, whose reason must be an `Error`, counts as a failure of the node.
   * @throws SendError, whose `mayBeStored` says whether the request may have had an effect
   */
  requestOnce<Answer>(
    asked: NodeRequest<Answer>,
    controller: AbortController = new AbortController(),
  ): Promise<Answer> {
    return this.#send(asked, this.#current, controller);
  }

  /**
   * A hedged request, which must have no effect: if the node is late, the next one is asked too. If that answers first,
   * the client stays with it. So a frozen node costs a moment, and not `SILENCE_MS`.
   * @throws SendError
   */
  async requestHedged<Answer>(asked: NodeRequest<Answer>): Promise<Answer> {
    const index = this.#current;
    const next = (index + 1) % this.#settings.node.length;
    const [ofFirst, ofSecond] = [new AbortController(), new AbortController()];
    const first = this.#send(asked, index, ofFirst);
    if (next === index || (await endsWithin(first, HEDGE_AFTER_MS))) return first;
    const second = this.#send(asked, next, ofSecond);
    try {
      return await Promise.any([first, second]).catch(() => first);
    } finally {
      // Like any failure, an abort of the first request moves the client on to the next node.
      ofSecond.abort();
      await Promise.allSettled([second]);
      ofFirst.abort();
      await Promise.allSettled([first]);
    }
  }

  async #send<Answer>(asked: NodeRequest<Answer>, index: number, controller: AbortController): Promise<Answer> {
    const { path, body, read, onLine, signal, timeoutMs = SILENCE_MS, takesAnyStatus = false } = asked;
    const { node } = this.#settings;
    const url = node[index]!;
    const { url: base, login } = splitLogin(url.href);
    const request = { token: this.#token(), endsAt: 0, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
    const abortAfter = (ms: number): NodeJS.Timeout =>
      setTimeout(() => controller.abort(new Error(`no answer within ${ms} ms`)), ms);
    const timer = abortAfter(timeoutMs);
    const silence = abortAfter(SILENCE_MS);
    this.#inFlight.add(controller);
    signal?.addEventListener("abort", () => controller.abort(new Error("the answer is no longer needed")));
    try {
      const response = await fetchFromNode(new URL(path, base), {
        ...request,
        login,
        trust: this.#trust,
        canFailOver: performance.now() >= this.#noFailOverUntilMs,
        signal: controller.signal,
      });
      const fields = parseObjectOrEmpty(await readLastLine(response, () => silence.refresh(), onLine));
      this.#hasLostContact = false;
      const answer = response.ok || takesAnyStatus ? read(fields) : undefined;
      if (answer === undefined) throw errorForResponse(url, response.status, fields, node.length > 1);
      if (!takesAnyStatus) this.#failOvers = 0;
      return answer;
    } catch (thrown) {
      const why = controller.signal.aborted ? (controller.signal.reason as Error).message : describeError(thrown);
      const error = thrown instanceof SendError ? thrown : errorForNoResponse(url, why, thrown);
      if (signal?.aborted) throw error;
      this.#hasLostContact = error !== thrown;
      if (error.retriable && this.#current === index) this.#failOver();
      throw error;
    } finally {
      clearTimeout(timer);
      clearTimeout(silence);
      this.#inFlight.delete(controller);
    }
  }

  #failOver(): void {
    const { length } = this.#settings.node;
    this.#current = (this.#current + 1) % length;
    if (++this.#failOvers < Math.max(FAIL_OVERS_MIN, length)) return;
    this.#failOvers = 0;
    this.#noFailOverUntilMs = performance.now() + NO_FAIL_OVER_MS;
  }

  abort(): void {
    for (const controller of this.#inFlight) controller.abort(new Error("the client was closed"));
  }

  #token(): string {
    const { adminToken, clientToken } = this.#settings;
    const [name, given] = clientToken === "" ? ["adminToken", adminToken] : ["clientToken", clientToken];
    let token: string | undefined;
    try {
      token = typeof given === "string" ? given : parseToken(given());
    } catch (thrown) {
      throw new SendError("configuration", `${name} threw: ${describeError(thrown)}`);
    }
    if (token !== undefined) return token;
    throw new SendError("configuration", `${name}: expected it to return a text without spaces, got something else`);
  }
}

async function readLastLine(
  { body, ok }: Response,
  onChunk: () => void,
  onLine: NodeRequest<unknown>["onLine"],
): Promise<string> {
  const decoder = new TextDecoder();
  let [last, unfinished] = ["", ""];
  for await (const chunk of body ?? []) {
    onChunk();
    const lines = decoder.decode(chunk, { stream: true }).split("\n");
    lines[0] = unfinished + lines[0]!;
    unfinished = lines.pop()!;
    for (const line of lines.filter((each) => each.trim() !== "")) {
      last = line;
      if (ok) onLine?.(parseObjectOrEmpty(line));
    }
  }
  return unfinished.trim() === "" ? last : unfinished;
}

/** Returns the error for a response that is not a success. A node lists its `paths` if it does not know a route. */
function errorForResponse(
  url: URL,
  status: number,
  fields: Readonly<Record<string, unknown>>,
  hasOthers: boolean,
): SendError {
  const { error, mayBeStored, paths } = fields;
  if (paths !== undefined)
    return new SendError(hasOthers ? "unavailable" : "protocol", `${url.host} lacks this route: is it an older Vouch?`);
  const code = status >= 500 ? "unavailable" : (CODES[status] ?? "protocol");
  const why = typeof error === "string" ? `: ${error}` : ", but not as a node of Vouch does";
  const advice = code === "refused" ? "; the client's option is adminToken or clientToken" : "";
  // Without the node's own `mayBeStored`, a 5xx proves nothing: a gateway can send it after forwarding the request.
  const mayHaveActed = status < 300 || status >= 500;
  return new SendError(code, `${url.host} answered ${status}${why}${advice}`, {
    mayBeStored: typeof mayBeStored === "boolean" ? mayBeStored : mayHaveActed,
  });
}

/** Returns the error for a request without a response. */
function errorForNoResponse(url: URL, why: string, thrown: unknown): SendError {
  const code = codeOf(thrown);
  const isUnsent = NOT_CONNECTED.test(code);
  const message = isUnsent ? `no connection to ${url.host} (${code})` : `${url.host}: ${why}`;
  return new SendError("unavailable", message, { mayBeStored: !isUnsent && code !== NO_HANDSHAKE });
}
