/**
 * J2 to J4: rows are written before their records are committed, and a task with a row "executed" is not granted again.
 */
import { partitionOf } from "../partition-numbers.ts";
import { JournalOutcome, DedupClass, isDeadOrParked, toDedupClass } from "../../../../src/core/protocol/outcomes.ts";
import type { JournalRows } from "../../../../src/core/protocol/rows.ts";
import { bitAt, parseMetadata, type FullCommitMetadata } from "../../../../src/core/member/partition/metadata.ts";
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../../src/core/protocol/events.ts";
import type { PartitionId } from "../../../../src/core/protocol/identity.ts";
import type { Delta } from "../../../../src/core/protocol/messages.ts";
import { offsetAt } from "../../../../src/core/protocol/offsets.ts";
import type { FaultKind, HistoryEvent } from "../history.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { keyOf, placeOf, Tracker, violated } from "./checker.ts";
import { observeGrants } from "./evidence.ts";

/**
 * After these faults, an offset can have another task, or another program has committed it. So older observations no
 * longer count.
 */
const CLEARING: readonly FaultKind[] = ["truncation", "replay", "foreign-commit", "offsets-lost", "retention"];

/** J2: a node commits a record only after the journal has acknowledged the record's row. */
export function rowsComeFirst(world: World): Observer {
  const writing = new Map<string, readonly JournalRows[]>();
  const recorded = new Set<string>();
  const passed: number[] = [];
  const lastMetadata: (FullCommitMetadata | null)[] = []; // the metadata of each partition's last commit
  return {
    quietSteps: ["rows-written"],
    onHistory(event) {
      // J16: the leader can read this row even if its writer died before Kafka's response. Then it is not written
      // again.
      if (event.type === "row" && event.end === "cancelled") recorded.add(keyOf(event.partition, event.offset));
      if (event.type !== "committed") return;
      const { partition, position, node } = event;
      const from = passed[partition] ?? 0;
      const before = lastMetadata[partition];
      lastMetadata[partition] = parseMetadata(event.metadata, position);
      passed[partition] = Math.max(from, position);
      if (node === "" || world.past.hadFault(...CLEARING)) return;
      for (let offset = from; offset < position; offset++) {
        const record = world.log[partition]![offset];
        if (record === undefined || record.isGap || recorded.has(keyOf(partition, offset))) continue;
        if (before != null && record.taskId === "" && bitAt(before.finals, offset - before.position)) continue;
        violated("J2", `${node} commits ${keyOf(partition, offset)} at ${event.at}, and the journal has no row of it`);
      }
    },
    onStep(node, event, effects) {
      if (event.type === "rows-written" && event.rows !== null) {
        for (const { partitionId, offsets } of writing.get(`${node.incarnation}|${event.number}`) ?? [])
          for (let i = 0; i < offsets.count; i++) recorded.add(placeOf(partitionId, offsetAt(offsets, i)));
      }
      for (const effect of effects)
        if (effect.type === "write-rows") writing.set(`${node.incarnation}|${effect.number}`, effect.rows);
    },
  };
}

/**
 * I42: only a row that names a dead letter puts its task on the list of unresolved tasks. So a row that says no more
 * than "it failed elsewhere" must follow such a row. J2 exempts topics that drop their tasks in doubt without a check.
 */
export function deadLettersAreListed({ settings }: World): Observer {
  if (!settings.hasCheck && settings.onUnknown === "drop") return {};
  const withDeadLetter = new Set<string>();
  const listed = new Set<string>();
  return {
    onHistory(event) {
      if (event.type === "fault" && CLEARING.includes(event.kind)) withDeadLetter.clear();
      if (event.type !== "set-aside" && event.type !== "row") return;
      const key = keyOf(event.partition, event.offset);
      if (event.type === "set-aside") {
        if (event.kind === "dead") withDeadLetter.add(key);
        else withDeadLetter.delete(key);
      } else if (isDeadOrParked(JournalOutcome[event.end as keyof typeof JournalOutcome])) listed.add(key);
      else if (event.end === "failedElsewhere" && withDeadLetter.has(key) && !listed.has(key))
        violated("I42", `${key} ends as "failed elsewhere" at ${event.at}, and no row names its dead letter`);
    },
  };
}

/**
 * J4: a task leaves the leader's table when the watermark passes it. If the task has an id, the leader's index must
 * have its row by then.
 */
export function indexTakesOver(world: World): Observer {
  const hashes = new Map<string, readonly [number, number]>();
  // Hashes depend on the filter's seed. With `minInSync` 1, a node with another seed can form the cell.
  const hashKeyOf = (node: SimulatedNode, partitionId: number, offset: number): string =>
    `${node.core!.ctx.settings.filter.seed}|${placeOf(partitionId, offset)}`;
  const passed = new Map<string, number>();
  return {
    onStep(node, event) {
      if (event.type === "delivered" && event.batch.ids !== null) {
        const { partitionId, offsets, ids, hashes: words } = event.batch;
        for (let i = 0; i < offsets.length; i++)
          if (ids[i] != null) hashes.set(hashKeyOf(node, partitionId, offsets[i]!), [words[2 * i]!, words[2 * i + 1]!]);
      }
      const leader = node.core!.leader?.state;
      if (leader === undefined || !leader.dedup.isReady || leader.epoch < world.epoch) return;
      for (const [partitionId, { watermark, from }] of node.core!.replica.table.partitions) {
        const key = `${leader.epoch}|${partitionId}`;
        const before = passed.get(key) ?? (from < 0 ? 0 : watermark);
        passed.set(key, Math.max(before, watermark));
        if (before >= watermark || world.past.hadFault(...CLEARING) || !leader.journalBarrier.isComplete(partitionId))
          continue;
        for (let offset = before; offset < watermark; offset++) {
          const hash = hashes.get(hashKeyOf(node, partitionId, offset));
          const { ids } = node.core!.replica;
          if (hash === undefined || ids.find(...hash).length > 0) continue;
          if (Math.min(ids.count, world.rows.length) >= world.settings.remember) continue;
          violated(
            "J4",
            `the watermark of ${node.name} passes ${placeOf(partitionId, offset)} at ${world.now}, and its index has no row of the task`,
          );
        }
      }
    },
  };
}

/**
 * J12: whether so many other ids of its topic have followed the task's row in the journal that a node may forget it.
 */
function mayBeForgotten({ rows, settings }: World, taskId: string): boolean {
  const at = rows.findIndex((row) => row.taskId === taskId && toDedupClass(row.end) === DedupClass.executed);
  if (at < 0) return false;
  const share = Math.floor(settings.remember / new Set(rows.map(({ topic }) => topic)).size);
  const newer = rows.slice(at).filter((row) => row.topic === rows[at]!.topic && row.taskId !== taskId);
  return new Set(newer.map((row) => row.taskId)).size >= share;
}

function knowsAsExecuted({ core }: SimulatedNode, hash: readonly [number, number]): boolean {
  return core!.replica.ids.find(...hash).some(({ outcomeClass }) => outcomeClass === DedupClass.executed);
}

/**
 * R23g: between two attempts of a suspicious task, its entry goes back from "executing" to "granted". That looks like a
 * grant. It is none if a handler or a check of this very record has begun on the holder, and no delta has taken the
 * record from that holder since.
 */
class BegunRecords extends Tracker {
  /** By process and task id: the record that the node has last handed to its runner. */
  readonly #handedOver = new Map<string, { readonly place: string; readonly holder: string }>();
  /** By record. */
  readonly #holders = new Map<string, string>();
  /** By epoch. A delta is sent once for each member, and again after a reconnect. */
  readonly #lastSeq = new Map<number, number>();

  isHeldBy(holder: string, partitionId: PartitionId, offset: number): boolean {
    return this.#holders.get(keyOf(partitionId, offset)) === holder;
  }

  noteHistory(event: HistoryEvent): void {
    if (event.type !== "handler-start" && event.type !== "check-start") return;
    const record = this.#handedOver.get(`${event.pid}|${event.taskId}`);
    if (record !== undefined) this.#holders.set(record.place, record.holder);
  }

  noteEffect({ process, incarnation: holder }: SimulatedNode, effect: CoreEffect): void {
    if (effect.type === "send" && effect.message.kind === "delta") this.#noteDelta(effect.message.delta);
    if (effect.type !== "execute" && effect.type !== "check") return;
    for (const offset of effect.type === "check" ? [effect.offset] : effect.offsets) {
      const taskId = this.world.taskIdOf(partitionOf(effect.partitionId), offset);
      this.#handedOver.set(`${process.pid}|${taskId}`, { place: keyOf(effect.partitionId, offset), holder });
    }
  }

  #noteDelta({ epoch, seq, entries }: Delta): void {
    if (seq <= (this.#lastSeq.get(epoch) ?? 0)) return;
    this.#lastSeq.set(epoch, seq);
    for (const { partitionId, offsets, holder } of entries)
      for (let i = 0; i < offsets.count; i++) {
        const place = keyOf(partitionId, offsetAt(offsets, i));
        if (this.#holders.get(place) !== holder) this.#holders.delete(place);
      }
  }
}

interface ExecutedRow {
  readonly end: number; // the row's offset in the journal is lower than this
  readonly hash: readonly [number, number];
}

/**
 * Tracks the closes and cancels from before a replay. Nodes skip them in the new dedup epoch. An older rerun remains a
 * record of its task (J14).
 */
function trackSkippedDecisions(): { note(event: HistoryEvent): void; has(partition: number, offset: number): boolean } {
  const stored: string[] = [];
  let older = new Set<string>();
  return {
    note(event) {
      if (event.type === "fault" && event.kind === "replay") older = new Set(stored);
      else if (event.type === "decision" && !event.action.startsWith("rerun") && event.action !== "reschedule")
        stored.push(keyOf(event.partition, event.offset));
    },
    has: (partition, offset) => older.has(keyOf(partition, offset)),
  };
}

/**
 * J3: the leader grants no task that the journal has as executed. This is checked only if the leader has read the row,
 * and the dedup window must still have it.
 */
export function executedIsExecuted(world: World): Observer {
  const writing = new Map<string, readonly JournalRows[]>();
  const executed = new Map<string, ExecutedRow>();
  const endAtStart = new Map<number, number>();
  const reads = new Map<string, { at: number; readTo: number; before: number }>();
  const skipped = trackSkippedDecisions();
  let end = 0;
  const written = (rows: readonly JournalRows[]): void => {
    for (const { partitionId, offsets, ids, ends, hashes } of rows) {
      ids.forEach((id, i) => {
        if (id === null || toDedupClass(ends[i] ?? JournalOutcome.executed) !== DedupClass.executed) return;
        const taskId = world.taskIdOf(partitionOf(partitionId), offsetAt(offsets, i));
        if (!executed.has(taskId)) executed.set(taskId, { end, hash: [hashes[2 * i]!, hashes[2 * i + 1]!] });
      });
    }
  };
  const forgetLost = (): void => {
    for (const [taskId, row] of executed) if (row.end > world.journalEnd) executed.delete(taskId);
  };
  /**
   * Keeps in `before` how far the node had read before the present moment. A grant can be older than a read of the same
   * moment.
   */
  const noteRead = ({ incarnation }: SimulatedNode, event: CoreEvent): void => {
    const known = reads.get(incarnation) ?? { at: world.now, readTo: 0, before: 0 };
    const readTo = event.type === "journal-read" ? event.next : known.readTo;
    if (known.at < world.now) known.before = known.readTo;
    reads.set(incarnation, Object.assign(known, { at: world.now, readTo }));
  };
  const begun = new BegunRecords(world);
  const grants = observeGrants((node, partitionId, offset, holder) => {
    if (begun.isHeldBy(holder, partitionId, offset)) return;
    const taskId = world.taskIdOf(partitionOf(partitionId), offset);
    const row = executed.get(taskId);
    // A record without an id of its own is not looked up in the journal. If its commit is lost, the check decides.
    const hasOwnId = world.log[partitionOf(partitionId)]?.[offset]?.taskId !== "";
    if (row === undefined || !hasOwnId) return;
    // A node needs a grant to skip a record. That grant is for the record's position, not for a task id.
    const isForTask = node.core!.replica.table.partition(partitionId).hasId(offset);
    if (!isForTask && skipped.has(partitionOf(partitionId), offset)) return;
    const newest = Math.max(0, ...endAtStart.keys());
    if ((node.core!.leader?.state.epoch ?? 0) < newest) return; // nodes ignore the grants of a former leader (R1)
    if (row.end > Math.max(endAtStart.get(node.core!.epoch) ?? 0, reads.get(node.incarnation)?.before ?? 0)) return;
    if (mayBeForgotten(world, taskId) && !knowsAsExecuted(node, row.hash)) return;
    violated(
      "J3",
      `${node.name} gives ${placeOf(partitionId, offset)} at ${world.now}, and the journal says below ${row.end} that ` +
        `${taskId} was executed`,
    );
  });
  return {
    ...grants,
    quietSteps: ["rows-written", "journal-read"],
    onHistory(event) {
      skipped.note(event);
      begun.noteHistory(event);
      if (event.type === "fault" && event.kind === "journal-loss") forgetLost();
      else if (event.type === "fault" && CLEARING.includes(event.kind)) executed.clear();
      else if (event.type === "leads") endAtStart.set(event.epoch, end);
    },
    onStep(node, event, effects, now) {
      if (event.type === "rows-written" && event.rows !== null) {
        end = Math.max(end, event.rows.end);
        written(writing.get(`${node.incarnation}|${event.number}`) ?? []);
      }
      for (const effect of effects) {
        if (effect.type === "write-rows") writing.set(`${node.incarnation}|${effect.number}`, effect.rows);
        begun.noteEffect(node, effect);
      }
      noteRead(node, event);
      grants.onStep!(node, event, effects, now);
    },
  };
}
