/**
 * Writes and reads the header `vouch-checked` of a requeued record in `<topic>.later`. Its value is
 * `dedupEpoch:journalOffset`. The rows of the journal below that offset are known not to forbid a run of the record's
 * task. So when the record is due, the leader looks for a completed or cancelled run only from that offset on (J13).
 *
 * The journal is the topic that records how each task ended, in one row each. The dedup epoch is a number that an
 * operator raises to make the cell forget all task ids.
 */
import type { OutgoingHeader, TaskRecord } from "../../backends/task-log/task-log.ts";
import { readHeaderText } from "./headers.ts";
import { DeadLetterHeader } from "./dead-letter.ts";

const CHECKED = /^(\d{1,15}):(\d{1,14})$/;

export function checkedHeader(dedupEpoch: number, offset: number): OutgoingHeader {
  return [DeadLetterHeader.checked, `${dedupEpoch}:${offset}`];
}

/**
 * Returns the journal offset in the header. Returns null if the header is missing (releases before 0.2.0 did not write
 * it), or is from another dedup epoch, which may have had another journal.
 */
export function parseCheckedHeader(headers: TaskRecord["headers"], dedupEpoch: number): number | null {
  return parseCheckedText(readHeaderText(headers, DeadLetterHeader.checked), dedupEpoch);
}

/** Like `parseCheckedHeader`, for the header's value. */
export function parseCheckedText(text: string, dedupEpoch: number): number | null {
  const [, epoch, offset] = CHECKED.exec(text) ?? [];
  return Number(epoch) === dedupEpoch ? Number(offset) : null;
}
