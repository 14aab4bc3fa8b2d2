/**
 * A connection to another node after its handshake, as `PeerEndpoint` hands it to the runtime. It encodes and sends
 * messages. Once the link has closed, they are silently dropped.
 */
import type { Incarnation } from "../../../core/protocol/identity.ts";
import type { PeerMessage } from "../../../core/protocol/messages.ts";
import { MessageEncoder } from "../wire/codec.ts";
import { encodeSideFrame, type SideFrame } from "../wire/side-frames.ts";
import type { Connection } from "./connection.ts";

/** All links share this encoder. This is safe because a link copies each message before the next one is encoded. */
const encoder = new MessageEncoder();

export class Link {
  readonly number: number;
  readonly peer: Incarnation;
  readonly outgoing: boolean;
  readonly remoteAddress: string;
  readonly isSealed: boolean;
  readonly #connection: Connection;

  constructor(connection: Connection, peer: Incarnation) {
    this.number = connection.number;
    this.peer = peer;
    this.outgoing = connection.outgoing;
    this.remoteAddress = connection.remoteAddress;
    this.isSealed = connection.secret !== null;
    this.#connection = connection;
  }

  send(receiverBootId: string, message: PeerMessage): void {
    if (this.#connection.state !== "open") return;
    this.#connection.send(encoder.encode(receiverBootId, message));
  }

  sendSideFrame(frame: SideFrame): void {
    if (this.#connection.state === "open") this.#connection.send(encodeSideFrame(frame));
  }

  get unsentBytes(): number {
    return this.#connection.unsentBytes;
  }

  close(reason: string): void {
    this.#connection.close(reason);
  }
}
