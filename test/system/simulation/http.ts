/**
 * HTTP between simulated processes, so that the real client and the nodes' real ports work in virtual time. No socket
 * is opened. Each part of a response is a callback in the caller's process, or its code would go on inside the node's.
 */
import { spyOn } from "bun:test";
import * as timers from "node:timers/promises";
import type { Simulation } from "./simulation.ts";
import { SimulatedProcess, type VirtualTime } from "./virtual-time.ts";

interface Listener {
  readonly port: number;
  readonly fetch: (request: Request, server: object) => Promise<Response>;
  /** One function for each open request, which breaks its connection. */
  readonly resets: Set<() => void>;
  readonly process: SimulatedProcess;
}

const HOST = "127.0.0.1";
const LATENCY_MS = 1;
const LIMIT_MS = 7_200_000;

export const nodeUrls = ({ names }: Simulation): string[] => names.map((_, index) => `http://${HOST}:${index + 1}`);

/** Call this before the nodes start. It replaces `fetch`, `Bun.serve`, and the timers that only HTTP clients use. */
export function simulateHttp(cell: Simulation): Disposable {
  const { time, names } = cell;
  for (const [index, name] of names.entries()) cell.configure(name, { httpListen: { host: HOST, port: index + 1 } });
  const listeners = new Map<number, Listener>();
  const serve = ({ port, fetch }: Listener): object => {
    const listener: Listener = { port, fetch, resets: new Set(), process: time.current! };
    const stop = (): void => {
      listeners.delete(port);
      for (const reset of listener.resets) reset();
    };
    listeners.set(port, listener);
    listener.process.onDeath.push(stop);
    return { port, stop };
  };
  const send = async (url: URL | string, init: RequestInit): Promise<Response> => {
    const listener = listeners.get(Number(new URL(url).port));
    if (listener === undefined) throw Object.assign(new Error("connection refused"), { code: "ECONNREFUSED" });
    return exchange(time, listener, new URL(url), init);
  };
  const spies = new DisposableStack();
  spies.use(spyOn(Bun, "serve")).mockImplementation(serve as never);
  spies.use(spyOn(globalThis, "fetch")).mockImplementation(send as never);
  spies.use(spyOn(timers, "setTimeout")).mockImplementation((ms = 0) => Bun.sleep(ms) as never);
  spies.use(spyOn(timers, "setImmediate")).mockImplementation(() => Bun.sleep(0) as never);
  spies.use(spyOn(AbortSignal, "timeout")).mockImplementation((ms) => {
    const controller = new AbortController();
    setTimeout(() => controller.abort(new DOMException("timed out", "TimeoutError")), ms);
    return controller.signal;
  });
  return spies;
}

function exchange(time: VirtualTime, listener: Listener, url: URL, init: RequestInit): Promise<Response> {
  const { process, resets } = listener;
  const caller = time.current;
  const head = Promise.withResolvers<Response>();
  const left = new AbortController();
  let writer: ReadableStreamDefaultController<Uint8Array>;
  const body = new ReadableStream<Uint8Array>({
    start: (controller) => void (writer = controller),
    cancel: () => void resets.delete(reset),
  });
  const reply = (deliver: () => void): void =>
    void time.after(LATENCY_MS, () => resets.has(reset) && deliver(), caller);
  const reset = (): void =>
    reply(() => {
      const error: unknown = init.signal?.reason ?? Object.assign(new Error("reset"), { code: "ECONNRESET" });
      resets.delete(reset);
      head.reject(error);
      writer.error(error);
      time.after(LATENCY_MS, () => left.abort(), process);
    });
  const respond = async (): Promise<void> => {
    const request = new Request(url.href, { ...init, signal: left.signal });
    request.headers.set("host", url.host);
    // A node limits the requests of each address, and one process stands for many applications here.
    const server = { requestIP: () => ({ address: String(time.events) }), timeout: () => undefined };
    const response = await listener.fetch(request, server);
    reply(() => head.resolve(new Response(body, { status: response.status, headers: response.headers })));
    for await (const chunk of response.body!) reply(() => writer.enqueue(Buffer.from(chunk)));
    reply(() => {
      resets.delete(reset);
      writer.close();
    });
  };
  resets.add(reset);
  init.signal?.addEventListener("abort", reset);
  time.after(LATENCY_MS, () => void respond().catch(reset), process);
  return head.promise;
}

/** Runs `main` in a process of its own, which outlives the nodes, and lets the time pass until it has ended. */
export function runApplication<T>(cell: Simulation, main: () => Promise<T>): T {
  const name = "application";
  const process = new SimulatedProcess(cell.time, { name, pid: 1, host: name, random: cell.random.split(name) });
  let end: PromiseSettledResult<T> | undefined;
  process.enter(() => void Promise.allSettled([main()]).then(([result]) => (end = result)));
  cell.until(() => end !== undefined, LIMIT_MS);
  if (end === undefined) throw new Error(`the application has not ended after ${LIMIT_MS} ms`);
  if (end.status === "rejected") throw end.reason;
  return end.value;
}
