/** Turns an async iterable into a streaming HTTP response, for the progress of actions and the dashboard's events. */

interface StreamHooks {
  readonly signal: AbortSignal;
  /** Called exactly once, however the response ends. */
  readonly onEnd: () => void;
  /** Called before each chunk. It throws to end the response. */
  readonly beforeChunk: () => void;
}

/** Waits for the first chunk before it returns, so that an early error can still become an HTTP status. */
export async function streamed(
  contentType: string,
  chunks: AsyncIterable<string>,
  { signal, onEnd, beforeChunk }: StreamHooks,
): Promise<Response> {
  const iterator = chunks[Symbol.asyncIterator]();
  let ended = false;
  const end = (): void => {
    if (ended) return;
    ended = true;
    signal.removeEventListener("abort", end);
    onEnd();
    // The response is over, so an error in the iterator's clean-up has nowhere to go.
    iterator.return?.().catch(() => {});
  };
  const next = async (): Promise<string | null> => {
    try {
      const { done, value } = await iterator.next();
      if (done !== true) {
        beforeChunk();
        return value;
      }
    } catch (error) {
      end();
      throw error;
    }
    end();
    return null;
  };
  signal.addEventListener("abort", end);
  if (signal.aborted) end();
  // Without `x-accel-buffering`, nginx holds the chunks back until its buffer is full.
  const headers = { "content-type": contentType, "x-accel-buffering": "no" };
  const first = ended ? null : await next();
  if (first === null) return new Response("", { headers });
  let cancelled = false;
  const body = new ReadableStream<string>({
    start: (controller) => controller.enqueue(first),
    async pull(controller) {
      // The status has been sent, so an error can only end the stream. The reader notices that the last line is
      // missing.
      const chunk = await next().catch(() => null);
      if (cancelled) return;
      if (chunk === null) controller.close();
      else controller.enqueue(chunk);
    },
    cancel() {
      cancelled = true;
      end();
    },
  });
  return new Response(body, { headers });
}
