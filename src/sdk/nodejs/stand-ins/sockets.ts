/**
 * `Bun.listen`, `Bun.connect` and `Bun.serve` for Node.js, for the peer links and the HTTP port. One difference stays:
 * Node.js opens a port asynchronously, so callers wait for `whenListening`.
 */
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { pipeline } from "node:stream/promises";
import { HOST_LOOKUP } from "../../../util/host-lookup.ts";

interface Endpoint {
  readonly hostname: string;
  readonly port: number;
}

interface SocketHandlers {
  open(socket: object): void;
  data(socket: object, chunk: Buffer): void;
  drain(socket: object): void;
  close(socket: object, error?: Error): void;
}

interface Listener {
  port: number;
  readonly listening: Promise<void>;
  stop(closesConnections?: boolean): Promise<void>;
}

function open(server: net.Server, { hostname, port }: Endpoint): Listener {
  // `closeAllConnections` would miss a connection that has not finished its TLS handshake, and a stop would wait for it.
  const connections = new Set<net.Socket>();
  server.on("connection", (each: net.Socket) => connections.add(each.on("close", () => connections.delete(each))));
  // Without `exclusive`, the workers of `node:cluster` or pm2 would share the port. A later error is one of `accept`,
  // such as EMFILE, and must not end the process.
  server.listen({ host: hostname, port, exclusive: true }).on("error", () => undefined);
  const listener: Listener = {
    port,
    listening: once(server, "listening").then(() => void (listener.port = (server.address() as net.AddressInfo).port)),
    stop: (closesConnections = false) =>
      new Promise((resolve) => {
        server.close(() => resolve());
        if (closesConnections) for (const each of connections) each.destroy();
      }),
  };
  return listener;
}

export function listen(options: Endpoint & { readonly socket: SocketHandlers }): Listener {
  const server = net.createServer((connection) => attach(connection, options.socket));
  return open(server, options);
}

export async function connect({
  hostname,
  port,
  socket,
}: Endpoint & { readonly socket: SocketHandlers }): Promise<void> {
  const connection = net.connect({ host: hostname, port, ...HOST_LOOKUP });
  await once(connection, "connect");
  attach(connection, socket);
}

function attach(connection: net.Socket, handlers: SocketHandlers): void {
  const socket = {
    remoteAddress: connection.remoteAddress ?? "",
    setNoDelay: (isOn: boolean) => connection.setNoDelay(isOn),
    shutdown: () => connection.end(),
    terminate: () => connection.destroy(),
    /** Returns how many bytes it took, or -1 if the socket is closed. */
    write(bytes: Uint8Array): number {
      if (!connection.writable) return -1;
      if (connection.writableNeedDrain) return 0;
      connection.write(Buffer.from(bytes)); // Node.js keeps the buffer, and the caller reuses it
      return bytes.length;
    },
  };
  let failure: Error | undefined;
  connection
    .on("data", (chunk: Buffer) => handlers.data(socket, chunk))
    .on("drain", () => handlers.drain(socket))
    .on("error", (error) => (failure = error))
    .on("close", () => handlers.close(socket, failure));
  handlers.open(socket);
}

/** What the routes read of a `Request`. The real class refuses some hosts and methods that the routes must answer. */
interface IncomingRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: Headers;
  readonly signal: AbortSignal;
  readonly body: http.IncomingMessage;
  readonly socket: net.Socket;
}

interface ServeOptions extends Endpoint {
  readonly tls?: https.ServerOptions;
  readonly idleTimeout: number;
  fetch(request: IncomingRequest, server: object): Promise<Response>;
}

const SERVER = {
  requestIP: ({ socket }: IncomingRequest) => ({ address: socket.remoteAddress }),
  timeout: ({ socket }: IncomingRequest, seconds: number) => socket.setTimeout(seconds * 1_000),
};

export function serve(options: ServeOptions): Listener {
  const idleMs = options.idleTimeout * 1_000;
  const server = options.tls ? https.createServer({ ...options.tls, handshakeTimeout: idleMs }) : http.createServer();
  server.timeout = server.keepAliveTimeout = idleMs;
  server.on("request", (incoming: http.IncomingMessage, outgoing: http.ServerResponse) => {
    respond(options, incoming, outgoing).catch(() => outgoing.destroy());
  });
  return open(server, options);
}

async function respond(
  options: ServeOptions,
  body: http.IncomingMessage,
  outgoing: http.ServerResponse,
): Promise<void> {
  const callerLeft = new AbortController();
  outgoing.on("close", () => outgoing.writableFinished || callerLeft.abort());
  const headers = new Headers(Object.entries(body.headersDistinct).map(([name, values]) => [name, values!.join(", ")]));
  const request = {
    method: body.method!,
    url: body.url!,
    headers,
    signal: callerLeft.signal,
    body,
    socket: body.socket,
  };
  const response = await options.fetch(request, SERVER);
  outgoing.writeHead(response.status, Object.fromEntries(response.headers));
  await pipeline(response.body ?? [], outgoing);
}
