/**
 * The relay moves the rows of the outbox to Kafka. Each node that has `outboxRelay` runs one.
 *
 * A round borrows a connection and asks whether a row may be sent. If so, it does this in one transaction: take the
 * relays' lock, read each topic's oldest rows, check the owner, write them to Kafka, delete them, commit.
 *
 * - **No cursor.** Positions are given out at the INSERT, so row 7 can be committed long after row 8 was sent. A relay
 *   that went on after 8 would never see it. Each round begins at the oldest row that is left.
 * - **Nothing is lost.** A row is deleted only after Kafka has acknowledged it. After a crash in between, another relay
 *   sends it again with the same id and the same bytes: a duplicate, unless its task is dead or cancelled by then. A
 *   relay that lives on does not repeat what Kafka has confirmed to it (`ConfirmedRows`).
 * - **Order does not rest on the lock.** Each write of a key begins with its oldest row that is left. If a relay
 *   freezes with the rows 1 and 2, another sends 1, 2 and 3, and the first then writes after all, the log has 1, 2, 3,
 *   1, 2. The first records of the tasks are still in order, and the others are duplicates.
 * - **Trouble stays here.** A failure of the database or of Kafka raises an alarm, and the next round tries again.
 */
import type { TaskType } from "../../../tasks/definition/task-type.ts";
import type { Backlog, RelayHost, RunningRelay } from "../../../tasks/definition/relay.ts";
import { summarizeError } from "../../../util/errors.ts";
import { shown } from "../../../util/values.ts";
import { endsWithin, WakeUp } from "../../../util/waiting.ts";
import { hasSqlState, SQLSTATE } from "../errors.ts";
import { type PostgresClient, type PostgresPool, withConnection } from "../transaction.ts";
import { BatchSender } from "./batch-sender.ts";
import { ConfirmedRows } from "./confirmed-rows.ts";
import { Lock } from "./lock.ts";
import { UNKNOWN_TOPIC } from "./row-task.ts";
import { OUTBOX } from "./schema.ts";
import { TableMonitor } from "./table-monitor.ts";
import {
  BATCH_ROWS,
  beginWithLock,
  type Census,
  clearError,
  commitBatch,
  pollTable,
  type Selection,
  type TableState,
  takeCensus,
  takeRows,
} from "./table.ts";
import { UndeletedRows } from "./undeleted-rows.ts";

/** A `Pool` of pg reports there that an idle connection broke. Without a listener, that ends the process. */
type WatchedPool = PostgresPool & Partial<Pick<PostgresClient, "on" | "off">>;

/**
 * The pause between rounds grows with the cell, so that the database's load does not. Idle relays together poll 40 times
 * a second. One that has sent a row in the last `BUSY_MS` polls much more often, because this pause is the
 * largest part of a row's delay.
 */
const PAUSE_PER_NODE_MS = { idle: 25, busy: 3 };
const BUSY_MS = 10_000;
const PAUSE_MIN_MS = 10;
/** While rows wait that a relay cannot send, its pause doubles up to this. */
const PAUSE_MAX_MS = 250;
/** A poll reads all rows that are held up, as in an outage. The pause is this many times as long, up to the limit. */
const SLOW_POLL = { factor: 4, pauseMaxMs: 2_000 };
const FAILURE_PAUSE_MS = 1_000;
/** While a database moves, its address can lead to the old server for a moment. That raises no alarm yet. */
const READ_ONLY_GRACE_MS = 5_000;
const CONNECTION_WAIT_MS = 10_000;
/** Ends a round whose database does not answer at all. */
const ROUND_MS = 30_000;
const STOP_MS = 1_000;
const CENSUS_MS = 2_000;
/** A census reads the whole table. It is repeated so rarely that it takes at most this share of the time. */
const CENSUS_SHARE = 0.05;
const LATE_MS = 60_000;

export class Relay implements RunningRelay {
  readonly #node: RelayHost<TaskType>;
  readonly #findPool: () => PostgresPool;
  readonly #sender: BatchSender;
  readonly #table: TableMonitor;
  readonly #confirmed = new ConfirmedRows();
  readonly #undeleted = new UndeletedRows();
  readonly #wakeUp = new WakeUp();
  readonly #ended: Promise<void>;
  #pool: WatchedPool | null = null;
  #round = new AbortController();
  #isStopping = false;
  #census: Census | null = null;
  #censusDueAtMs = 0;
  #state: TableState = "empty";
  #pollMs = 0;
  #sentAtMs = -Infinity;
  /** When a connection was first found read-only, since the last round that has succeeded. */
  #readOnlySinceMs: number | null = null;
  /** Why the last round has failed; "" if it has not. */
  #failure = "";
  /** The same for the last census. */
  #censusFailure = "";

  constructor(node: RelayHost<TaskType>, findPool: () => PostgresPool) {
    this.#node = node;
    this.#findPool = findPool;
    this.#sender = new BatchSender(node);
    this.#table = new TableMonitor(node);
    this.#ended = this.#run();
  }

  backlog(): Backlog | null {
    if (this.#census === null) return null;
    const { waiting, refused, oldest } = this.#census;
    return {
      waiting,
      refused,
      oldestMs: Math.round(oldest?.ageMs ?? 0),
      ...(this.#table.hasRowSecurity && { rowSecurity: true }),
    };
  }

  problems(): (readonly [subject: string, message: string])[] {
    const { refused = 0, firstRefused = null, oldest = null } = this.#census ?? {};
    const problems = [...this.#table.problems(), ...this.#undeleted.problems()];
    for (const [topic, error] of this.#sender.outages)
      problems.push([`topic ${topic}`, `the outbox cannot send to ${topic}, so its rows wait: ${error}`]);
    if (this.#failure !== "") problems.push(["database", `the outbox cannot be relayed: ${this.#failure}`]);
    else if (this.#censusFailure !== "")
      problems.push(["database", `the rows of ${OUTBOX} cannot be counted: ${this.#censusFailure}`]);
    if (firstRefused !== null) {
      const what =
        refused === 1 ? "1 refused row, which holds up its key" : `${refused} refused rows, which hold up their keys`;
      const { position, topic, error } = firstRefused;
      problems.push(["refused rows", `${OUTBOX} has ${what}; position ${position}, for ${shown(topic)}: ${error}`]);
    }
    if (oldest !== null && oldest.ageMs >= LATE_MS) {
      const what = `a row of ${OUTBOX} for ${shown(oldest.topic)} has waited for ${Math.round(oldest.ageMs / 1_000)} s`;
      const isForeign = this.#foreignTopics(this.#node.types()).includes(oldest.topic);
      const advice = isForeign ? "; only a relay whose node reads that topic can send it" : this.#table.indexAdvice;
      problems.push(["backlog", what + advice]);
    }
    return problems;
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#wakeUp.wake();
    // A round that is cut off loses nothing, but its rows are sent again.
    await endsWithin(this.#ended, STOP_MS);
    this.#round.abort(new Error("the node stops"));
    this.#sender.close();
    this.#pool?.off?.("error", this.#onPoolError);
  }

  async #run(): Promise<void> {
    let pauseMs = 0;
    while (!this.#isStopping) {
      const round = (this.#round = new AbortController());
      const timer = setTimeout(() => round.abort(new Error(`no answer within ${ROUND_MS} ms`)), ROUND_MS);
      try {
        const work = (client: PostgresClient): Promise<number> => this.#doRound(client, round.signal);
        const count = await withConnection(this.#watchedPool(), round.signal, CONNECTION_WAIT_MS, work);
        this.#failure = "";
        this.#readOnlySinceMs = null;
        pauseMs = this.#nextPauseMs(count, pauseMs);
      } catch (error) {
        pauseMs = this.#recordFailure(error, round.signal);
      }
      clearTimeout(timer);
      await this.#wakeUp.wait(pauseMs);
    }
  }

  /** Returns the pause before the next round. */
  #recordFailure(error: unknown, round: AbortSignal): number {
    const nowMs = performance.now();
    if (hasSqlState(error, SQLSTATE.readOnly)) {
      this.#readOnlySinceMs ??= nowMs;
      // That connection is closed now, but the pool may have more of them.
      if (nowMs - this.#readOnlySinceMs < READ_ONLY_GRACE_MS) return PAUSE_MAX_MS;
    }
    this.#failure = round.aborted ? summarizeError(round.reason) + this.#table.indexAdvice : describeFailure(error);
    if (nowMs >= this.#censusDueAtMs) this.#census = null;
    return FAILURE_PAUSE_MS;
  }

  #nextPauseMs(rows: number, lastMs: number): number {
    if (this.#table.isForeign) return FAILURE_PAUSE_MS;
    if (rows > 0) this.#sentAtMs = performance.now();
    if (rows === BATCH_ROWS) return 0;
    const pace = performance.now() - this.#sentAtMs < BUSY_MS ? "busy" : "idle";
    const shareMs = PAUSE_PER_NODE_MS[pace] * Math.max(1, this.#node.nodeCount());
    const backOffMs = rows === 0 && this.#state !== "empty" ? 2 * lastMs : 0;
    const usualMs = Math.min(PAUSE_MAX_MS, Math.max(PAUSE_MIN_MS, shareMs, backOffMs));
    return Math.max(usualMs, Math.min(SLOW_POLL.pauseMaxMs, SLOW_POLL.factor * this.#pollMs));
  }

  #watchedPool(): PostgresPool {
    const pool: WatchedPool = this.#findPool();
    if (pool === this.#pool) return pool;
    this.#pool?.off?.("error", this.#onPoolError);
    pool.on?.("error", this.#onPoolError);
    return (this.#pool = pool);
  }

  readonly #onPoolError = (error: Error): void =>
    this.#node.log("warn", `an idle connection of the outbox's pool broke: ${summarizeError(error)}`, {});

  /** Returns how many rows it has sent or refused. */
  async #doRound(client: PostgresClient, signal: AbortSignal): Promise<number> {
    const { missingIndexes } = await this.#table.refresh(client);
    if (this.#table.isForeign) {
      this.#census = null;
      return this.#endIdleRound([]);
    }
    const types = this.#node.types();
    const skippedTopics = [
      ...this.#foreignTopics(types),
      ...this.#sender.pollOutages(),
      ...this.#undeleted.pausedTopics(),
    ];
    const selection: Selection = { skippedTopics, missingIndexes };
    if (performance.now() >= this.#censusDueAtMs) await this.#updateCensus(client, types);
    const polledAtMs = performance.now();
    this.#state = await pollTable(client, selection, this.#state);
    const hasRow = this.#state === "sendable";
    this.#pollMs = hasRow ? 0 : performance.now() - polledAtMs;
    // After the poll, which fails on a standby: that may not have the rows yet.
    await this.#confirmed.forgetDeleted(client);
    return hasRow ? this.#sendBatch(client, selection, types, signal) : this.#endIdleRound(skippedTopics);
  }

  /** A topic that was not skipped has no row for this relay, so its trouble is over. */
  #endIdleRound(skippedTopics: readonly string[]): 0 {
    this.#sender.endOutages(skippedTopics, []);
    this.#undeleted.record(skippedTopics, []);
    return 0;
  }

  async #sendBatch(
    client: PostgresClient,
    selection: Selection,
    types: readonly TaskType[],
    signal: AbortSignal,
  ): Promise<number> {
    const lockedAtMs = performance.now();
    if (!(await beginWithLock(client))) return 0;
    const rows = await takeRows(client, selection);
    if (!(await this.#table.maySend(client))) {
      await client.query("ROLLBACK");
      return 0;
    }
    this.#sender.endOutages(selection.skippedTopics, rows);
    const lock = await Lock.keep(client, lockedAtMs, signal);
    const unsent = rows.filter((row) => !this.#confirmed.has(row));
    const { sent, refused } = await this.#sender.send(unsent, types, lock).finally(() => lock.stopHeartbeats());
    this.#confirmed.add(unsent, sent);
    lock.signal.throwIfAborted();
    const inKafka = rows.filter((row) => this.#confirmed.has(row)).map(({ position }) => position);
    const undeletedTopics = await commitBatch(client, inKafka, refused);
    if (undeletedTopics.length === 0) this.#confirmed.forget(inKafka);
    this.#undeleted.record(selection.skippedTopics, undeletedTopics);
    for (const { position, topic, id } of rows)
      if (refused.has(position))
        this.#node.log("error", `a row of ${OUTBOX} is refused: ${refused.get(position)}`, {
          position,
          topic,
          ...(id !== null && { taskId: id }),
        });
    return inKafka.length + refused.size;
  }

  /** Without a topic's definition, a relay cannot know whether a repeat would be a duplicate. It leaves those rows. */
  #foreignTopics(types: readonly TaskType[]): string[] {
    const own = new Set(types.map(({ topic }) => topic));
    return this.#node.cellTopics().filter((topic) => !own.has(topic));
  }

  /** A census that fails ends its round, but is not due in the next: a backlog may be too large to be counted in time. */
  async #updateCensus(client: PostgresClient, types: readonly TaskType[]): Promise<void> {
    const startedAtMs = performance.now();
    try {
      this.#census = await takeCensus(client);
      this.#censusFailure = "";
      // An application can be deployed before the nodes that have its new topic.
      const topics = types.map(({ topic }) => topic);
      if (this.#census.refused > 0) await clearError(client, UNKNOWN_TOPIC, topics);
    } catch (error) {
      this.#census = null;
      if (!hasSqlState(error, SQLSTATE.readOnly)) this.#censusFailure = summarizeError(error);
      throw error;
    } finally {
      const tookMs = performance.now() - startedAtMs;
      this.#censusDueAtMs = performance.now() + Math.min(LATE_MS, Math.max(CENSUS_MS, tookMs / CENSUS_SHARE));
    }
  }
}

/** Says why a round has failed, and what to do where PostgreSQL's own message does not. */
function describeFailure(error: unknown): string {
  if (hasSqlState(error, SQLSTATE.undefinedTable))
    return `the table ${OUTBOX} is missing; create it with OUTBOX_SQL of "vouch/postgres"`;
  if (hasSqlState(error, SQLSTATE.lockNotAvailable))
    return `an open transaction has locked ${OUTBOX} or one of its waiting rows; commit it or roll it back`;
  if (hasSqlState(error, SQLSTATE.readOnly))
    return "the database is read-only, also on new connections; let the pool's address lead to the primary";
  return summarizeError(error);
}
