/**
 * The queries on the rows of `vouch_outbox`.
 *
 * Values travel as texts in both directions. So the type parsers of the user's pool do not matter, nor how an ORM
 * converts parameters.
 */
import { TASK_BYTES_MAX } from "../../../tasks/sending/payload.ts";
import type { PostgresClient } from "../transaction.ts";
import { REQUIRE_WRITABLE } from "./layout.ts";
import { type IndexName, OUTBOX } from "./schema.ts";
import { BEGIN, literal, select } from "./sql.ts";

export type InsertValues = [
  topic: string,
  payloadBase64: string,
  id: string,
  hasOwnId: string,
  keyBase64: string | null,
  runAt: string | null,
  headersJson: string | null,
];

/** Keep this text as it is: `EnqueuedFollowUps` must recognize it, also from the `enqueue` of another release. */
export const INSERT = `INSERT INTO ${OUTBOX} (topic, payload, id, has_own_id, key, run_at, headers)
  VALUES ($1::text, decode($2::text, 'base64'), $3::text, $4::text::boolean, decode($5::text, 'base64'),
    $6::text::timestamptz, $7::text::json)`;

/** PostgreSQL ends the transaction of a relay that is silent for this long, and so frees its lock. */
export const LOCK_MS = 5_000;
export const BATCH_ROWS = 1_000;
/** A batch is chosen among this many rows, of which each waiting topic gives an equal share. */
const CANDIDATE_ROWS = 4 * BATCH_ROWS;
const BATCH_BYTES = 2_000_000;
/** A larger row is not even fetched. It is above a task's limit, because JSON can write a byte as six characters. */
const ROW_BYTES_MAX = 8 * TASK_BYTES_MAX;

/**
 * The statistics of a queue are always out of date. A plan that was made for the empty table would read a whole backlog
 * for each of its rows, so the planner gets no choice but the indexes.
 */
const USE_INDEXES = "SET LOCAL enable_seqscan = off; SET LOCAL enable_sort = off";

/** A row as the relay reads it. If it is too large to be fetched, it has only `position` and `bytes`. */
export interface Row {
  readonly position: string;
  readonly bytes: string;
  readonly topic: string | null;
  readonly id: string | null;
  readonly hasOwnId: "true" | "false" | null;
  /** In base64, as is `key`. */
  readonly payload: string | null;
  readonly key: string | null;
  readonly runAtMs: string | null;
  readonly headers: string | null;
}

export interface Census {
  readonly waiting: number;
  readonly refused: number;
  readonly oldest: { readonly ageMs: number; readonly topic: string } | null;
  readonly firstRefused: { readonly position: string; readonly topic: string; readonly error: string } | null;
}

/** Which rows a round asks for, and what it must do without. */
export interface Selection {
  readonly skippedTopics: readonly string[];
  readonly missingIndexes: readonly IndexName[];
}

/** No refused row holds up the row `own`. `OFFSET 0` and `+ 0` make each row look its key up in the hash index. */
const IS_SENDABLE = `error IS NULL AND NOT EXISTS (
  SELECT FROM refused WHERE key = own.key AND topic = own.topic AND position + 0 < own.position OFFSET 0)`;

/** Without their index, the refused rows are collected once. Otherwise each row of a batch would read the table. */
function refusedRows({ missingIndexes }: Selection): string {
  return `refused AS ${missingIndexes.includes("refused") ? "" : "NOT"} MATERIALIZED (
    SELECT topic, key, position FROM ${OUTBOX} WHERE error IS NOT NULL)`;
}

function isNotSkipped({ skippedTopics }: Selection): string {
  return `topic <> ALL (ARRAY[${skippedTopics.map(literal).join(", ")}]::text[])`;
}

function canTakeTurns({ missingIndexes }: Selection): boolean {
  return !missingIndexes.includes("topics") && !missingIndexes.includes("primary");
}

/** The rows that may be sent, the oldest first, for a table on which topics cannot take turns. */
function oldestRows(selection: Selection, limit: number): string {
  return `WITH ${refusedRows(selection)} SELECT *, position AS turn FROM ${OUTBOX} AS own
    WHERE ${isNotSkipped(selection)} AND ${IS_SENDABLE} ORDER BY position LIMIT ${limit}`;
}

/**
 * The positions of rows that may be sent, with the topics taking turns. If `news` has the rows 1 to 200,000 and
 * `resets` has 200,001, the turns are 1 and 200,001, then 2, 3, and so on. However the list is cut, each topic keeps
 * its oldest rows. Ties are drawn by lot, or a few topics with large rows could use up the bytes of every batch.
 *
 * `topics` hops through the index from one topic to the next. With `=` in place of `BETWEEN`, the planner could take
 * the index on position, and read all of `news` to find the row of `resets`.
 */
function positionsInTurns(selection: Selection, limit: number): string {
  return `WITH RECURSIVE ${refusedRows(selection)}, topics AS (
      (SELECT topic::text FROM ${OUTBOX} WHERE error IS NULL ORDER BY topic LIMIT 1) UNION ALL
      SELECT (SELECT topic::text FROM ${OUTBOX} WHERE error IS NULL AND topic > topics.topic ORDER BY topic LIMIT 1)
      FROM topics WHERE topic IS NOT NULL
    ), wanted AS (SELECT topic FROM topics WHERE topic IS NOT NULL AND ${isNotSkipped(selection)})
    SELECT position, row_number() OVER (PARTITION BY topic ORDER BY position) + random() / 2 AS turn
    FROM wanted, LATERAL (
      SELECT position FROM ${OUTBOX} AS own WHERE topic BETWEEN wanted.topic AND wanted.topic AND ${IS_SENDABLE}
      ORDER BY topic, position LIMIT (SELECT least(${limit}, 1 + ${CANDIDATE_ROWS} / count(*)) FROM wanted)
    ) AS oldest ORDER BY turn LIMIT ${limit}`;
}

/** Locks the rows of a batch. `OFFSET 0` keeps the test of `error` outside, so that only the primary key fits. */
function lockedRows(selection: Selection): string {
  if (!canTakeTurns(selection)) return `${oldestRows(selection, BATCH_ROWS)} FOR UPDATE`;
  return `SELECT own.*, chosen.turn FROM (${positionsInTurns(selection, BATCH_ROWS)}) AS chosen,
    LATERAL (SELECT * FROM ${OUTBOX} WHERE position = chosen.position OFFSET 0 FOR UPDATE) AS own WHERE error IS NULL`;
}

/** "held-up": rows wait, but this relay may send none of them. Refused rows do not wait. */
export type TableState = "empty" | "held-up" | "sendable";

const WAITING_ROW = `SELECT 'held-up' AS state FROM ${OUTBOX} WHERE error IS NULL ORDER BY position LIMIT 1`;

/**
 * The poll of an idle relay. It locks no row and writes nothing. Planning the search for a sendable row costs PostgreSQL
 * more than all the rest. So a table that was empty the last time is first asked only whether it still is.
 * If no topic is skipped, a new row counts as sendable. Should a refused row hold it up, one batch is empty.
 */
export async function pollTable(client: PostgresClient, selection: Selection, last: TableState): Promise<TableState> {
  const ask = async (query: string): Promise<TableState> => {
    const statements = `${BEGIN}; ${REQUIRE_WRITABLE}; ${USE_INDEXES}; ${query}; COMMIT`;
    const rows = await select<{ readonly state: TableState }>(client, statements);
    return rows.some(({ state }) => state === "sendable") ? "sendable" : (rows[0]?.state ?? "empty");
  };
  if (last === "empty") {
    if ((await ask(WAITING_ROW)) === "empty") return "empty";
    if (selection.skippedTopics.length === 0) return "sendable";
  }
  const first = canTakeTurns(selection) ? positionsInTurns(selection, 1) : oldestRows(selection, 1);
  return ask(`SELECT 'sendable' AS state FROM (${first}) AS first UNION ALL (${WAITING_ROW})`);
}

/**
 * Begins a transaction that holds the relays' lock. Returns false, without a transaction, if another relay has it.
 *
 * A server that waits to write a large result to a frozen relay is not idle, so `tcp_user_timeout` is needed too. The
 * empty DELETE fails on a standby or without the privilege. Otherwise such a relay would send the same rows for ever.
 */
export async function beginWithLock(client: PostgresClient): Promise<boolean> {
  const locked = await select(
    client,
    `${BEGIN}; ${USE_INDEXES}; SET LOCAL idle_in_transaction_session_timeout = ${LOCK_MS};
    SET LOCAL tcp_user_timeout = ${LOCK_MS}; DELETE FROM ${OUTBOX} WHERE false;
    SELECT 1 WHERE pg_try_advisory_xact_lock(hashtext('${OUTBOX}'), '${OUTBOX}'::regclass::oid::int)`,
  );
  if (locked.length === 0) await client.query("ROLLBACK");
  return locked.length > 0;
}

/**
 * Returns the next batch. A row that is too large to be fetched has the last turn, so no later row of its key passes it.
 * The row locks make an operator's DELETE wait, so that its count says whether it came in time.
 */
export function takeRows(client: PostgresClient, selection: Selection): Promise<readonly Row[]> {
  return select(
    client,
    `SELECT head.position::text, bytes::text, fields.* FROM (
      SELECT *, sum(bytes) OVER (ORDER BY turn) - bytes AS bytes_before FROM (
        SELECT *, octet_length(payload)::bigint + octet_length(topic) + octet_length(id)
          + coalesce(octet_length(key), 0) + coalesce(octet_length(headers::text), 0) AS bytes
        FROM (${lockedRows(selection)}) AS locked
      ) AS measured
    ) AS head LEFT JOIN LATERAL (
      SELECT topic, id, has_own_id::text AS "hasOwnId", encode(payload, 'base64') AS payload,
        encode(key, 'base64') AS key, (extract(epoch FROM run_at) * 1000)::text AS "runAtMs", headers::text
      WHERE bytes <= ${ROW_BYTES_MAX}
    ) AS fields ON true WHERE bytes_before < ${BATCH_BYTES} ORDER BY head.position`,
  );
}

/**
 * Deletes the rows that Kafka has, gives the refused ones their errors, and commits, which frees the lock. Returns the
 * topics of the sent rows that are still there.
 */
export async function commitBatch(
  client: PostgresClient,
  sent: readonly string[],
  refused: ReadonlyMap<string, string>,
): Promise<string[]> {
  if (refused.size > 0)
    await client.query(
      `UPDATE ${OUTBOX} SET error = ($2::text[])[array_position($1::bigint[], position)] WHERE position = ANY ($1)`,
      [[...refused.keys()], [...refused.values()].map((error) => error.replaceAll("\0", "\\0"))],
    );
  const sentRows = rowsAt(sent);
  const [deleted] = [await client.query(`DELETE ${sentRows}; COMMIT`)].flat();
  if (deleted!.rowCount === sent.length) return [];
  const left = await select<{ readonly topic: string }>(client, `SELECT DISTINCT topic ${sentRows}`);
  return left.map(({ topic }) => topic);
}

/** Returns the positions that no row has any more. */
export async function findDeleted(client: PostgresClient, positions: readonly string[]): Promise<string[]> {
  const left = await select<Pick<Row, "position">>(
    client,
    `${BEGIN}; ${USE_INDEXES}; SELECT position::text ${rowsAt(positions)}; COMMIT`,
  );
  const existing = new Set(left.map(({ position }) => position));
  return positions.filter((position) => !existing.has(position));
}

function rowsAt(positions: readonly string[]): string {
  return `FROM ${OUTBOX} WHERE position = ANY ('{${positions.join()}}'::bigint[])`;
}

/** Reads the whole table. */
export async function takeCensus(client: PostgresClient): Promise<Census> {
  const [counted] = await select<{ readonly census: string }>(
    client,
    `${BEGIN}; SELECT json_build_object('waiting', waiting, 'refused', refused,
      'oldest', (SELECT json_build_object('topic', left(topic, 249), 'ageMs',
        greatest(0, extract(epoch FROM now() - created_at) * 1000)) FROM ${OUTBOX} WHERE position = oldest),
      'firstRefused', (SELECT json_build_object('position', position::text, 'topic', left(topic, 249),
        'error', left(error, 500)) FROM ${OUTBOX} WHERE position = first_refused))::text AS census
    FROM (
      SELECT count(*) - count(error) AS waiting, min(position) FILTER (WHERE error IS NULL) AS oldest,
        count(error) AS refused, min(position) FILTER (WHERE error IS NOT NULL) AS first_refused FROM ${OUTBOX}
    ) AS counts; COMMIT`,
  );
  return JSON.parse(counted!.census) as Census;
}

/** Lets the rows of these topics be tried again, if they have this error. */
export async function clearError(client: PostgresClient, error: string, topics: readonly string[]): Promise<void> {
  await client.query(
    `UPDATE ${OUTBOX} SET error = NULL WHERE position IN (
      SELECT position FROM ${OUTBOX} WHERE error = $1 AND topic = ANY ($2) FOR UPDATE SKIP LOCKED)`,
    [error, topics],
  );
}
