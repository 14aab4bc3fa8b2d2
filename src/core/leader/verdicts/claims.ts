/**
 * The leader's fast path. A claim is a node's request to run a batch of offsets. This file grants each task that is
 * certainly new. Any other gets the verdict `doubtful`, and the node asks again with the full task id
 * (`verdicts/settle.ts`).
 *
 * A task is certainly new if its offset is at or above the watermark and has no entry in the grant table. If it has an
 * id of its own, that id's hash must also be unknown to the table and to the Bloom filters.
 *
 * Example: the watermark is 10, and n2 claims the offsets 9 to 12.
 *
 *     9    below the watermark                  committed
 *     10   n1 holds its entry                   doubtful
 *     11   no entry, but a filter has its id    doubtful
 *     12   no entry, and an unknown id          granted
 *
 * Invariant: a hash or a filter never ends a task here; a false hit only costs a second question. And no verdict is
 * sent from here: it is queued until the whole in-sync set has the new entries (`sync/release.ts`).
 *
 * `leader.ts` calls `settleClaims` for each claim in a report. Every task passes through here, so the work is done in
 * three loops over the batch (`classify`, `testFresh`, `grantNew`), without an object per task.
 */
import { assert } from "../../assert.ts";
import { NO_BYTES, NO_NUMBERS } from "../../protocol/empty-columns.ts";
import { topicIndexOf } from "../../protocol/identity.ts";
import type { LeaderState } from "../leader-state.ts";
import {
  FRESH_FLAG,
  HAS_ID_FLAG,
  GrantPhase,
  ClaimVerdict,
  type ClaimBatch,
  type VerdictBatch,
} from "../../protocol/messages.ts";
import { offsetAt } from "../../protocol/offsets.ts";
import { isFinalPhase, type PartitionTable } from "../../replica/partition-table.ts";
import type { Peer } from "../replication/peer.ts";

/**
 * Scratch arrays, reused for every claim: the hashes to test in the filters, their indexes in the claim, the results.
 */
let freshPairs = new Uint32Array(0);
let freshIndex = new Uint32Array(0);
let freshSeen = new Uint8Array(0);
/** For each task: the phase byte of its new entry, or `NO_ENTRY`. */
let newEntries = new Uint8Array(0);

const NO_ENTRY = 0xff;

function reserveScratch(count: number): void {
  if (freshIndex.length >= count) return;
  freshPairs = new Uint32Array(2 * count);
  freshIndex = new Uint32Array(count);
  freshSeen = new Uint8Array(count);
  newEntries = new Uint8Array(count);
}

interface Asked {
  readonly leader: LeaderState;
  readonly peer: Peer;
  readonly claim: ClaimBatch;
  readonly table: PartitionTable;
  readonly results: Uint8Array;
}

export function settleClaims(leader: LeaderState, peer: Peer, claim: ClaimBatch): void {
  const { count } = claim.offsets;
  const table = leader.replica.table.partition(claim.partitionId);
  const results = new Uint8Array(count).fill(ClaimVerdict.doubtful);
  if (mustRefuse(leader, peer, claim)) results.fill(ClaimVerdict.refused);
  else {
    recordClaimedOffsets(leader, claim);
    const asked = { leader, peer, claim, table, results };
    testFresh(asked, classify(asked));
    grantNew(asked);
  }
  const grantNumbers = new Float64Array(count);
  const attempts = new Uint8Array(count);
  let anyAttempts = false;
  let given = 0;
  for (let i = 0; i < count; i++) {
    if (results[i] !== ClaimVerdict.granted) continue;
    const offset = offsetAt(claim.offsets, i);
    grantNumbers[given] = table.grantNumberOf(offset);
    attempts[given] = table.attemptsOf(offset);
    if (attempts[given]! > 0) anyAttempts = true;
    given++;
  }
  queueVerdicts(leader, peer, claim, {
    results,
    grantNumbers: given === count ? grantNumbers : grantNumbers.slice(0, given),
    attempts: anyAttempts ? attempts.subarray(0, given) : NO_BYTES,
    firsts: NO_NUMBERS,
  });
}

/**
 * Whether the claim is from a node that the leader does not know as the partition's owner (R24), or comes too early.
 * `generation` is that of the consumer group. `from`, where the cell began to read, is -1 until an owner has reported.
 */
export function mustRefuse({ owners, replica }: LeaderState, peer: Peer, claim: ClaimBatch): boolean {
  const owner = owners.of(claim.partitionId);
  return (
    claim.generation < owner.generation ||
    (owner.incarnation !== peer.incarnation && claim.generation === owner.generation) ||
    replica.table.partition(claim.partitionId).from < 0
  );
}

/** A claim proves that the log had these records, so a later truncation below them must be noticed (R7). */
export function recordClaimedOffsets(leader: LeaderState, { partitionId, offsets, logEpoch }: ClaimBatch): void {
  if (offsets.count > 0) leader.relyOn(partitionId, offsetAt(offsets, offsets.count - 1) + 1, logEpoch);
}

type Answers = Pick<VerdictBatch, "results" | "grantNumbers" | "attempts" | "firsts" | "retryAfterMs" | "settlesInMs">;

/** Queues the verdicts. They are sent when the in-sync set has acknowledged the changes so far. */
export function queueVerdicts(leader: LeaderState, peer: Peer, claim: ClaimBatch, answers: Answers): void {
  const { number, partitionId, ownership, offsets } = claim;
  const { incarnation, connection } = peer;
  assert(leader.mayAct(), "only an active leader decides, and only before its deadline (R17)");
  assert(leader.inSync.members.includes(incarnation), "only members of the in-sync set get verdicts (R3)");
  leader.queue({
    kind: "verdicts",
    peer: incarnation,
    connection,
    number,
    partitionId,
    ownership,
    offsets,
    results: answers.results,
    grantNumbers: answers.grantNumbers,
    attempts: answers.attempts,
    firsts: answers.firsts,
    retryAfterMs: answers.retryAfterMs,
    settlesInMs: answers.settlesInMs,
  });
}

/**
 * Decides about all tasks that do not need the Bloom filter. Returns how many tasks need it. A task without an id of
 * its own does not, because no other record can be the same task.
 */
function classify(asked: Asked): number {
  const { leader, claim, table, results } = asked;
  const { coldStart, grants, dedup, journalBarrier } = leader;
  const { hashes, idIsKey, partitionId } = claim;
  const { count } = claim.offsets;
  reserveScratch(count);
  newEntries.fill(NO_ENTRY, 0, count);
  let room = grants.roomFor(table);
  let fresh = 0;
  // `idIsKey[i]` is 1 for a task without an id of its own, and the column is empty if no task has one. A task id can be
  // proven new only when the leader has read the journal, and the ids of all tasks that may have run before a restart.
  const isJournalRead = dedup.isReady && journalBarrier.isComplete(partitionId);
  const knowsAllIds = idIsKey.length > 0 && isJournalRead && !coldStart.mayBeSuspectId(partitionId);
  for (let i = 0; i < count; i++) {
    const offset = offsetAt(claim.offsets, i);
    if (offset < table.watermark) {
      results[i] = offset >= table.from ? ClaimVerdict.committed : ClaimVerdict.refused;
      continue;
    }
    if (table.has(offset)) {
      if (grantsAgain(asked, i, offset)) results[i] = ClaimVerdict.granted;
      continue;
    }
    if (!table.fits(offset) || !grants.hasRoomAt(table, offset, room)) {
      leader.ctx.countLimitHit("tableSlotsMax");
      results[i] = ClaimVerdict.full;
      continue;
    }
    const hi = hashes[2 * i]! | 0;
    const lo = hashes[2 * i + 1]! | 0;
    if (offset < table.lostEnd) continue; // it may have run before all nodes went down, so it stays doubtful
    if (idIsKey.length === 0 || idIsKey[i] === 1) {
      newEntries[i] = GrantPhase.granted;
      room--;
      continue;
    }
    if (!knowsAllIds || grants.index.hasOther(hi, lo, partitionId, offset)) continue;
    freshPairs[2 * fresh] = hi;
    freshPairs[2 * fresh + 1] = lo;
    freshIndex[fresh++] = i;
    room--;
  }
  return fresh;
}

/** Grants a task again if its earlier grant was certainly never started. A dirty entry is one that may have run. */
function grantsAgain({ leader, peer, claim, table }: Asked, i: number, offset: number): boolean {
  const { grants, holders } = leader;
  const { partitionId, hashes } = claim;
  const hi = hashes[2 * i]!;
  const lo = hashes[2 * i + 1]!;
  if (isFinalPhase(table.phaseOf(offset)) || table.isDirty(offset)) return false;
  const holder = table.holderOf(offset);
  const free = table.isFree(offset) || (!leader.connected(holder) && holders.neverStarted(partitionId, offset, holder));
  if (!free && holder !== peer.incarnation) return false;
  if (free && table.hasId(offset)) return false; // another record of the task may have been executed since
  if (table.hasId(offset) && leader.dedup.mayBeExecuted(partitionId, hi, lo)) return false;
  grants.give(peer.incarnation, partitionId, table, offset, hi, lo, 0);
  return true;
}

/** Asks the Bloom filters about the `fresh` task ids that `classify` has collected. An id that they lack is new. */
function testFresh({ leader, claim }: Asked, fresh: number): void {
  if (fresh === 0) return;
  leader.replica.ids.testAndAddClaimed(freshPairs.subarray(0, 2 * fresh), freshSeen, topicIndexOf(claim.partitionId));
  for (let j = 0; j < fresh; j++) {
    if (freshSeen[j] !== 0) continue;
    // `FRESH_FLAG` makes each member test the id in its own filter too, before the verdict is sent.
    newEntries[freshIndex[j]!] = GrantPhase.granted | FRESH_FLAG | HAS_ID_FLAG;
  }
}

/** Writes the new entries into the table, one range of consecutive offsets at a time. */
function grantNew({ leader, peer: { incarnation: holder }, claim, table, results }: Asked): void {
  const { partitionId, offsets, hashes } = claim;
  for (let i = 0, count = 0; i < offsets.count; i += count) {
    const offset = offsetAt(offsets, i);
    const phaseByte = newEntries[i]!;
    for (count = 1; i + count < offsets.count; count++)
      if (newEntries[i + count] !== phaseByte || offsetAt(offsets, i + count) !== offset + count) break;
    if (phaseByte === NO_ENTRY) continue;
    const range = { offset, count, holder, phaseByte, unknownRuns: 0, attempts: 0, hashes, firstHash: i };
    leader.grants.add(partitionId, table, range);
    results.fill(ClaimVerdict.granted, i, i + count);
  }
}
