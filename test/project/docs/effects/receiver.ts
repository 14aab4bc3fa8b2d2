/** The service behind a module. Unless it is told to, it recognises no repeat: each POST or PUT is an effect. */
import { once } from "node:events";
import { type Fault, FAULTS } from "./faults.ts";

/** For the recipe that needs a schema registry. */
const AVRO_SCHEMA = { type: "record", name: "Shipment", namespace: "shop", fields: [{ name: "to", type: "string" }] };

interface Effect {
  readonly fault: Fault;
  readonly path: string;
  readonly reference: string | undefined;
}

export class Receiver implements Disposable {
  readonly #effects: Effect[] = [];
  readonly #idempotentBy: ((request: Request, body: string) => string | null) | undefined;
  readonly #keys = new Set<string>();
  readonly #server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    fetch: (request) => (request.method === "GET" ? this.#lookUp(request) : this.#take(request)),
  });
  readonly url: string = this.#server.url.origin;

  /** Requests for which `idempotentBy` returns the same key have one effect. */
  constructor(idempotentBy?: (request: Request, body: string) => string | null) {
    this.#idempotentBy = idempotentBy;
  }

  /** The number of the task's effects on each path that it has reached. */
  count(fault: Fault): number[] {
    const own = this.#effects.filter((effect) => effect.fault === fault);
    return [...Map.groupBy(own, ({ path }) => path).values()].map(({ length }) => length);
  }

  [Symbol.dispose](): void {
    void this.#server.stop(true);
  }

  /**
   * Lists the effects at a path that have a reference, or answers as `httpTasks` expects. Any other GET has no route,
   * like a reference in a path behind Flask. Two modules also download something.
   */
  #lookUp(request: Request): Response {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === "/schemas/ids/1") return Response.json({ schema: JSON.stringify(AVRO_SCHEMA) });
    if (pathname.startsWith("/exports/")) return new Response(pathname);
    const key = searchParams.get("idempotency_key");
    if (key !== null)
      return new Response(this.#effects.some(({ reference }) => reference === key) ? "executed" : "not-executed");
    const id = searchParams.get("reference") ?? searchParams.get("id");
    if (id === null) return new Response("no such route", { status: 404 });
    const found = this.#effects.filter(({ path, reference }) => path === pathname && reference === id);
    return Response.json(found.map(({ reference }) => ({ id, reference })));
  }

  async #take(request: Request): Promise<Response> {
    const body = await request.text();
    const key = this.#idempotentBy?.(request, body) ?? crypto.randomUUID();
    if (this.#keys.has(key)) return new Response("done before");
    this.#keys.add(key);
    const path = decodeURIComponent(new URL(request.url).pathname);
    const { headers } = request;
    const reference =
      headers.get("webhook-id") ?? headers.get("idempotency-key") ?? /"reference":"(.+?)"/.exec(body)?.[1];
    const faults = FAULTS.filter((fault) => (path + body).includes(fault)); // a batch can have several
    const firsts = faults.filter((fault) => this.count(fault).length === 0);
    for (const fault of faults) this.#effects.push({ fault, path, reference });
    if (firsts.includes("killed-during")) await once(request.signal, "abort");
    return new Response("done", { status: firsts.includes("bad-gateway") ? 502 : 200 });
  }
}
