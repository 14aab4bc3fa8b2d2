/** The header `vouch-checked` of a copy: no row before this offset of the journal speaks against its run (J13). */
import type { OutgoingHeader, TaskRecord } from "../task-log/task-log.ts";
import { textIn } from "./headers.ts";
import { LetterHeader } from "./letter.ts";

const CHECKED = /^(\d{1,15}):(\d{1,14})$/;

export function checkedHeader(dedupEpoch: number, offset: number): OutgoingHeader {
  return [LetterHeader.checked, `${dedupEpoch}:${offset}`];
}

/** Returns null for a copy of release b037386, and for one of another dedup epoch, which can have had another journal. */
export function checkedToOf(headers: TaskRecord["headers"], dedupEpoch: number): number | null {
  const [, epoch, offset] = CHECKED.exec(textIn(headers, LetterHeader.checked)) ?? [];
  return Number(epoch) === dedupEpoch ? Number(offset) : null;
}
