/** What a node asks about one task in doubt (R6). */
import { ACTIONS } from "../../protocol/decisions.ts";
import {
  isLater,
  toPartitionId,
  partitionOf,
  topicIndexOf,
  type PartitionId,
  type PlaceOf,
  type Hash,
} from "../../protocol/identity.ts";
import { Earlier, FirstRecord, OpenRun, type DoubtPage } from "../../protocol/messages.ts";
import { offsetAt } from "../../protocol/offsets.ts";
import type { PartitionTable } from "../../replica/partition-table.ts";
import type { LeaderState } from "../leader-state.ts";
import type { Peer } from "../replication/peer.ts";
import type { AskedDecision } from "./task-rows.ts";

export interface Question {
  readonly leader: LeaderState;
  readonly asker: Peer;
  readonly partitionId: PartitionId;
  readonly offset: number;
  readonly table: PartitionTable;
  readonly hash: Hash;
  /** Null if the task has no id of its own. */
  readonly id: string | null;
  readonly payload: Hash | null;
  readonly openRun: OpenRun;
  /** R23: the unknown runs that the commits count. After the loss of all nodes, the table has none. */
  readonly committedRuns: number;
  readonly original: PlaceOf | null;
  /** J6: a letter that may be of an earlier dedup epoch. Its first record runs again, or another task has that place. */
  readonly isEarlier: boolean;
  readonly firstRecord: FirstRecord;
  /** J6: the letter says that its task may have run. The journal may not know that. */
  readonly isUnclear: boolean;
  /** J8: a person has decided about this parked record, so its row and older ones no longer count. */
  readonly decided: PlaceOf | null;
  /** J13: for a due copy, the rows from this offset of the journal on count, even if the window has forgotten them. */
  readonly checkedTo: number;
  /** J14: for a due copy, the record in the user's topic. A cancel names that record. */
  readonly origin: PlaceOf | null;
  readonly decision: AskedDecision | null;
}

export function questionOf(leader: LeaderState, asker: Peer, page: DoubtPage, i: number): Question {
  const { partitionId, hashes, ids, payloads, openRuns } = page;
  const offset = offsetAt(page.offsets, i);
  const original = placeIn(page.originals, i, partitionId, offset);
  const checkedTo = page.checkedTo?.[i] ?? Infinity;
  const earlier = page.earlier[i] ?? Earlier.none;
  const action = ACTIONS[page.copies?.actions[i] ?? -1];
  const answers = page.copies && placeIn(page.copies.answers, i, partitionId, offset);
  return {
    leader,
    asker,
    partitionId,
    offset,
    table: leader.replica.table.partition(partitionId),
    hash: { hi: hashes[2 * i]!, lo: hashes[2 * i + 1]! },
    id: ids[i] === "" ? null : ids[i]!,
    payload: payloads.length === 0 ? null : { hi: payloads[2 * i]!, lo: payloads[2 * i + 1]! },
    openRun: (openRuns[i] ?? OpenRun.none) as OpenRun,
    committedRuns: page.unknownRuns?.[i] ?? 0,
    original,
    isEarlier: earlier === Earlier.failed || earlier === Earlier.unclear,
    firstRecord: (page.firstRecords?.[i] ?? FirstRecord.unproven) as FirstRecord,
    isUnclear: earlier >= Earlier.unclear,
    decided: placeIn(page.decided, i, partitionId, offset),
    checkedTo,
    origin: originOf(page, i, offset, original),
    decision: action === undefined ? null : { action, answers: answers ?? { partitionId, offset }, since: checkedTo },
  };
}

function originOf(
  { partitionId, copies }: DoubtPage,
  i: number,
  offset: number,
  original: PlaceOf | null,
): PlaceOf | null {
  if (copies !== undefined) return placeIn(copies.origins, i, partitionId, offset);
  // An older node names no origins. A letter that was sent back has an original too, but is no copy.
  return isLater(partitionId) ? original : null;
}

/** Returns null if the question names no other record. */
function placeIn(places: Float64Array, i: number, partitionId: PartitionId, offset: number): PlaceOf | null {
  if (places.length === 0) return null;
  const [partition, at] = [places[2 * i]!, places[2 * i + 1]!];
  return partition === partitionOf(partitionId) && at === offset
    ? null
    : { partitionId: toPartitionId(topicIndexOf(partitionId), partition), offset: at };
}
