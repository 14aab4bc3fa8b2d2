/**
 * Lets the requests to `POST /tasks/status` share their work, and bounds it. A search costs nearly the same for one id
 * as for hundreds. So each topic has one search at a time, a "round", and the requests that come meanwhile share the
 * next. A round is small enough to block the event loop only briefly, and rounds get only a share of the time. Too many requests thus
 * make the queue longer, until they are refused, but cannot keep the node from renewing its lease.
 *
 * A round that only waits for a silent node does no work, so it steps aside and lets the next one begin.
 *
 * Other users of the look-up have instances of their own, so that polls do not hold them up.
 */
import { yieldToEventLoop } from "../../../../util/waiting.ts";
import { tooMany } from "../../http/route.ts";

/** A search calls this with the answers that it has so far, before it waits for a silent node. */
export type StepAside<Status> = (answers: ReadonlyMap<string, Status>) => void;

type Search<Status> = (
  topic: string,
  ids: readonly string[],
  stepAside: StepAside<Status>,
) => Promise<ReadonlyMap<string, Status>>;

interface Request<Status> extends PromiseWithResolvers<ReadonlyMap<string, Status>> {
  readonly ids: readonly string[];
  readonly weight: number;
}

/** The weight of a request is the number of its ids, or more if they are very few or very long. */
const WEIGHT_MIN = 5;
const BYTES_PER_WEIGHT = 256;
const ROUND_WEIGHT_MAX = 1_000;
const OPEN_WEIGHT_MAX = 10_000;
/**
 * A round earns four times its duration as rest. Rounds pause only for the rest beyond `OWED_MS_MAX`, and for at most
 * `REST_MS_MAX`. So a single call is answered at once, and a flood of small ones gets a fifth of the time.
 */
const REST_FACTOR = 4;
const REST_MS_MAX = 50;
const OWED_MS_MAX = 1_000;
/** Each has a request open to the silent node. Beyond this number, a round holds up its topic's queue. */
const ROUNDS_ASIDE_MAX = 64;

export class StatusRounds<Status> {
  readonly #search: Search<Status>;
  readonly #pauseMs: number | undefined;
  readonly #queues = new Map<string, Request<Status>[]>();
  readonly #aside = new Set<readonly Request<Status>[]>();
  #openWeight = 0;
  /** By `performance.now`: when the rounds so far would have had all their rest. */
  #restedAtMs = 0;

  /** With `pauseMs`, each round is followed by just that pause. */
  constructor(search: Search<Status>, pauseMs?: number) {
    this.#pauseMs = pauseMs;
    this.#search = search;
  }

  /** Call this before a request is read, so that a refusal is cheap. @throws HttpError 429 */
  requireRoom(): void {
    if (this.#openWeight >= OPEN_WEIGHT_MAX)
      throw tooMany(`${OPEN_WEIGHT_MAX / WEIGHT_MIN} requests or ${OPEN_WEIGHT_MAX} task ids at once`);
  }

  /** `bytes`: the size of the request's body. */
  ask(topic: string, ids: readonly string[], bytes: number): Promise<ReadonlyMap<string, Status>> {
    const weight = Math.max(WEIGHT_MIN, ids.length, Math.ceil(bytes / BYTES_PER_WEIGHT));
    const request = { ids, weight, ...Promise.withResolvers<ReadonlyMap<string, Status>>() };
    this.#openWeight += weight;
    const queue = this.#queues.get(topic);
    if (queue === undefined) void this.#serve(topic, [request]);
    else queue.push(request);
    return request.promise;
  }

  async #serve(topic: string, queue: Request<Status>[]): Promise<void> {
    this.#queues.set(topic, queue);
    while (queue.length > 0) {
      const round: Request<Status>[] = [];
      let weight = 0;
      while (queue.length > 0 && weight < ROUND_WEIGHT_MAX) {
        weight += queue[0]!.weight;
        round.push(queue.shift()!);
      }
      const beganAtMs = performance.now();
      await new Promise<void>((letNextBegin) => void this.#run(topic, round, letNextBegin));
      const pauseMs = this.#pauseMs ?? this.#restAfter(beganAtMs);
      await (pauseMs >= 1 ? Bun.sleep(pauseMs) : yieldToEventLoop());
    }
    this.#queues.delete(topic);
  }

  #restAfter(beganAtMs: number): number {
    const nowMs = performance.now();
    const tookMs = nowMs - beganAtMs;
    const restedAtMs = Math.max(this.#restedAtMs, beganAtMs) + tookMs + REST_FACTOR * tookMs;
    this.#restedAtMs = Math.min(restedAtMs, nowMs + OWED_MS_MAX + REST_MS_MAX);
    return this.#restedAtMs - nowMs - OWED_MS_MAX;
  }

  /** Never rejects. */
  async #run(topic: string, round: readonly Request<Status>[], letNextBegin: () => void): Promise<void> {
    const open = new Set(round);
    const respond = (request: Request<Status>, answers: Parameters<typeof request.resolve>[0]): void => {
      open.delete(request);
      this.#openWeight -= request.weight;
      request.resolve(answers);
    };
    const found = this.#search(topic, [...new Set(round.flatMap(({ ids }) => ids))], (answers) => {
      for (const request of open) if (request.ids.every((id) => answers.has(id))) respond(request, answers);
      if (this.#aside.size >= ROUNDS_ASIDE_MAX) return;
      this.#aside.add(round);
      letNextBegin();
    });
    await Promise.allSettled([found]);
    for (const request of open) respond(request, found);
    this.#aside.delete(round);
    letNextBegin();
  }
}
