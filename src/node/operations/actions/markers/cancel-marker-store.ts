/**
 * Stores cancel markers (J16), and reads from the journal what became of their tasks. `CancelOrReschedule` and
 * `CancelWaiting` use this for tasks whose records are still in the task topic.
 *
 * A record cannot be deleted from Kafka. So a cancel stores a marker in the coordinator, in the same record as the
 * paused topics, and every node reads that record. A marker lists single positions (`places`), or covers all offsets
 * below the partitions' ends (`below`).
 *
 * Example: an operator cancels payments:0:700, while the partition is committed up to 100. The marker lists [0, 700].
 * Each node that reads it adds itself to `obeyedBy`. When all have, that field is removed: the marker is confirmed, and
 * `storeMarkers` returns. Later, the owner reaches offset 700, and writes the row "cancelled" instead of running it.
 *
 * No timer cleans the coordinator's record up. Each cancel removes positions of its topic that are no longer needed
 * (`marker-cleaner.ts`), and drops reasons if room is short (`marker-reasons.ts`). A cancel that finds the record full
 * cleans up for all topics, and tries once more.
 */
import type { CancelMarker } from "../../../../backends/coordinator/pauses-record.ts";
import { findDecidedRecord, isAnnouncement } from "../../../../core/protocol/decisions.ts";
import type { PositionInTopic } from "../../../../core/protocol/events.ts";
import { topicIndexOf } from "../../../../core/protocol/identity.ts";
import { offsetAt } from "../../../../core/protocol/offsets.ts";
import { isCostlyToWrite } from "../../../pauses/cancel-markers.ts";
import { VouchError } from "../../../../util/errors.ts";
import { endsWithin } from "../../../../util/waiting.ts";
import { isPassed, isSettled, type MarkerCleaner } from "./marker-cleaner.ts";
import { jsonBytes, withReasonsThatFit } from "./marker-reasons.ts";
import type { MarkerWriter } from "./marker-writer.ts";
import type { DecisionRunOptions, Patience, SelectedTask } from "../progress/decision-run.ts";
import type { Commits, TopicReaders } from "../lookup/unfinished-records.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import type { Tally } from "../progress/tally.ts";

/** What a cancel or a reschedule needs: the topic's records, the tally, and a way to store decisions. */
export interface ActionContext extends TopicReaders {
  readonly tally: Tally;
  readonly markerWriter: MarkerWriter;
  readonly markerCleaner: MarkerCleaner;
  /** Stores a decision for each task (J14), and counts the results in the given tally. */
  readonly decide: (
    tasks: AsyncIterable<SelectedTask> | Iterable<SelectedTask>,
    tally: Tally,
    options?: Partial<Pick<DecisionRunOptions, "patience" | "beforeSend" | "index">>,
  ) => Promise<void>;
  readonly signal: AbortSignal;
  /** Only for a forced cancel. */
  readonly patience?: Patience | undefined;
}

/** How long an action waits for a confirmation, a row or the journal before it gives up. */
export const ACTION_TIMEOUT_MS = 30_000;
const POLL_MS = 250;
const EARLIER_MS_MAX = 2_000;
/** The markers' share of the coordinator's record. The rest is for pauses. */
const MARKERS_BYTES_MAX = 300_000;
/** A marker with this many positions is worth a write of its own. It is a full request of the client. */
const BULK_POSITIONS = 50;

class MarkersFullError extends VouchError {
  /** All topics share the record, so the remedy names the one whose markers take the most room. */
  constructor(markers: readonly CancelMarker[], isById: boolean) {
    const bytesByTopic = new Map<string, number>();
    for (const marker of markers)
      bytesByTopic.set(marker.topic, (bytesByTopic.get(marker.topic) ?? 0) + jsonBytes(marker));
    const [topic] = [...bytesByTopic].reduce((largest, each) => (each[1] > largest[1] ? each : largest));
    super(
      "refused",
      "the coordinator's record of cancelled tasks is full: it keeps each cancel until the tasks " +
        "have ended. Those in the backlog end when the nodes read them, but stopped retries only when they are due: " +
        `\`vouch list ${topic} --state delayed\` shows them, and \`vouch reschedule ${topic} ID… --now\` ends them, ` +
        `unless the topic is paused${isById ? "; --waiting still has room" : ""}`,
    );
  }
}

/** Sleeps between two polls: 2 ms at first, and longer the longer the wait has lasted. */
export function backOff(beganAtMs: number): Promise<void> {
  return Bun.sleep(Math.min(POLL_MS, 2 + (performance.now() - beganAtMs) / 8));
}

export function newMarker(
  { node, topic, cell }: Pick<LocalTopicView, "node" | "topic" | "cell">,
  which: Pick<CancelMarker, "by" | "why" | "below" | "key" | "places" | "delayed" | "reruns" | "closesDead">,
): CancelMarker {
  return {
    ...which,
    id: crypto.randomUUID(),
    topic,
    atMs: Math.floor(node.cellClock.nowMs()),
    // Rows that result from this marker lie at this journal offset or later.
    since: Math.max(0, node.parts.journal.end),
    dedupEpoch: cell.dedupEpoch,
    // Distinguishes topics that had the same name.
    generation: node.parts.coordination.generations.get(topic)!,
    renewal: node.parts.renewalOf(topic),
    obeyedBy: [],
  };
}

/**
 * Stores the markers of one cancel in one write, and waits until they are confirmed. From then on, no node starts a task
 * that they cover. There is one for each reason.
 */
export async function storeMarkers(
  context: ActionContext,
  added: readonly CancelMarker[],
  commits: Commits,
): Promise<void> {
  const { view, tally, markerWriter, markerCleaner, signal } = context;
  const { options, parts } = view.node;
  const marker = added[0]!;
  // Cancels by id leave a tenth of the room, so that `cancel --waiting` is still possible when they have filled it.
  const isById = marker.below === undefined || Array.isArray(marker.reruns);
  const bytesMax = MARKERS_BYTES_MAX * (isById ? 0.9 : 1);
  const addedSet = new Set(added);
  const mayChange = (each: CancelMarker): boolean =>
    addedSet.has(each) || isOld(each, marker, markerWriter.releasedIdsOf(each.topic));
  /** The added markers as they are stored: some may have been merged. */
  let ownIds = new Set<string>();
  const add = (stored: readonly CancelMarker[]): readonly CancelMarker[] => {
    signal.throwIfAborted();
    const compacted = withMarker(
      stored,
      marker,
      (position) => !isPassed(view, commits, position) || !markerCleaner.hasEnded(marker, position),
      markerWriter.releasedIdsOf(marker.topic),
    );
    const all = withReasonsThatFit([...compacted, ...added.slice(1)], bytesMax, mayChange);
    if (jsonBytes(all) > bytesMax) throw new MarkersFullError(all, isById);
    ownIds = idsOf(added).intersection(idsOf(all));
    tally.mayHaveStored = true;
    return all;
  };
  if (added.length > 1) await awaitEarlierMarkers(view);
  let nextUpdate = parts.pauses.nextMarkerChange();
  // Many reasons make the record so large that even full requests are faster if they share a write.
  const mayLinger = added.length > 1 || (marker.places?.length ?? Infinity) < BULK_POSITIONS;
  let marks = await markerWriter.write(add, mayLinger).catch(async (error: unknown) => {
    if (!(error instanceof MarkersFullError)) throw error;
    tally.activity = "making room in the record of cancelled tasks";
    await markerCleaner.sweepAll(view, marker, signal);
    return markerWriter.write(add, false);
  });
  parts.pauses.readNow();
  tally.activity = "waiting until all nodes know of the cancel";
  for (const beganAtMs = performance.now(); ;) {
    if (!ownIds.isSubsetOf(idsOf(marks)))
      throw new VouchError("unavailable", "the coordinator no longer has the cancel");
    if (ownIds.isDisjointFrom(unconfirmedIds(marks))) break;
    if (performance.now() > beganAtMs + ACTION_TIMEOUT_MS)
      throw new VouchError(
        "unavailable",
        "the cancel is stored, but a node did not confirm it, and may still start its tasks",
      );
    signal.throwIfAborted();
    await endsWithin(nextUpdate, POLL_MS);
    nextUpdate = parts.pauses.nextMarkerChange();
    marks = parts.pauses.markersOf(marker.topic).all;
    if (!ownIds.isSubsetOf(idsOf(marks))) ({ marks = [] } = await options.coordinator.readPauses());
  }
  markerWriter.release(marker.topic, ownIds, idsOf(marks));
  markerCleaner.sweepIfDue(view, marker, commits);
  tally.activity = "";
}

/**
 * Each node confirms markers by writing the whole record, and a new marker makes such a write fail. So while the record
 * is large, requests with many reasons let the earlier markers be confirmed first, and then share one write.
 */
async function awaitEarlierMarkers({ node: { parts }, topic }: LocalTopicView): Promise<void> {
  for (const untilMs = performance.now() + EARLIER_MS_MAX; performance.now() < untilMs;) {
    const { all } = parts.pauses.markersOf(topic);
    if (unconfirmedIds(all).size === 0 || !isCostlyToWrite(all)) return;
    await endsWithin(parts.pauses.nextMarkerChange(), POLL_MS);
  }
}

function idsOf(markers: readonly CancelMarker[]): Set<string> {
  return new Set(markers.map(({ id }) => id));
}

function unconfirmedIds(markers: readonly CancelMarker[]): Set<string> {
  return idsOf(markers.filter(({ obeyedBy }) => obeyedBy !== undefined));
}

/** Whether the marker is confirmed, and its action no longer looks it up by its id. */
function isOld(marker: CancelMarker, newest: CancelMarker, answered: ReadonlySet<string>): boolean {
  return isSettled(marker, newest) || (marker.obeyedBy === undefined && answered.has(marker.id));
}

/**
 * Returns the list of markers with `added`, and compacts it. Markers of an earlier dedup epoch or topic generation are
 * removed. The topic's older markers with single positions are merged into one for each name and reason, with only
 * the positions for which `isOpen` is true. `answered` has the ids of young markers that may be merged too.
 */
export function withMarker(
  marks: readonly CancelMarker[],
  added: CancelMarker,
  isOpen: (position: PositionInTopic) => boolean,
  answered: ReadonlySet<string> = new Set(),
): CancelMarker[] {
  const current = marks.filter(
    ({ topic, dedupEpoch, generation }) =>
      dedupEpoch >= added.dedupEpoch && (topic !== added.topic || generation >= added.generation),
  );
  const old = new Set(
    current.filter(
      (marker) => marker.topic === added.topic && marker.places !== undefined && isOld(marker, added, answered),
    ),
  );
  const alike = Map.groupBy(old, ({ by, why, closesDead }) => JSON.stringify([by, why, closesDead]));
  const merged = [...alike.values()].flatMap((same) => {
    const places = same.flatMap((marker) => marker.places!).filter(isOpen);
    return places.length === 0
      ? []
      : { ...same[0]!, places: [...new Map(places.map((position) => [position.join(), position])).values()] };
  });
  return [...merged, ...current.filter((marker) => !old.has(marker)), added];
}

/**
 * Reads the journal offsets [from, to), and returns `to`. `take` is called for each result of a cancel in this topic,
 * with the position of the task's original record and the `JournalOutcome`.
 */
export async function readCancels(
  view: LocalTopicView,
  [from, to]: readonly [number, number],
  take: (first: PositionInTopic, end: number) => void,
): Promise<number> {
  const { scan } = view.node.parts.journal;
  for await (const { rows } of scan.between(from, to))
    for (const { partitionId, offsets, ends, decision } of rows) {
      if (decision?.action !== "cancel" || topicIndexOf(partitionId) !== topicIndexOf(view.partitionIdOf(0))) continue;
      for (const [i, end] of ends.entries())
        if (!isAnnouncement(end)) take(findDecidedRecord(decision, partitionId, offsetAt(offsets, i)), end);
    }
  return to;
}
