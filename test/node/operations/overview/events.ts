import type { Overview } from "../../../../src/admin/api/overview.ts";

/** Reads `/events` as the dashboard does. */
export class Events implements Disposable {
  readonly all: Overview[] = [];
  /** Resolves when the stream has ended, however it ends. */
  readonly ended: Promise<void>;
  readonly #left = new AbortController();

  constructor(url: string, headers: Record<string, string> = {}) {
    this.ended = this.#read(url, headers).catch(() => undefined);
  }

  /** Returns the first event from now on that `matches`. */
  async until(matches: (overview: Overview) => boolean, limitMs = 45_000): Promise<Overview> {
    const from = this.all.length;
    for (const end = performance.now() + limitMs; performance.now() < end; await Bun.sleep(20)) {
      const found = this.all.slice(from).find(matches);
      if (found !== undefined) return found;
    }
    throw new Error(`no event with ${matches.toString()}; the last one was ${JSON.stringify(this.all.at(-1))}`);
  }

  [Symbol.dispose](): void {
    this.#left.abort();
  }

  async #read(url: string, headers: Record<string, string>): Promise<void> {
    const { body } = await fetch(`${url}/events`, { headers, signal: this.#left.signal });
    let rest = "";
    for await (const text of body!.pipeThrough(new TextDecoderStream())) {
      const events = (rest + text).split("\n\n");
      rest = events.pop()!;
      this.all.push(...events.map((event) => JSON.parse(event.replace(/^data: /, ""))));
    }
  }
}
