/**
 * The client's `wait`. A node holds a request open, and adds a line to the response as soon as a task has ended.
 *
 * A new wait is asked about at once, so many waits would soon need many connections. Therefore all requests end at the
 * same moments, and the waits that are still open share the next ones. Example: waits begin at 0.2 s and at 0.7 s, each
 * with its own request. Both requests end at 1 s. The next has both waits, and ends at 4 s, like those of all older waits.
 */
import { idForUrl } from "../../admin/requests/id-for-url.ts";
import type { TaskResult } from "../../admin/api/task-answer.ts";
import { RESULTS_REQUEST_LIMITS, type ResultsAnswer } from "../../admin/api/task-results.ts";
import { VouchError } from "../../util/errors.ts";
import { shown } from "../../util/values.ts";
import { split } from "../../backends/task-log/split.ts";
import type { NodeRequest, Nodes } from "./nodes.ts";
import { TIMEOUT } from "./options.ts";
import type { TaskName } from "../../tasks/records/task-id.ts";
import { badInput } from "../../tasks/sending/send-error.ts";
import { asAsked, errorRequest } from "./with-error.ts";

/** A wait's first request ends at a multiple of the first time, and its later ones at a multiple of the second. */
const HOLD_MS = { first: 1_000, later: 4_000 } as const;
const HOLD_MS_MIN = 100;
/** Further requests are not held. Bun's `fetch` has 256 connections for the whole application. */
const REQUESTS_MAX = 64;
/** Beyond this many first requests, each delays the next by 2 ms more. So about 40 fit into a second. */
const PROMPT_REQUESTS = 8;
/** Requests that end at the same moment return within about this time. */
const GATHER_MS = 8;

interface Wait {
  readonly topic: string;
  readonly id: string;
  readonly withError: boolean;
  readonly untilMs: number;
  readonly end: (how: TaskResult | Error) => void;
  /** Its request in flight, if it has one. */
  request?: OpenRequest | undefined;
  /** How many of its requests in a row were not held. */
  polls: number;
  /** What went wrong with its last request; "" if nothing did. */
  lastError: string;
  /** The answer at the timeout, if the id's last try has ended and another of its records is delayed. */
  knownEnd?: TaskResult | null | undefined;
}

interface OpenRequest {
  /** Those that the node has not answered, and whose caller has not stopped waiting. */
  readonly waits: Set<Wait>;
  /** The node ends the response when this is 0. */
  unanswered: number;
  readonly controller: AbortController;
}

export class Waits {
  readonly #nodes: Nodes;
  readonly #open = new Set<Wait>();
  #new: Wait[] = [];
  /** The waits between two requests, by the time of the next. */
  readonly #paused = new Map<number, Wait[]>();
  readonly #requests = { first: 0, later: 0 };

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  /** @throws VouchError */
  wait({ topic, id }: TaskName, timeoutMs: number, withError: boolean): Promise<TaskResult> {
    return new Promise((resolve, reject) => {
      const end = (how: TaskResult | Error): void => {
        clearTimeout(timer);
        this.#open.delete(wait);
        if (wait.request !== undefined) leave(wait.request, wait);
        if (how instanceof Error) reject(how);
        else resolve(asAsked(how, withError));
      };
      const timer = setTimeout(() => end(wait.knownEnd ?? timeoutError(timeoutMs, wait.lastError)), timeoutMs);
      const untilMs = performance.now() + timeoutMs;
      const wait: Wait = { topic, id: idForUrl(id), withError, untilMs, end, polls: 0, lastError: "" };
      this.#open.add(wait);
      if (this.#new.push(wait) > 1) return;
      const ask = (): void => this.#askAll(this.#new.splice(0), "first");
      if (this.#requests.first < PROMPT_REQUESTS) setImmediate(ask);
      else setTimeout(ask, 2 * (this.#requests.first - PROMPT_REQUESTS));
    });
  }

  close(): void {
    const error = new VouchError("closed", "the client was closed before the task had ended");
    for (const { end } of this.#open) end(error);
    this.#nodes.abort();
  }

  #askAll(waits: readonly Wait[], turn: keyof typeof HOLD_MS): void {
    const open = waits.filter((wait) => this.#open.has(wait));
    for (const [topic, all] of Map.groupBy(open, (wait) => wait.topic))
      for (const some of split(all, bytesOf, RESULTS_REQUEST_LIMITS)) void this.#ask(topic, some, turn);
  }

  /** Never rejects. */
  async #ask(topic: string, waits: readonly Wait[], turn: keyof typeof HOLD_MS): Promise<void> {
    const request: OpenRequest = { waits: new Set(waits), unanswered: waits.length, controller: new AbortController() };
    for (const wait of waits) wait.request = request;
    const nowMs = performance.now();
    const hasRoom = this.#requests.first + this.#requests.later < REQUESTS_MAX;
    const holdMs = hasRoom ? Math.ceil(nextMultiple(nowMs + HOLD_MS_MIN, HOLD_MS[turn]) - nowMs) : 0;
    let [wasHeld, lastError] = [false, ""];
    const { path, body, read } = resultsRequest(topic, waits);
    this.#requests[turn]++;
    try {
      await this.#nodes.requestOnce({
        path: `${path}&holdMs=${holdMs}`,
        body,
        signal: request.controller.signal,
        onLine(line) {
          if (!isLineAbout(waits, line)) return;
          wasHeld = true;
          takeAnswer(waits, line);
        },
        read(last) {
          const answer = wasHeld ? undefined : read(last);
          if (answer !== undefined) takeAnswer(waits, answer);
          return wasHeld || answer;
        },
      });
    } catch (thrown) {
      const { code, message, retriable } = thrown as VouchError;
      if (!retriable) for (const { end } of request.waits) end(new VouchError(code, message));
      [wasHeld, lastError] = [false, message];
    }
    this.#requests[turn]--;
    const endedAtMs = performance.now();
    for (const wait of request.waits) {
      Object.assign(wait, { request: undefined, lastError, polls: wasHeld ? 0 : wait.polls + 1 });
      this.#pause(wait, nextMultiple(endedAtMs + GATHER_MS, wasHeld ? GATHER_MS : pollPauseMs(wait.polls)));
    }
  }

  #pause(wait: Wait, untilMs: number): void {
    const others = this.#paused.get(untilMs);
    if (others !== undefined) return void others.push(wait);
    const waits = [wait];
    this.#paused.set(untilMs, waits);
    const ask = (): void => {
      this.#paused.delete(untilMs);
      this.#askAll(waits, "later");
    };
    setTimeout(ask, Math.max(0, untilMs - performance.now())).unref();
  }
}

/** A request for nobody would keep the process alive. But an abort costs the connection, so it is the last resort. */
function leave(request: OpenRequest, wait: Wait): void {
  if (request.waits.delete(wait) && request.waits.size === 0 && request.unanswered > 0) request.controller.abort();
}

/** After a failure, or if the node is full. It doubles every fourth time, from 32 ms to 1 s. */
function pollPauseMs(polls: number): number {
  return 2 ** Math.min(10, 5 + Math.floor(polls / 4));
}

function nextMultiple(ms: number, stepMs: number): number {
  return Math.ceil(ms / stepMs) * stepMs;
}

function isLineAbout(waits: readonly Wait[], line: object): line is ResultsAnswer {
  const { indexes, results } = line as Record<string, unknown>;
  if (!Array.isArray(indexes) || !Array.isArray(results)) return false;
  return indexes.length === results.length && indexes.every((index) => Number.isInteger(index) && index in waits);
}

function takeAnswer(waits: readonly Wait[], { indexes, results, knownEnds, dueInMs }: ResultsAnswer): void {
  for (const [at, result] of results.entries()) {
    const wait = waits[indexes?.[at] ?? at]!;
    wait.knownEnd = knownEnds?.[at];
    if (result !== null) {
      wait.request!.unanswered--;
      wait.end(result);
    } else if (wait.knownEnd && performance.now() + (dueInMs?.[at] ?? 0) > wait.untilMs) wait.end(wait.knownEnd);
  }
}

/** A request that the node answers at once. The ids are those of `idForUrl`, and within `RESULTS_REQUEST_LIMITS`. */
export function resultsRequest(
  topic: string,
  tasks: readonly Pick<Wait, "id" | "withError">[],
): NodeRequest<ResultsAnswer> {
  return {
    path: "tasks/results?knownEnds",
    body: { topic, ids: tasks.map(({ id }) => id), ...errorRequest(tasks) },
    read: ({ results, knownEnds, dueInMs }) =>
      Array.isArray(results) && results.length === tasks.length
        ? ({ results, knownEnds, dueInMs } as ResultsAnswer)
        : undefined,
  };
}

export function checkedWaitTimeout(given: unknown): number {
  const timeout = TIMEOUT.type.parse(given);
  if (!timeout.ok) throw badInput("timeoutMs", timeout.expected, shown(given));
  return timeout.value;
}

export function timeoutError(timeoutMs: number, lastError: string = ""): VouchError {
  const why = lastError === "" ? "" : ` (the last request: ${lastError})`;
  return new VouchError("unavailable", `no end of the task is known after ${timeoutMs} ms, and it may still run${why}`);
}

export function bytesOf({ id }: Pick<Wait, "id">): number {
  return Buffer.byteLength(JSON.stringify(id));
}
