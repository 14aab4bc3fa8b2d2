/**
 * The wire format of a topic's cell-wide limits, for `schema.ts`. A node reports its `Usage`, and the leader responds
 * with the node's `Share` of the slots and tokens (rule R27).
 */
import type { Share, Usage } from "../../../core/protocol/shares.ts";
import * as field from "./fields.ts";
import { protocolError } from "./protocol-error.ts";
import { counter, u32 } from "./values.ts";

const perSecond: field.Field<number> = {
  pack: (writer, value) => writer.number(value),
  unpack(reader, name) {
    const raw = reader.number(name);
    if (raw >= 0 && Number.isFinite(raw)) return raw;
    throw protocolError(`${name}: expected a rate of 0 or more`);
  },
};

const limits = { topic: field.integer(0, 0xffff), number: counter, concurrency: u32, perSecond };

export const usage = field.record<Usage>({
  ...limits,
  isActive: field.flag,
  slots: counter,
  used: counter,
  slotsWanted: counter,
  tokensWanted: counter,
  started: counter,
  burst: field.addition(u32),
  limitNumber: field.addition(counter),
});

export const share = field.record<Share>({ ...limits, slots: counter, tokens: counter, isWithheld: field.flag });
