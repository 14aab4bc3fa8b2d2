/** A debugger that attaches through the inspector's protocol, as an editor does: WebKit's for Bun, V8's for Node.js. */
import { waitUntil } from "./servers/processes.ts";

const WAIT_MS = 120_000;

export class Debugger implements Disposable {
  readonly #socket: WebSocket;
  readonly #answers = new Map<number, () => void>();
  #isPaused = false;

  private constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.addEventListener("message", ({ data }) => {
      const { id = 0, method } = JSON.parse(data as string) as { id?: number; method?: string };
      this.#answers.get(id)?.();
      if (method === "Debugger.paused") this.#isPaused = true;
    });
  }

  /** Waits for the inspector, and lets a process that waits begin. It then stops at each `debugger` statement. */
  static async attach(url: string, runtime: "bun" | "node" = "bun"): Promise<Debugger> {
    let socket = new WebSocket(url);
    const isOpen = (): boolean => {
      if (socket.readyState === WebSocket.CLOSED) socket = new WebSocket(url);
      return socket.readyState === WebSocket.OPEN;
    };
    await waitUntil(() => `an inspector at ${url}`, isOpen, WAIT_MS, 20);
    const attached = new Debugger(socket);
    await attached.#call("Debugger.enable");
    await attached.#call("Debugger.setBreakpointsActive", { active: true });
    if (runtime === "bun") await attached.#call("Debugger.setPauseOnDebuggerStatements", { enabled: true });
    await attached.#call(runtime === "bun" ? "Inspector.initialized" : "Runtime.runIfWaitingForDebugger");
    return attached;
  }

  async paused(): Promise<void> {
    await waitUntil(
      () => "a breakpoint",
      () => this.#isPaused,
      WAIT_MS,
      10,
    );
  }

  /** Waits for the next breakpoint, stays there for `ms`, and goes on. */
  async stayFor(ms: number): Promise<void> {
    await this.paused();
    await Bun.sleep(ms);
    this.#isPaused = false;
    await this.#call("Debugger.resume");
  }

  #call(method: string, params: object = {}): Promise<void> {
    if (this.#socket.readyState !== WebSocket.OPEN) throw new Error(`the process has ended before ${method}`);
    return new Promise((resolve) => {
      const id = this.#answers.size + 1;
      this.#answers.set(id, resolve);
      this.#socket.send(JSON.stringify({ id, method, params }));
    });
  }

  [Symbol.dispose](): void {
    this.#socket.close();
  }
}
