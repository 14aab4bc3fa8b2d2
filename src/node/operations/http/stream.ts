/** Turns an async iterable into a streaming HTTP response, for the progress of actions and the dashboard's events. */

interface StreamHooks {
  readonly signal: AbortSignal;
  /** Its place among the open streams, which is given up however the response ends. */
  readonly place: Disposable | null;
  /** Called before each chunk. It throws to end the response. */
  readonly beforeChunk: () => void;
}

/** Waits for the first chunk before it returns, so that an early error can still become an HTTP status. */
export async function streamed(
  contentType: string,
  chunks: AsyncIterable<string>,
  { signal, place, beforeChunk }: StreamHooks,
): Promise<Response> {
  // Without `x-accel-buffering`, nginx holds the chunks back until its buffer is full.
  const headers = { "content-type": contentType, "x-accel-buffering": "no" };
  async function* checked(): AsyncGenerator<string, void> {
    using _ = place;
    if (signal.aborted) return;
    for await (const chunk of chunks) {
      beforeChunk();
      yield chunk;
    }
  }
  const rest = checked();
  // The response is over, so an error in the iterator's clean-up has nowhere to go.
  const end = (): void => void rest.return().catch(() => {});
  signal.addEventListener("abort", end);
  const first = await rest.next();
  if (first.done === true) return new Response("", { headers });
  const body = new ReadableStream<string>({
    start: (controller) => controller.enqueue(first.value),
    async pull(controller) {
      // The status has been sent, so an error can only end the stream. The reader notices that the last line is
      // missing.
      const next = await rest.next().catch(() => null);
      if (next?.done === false) controller.enqueue(next.value);
      else controller.close();
    },
    cancel: end,
  });
  return new Response(body, { headers });
}
