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
 * `storeMarker` returns. Later, the owner reaches offset 700, and writes the row "cancelled" instead of running it.
 *
 * The invariant: a marker stays as long as a record that it covers could be delivered again. Here that is until both
 * the commit and the watermark have passed 700.
 *
 * The coordinator's record is limited in size, and no timer cleans it up. So each cancel removes the positions of its
 * topic that are no longer needed. A cancel that finds the record full cleans up for all topics, and tries once more.
 */
import type { CancelMarker } from "../../coordinator/coordinator.ts";
import { findDecidedRecord, isAnnouncement } from "../../core/protocol/decisions.ts";
import type { PositionInTopic } from "../../core/protocol/events.ts";
import { topicIndexOf } from "../../core/protocol/identity.ts";
import { offsetAt } from "../../core/protocol/offsets.ts";
import { describeError, VouchError } from "../../util/errors.ts";
import { endsWithin } from "../../util/waiting.ts";
import { CancelMarkers } from "../../runtime/pauses/cancel-markers.ts";
import type { MarkerWriter } from "./marker-writer.ts";
import type { SelectedTask } from "./task-selector.ts";
import type { Commits, UnfinishedRecords } from "./unfinished-records.ts";
import type { LocalTopicView } from "./topic-view.ts";
import type { Tally } from "./tally.ts";

export interface TopicReaders {
  readonly view: LocalTopicView;
  readonly records: UnfinishedRecords;
}

/** What a cancel or a reschedule needs: the topic's records, the tally, and a way to store decisions. */
export interface ActionContext extends TopicReaders {
  readonly open: (otherTopic: string) => TopicReaders;
  readonly tally: Tally;
  readonly markerWriter: MarkerWriter;
  /** Stores a decision for each task (J14), and counts the results in the given tally. */
  readonly decide: (tasks: AsyncIterable<SelectedTask> | Iterable<SelectedTask>, tally: Tally) => Promise<void>;
  readonly signal: AbortSignal;
}

/** How long an action waits for a confirmation, a row or the journal before it gives up. */
export const ACTION_TIMEOUT_MS = 30_000;
const POLL_MS = 250;
/** The markers' share of the coordinator's record. The rest is for pauses. */
const MARKERS_BYTES_MAX = 300_000;
/** A confirmed marker is kept unchanged for this long, because the action that stored it may look it up by its id. */
const KEPT_MS = 10_000;
/** A marker with this many positions is worth a write of its own. It is a full request of the client. */
const BULK_POSITIONS = 50;
const FULL =
  "the coordinator's record of cancelled tasks is full: wait until the nodes have read them, or cancel with --waiting";

/** Sleeps between two polls: 2 ms at first, and longer the longer the wait has lasted. */
export function backOff(beganAtMs: number): Promise<void> {
  return Bun.sleep(Math.min(POLL_MS, 2 + (performance.now() - beganAtMs) / 8));
}

export function newMarker(
  { node, topic, cell }: Pick<LocalTopicView, "node" | "topic" | "cell">,
  which: Pick<CancelMarker, "by" | "below" | "key" | "places">,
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
    obeyedBy: [],
  };
}

/** Stores the marker, and waits until it is confirmed. From then on, no node starts a task that it covers. */
export async function storeMarker(context: ActionContext, marker: CancelMarker, commits: Commits): Promise<void> {
  const { view, tally, markerWriter, signal } = context;
  const { options, parts } = view.node;
  const add = (stored: readonly CancelMarker[]): CancelMarker[] => {
    signal.throwIfAborted();
    const all = withMarker(
      stored,
      marker,
      (position) => needsMarker(view, commits, position),
      markerWriter.releasedIdsOf(marker.topic),
    );
    // Cancels by id leave a tenth of the room, so that `cancel --waiting` is still possible when they have filled it.
    if (Buffer.byteLength(JSON.stringify(all)) > MARKERS_BYTES_MAX * (marker.below === undefined ? 0.9 : 1))
      throw new VouchError("refused", FULL);
    tally.mayHaveStored = true;
    return all;
  };
  let nextUpdate = parts.pauses.nextMarkerChange();
  const mayLinger = (marker.places?.length ?? Infinity) < BULK_POSITIONS;
  let marks = await markerWriter.write(add, mayLinger).catch(async (error: unknown) => {
    if (!(error instanceof VouchError && error.message === FULL)) throw error;
    tally.activity = "making room in the record of cancelled tasks";
    await dropUnusedMarkers(context, marker);
    return markerWriter.write(add, false);
  });
  parts.pauses.readNow();
  tally.activity = "waiting until all nodes know of the cancel";
  for (const beganAtMs = performance.now(); ;) {
    const stored = marks.find(({ id }) => id === marker.id);
    if (stored === undefined) throw new VouchError("unavailable", "the coordinator no longer has the cancel");
    if (stored.obeyedBy === undefined) break;
    if (performance.now() > beganAtMs + ACTION_TIMEOUT_MS)
      throw new VouchError(
        "unavailable",
        "the cancel is stored, but a node did not confirm it, and may still start its tasks",
      );
    signal.throwIfAborted();
    await endsWithin(nextUpdate, POLL_MS);
    nextUpdate = parts.pauses.nextMarkerChange();
    marks = parts.pauses.markersOf(marker.topic).all;
    if (!marks.some(({ id }) => id === marker.id)) ({ marks = [] } = await options.coordinator.readPauses());
  }
  markerWriter.release(marker, marks);
  tally.activity = "";
}

/**
 * Whether the record can still be delivered: the commit or the watermark has not passed it yet. The watermark is the
 * committed position as far as the cell's leader knows it.
 */
function needsMarker(view: LocalTopicView, commits: Commits, [partition, offset]: PositionInTopic): boolean {
  return offset >= Math.min(commits.all.get(partition)?.committed ?? 0, view.tableOf(partition)?.watermark ?? 0);
}

/** Trims the markers of all topics, which share the record. A topic that cannot be read keeps its markers. */
async function dropUnusedMarkers({ view, open, signal }: ActionContext, newest: CancelMarker): Promise<void> {
  const { coordinator, log } = view.node.options;
  const { generations } = view.node.parts.coordination;
  const settled = ((await coordinator.readPauses()).marks ?? []).filter(
    (marker) =>
      isSettled(marker, newest) &&
      marker.dedupEpoch === newest.dedupEpoch &&
      marker.generation === generations.get(marker.topic),
  );
  for (const [topic, marks] of Map.groupBy(settled, (marker) => marker.topic))
    try {
      const trim = await createTrimmer(open(topic), marks, signal);
      await coordinator.changePauses((record) => ({ ...record, marks: (record.marks ?? []).flatMap(trim) }));
    } catch (error) {
      signal.throwIfAborted();
      log("warn", `the old cancels of ${topic} cannot be removed`, { error: describeError(error) });
    }
}

/**
 * Returns a function that reduces each of these markers to what unfinished records still need, which may be nothing. It
 * leaves any other marker as it is, so it can be applied to a newer version of the record.
 */
async function createTrimmer(
  { view, records }: TopicReaders,
  markers: readonly CancelMarker[],
  signal: AbortSignal,
): Promise<(marker: CancelMarker) => CancelMarker[]> {
  // Keeps the topic's index of unresolved tasks from being dropped meanwhile.
  using _ = view.lazyIndex.hold();
  const commits = await records.commits();
  // A marker with `below` is taken out of this set, and so kept whole, if it covers any unfinished record.
  const ids = new Set(markers.map(({ id }) => id));
  const withEnds = new CancelMarkers(markers.filter(({ below }) => below !== undefined));
  if (withEnds.all.length > 0)
    await records.forEachUnfinished(commits, signal, (record, [partition]) =>
      ids.delete(withEnds.findNeededMarker(record, partition)?.id ?? ""),
    );
  return (marker) => {
    if (!ids.has(marker.id)) return [marker];
    const places = (marker.places ?? []).filter((position) => needsMarker(view, commits, position));
    return places.length === 0 ? [] : [{ ...marker, places }];
  };
}

/** Whether a marker is confirmed, and so much older than `newest` that its action no longer looks it up. */
export function isSettled(marker: CancelMarker, newest: CancelMarker): boolean {
  return marker.obeyedBy === undefined && marker.atMs < newest.atMs - KEPT_MS;
}

/**
 * Returns the list of markers with `added`, and compacts it. Markers of an earlier dedup epoch or topic generation are
 * removed. The topic's older markers with single positions are merged into one for each operator, with only the
 * positions for which `isOpen` is true. `answered` has the ids of young markers that may be merged too.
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
  const isOld = (marker: CancelMarker): boolean =>
    isSettled(marker, added) || (marker.obeyedBy === undefined && answered.has(marker.id));
  const old = new Set(
    current.filter((marker) => marker.topic === added.topic && marker.places !== undefined && isOld(marker)),
  );
  const merged = [...Map.groupBy(old, ({ by }) => by).values()].flatMap((same) => {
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
