/**
 * Translates between peer messages and frame bodies, for `src/node/peers/links`. A body is a msgpack array: the number of the
 * message's kind, the boot id of the intended receiver (rule R2), and the fields in the order of `schema.ts`.
 *
 * Guarantee: for any bytes, `decodeMessage` returns a valid message or throws VouchError "protocol".
 */
import assert from "node:assert/strict";
import type { PeerMessage } from "../../../core/protocol/messages.ts";
import { BodyReader } from "./msgpack/body-reader.ts";
import { BodyWriter } from "./msgpack/body-writer.ts";
import { type Fields, Layout, text } from "./fields.ts";
import { PROTOCOL_VERSION } from "./limits.ts";
import { protocolError } from "./protocol-error.ts";
import { schemas, type Kind } from "./schema.ts";

export const CODEC_NAME = `vouch-msgpack-${PROTOCOL_VERSION}`;

export interface DecodedMessage {
  readonly receiverBootId: string;
  readonly message: PeerMessage;
}

interface MessageCodec {
  readonly kind: Kind;
  readonly number: number;
  readonly bytesMax: number;
  readonly layout: Layout<PeerMessage>;
}

const bootIdField = text(64, /^[0-9a-f]{32}$/);
const byKind = new Map<Kind, MessageCodec>();
const byNumber = new Map<number, MessageCodec>();
for (const kind of Object.keys(schemas) as Kind[]) {
  const { number, bytesMax, fields } = schemas[kind];
  // TypeScript loses the types of the fields in a loop over the kinds.
  const codec = { kind, number, bytesMax, layout: new Layout<PeerMessage>(fields as Fields<PeerMessage>, 2) };
  assert(number >= 16 && number <= 0x7f && !byNumber.has(number), `kind number ${number} is taken or too large`);
  byKind.set(kind, codec);
  byNumber.set(number, codec);
}

/** Returns 0 if no message has this kind number. */
export function messageBytesMax(kind: number): number {
  return byNumber.get(kind)?.bytesMax ?? 0;
}

export function decodeMessage(body: Uint8Array): DecodedMessage {
  const reader = new BodyReader(body);
  const length = reader.begin();
  const number = reader.number("kind");
  const codec = byNumber.get(number);
  if (codec === undefined) throw protocolError(`unknown kind ${number}`);
  if (body.length > codec.bytesMax) {
    throw protocolError(`${codec.kind}: ${body.length} bytes, more than ${codec.bytesMax}`);
  }
  const receiverBootId = bootIdField.unpack(reader, "receiver");
  const message = codec.layout.unpack(reader, length, codec.kind, { kind: codec.kind });
  reader.end();
  return { receiverBootId, message };
}

export class MessageEncoder {
  readonly #writer = new BodyWriter();

  /** Returns a view that the next call overwrites. */
  encode(receiverBootId: string, message: PeerMessage): Uint8Array {
    const codec = byKind.get(message.kind) ?? assert.fail(`no codec for ${message.kind}`);
    const writer = this.#writer.clear().arrayLength(codec.layout.lengthOf(message)).number(codec.number);
    bootIdField.pack(writer, receiverBootId);
    codec.layout.pack(writer, message);
    const { body } = writer;
    if (body.length > codec.bytesMax) assert.fail(`${message.kind}: ${body.length} bytes, more than ${codec.bytesMax}`);
    return body;
  }
}
