import type { Server } from "bun";
import { freePort } from "../../../support/servers/processes.ts";

type Answer = (request: Request) => Response | Promise<Response>;

/** A port for the handlers' service. It refuses connections until `serve` is called. */
export class Endpoint implements AsyncDisposable {
  readonly #port: number;
  #server: Server<undefined> | null = null;

  private constructor(port: number) {
    this.#port = port;
  }

  static async reserve(): Promise<Endpoint> {
    return new Endpoint(await freePort());
  }

  get url(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  serve(fetch: Answer = () => new Response("done")): void {
    this.#server = Bun.serve({ hostname: "127.0.0.1", port: this.#port, idleTimeout: 0, fetch });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server?.stop(true);
  }
}
