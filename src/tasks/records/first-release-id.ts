/**
 * Computes task ids as the first release (early 0.1.0) did, for cells that were upgraded from it. A check looks for the
 * effect under the id that the handler had. So a task which that release may have started must keep its old id, even
 * where the present rules would give it another one. `src/node/topics` decides which offsets are affected.
 */
import { createHash } from "node:crypto";
import { decodeUtf8Strictly } from "../../util/utf8.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import type { TaskIdRule } from "../definition/define.ts";
import { readHeaderText } from "./headers.ts";
import { DeadLetterHeader } from "./dead-letter.ts";
import { ownRecord } from "../definition/own-record.ts";
import { boundedTaskId } from "./task-id.ts";

const ID_BYTES_MAX = 256;
const DIGEST_PREFIX = "sha256:";

export interface KeptId {
  /** The id that the handler, the check and dead letters get. */
  readonly shown: string;
  /** The same id in a form that the journal can hold. A dead letter that has `shown` is read as this id. */
  readonly stored: string;
}

/** Returns null for a record that gets its id by today's rules. */
export type KeptIdReader = (record: TaskRecord, partition: number) => KeptId | null;

/** `below`: for each partition, the offset below which the records keep their ids. */
export function keptIdReader(topic: string, rule: TaskIdRule | undefined, below: readonly number[]): KeptIdReader {
  return (record, partition) => {
    // `origin` and `laterHeaders` are set only for a record from `<topic>.later`: the position of its original record,
    // and its headers as they are stored there.
    const { origin, offset, laterHeaders } = record;
    if ((origin?.offset ?? offset) >= (below[origin?.partition ?? partition] ?? 0)) return null;
    const shown =
      laterHeaders === undefined
        ? (ownId(rule, record) ?? `${topic}:${partition}:${offset}`)
        : readHeaderText(laterHeaders, DeadLetterHeader.taskId);
    return { shown, stored: shown.startsWith(DIGEST_PREFIX) ? shown : boundedTaskId(shown) };
  };
}

/** In the first release, anything but a text or bytes meant "no id", and so did an error of the user's function. */
function ownId(rule: TaskIdRule | undefined, record: TaskRecord): string | null {
  let id: unknown;
  try {
    if (typeof rule === "function") id = rule(ownRecord(record));
    else id = rule === "key" ? record.key : record.headers[rule?.header ?? "task-id"];
  } catch {
    return null;
  }
  if ((typeof id !== "string" && !(id instanceof Uint8Array)) || id.length === 0) return null;
  const text = typeof id === "string" ? id : decodeUtf8Strictly(id);
  if (text !== null && Buffer.byteLength(text) <= ID_BYTES_MAX && !text.startsWith(DIGEST_PREFIX)) return text;
  return DIGEST_PREFIX + createHash("sha256").update(id).digest("hex");
}
