/** The socket of the HTTP port. With TLS, it switches to a new certificate when the files change. */
import { type Address, formatAddress, whenListening } from "../../../util/address.ts";
import { listenError } from "../../../util/errors.ts";
import type { TlsFiles, TlsOptions } from "../../../util/files/tls-files.ts";

export type Server = ReturnType<typeof Bun.serve>;
type RequestHandler = (request: Request, server: Server) => Promise<Response>;

/**
 * No limit here, because Bun would refuse a larger body without an explanation. The routes set limits in `readBody`.
 */
const REQUEST_BYTES_MAX = Number.MAX_SAFE_INTEGER;
const IDLE_SECONDS = 10;
const LOOK_AT_FILES_MS = 1_000;

export class HttpListener implements AsyncDisposable {
  port: number;
  readonly #host: string;
  readonly #handler: RequestHandler;
  readonly #timer: ReturnType<typeof setInterval> | undefined;
  /** The servers of former certificates, until their last requests and streams have ended. */
  readonly #ending = new Set<Server>();
  /** null if the port could not be opened again after a change of the certificate. */
  #server: Server | null;
  #served: TlsOptions | undefined;

  /** @throws VouchError "configuration" when the address cannot be opened. */
  constructor(address: Address, handler: RequestHandler, tls?: TlsFiles) {
    this.#host = address.host;
    this.#handler = handler;
    try {
      this.#server = this.#serve(address.port, tls?.options());
    } catch (error) {
      throw listenError("http-listen", formatAddress(address), error);
    }
    this.port = this.#server.port ?? address.port;
    this.#timer = tls && setInterval(() => this.#follow(tls.options()), LOOK_AT_FILES_MS);
  }

  /** `port` is final once this has resolved. @throws as the constructor does */
  async listening(): Promise<void> {
    const server = this.#server!;
    await whenListening(server).catch((error: unknown) => {
      throw listenError("http-listen", formatAddress({ host: this.#host, port: this.port }), error);
    });
    this.port = server.port ?? this.port;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all([this.#server, ...this.#ending].map(async (server) => server?.stop(true)));
  }

  /**
   * Bun's `reload` keeps the old certificate. So the old server stops listening, and a new one opens the port at once.
   */
  #follow(wanted: TlsOptions): void {
    const old = this.#server;
    const served = this.#served;
    if (old !== null && wanted.cert === served?.cert) return;
    if (old !== null) {
      this.#ending.add(old);
      void old.stop().then(() => this.#ending.delete(old));
    }
    this.#server = this.#tryToServe(wanted) ?? this.#tryToServe(served);
  }

  /** After a failure, the next look at the files tries again. */
  #tryToServe(tls: TlsOptions | undefined): Server | null {
    try {
      const server = this.#serve(this.port, tls);
      whenListening(server).catch(() => (this.#server = null));
      return server;
    } catch {
      return null;
    }
  }

  #serve(port: number, tls: TlsOptions | undefined): Server {
    const server = Bun.serve({
      hostname: this.#host,
      port,
      ...(tls && { tls: { cert: tls.cert!, key: tls.key! } }),
      idleTimeout: IDLE_SECONDS,
      maxRequestBodySize: REQUEST_BYTES_MAX,
      development: false,
      // Otherwise `development: false` would let two processes open the same port, and each request could reach either
      // of them.
      reusePort: false,
      fetch: this.#handler,
    });
    this.#served = tls;
    return server;
  }
}
