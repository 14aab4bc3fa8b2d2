/** The globals of Bun that a node uses, for Node.js. Each has only what a node calls; a test compares the two. */
import { resolveObjectURL } from "node:buffer";
import { Worker as Thread } from "node:worker_threads";
import { hash } from "./hashes.ts";
import { connect, listen, serve } from "./sockets.ts";

export const Bun = {
  hash,
  listen,
  connect,
  serve,
  isStandaloneExecutable: false,
  sleep: (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, Math.max(0, ms))),
  /** Its one use is to minify the dashboard's script, which `bundle.ts` has done already. */
  Transpiler: class {
    transformSync = (code: string): string => code;
  },
  // These two only save time or memory on Bun.
  gc(): void {},
  peek: { status: (): string => "pending" },
};

/** A thread whose code is the CommonJS text of a `blob:` URL. That text can only be read asynchronously. */
export class Worker {
  readonly #thread: Promise<Thread>;

  constructor(url: string) {
    // With the process's flags and variables, the thread would run the application's preloads, such as an APM agent.
    const options = { eval: true, execArgv: [], env: {} };
    this.#thread = resolveObjectURL(url)!
      .text()
      .then((code) => new Thread(code, options));
  }

  addEventListener(type: "error" | "close", listener: (event: unknown) => void): void {
    this.#thread.then((thread) => thread.on(type === "close" ? "exit" : type, listener), listener);
  }

  postMessage(message: unknown): void {
    this.#whenStarted((thread) => thread.postMessage(message));
  }

  unref(): void {
    this.#whenStarted((thread) => thread.unref());
  }

  terminate(): void {
    this.#whenStarted((thread) => thread.terminate());
  }

  /** The listeners hear of a thread that could not start. */
  #whenStarted(action: (thread: Thread) => unknown): void {
    this.#thread.then(action).catch(() => undefined);
  }
}
