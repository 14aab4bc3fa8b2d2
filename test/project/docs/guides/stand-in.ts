/** A stand-in for the reader's HTTP service, such as a bank, on the loopback interface. */
export interface StandIn extends Disposable {
  readonly url: string;
  /** Returns the code with this service in place of the printed address. */
  readonly addressIn: (code: string, printed: string) => string;
}

export function startStandIn(answer: (request: Request) => Response | Promise<Response>): StandIn {
  const server = Bun.serve({ hostname: "127.0.0.1", port: 0, idleTimeout: 0, fetch: answer });
  const url = server.url.origin;
  return {
    url,
    addressIn(code, printed) {
      if (!code.includes(printed)) throw new Error(`expected the address ${printed} in\n${code}`);
      return code.replaceAll(printed, url);
    },
    [Symbol.dispose]: () => void server.stop(true),
  };
}

export function respond(status: number, headers: Record<string, string> = {}): Response {
  return new Response(null, { status, headers });
}
