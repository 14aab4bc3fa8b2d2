/**
 * One socket between two nodes, owned by a `PeerEndpoint`. It splits the incoming bytes into frames and queues the
 * outgoing ones. With a cell secret, it is "sealed": all bytes pass through the encryption of a `SealedStream`. Both
 * ends use the same code. The states are:
 *
 *   hello    only the proof of a secret, and then the frames of the handshake, are accepted
 *   open     peer messages flow both ways
 *   closing  nothing is accepted, and queued frames are still sent
 *   closed   final
 *
 * Guarantees: `onClosed` is called exactly once. A slow reader costs at most `unsentBytesMax` bytes of memory.
 */
import type { Socket } from "bun";
import assert from "node:assert/strict";
import type { Incarnation } from "../../../core/protocol/identity.ts";
import type { PeerMessage } from "../../../core/protocol/messages.ts";
import { describeError, VouchError } from "../../../util/errors.ts";
import { messageBytesMax, MessageEncoder } from "../wire/codec.ts";
import { FrameParser } from "../wire/frame.ts";
import { helloBytesMax } from "../wire/hello.ts";
import { encodeSideFrame, type SideFrame, sideFrameBytesMax } from "../wire/side-frames.ts";
import type { CellSecrets } from "./cell-secrets.ts";
import type { LinkCounters, LinkSettings } from "./link-settings.ts";
import { MAGIC } from "./proof.ts";
import { SealedStream } from "./sealed-stream.ts";
import { WriteQueue } from "./write-queue.ts";

export interface ConnectionOwner {
  /** `onHello` and `onFrame` throw VouchError to refuse a frame. Then the connection closes. */
  onHello(connection: Connection, body: Uint8Array): void;
  onFrame(connection: Connection, kind: number, body: Uint8Array): void;
  onClosed(connection: Connection, reason: string): void;
  /** The last call for a connection: its socket is gone. */
  onEnded(connection: Connection): void;
}

/** What all connections of a node share. */
export interface ConnectionContext {
  readonly owner: ConnectionOwner;
  readonly settings: LinkSettings;
  readonly counters: LinkCounters;
  readonly secrets: CellSecrets | null;
  readonly acceptsUnsealed: boolean;
}

/** The first byte of an accepted connection shows whether it is sealed. */
export type Origin = "accepted" | "dialled" | "dialled-sealed";

/** A listener that refuses a proof only closes the connection. So the dialling node can only guess why. */
const PROOF_NOT_ANSWERED =
  "it did not accept this node's proof: do the --cell-secret-file of both nodes have a secret in common?";

type State = "hello" | "open" | "closing" | "closed";

/** All connections share this encoder. This is safe because each message is copied before the next one is encoded. */
const encoder = new MessageEncoder();

/** A connection after its handshake, as the runtime gets it. Once it has closed, what is sent is silently dropped. */
export type Link = Pick<
  Connection,
  "number" | "peer" | "outgoing" | "remoteAddress" | "isSealed" | "unsentBytes" | "send" | "sendSideFrame" | "close"
>;

export class Connection {
  /** "" until the handshake is complete. */
  peer: Incarnation = "";
  readonly number: number;
  readonly outgoing: boolean;
  readonly remoteAddress: string;
  readonly #socket: Socket<Connection>;
  readonly #owner: ConnectionOwner;
  readonly #settings: LinkSettings;
  readonly #counters: LinkCounters;
  readonly #context: ConnectionContext;
  readonly #queue: WriteQueue;
  readonly #parser: FrameParser;
  #sealed: SealedStream | null = null;
  #awaitsFirstByte: boolean;
  #state: State = "hello";
  #flushScheduled = false;
  /** True while the socket cannot take more bytes. */
  #blocked = false;
  #startedAt = performance.now();
  #receivedAt = this.#startedAt;
  /** When the incomplete frame began; 0 if there is none. */
  #frameSince = 0;
  #closingSince = 0;

  constructor(number: number, socket: Socket<Connection>, origin: Origin, context: ConnectionContext) {
    const { owner, settings, counters, secrets } = context;
    this.number = number;
    this.outgoing = origin !== "accepted";
    this.remoteAddress = socket.remoteAddress;
    this.#socket = socket;
    this.#owner = owner;
    this.#settings = settings;
    this.#counters = counters;
    this.#context = context;
    this.#awaitsFirstByte = origin === "accepted";
    if (origin === "dialled-sealed") {
      assert(secrets !== null);
      this.#sealed = new SealedStream("dialler", secrets, (bytes) => this.#write(bytes));
    }
    this.#queue = new WriteQueue((bytes) => this.#sealed?.write(bytes) ?? this.#write(bytes), settings.unsentBytesMax);
    this.#parser = new FrameParser((kind) => this.#limitOf(kind), settings.frameBytesMax);
  }

  get state(): State {
    return this.#state;
  }

  /** The secret that the other end has proved, or null. */
  get secret(): string | null {
    return this.#sealed?.secret ?? null;
  }

  get isSealed(): boolean {
    return this.secret !== null;
  }

  get unsentBytes(): number {
    return this.#queue.unsentBytes;
  }

  open(peer: Incarnation): void {
    assert(this.#state === "hello");
    this.#state = "open";
    this.peer = peer;
  }

  send(receiverBootId: string, message: PeerMessage): void {
    if (this.#state === "open") this.sendFrame(encoder.encode(receiverBootId, message));
  }

  sendSideFrame(frame: SideFrame): void {
    this.sendFrame(encodeSideFrame(frame));
  }

  /** The frame is sent at the end of this turn of the event loop. The caller may reuse `body` at once. */
  sendFrame(body: Uint8Array): void {
    if (!this.#isInUse) return;
    if (body.length > this.#settings.frameBytesMax)
      assert.fail(`a message of ${body.length} bytes: its sender must split it`);
    if (!this.#queue.push(body)) {
      this.#counters.unsentOverflows++;
      this.destroy(`more than ${this.#settings.unsentBytesMax} bytes wait to be sent: the other end reads too slowly`);
      return;
    }
    this.#counters.framesOut++;
    if (this.#flushScheduled || this.#blocked) return;
    this.#flushScheduled = true;
    queueMicrotask(this.#flushAsScheduled);
  }

  readonly #flushAsScheduled = (): void => {
    this.#flushScheduled = false;
    this.#flush();
  };

  /** Sends the queued frames, then closes the socket. */
  close(reason: string): void {
    if (!this.#isInUse) return;
    // Before the proof nothing may be sent, so there is nothing to wait for.
    if (this.#isUnproved) return this.destroy(reason);
    this.#state = "closing";
    this.#closingSince = performance.now();
    this.#owner.onClosed(this, reason);
    this.#flush();
  }

  /** Closes the socket at once. Queued frames are lost. */
  destroy(reason: string): void {
    if (this.#state === "closed") return;
    const wasCloseReported = this.#state === "closing";
    this.#state = "closed";
    if (!wasCloseReported) this.#owner.onClosed(this, reason);
    this.#socket.terminate();
  }

  /** Enforces the time-outs. The endpoint calls this periodically. */
  sweep(now: number): void {
    const settings = this.#settings;
    if (this.#state === "hello" && now - this.#startedAt > settings.handshakeTimeoutMs) {
      this.#counters.handshakeTimeouts++;
      this.destroy(`no handshake within ${settings.handshakeTimeoutMs} ms`);
    } else if (this.#state === "open" && this.#frameSince > 0 && now - this.#frameSince > settings.frameTimeoutMs) {
      this.#counters.frameTimeouts++;
      this.destroy(`a frame was not complete within ${settings.frameTimeoutMs} ms`);
    } else if (this.#state === "open" && now - this.#receivedAt > settings.idleCloseMs) {
      this.#counters.idleCloses++;
      this.destroy(`nothing was received for ${settings.idleCloseMs} ms`);
    } else if (this.#state === "closing" && now - this.#closingSince > settings.closeFlushMs) {
      this.destroy("closing took too long");
    }
  }

  received(chunk: Uint8Array): void {
    if (!this.#isInUse) return;
    this.#counters.bytesIn += chunk.length;
    this.#receivedAt = performance.now();
    const wasMidFrame = this.#midFrame;
    const wasUnproved = this.#isUnproved;
    const framesBefore = this.#counters.framesIn;
    try {
      if (this.#awaitsFirstByte && chunk.length > 0) this.#begin(chunk[0]!);
      if (this.#sealed === null) this.#parse(chunk);
      else this.#sealed.receive(chunk, this.#parse);
    } catch (error) {
      // Handle only errors that the other end caused. A failed assertion must end the process.
      if (!(error instanceof VouchError)) throw error;
      if (error.code === "protocol") this.#counters.protocolErrors++;
      else if (this.#isUnproved) this.#counters.proofsRefused++;
      // Do not call `destroy` here: a queued refusal must still reach the other end.
      this.close(describeError(error));
      return;
    }
    // A step of the proof may have a reply to send, and the last step releases the queued hello.
    if (wasUnproved && this.#sealed !== null) this.drained();
    if (!this.#midFrame) this.#frameSince = 0;
    else if (!wasMidFrame || this.#counters.framesIn > framesBefore) this.#frameSince = this.#receivedAt;
  }

  drained(): void {
    this.#blocked = false;
    this.#flush();
  }

  ended(error: Error | undefined): void {
    const wasCloseReported = !this.#isInUse;
    this.#state = "closed";
    const reason = error === undefined ? "the other end closed" : describeError(error);
    if (!wasCloseReported) this.#owner.onClosed(this, this.#sealed?.isOffered === true ? PROOF_NOT_ANSWERED : reason);
    this.#owner.onEnded(this);
  }

  get #isInUse(): boolean {
    return this.#state === "hello" || this.#state === "open";
  }

  /** True while the other end may still have to prove a secret. */
  get #isUnproved(): boolean {
    return this.#awaitsFirstByte || this.#sealed?.secret === null;
  }

  get #midFrame(): boolean {
    return this.#parser.midFrame || this.#sealed?.midSegment === true;
  }

  /** Decides by the first byte of an accepted connection whether it is sealed. @throws VouchError "refused" */
  #begin(firstByte: number): void {
    const { secrets, acceptsUnsealed } = this.#context;
    if (firstByte === MAGIC[0]) {
      if (secrets === null)
        throw new VouchError("refused", "it has a cell secret, and this node has no --cell-secret-file");
      this.#sealed = new SealedStream("listener", secrets, (bytes) => this.#write(bytes));
    } else if (!acceptsUnsealed) {
      throw new VouchError("refused", "it has no cell secret, and this node has --cell-secret-file without --insecure");
    }
    this.#awaitsFirstByte = false;
  }

  readonly #parse = (plain: Uint8Array): boolean => {
    this.#parser.push(plain, this.#take);
    return this.#isInUse;
  };

  readonly #take = (kind: number, body: Uint8Array): boolean => {
    this.#counters.framesIn++;
    if (this.#state === "hello") this.#owner.onHello(this, body);
    else this.#owner.onFrame(this, kind, body);
    return this.#isInUse;
  };

  #limitOf(kind: number): number {
    return this.#state === "hello" ? helloBytesMax(kind) : messageBytesMax(kind) || sideFrameBytesMax(kind);
  }

  #write(bytes: Uint8Array): number {
    const taken = this.#socket.write(bytes);
    if (taken > 0) this.#counters.bytesOut += taken;
    return taken;
  }

  #flush(): void {
    if (this.#blocked || this.#state === "closed") return;
    let result = this.#queue.flush();
    if (result === "empty" && this.#sealed !== null) result = this.#sealed.flush();
    if (result === "blocked") {
      this.#blocked = true;
    } else if (result === "empty") {
      // Shut down only when the queue is empty, because queued frames would be lost. Do not call `end`: it also stops
      // reading, and then the other end may lose frames that it has not read yet.
      if (this.#state === "closing") this.#socket.shutdown();
    } else {
      this.destroy("the socket is closed");
    }
  }
}
