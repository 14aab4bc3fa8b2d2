/**
 * A fake payment provider with one correct way to look up an effect, and several wrong ones. A view that lags does so
 * by one look-up, so no test depends on time.
 */
export class Provider implements AsyncDisposable {
  /** `<step> <reference>`, for each request that had an effect. */
  readonly booked: string[] = [];
  readonly #lookUps = new Map<string, number>();
  readonly #cache = new Map<string, boolean>();
  readonly #server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: (request) => this.#answer(request) });

  get url(): string {
    return this.#server.url.origin;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.stop(true);
  }

  async #answer(request: Request): Promise<Response> {
    const [, step = "", reference = "", view = ""] = new URL(request.url).pathname.split("/").map(decodeURIComponent);
    const key = `${step} ${reference}`;
    if (request.method === "POST") {
      if (step === "broken") return new Response(null, { status: 500 });
      this.booked.push(key);
      await Bun.sleep(20);
      return new Response(null, { status: step === "accept" ? 202 : 200 });
    }
    const isBooked = this.booked.includes(key);
    const lookUps = (this.#lookUps.get(key) ?? 0) + Number(isBooked);
    this.#lookUps.set(key, lookUps);
    const views: Readonly<Record<string, boolean>> = {
      "": isBooked,
      lagging: lookUps > 1,
      cached: this.#cache.getOrInsert(key, isBooked),
      refusing: lookUps === 1,
    };
    return new Response(null, { status: views[view] === true ? 200 : 404 });
  }
}
