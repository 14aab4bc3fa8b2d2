import { LIMITS } from "../core/protocol/settings.ts";

export interface LinkSettings {
  /** Limits the TCP connection and the handshake together. */
  readonly handshakeTimeoutMs: number;
  /** How many accepted sockets may be without a finished handshake. If there are more, some are closed. */
  readonly unauthenticatedMax: number;
  readonly frameBytesMax: number;
  /** If more bytes wait for a slow reader, the link is closed. */
  readonly unsentBytesMax: number;
  readonly frameTimeoutMs: number;
  /** A link that receives nothing for this long is closed. Heartbeats keep a healthy link open. */
  readonly idleCloseMs: number;
  readonly closeFlushMs: number;
}

export const defaultLinkSettings: LinkSettings = {
  handshakeTimeoutMs: 3_000,
  unauthenticatedMax: 1_024,
  frameBytesMax: LIMITS.frameBytesMax,
  unsentBytesMax: 64 * 1024 * 1024,
  frameTimeoutMs: 10_000,
  idleCloseMs: 15_000,
  closeFlushMs: 1_000,
};

export class LinkCounters {
  accepted: number = 0;
  dialled: number = 0;
  handshakesRefused: number = 0; // connections that closed before their handshake was complete, for any reason
  handshakeTimeouts: number = 0;
  unauthenticatedRejected: number = 0;
  proofsRefused: number = 0; // the other end had no secret of this node, or none at all
  unsealedLinks: number = 0; // links that opened without a secret
  protocolErrors: number = 0;
  unsentOverflows: number = 0;
  frameTimeouts: number = 0;
  idleCloses: number = 0;
  framesIn: number = 0;
  framesOut: number = 0;
  bytesIn: number = 0;
  bytesOut: number = 0;
}
