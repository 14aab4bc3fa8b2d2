/**
 * Removes from the cancel markers what no record needs any more (J16). The coordinator's record is limited in size.
 *
 * A commit alone does not show that. Example: payments:0:700 is in doubt, and gets a marker. Its check is down, so it
 * moves to `<topic>.later`, and the commit passes 700. Now only the marker keeps the requeued record from starting. A
 * task also moves under a marker if its attempt had just begun and ends in doubt, or hangs.
 *
 * The invariant: a position stays until the commit and the watermark have passed it, and no requeued record of it can
 * run. There are two ways to know the latter:
 * - This node's own cancel has ended the task. That is the usual case, and costs no request.
 * - A sweep finds no such record in `<topic>.later`. It reads all delayed tasks, so it is rare.
 */
import type { CancelMarker } from "../../../../backends/coordinator/pauses-record.ts";
import { RecentMap } from "../../../../core/collections/recent-map.ts";
import type { PositionInTopic } from "../../../../core/protocol/events.ts";
import { CancelMarkers } from "../../../pauses/cancel-markers.ts";
import { describeError } from "../../../../util/errors.ts";
import { endsWithin } from "../../../../util/waiting.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import type { Commits, TopicReaders } from "../lookup/unfinished-records.ts";
import { isMadeUpOffset } from "../../../../tasks/records/replay.ts";

/** A confirmed marker is kept unchanged for this long, because the action that stored it may look it up by its id. */
const KEPT_MS = 10_000;
/** The map keeps at least half of these, which is more than the coordinator's record can hold. */
const ENDED_MAX = 65_536;
/** So many committed positions are worth a sweep. They take about 10 kB. */
const SWEEP_POSITIONS = 1_000;
const SWEEP_BYTES = 10_000;
const SWEEP_INTERVAL_MS = 600_000;
const POLL_MS = 250;

export class MarkerCleaner {
  readonly #open: (topic: string) => TopicReaders;
  readonly #closing: AbortSignal;
  readonly #ended = new RecentMap<string, true>(ENDED_MAX);
  readonly #sweptAtMs = new Map<string, number>();
  #sweepOfAll: Promise<void> | null = null;

  constructor(open: (topic: string) => TopicReaders, closing: AbortSignal) {
    this.#open = open;
    this.#closing = closing;
  }

  /** The task has its row "cancelled", or had not started when the marker was confirmed, and so can never move. */
  noteEnded(marker: CancelMarker, position: PositionInTopic): void {
    this.#ended.set(keyOf(marker, position), true);
  }

  /** `marker` is any marker of the position's topic. */
  hasEnded(marker: CancelMarker, position: PositionInTopic): boolean {
    return this.#ended.get(keyOf(marker, position)) === true;
  }

  /** Sweeps the topic in the background if many committed positions are left, such as those of a node that is gone. */
  sweepIfDue(view: LocalTopicView, newest: CancelMarker, commits: Commits): void {
    if (performance.now() < (this.#sweptAtMs.get(view.topic) ?? -Infinity) + SWEEP_INTERVAL_MS) return;
    const settled = view.node.parts.pauses.markersOf(view.topic).all.filter((marker) => isSettled(marker, newest));
    const ofReruns = settled.filter(({ reruns }) => reruns !== undefined);
    const hasManyPositions = this.#listPerhapsMoved(view, settled, commits).length >= SWEEP_POSITIONS;
    if (!hasManyPositions && JSON.stringify(ofReruns).length < SWEEP_BYTES) return;
    this.#sweptAtMs.set(view.topic, performance.now());
    void this.#sweep(view, settled, this.#closing);
  }

  /**
   * Sweeps all topics, which share the record. Cancels that find it full together share one sweep. It goes on if they
   * leave, or callers with a short time limit would never get room.
   */
  async sweepAll(view: LocalTopicView, newest: CancelMarker, signal: AbortSignal): Promise<void> {
    const sweep = (this.#sweepOfAll ??= this.#sweepEachTopic(view, newest).finally(() => (this.#sweepOfAll = null)));
    while (!(await endsWithin(sweep, POLL_MS))) signal.throwIfAborted();
    await sweep;
  }

  async #sweepEachTopic(view: LocalTopicView, newest: CancelMarker): Promise<void> {
    const signal = this.#closing;
    const { options, parts } = view.node;
    const settled = ((await options.coordinator.readPauses()).marks ?? []).filter(
      (marker) =>
        isSettled(marker, newest) &&
        marker.dedupEpoch === newest.dedupEpoch &&
        marker.generation === parts.coordination.generations.get(marker.topic),
    );
    for (const [topic, markers] of Map.groupBy(settled, (marker) => marker.topic)) {
      await this.#sweep({ node: view.node, topic }, markers, signal);
      signal.throwIfAborted();
    }
  }

  /** A topic that cannot be read keeps its markers. */
  async #sweep(
    { node, topic }: Pick<LocalTopicView, "node" | "topic">,
    markers: readonly CancelMarker[],
    signal: AbortSignal,
  ): Promise<void> {
    const { coordinator, log } = node.options;
    try {
      const trim = await this.#createTrimmer(this.#open(topic), markers, signal);
      await coordinator.changePauses((record) => ({ ...record, marks: (record.marks ?? []).flatMap(trim) }));
    } catch (error) {
      if (!signal.aborted)
        log("warn", `the old cancels of ${topic} cannot be removed`, { error: describeError(error) });
    }
  }

  /**
   * Returns a function that reduces each of these markers to what unfinished records still need, which may be nothing.
   * It leaves any other marker as it is, so it can be applied to a newer version of the record.
   */
  async #createTrimmer(
    { view, records }: TopicReaders,
    markers: readonly CancelMarker[],
    signal: AbortSignal,
  ): Promise<(marker: CancelMarker) => CancelMarker[]> {
    // Keeps the topic's index of unresolved tasks from being dropped meanwhile.
    using _ = view.lazyIndex.hold();
    // A move comes before its commit. So whatever has moved from below these commits is found afterwards.
    const commits = await records.commits();
    // A marker with `below` is taken out of this set, and so kept whole, if it covers any unfinished record.
    const ids = new Set(markers.map(({ id }) => id));
    const withEnds = new CancelMarkers(markers.filter(({ below }) => below !== undefined));
    if (withEnds.all.length > 0)
      await records.forEachUnfinished(commits, signal, (record, [partition]) =>
        ids.delete(withEnds.findNeededMarker(record, partition)?.id ?? ""),
      );
    const unused = new Set(this.#listPerhapsMoved(view, markers, commits).map((position) => position.join()));
    if (unused.size > 0)
      for await (const { task } of records.inLaterTopic(null, commits, signal))
        if (task !== null) unused.delete([task.origin.partition, task.origin.offset].join());
    return (marker) => {
      if (!ids.has(marker.id)) return [marker];
      const places = (marker.places ?? []).filter((position) =>
        this.hasEnded(marker, position) ? !isPassed(view, commits, position) : !unused.has(position.join()),
      );
      return places.length === 0 ? [] : [{ ...marker, places }];
    };
  }

  #listPerhapsMoved(view: LocalTopicView, markers: readonly CancelMarker[], commits: Commits): PositionInTopic[] {
    return markers.flatMap((marker) =>
      (marker.places ?? []).filter((position) => isPassed(view, commits, position) && !this.hasEnded(marker, position)),
    );
  }
}

/**
 * Whether the record cannot be delivered again: both the commit and the watermark have passed it. The watermark is the
 * committed position as far as the cell's leader knows it.
 */
export function isPassed(view: LocalTopicView, commits: Commits, [partition, offset]: PositionInTopic): boolean {
  if (isMadeUpOffset(offset)) return true;
  return offset < Math.min(commits.all.get(partition)?.committed ?? 0, view.tableOf(partition)?.watermark ?? 0);
}

/** Whether a marker is confirmed, and so much older than `newest` that its action no longer looks it up. */
export function isSettled(marker: CancelMarker, newest: CancelMarker): boolean {
  return marker.obeyedBy === undefined && marker.atMs < newest.atMs - KEPT_MS;
}

function keyOf({ topic, generation }: CancelMarker, [partition, offset]: PositionInTopic): string {
  return `${topic} ${generation} ${partition} ${offset}`;
}
