/** An HTTP port with one route of each kind. */
import { connect } from "node:net";
import { type HttpOptions, type HttpServer, openHttp } from "../../../../src/node/operations/http/server.ts";
import { json, type Route } from "../../../../src/node/operations/http/route.ts";
import { NodeMetrics } from "../../../../src/node/operations/metrics/metrics.ts";
import { nodeStatus, vitals } from "../../../admin/api/node-fixture.ts";

export const JSON_TYPE = { "content-type": "application/json" };

export interface Answer {
  readonly code: number;
  readonly body: string;
}

export class TestPort implements AsyncDisposable {
  acted = 0;
  streams = 0;
  readonly #server: HttpServer;
  readonly #host: string;

  constructor({ routes = [], ...options }: Partial<HttpOptions> = {}) {
    this.#host = options.listen?.host === "::1" ? "::1" : "127.0.0.1";
    const own: Route[] = [
      { path: "/page", access: "open", respond: () => new Response("shell") },
      { path: "/look", access: "read", respond: ({ seesPayloads }) => json({ seesPayloads }) },
      { path: "/watch", access: "read", respond: (call) => call.stream("text/plain", this.#ticks(call.signal)) },
      { path: "/act", access: "act", respond: () => json({ acted: ++this.acted }) },
    ];
    this.#server = openHttp({
      listen: { host: "127.0.0.1", port: 0 },
      status: () => nodeStatus(),
      metrics: new NodeMetrics(vitals()),
      routes: [...own, ...routes],
      ...options,
    });
  }

  get port(): number {
    return this.#server.port;
  }

  fetch(path: string, init: RequestInit = {}): Promise<Response> {
    return fetch(`http://${this.#host === "::1" ? "[::1]" : this.#host}:${this.port}${path}`, init);
  }

  async get(path: string, headers: Readonly<Record<string, string>> = {}): Promise<Answer> {
    return answerOf(await this.fetch(path, { headers }));
  }

  async post(path: string, headers: Readonly<Record<string, string>> = {}): Promise<Answer> {
    return answerOf(await this.fetch(path, { method: "POST", body: "{}", headers: { ...JSON_TYPE, ...headers } }));
  }

  /** For requests that `fetch` does not send. Returns the status. */
  raw(...lines: readonly string[]): Promise<number> {
    return new Promise((resolve, reject) => {
      const socket = connect(this.port, this.#host, () => socket.write(`${lines.join("\r\n")}\r\n\r\n`));
      socket.on("error", reject).once("data", (data) => {
        socket.destroy();
        resolve(Number(String(data).split(" ")[1]));
      });
    });
  }

  async *#ticks(signal: AbortSignal): AsyncGenerator<string> {
    this.streams++;
    try {
      for (; !signal.aborted; await Bun.sleep(20)) yield "tick\n";
    } finally {
      this.streams--;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server[Symbol.asyncDispose]();
  }
}

async function answerOf(response: Response): Promise<Answer> {
  return { code: response.status, body: await response.text() };
}
