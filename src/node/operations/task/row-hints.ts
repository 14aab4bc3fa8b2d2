/** Reads the record at a position, so that the search for its row in the journal knows its task id and its time. */
import { LATER_FROM } from "../../../core/protocol/identity.ts";
import type { NamedPosition } from "../../../admin/api/task-end.ts";
import { DeadLetterHeader } from "../../../tasks/records/dead-letter.ts";
import { readHeaderText } from "../../../tasks/records/headers.ts";
import type { RowHints } from "../../journal/position-search.ts";
import { answerWithin } from "../../../util/waiting.ts";
import type { LocalTopicView } from "../actions/lookup/topic-view.ts";

const READ_MS = 500;

/** Returns null if the record is gone, or is not read in time. */
export function findRowHints(view: LocalTopicView, position: NamedPosition): Promise<RowHints | null> {
  return answerWithin(readHints(view, position), READ_MS).catch(() => null);
}

async function readHints(view: LocalTopicView, { topic, partition, offset }: NamedPosition): Promise<RowHints | null> {
  const { lazyIndex } = view;
  const isLater = partition >= LATER_FROM;
  const log = isLater ? lazyIndex.later : lazyIndex.open(topic);
  const { records } = await log.topic.read(offset, 0, 1, isLater ? partition - LATER_FROM : partition);
  const record = records.find((each) => each.offset === offset);
  if (record === undefined) return null;
  const id = isLater
    ? lazyIndex.index.storedId(readHeaderText(record.headers, DeadLetterHeader.taskId))
    : view.idOf(record, partition);
  const offsets = view.locateRows(id).map((row) => row.offset);
  return { offsets: offsets.filter((each) => each >= 0).sort((a, b) => a - b), sentAtMs: record.timestampMs };
}
