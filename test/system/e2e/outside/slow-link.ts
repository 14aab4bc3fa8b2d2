import { connect, createServer, type Server, type Socket } from "node:net";

/** Listens at `host`, and passes everything on to the same port of 127.0.0.1. */
export function slowLink({ host, port }: { host: string; port: number }, delayMs: number): Server {
  const server = createServer((near) => {
    const far = connect({ host: "127.0.0.1", port });
    passLater(near, far, delayMs);
    passLater(far, near, delayMs);
  });
  return server.listen(port, host);
}

function passLater(from: Socket, to: Socket, delayMs: number): void {
  from.setNoDelay(true);
  from.on("data", (bytes) => setTimeout(() => to.write(bytes), delayMs));
  from.on("error", () => undefined);
  from.on("close", () => setTimeout(() => to.destroy(), delayMs));
}
