/** A service on loopback that responds with the bytes that a test chooses. */
import { type AddressInfo, createServer, type Socket } from "node:net";

export interface Received {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
  /** The number of its connection, from 1. */
  readonly connection: number;
}

export interface RawService extends Disposable {
  readonly url: string;
  readonly requests: readonly Received[];
}

export function reply(status: number, body = "", headers: readonly string[] = []): string {
  return [`HTTP/1.1 ${status} X`, `Content-Length: ${Buffer.byteLength(body)}`, ...headers, "", body].join("\r\n");
}

/** A text that `answer` returns is written to the socket. */
export async function rawService(answer: (request: Received, socket: Socket) => unknown): Promise<RawService> {
  const requests: Received[] = [];
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    const connection = sockets.push(socket.on("error", () => undefined));
    let bytes = Buffer.alloc(0);
    socket.on("data", (more: Buffer) => {
      bytes = Buffer.concat([bytes, more]);
      const headEnd = bytes.indexOf("\r\n\r\n");
      if (headEnd < 0) return;
      const [first, ...lines] = bytes.toString("latin1", 0, headEnd).split("\r\n");
      const headers = Object.fromEntries(
        lines.map((line) => [line.split(":")[0]!.toLowerCase(), line.slice(line.indexOf(":") + 2)]),
      );
      const end = headEnd + 4 + Number(headers["content-length"] ?? 0);
      if (bytes.length < end) return;
      const [method, path] = first!.split(" ") as [string, string];
      const request = { method, url: new URL(path, url), headers, body: bytes.subarray(headEnd + 4, end), connection };
      bytes = bytes.subarray(end);
      requests.push(request);
      const text = answer(request, socket);
      if (typeof text === "string") socket.write(text);
    });
  });
  await new Promise<void>((listening) => server.listen(0, "127.0.0.1", listening));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    url,
    requests,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
