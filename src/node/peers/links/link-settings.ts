/** The time-outs and size limits of peer links, and the counters that all links of a node share. */
import { LIMITS } from "../../../core/protocol/settings.ts";

export interface LinkSettings {
  /** Limits the TCP connection and the handshake together. */
  readonly handshakeTimeoutMs: number;
  /** How many accepted sockets may be without a finished handshake. If there are more, some are closed. */
  readonly unauthenticatedMax: number;
  readonly frameBytesMax: number;
  /** If more bytes wait for a slow reader, the link is closed. */
  readonly unsentBytesMax: number;
  /** A frame that has begun to arrive must be complete within this time. */
  readonly frameTimeoutMs: number;
  /** A link that receives nothing for this long is closed. Heartbeats keep a healthy link open. */
  readonly idleCloseMs: number;
  /** How long a closing link may take to send its queued frames. */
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

const LINK_COUNTERS = {
  accepted: 0,
  dialled: 0,
  handshakesRefused: 0, // connections that closed before their handshake was complete, for any reason
  handshakeTimeouts: 0,
  unauthenticatedRejected: 0,
  proofsRefused: 0, // the other end had no secret of this node, or none at all
  unsealedLinks: 0, // links that opened without a secret
  protocolErrors: 0,
  unsentOverflows: 0,
  frameTimeouts: 0,
  idleCloses: 0,
  framesIn: 0,
  framesOut: 0,
  bytesIn: 0,
  bytesOut: 0,
};
export type LinkCounters = typeof LINK_COUNTERS;

export function newLinkCounters(): LinkCounters {
  return { ...LINK_COUNTERS };
}
