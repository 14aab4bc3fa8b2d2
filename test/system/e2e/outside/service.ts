/**
 * An HTTP service that does what a request asks for, and then may answer late, with an error or not at all.
 *
 *     POST or PUT /<thing>[/<name>]   does the thing
 *     GET /<thing>/<reference>        200 if the thing was done, else 404
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";

/** With "refuses" and "429" the service does nothing. With all others it does what the request asks for. */
export type ServiceFault = "" | "late" | "breaks" | "500" | "503" | "429" | "refuses";

/** `before`: the number of earlier requests for the same thing and reference. */
export type FaultPlan = (thing: string, reference: string, before: number) => ServiceFault;

/** Only the first request for a reference meets a fault. The number at the end of the reference chooses the fault. */
export function firstHas(troubles: readonly ServiceFault[]): FaultPlan {
  return (_thing, reference, before) => (before > 0 ? "" : troubles[Number(/\d+$/.exec(reference)) % troubles.length]!);
}

export interface ServiceOptions {
  readonly trouble: FaultPlan;
  readonly lateMs: number;
  /** One look-up in this many fails with 503. 0: none fails. */
  readonly failingLookUps?: number;
}

const WORK_MS = 20;

export class Service implements AsyncDisposable {
  readonly done = new Map<string, number>();
  readonly #asked = new Map<string, number>();
  readonly #failedLookUps = new Set<string>();
  readonly #keys = new Set<string>();
  readonly #references = new Map<string, string>();
  readonly #sockets = new Set<Socket>();
  readonly #options: ServiceOptions;
  #server: Server | null = null;
  #port = 0;
  #lookUps = 0;

  private constructor(options: ServiceOptions) {
    this.#options = options;
  }

  static async start(options: ServiceOptions): Promise<Service> {
    const service = new Service(options);
    await service.up();
    return service;
  }

  get url(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  async up(): Promise<void> {
    const server = createServer((request, response) => void this.#answer(request, response));
    server.on("connection", (socket: Socket) => {
      this.#sockets.add(socket);
      socket.on("close", () => this.#sockets.delete(socket));
    });
    await new Promise<void>((listening) => void server.listen(this.#port, "127.0.0.1", listening));
    this.#port = (server.address() as AddressInfo).port;
    this.#server = server;
  }

  async down(): Promise<void> {
    const server = this.#server;
    this.#server = null;
    if (server === null) return;
    const closed = new Promise((resolve) => server.close(resolve));
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  times(thing: string, reference: string): number {
    return this.done.get(`${thing}/${reference}`) ?? 0;
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url!, this.url);
    const [thing = "", name = ""] = url.pathname.slice(1).split("/").map(decodeURIComponent);
    let text = "";
    for await (const chunk of request) text += String(chunk);
    if (request.method === "GET") this.#lookUp(response, thing, name || url.searchParams.get("reference"), name === "");
    else await this.#work(request, response, { thing, name, body: text === "" ? {} : JSON.parse(text) });
  }

  #lookUp(response: ServerResponse, thing: string, reference: string | null, wantsList: boolean): void {
    const { failingLookUps = 0 } = this.#options;
    const found = this.done.has(`${thing}/${reference}`);
    const key = `${thing}/${reference}`;
    // Each look-up fails at most once, so that a handler which asks again succeeds.
    if (failingLookUps > 0 && ++this.#lookUps % failingLookUps === 0 && !this.#failedLookUps.has(key)) {
      this.#failedLookUps.add(key);
      response.writeHead(503).end();
    } else if (wantsList) response.writeHead(200).end(JSON.stringify(found ? [{ reference }] : []));
    else
      response
        .writeHead(found ? 200 : 404)
        .end(JSON.stringify({ reference: this.#references.get(reference ?? "") ?? reference }));
  }

  async #work(
    request: IncomingMessage,
    response: ServerResponse,
    { thing, name, body }: { readonly thing: string; readonly name: string; readonly body: { reference?: string } },
  ): Promise<void> {
    const reference = thing === "accounts" ? name : (body.reference ?? name);
    const key = `${thing}/${reference}`;
    const before = this.#asked.get(key) ?? 0;
    this.#asked.set(key, before + 1);
    const trouble = this.#options.trouble(thing, reference, before);
    await Bun.sleep(WORK_MS);
    if (trouble === "refuses" || trouble === "429") {
      response.writeHead(trouble === "429" ? 429 : 503).end();
      return;
    }
    if (thing === "accounts" && this.done.has(key)) {
      response.writeHead(409).end();
      return;
    }
    const once = request.headers["idempotency-key"];
    if (typeof once !== "string" || !this.#keys.has(once)) this.done.set(key, (this.done.get(key) ?? 0) + 1);
    if (typeof once === "string") this.#keys.add(once);
    if (thing === "accounts") this.#references.set(name, body.reference ?? "");
    if (trouble === "late") await Bun.sleep(this.#options.lateMs);
    if (trouble === "breaks") request.socket.destroy();
    else response.writeHead(/^\d/.test(trouble) ? Number(trouble) : 200).end("done");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.down();
  }
}
