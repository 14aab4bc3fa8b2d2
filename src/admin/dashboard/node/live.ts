/**
 * Follows the node's stream of overviews (`/events`), and reconnects with a backoff. It parses the server-sent events
 * itself, because `EventSource` cannot send the header with the token.
 */
import { useState } from "preact/hooks";
import { type Access, ONLY_LOCAL } from "../../api/access.ts";
import type { Overview } from "../../api/overview.ts";
import { parseAnswer } from "./parse-answer.ts";
import { Refused, request, requestJson, describeRequestError } from "./request.ts";
import { sleep, useWhileVisible } from "../hooks.ts";
import { readLines } from "../../../util/read-lines.ts";

/** A stream that is silent for this long counts as lost: a frozen process or a cut cable leaves the connection open. */
const SILENCE_MS = 15_000;
const RETRY_MS = { first: 250, most: 4_000 };

export interface Live {
  readonly access: Access | null;
  /** The last overview received; null before the first. */
  readonly overview: Overview | null;
  /** Why no overviews arrive now; "" if they do. */
  readonly errorText: string;
  readonly lacksToken: boolean;
}

/** If the node demands a token, this stops retrying. It starts again when `tokensGiven` changes. */
export function useLive(tokensGiven: number): Live {
  const [live, setLive] = useState<Live>({ access: null, overview: null, errorText: "", lacksToken: false });
  useWhileVisible(
    async (signal) => {
      for (let waitMs = RETRY_MS.first; !signal.aborted; waitMs = Math.min(2 * waitMs, RETRY_MS.most)) {
        try {
          for await (const { access, overview } of overviews(signal)) {
            setLive({ access, overview, errorText: "", lacksToken: false });
            waitMs = RETRY_MS.first;
          }
        } catch (error) {
          if (signal.aborted) return;
          const lacksToken =
            error instanceof Refused && [401, 403].includes(error.status) && !error.message.startsWith(ONLY_LOCAL);
          setLive((last) => ({ ...last, errorText: describeRequestError(error), lacksToken }));
          if (lacksToken) return;
        }
        await sleep(waitMs);
      }
    },
    [tokensGiven],
  );
  return live;
}

async function* overviews(ended: AbortSignal): AsyncGenerator<{ access: Access; overview: Overview }> {
  const silence = new AbortController();
  const signal = AbortSignal.any([ended, silence.signal]);
  let timer = setTimeout(() => silence.abort(), SILENCE_MS);
  try {
    const access = await requestJson<Access>("access", signal);
    for await (const line of readLines(await request("events", signal))) {
      clearTimeout(timer);
      timer = setTimeout(() => silence.abort(), SILENCE_MS);
      if (line.startsWith("data:")) yield { access, overview: parseAnswer<Overview>(line.slice("data:".length)) };
    }
  } finally {
    clearTimeout(timer);
    silence.abort();
  }
}
