/**
 * Serves `GET /list/count`, and limits how many counts a node runs, and for how long. Unlike a list, a count has no
 * pages: to count each id once, it must remember all of them. So it is one response, with heartbeats before its JSON.
 */
import { COUNT_HEARTBEAT_MS, type CountRequest } from "../../../../admin/api/task-count.ts";
import { escapedJson } from "../../../../util/escape.ts";
import { endsWithin } from "../../../../util/waiting.ts";
import { ConcurrencyLimit } from "../../http/concurrency-limit.ts";
import { CellCount, type CountSources } from "./cell-count.ts";

const COUNTS_MAX = 2;
const COUNT_MINUTES_MAX = 5;

export class TaskCounter {
  readonly #sources: CountSources;
  readonly #limit = new ConcurrencyLimit(COUNTS_MAX);

  constructor(sources: CountSources) {
    this.#sources = sources;
  }

  /** Yields the body of the response. `callerLeft` ends the count. @throws HttpError 429, before the first chunk */
  async *respond(
    request: CountRequest,
    callerLeft: AbortSignal,
    withProgress: boolean = false,
  ): AsyncGenerator<string> {
    using _ = this.#limit.enter("counts");
    const stop = new AbortController();
    const signal = AbortSignal.any([callerLeft, stop.signal]);
    const count = new CellCount(this.#sources, request, signal);
    const endsAt = performance.now() + COUNT_MINUTES_MAX * 60_000;
    try {
      const reading = count.read();
      while (!signal.aborted && !(await endsWithin(reading, COUNT_HEARTBEAT_MS))) {
        if (performance.now() < endsAt) yield withProgress ? `${escapedJson(count.progress)}\n` : "\n";
        else stop.abort(new Error(`the count has stopped at its limit of ${COUNT_MINUTES_MAX} minutes`));
      }
      if (!callerLeft.aborted) yield `${escapedJson(await count.result())}\n`;
    } finally {
      stop.abort();
    }
  }
}
