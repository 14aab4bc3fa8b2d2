/**
 * The coordinator on one topic of the cell's own Kafka. It gives the guarantees that `coordinator.ts` lists. The topic
 * is a log of steps (`steps.ts`), from which every process computes the same state (`state.ts`). It uses only the task
 * log's interface, and no consumer group. `docs/internals/rules/coordinator.md` has the argument.
 */
import { closing } from "../../../util/closing.ts";
import { ConfigurationError } from "../../../util/errors.ts";
import type { CellView, Coordinator } from "../coordinator.ts";
import { SessionCoordinator } from "../session-coordinator.ts";
import { CellLog, type WithoutSession } from "./cell-log.ts";
import { refuseOtherCell } from "./cell-topic.ts";
import { KafkaRecords, viewOf } from "./kafka-cell.ts";
import { KafkaSession, type KafkaSessionOptions } from "./kafka-session.ts";
import type { CellState } from "./state.ts";

/** The coordinator opens its own connections through `taskLog`, and never closes it. */
export interface KafkaCoordinatorOptions extends KafkaSessionOptions {
  /** For commands. A node's warnings are events. */
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** For the functions that use the topic once, without joining the cell. */
export type OneOffOptions = KafkaCoordinatorOptions | WithoutSession<KafkaCoordinatorOptions>;

/** `records` has the texts of `records.ts`, by name: in-sync, watermarks, topic-list, pauses, and `topic/<name>`. */
export interface CellContents {
  readonly uuid: string;
  /** The epoch of the last election. */
  readonly epoch: number;
  readonly records: ReadonlyMap<string, string>;
}

/** The members and the leader may be dead: after all nodes were killed, nobody is left to expire them. */
export interface StoredCell extends CellContents, CellView {
  /** Its name; null if it was restored by hand without one. */
  readonly cell: string | null;
}

export function openKafkaCoordinator(given: KafkaCoordinatorOptions): Coordinator {
  let isTopicMissing = false;
  const options: KafkaCoordinatorOptions = { ...given, onRead: (isMissing) => (isTopicMissing = isMissing) };
  let session: KafkaSession | null = null;
  return new SessionCoordinator({
    sessionMs: options.sessionMs,
    missingTopic: () => (isTopicMissing ? options.topic : undefined),
    join: (self, events, succession) => {
      const ofNode: KafkaSessionOptions = { ...options, onRisk: options.onWarning };
      return (session = new KafkaSession(ofNode, self, events, succession?.predecessor ?? null));
    },
    async observe() {
      const followed = session?.observe() ?? null;
      if (followed !== null) return followed;
      const { cell = null, members = [], leader = null } = (await readCell(options)) ?? {};
      refuseOtherCell(options, cell);
      return { members, leader };
    },
    visit: (use) =>
      withLog(options, async (log) => {
        await log.load();
        if (log.state.uuid === null) return null;
        refuseOtherCell(options, log.state.cell);
        await log.open();
        // A command that waits for the members must not wait for dead ones forever. So it expires them as a node does.
        log.keepAlive(() => ({ type: "read" }));
        return use(new KafkaRecords(log));
      }),
  });
}

/** Returns null if there is no such topic, or no cell in it. It creates and writes nothing. */
export function readCell(options: OneOffOptions): Promise<StoredCell | null> {
  return withLog(options, async (log) => {
    await log.load();
    return toStoredCell(log.state);
  });
}

/**
 * Creates or checks the topic, and proves that it can be written and read. Returns the cell in it, if there is one.
 * Only for a move: `begun-move.ts` takes this step for the trace of one.
 */
export function prepareCellTopic(options: OneOffOptions): Promise<StoredCell | null> {
  return withLog(options, async (log) => {
    await log.open();
    await log.submit({ type: "read" });
    return toStoredCell(log.state);
  });
}

/**
 * Creates the cell with all its records in one step. Changes nothing if the topic has this cell already.
 * @throws ConfigurationError if it has another
 */
export function importCell(options: OneOffOptions, contents: CellContents): Promise<StoredCell> {
  const { uuid, epoch, records } = contents;
  return withLog(options, async (log) => {
    // Such a step would be unknown, and would stop every reader of the topic.
    if (!/^[0-9a-f]{32}$/.test(uuid) || !Number.isSafeInteger(epoch) || epoch < 0)
      throw new ConfigurationError([`expected a cell's UUID and epoch, got ${JSON.stringify(uuid)} and ${epoch}`]);
    await log.open();
    if (log.state.uuid === null)
      await log.submit({ type: "create", cell: options.cell, uuid, epoch, records: [...records] });
    const found = toStoredCell(log.state)!;
    if (found.uuid === uuid) return found;
    throw new ConfigurationError([`the topic ${options.topic}: expected no cell or cell ${uuid}, got ${found.uuid}`]);
  });
}

async function withLog<T>(options: OneOffOptions, use: (log: CellLog) => Promise<T>): Promise<T> {
  await using log = closing(new CellLog(options, { onWarning: (message) => options.onWarning?.(message) }));
  return await use(log);
}

function toStoredCell(state: CellState): StoredCell | null {
  const { cell, uuid, epoch } = state;
  const records = new Map([...state.records].map(([name, { value }]) => [name, value]));
  return uuid === null ? null : { cell, uuid, epoch, records, ...viewOf(state) };
}
