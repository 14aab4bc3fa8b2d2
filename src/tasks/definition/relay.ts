/**
 * What a node knows of `outboxRelay`. A relay stands in a module's list of definitions, but has no topic and no
 * handler: it brings tasks from elsewhere into the node's topics. `vouch/postgres` implements it, and `src/node/lifecycle` runs it.
 */
import type { TaskProducer } from "../../backends/task-log/task-log.ts";
import type { RuntimeLog } from "../../util/log.ts";

/** The key under which a definition has its `StartRelay`. All package copies share it. */
export const START_RELAY: symbol = Symbol.for("vouch.start-relay");

/** `app` is the result of the relay's `setup`. */
export type StartRelay<Type> = (node: RelayHost<Type>, app: unknown) => RunningRelay;

/** The cell for which a relay works. */
export interface RelayCell {
  readonly uuid: string;
  readonly group: string;
  /** A cell on the embedded log claims no outbox. */
  readonly isOnKafka: boolean;
}

/** What a node lends to a relay. `Type` is `TaskType`, whose file imports this one. */
export interface RelayHost<Type> {
  readonly cell: RelayCell;
  /** The topics of the cell, also those for which only other nodes have a definition. */
  cellTopics(): readonly string[];
  /** How many nodes the cell has. */
  nodeCount(): number;
  /** The definitions whose topics this node has begun to read. */
  types(): readonly Type[];
  /** Returns a new producer, which the relay closes. */
  producer(): TaskProducer;
  readonly log: RuntimeLog;
}

export interface Backlog {
  /** The rows that are not sent yet, without the refused ones. */
  readonly waiting: number;
  readonly refused: number;
  /** The age of the oldest waiting row; 0 without one. */
  readonly oldestMs: number;
  /** Row-level security applies to the relay, so there may be rows that it neither counts nor sends. */
  readonly rowSecurity?: true;
}

export interface RunningRelay {
  /** null while the table cannot be read. */
  backlog(): Backlog | null;
  /** The messages for the alarm `outbox`, by their subjects. */
  problems(): readonly (readonly [subject: string, message: string])[];
  /** Never rejects. */
  stop(): Promise<void>;
}
