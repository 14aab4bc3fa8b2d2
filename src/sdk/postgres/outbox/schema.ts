/**
 * The statements that create the outbox, for `OUTBOX_SQL` and for the migrations that a node prints. The tables are a
 * public interface, which docs/tasks/outbox.md describes. A parameter `table` is a name as SQL writes it.
 *
 * Each exported statement can run twice, and after `OUTBOX_SQL`. A team keeps what a node has printed among its
 * migrations, and a new database runs them all, although today's `OUTBOX_SQL` leaves them nothing to do.
 */
import { literal } from "./sql.ts";

export const OUTBOX = "vouch_outbox";
/** Has at most one row, and lies in the schema of its outbox. A table of 0.4.0 comes without it. */
export const OWNER_TABLE = "vouch_outbox_owner";
export const READ_POLICY = "anyone_reads";

interface Index {
  /** The name that PostgreSQL gives it in `OUTBOX_SQL`. */
  readonly defaultName: string;
  readonly definition: string;
  /** Matches what `pg_get_indexdef` says of an index that does the job, whatever its name. */
  readonly pattern: RegExp;
  /** Names the index in a message, and says what it is for. */
  readonly description: string;
}

export type IndexName = "primary" | "waiting" | "refused" | "topics";

export const INDEXES: Readonly<Record<IndexName, Index>> = {
  primary: {
    defaultName: `${OUTBOX}_pkey`,
    definition: "(position)",
    pattern: /USING btree \("position"[^)]*\)$/,
    description: "the index on position (each batch reads the whole table)",
  },
  waiting: {
    defaultName: `${OUTBOX}_position_idx`,
    definition: "(position) WHERE error IS NULL",
    pattern: /USING btree \("position"\) WHERE \(error IS NULL\)$/,
    description: "the index on the position of waiting rows (refused rows can slow the relay)",
  },
  refused: {
    defaultName: `${OUTBOX}_key_idx`,
    definition: "USING hash (key) WHERE error IS NOT NULL",
    pattern: /USING (hash|btree) \(key\) WHERE \(error IS NOT NULL\)$/,
    description: "the index on the key of refused rows (each batch reads the whole table)",
  },
  topics: {
    defaultName: `${OUTBOX}_topic_position_idx`,
    definition: "(topic, position) WHERE error IS NULL",
    pattern: /USING btree \(topic, "position"\)( WHERE \(error IS NULL\))?$/,
    description: "the index on topic and position (one topic's backlog delays all others)",
  },
};

function createIndexSql(table: string, name: IndexName): string {
  return `CREATE INDEX ON ${table} ${INDEXES[name].definition};`;
}

/** Avoids `takenNames`: an ORM's index, or an invalid one, can have the default name without doing the job. */
export function addIndexSql(table: string, name: IndexName, takenNames: readonly string[]): string {
  const { defaultName, definition } = INDEXES[name];
  let freeName = defaultName;
  for (let number = 1; takenNames.includes(freeName); number++) freeName = `${defaultName}${number}`;
  return `CREATE INDEX IF NOT EXISTS ${freeName} ON ${table} ${definition};`;
}

/** `user` is quoted for SQL. Each user's policy has its own name, so that none replaces another's. */
export function addRelayPolicySql(table: string, user: string): string {
  const policy = `${user.replace(/^"?/, "$&relay_rows_")} ON ${table}`;
  return `DROP POLICY IF EXISTS ${policy}; CREATE POLICY ${policy} TO ${user} USING (true);`;
}

export function addReadPolicySql(table: string): string {
  return `DROP POLICY IF EXISTS ${READ_POLICY} ON ${table}; ${readPolicySql(table)}`;
}

function readPolicySql(table: string): string {
  return `CREATE POLICY ${READ_POLICY} ON ${table} FOR SELECT USING (true);`;
}

/**
 * Every user may read the owner, and name the first one, so a relay needs no grant for it. That lets nobody do new
 * harm: any user can stop the relays by taking their advisory lock. The policies count only if somebody turns on
 * row-level security, as some teams do for all tables.
 */
function createOwnerTableSql(table: string): string {
  return `CREATE TABLE ${table} (
      singleton boolean PRIMARY KEY DEFAULT true CHECK (singleton),
      cell_uuid text NOT NULL,
      group_id text NOT NULL
    );
    GRANT SELECT, INSERT ON ${table} TO PUBLIC;
    ${readPolicySql(table)}
    CREATE POLICY anyone_claims ON ${table} FOR INSERT WITH CHECK (true);`;
}

export function addOwnerTableSql(table: string): string {
  return unlessExists(table, createOwnerTableSql(table));
}

function unlessExists(table: string, statements: string): string {
  return `DO $$ BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('${OUTBOX}'));
  IF to_regclass(${literal(table)}) IS NULL THEN
    ${statements}
  END IF;
END $$;`;
}

/** `prefix` is a schema with its dot, or "". */
export function createOutboxSql(prefix: string): string {
  const table = prefix + OUTBOX;
  const statements = `DROP TABLE IF EXISTS ${prefix}${OWNER_TABLE};
    CREATE TABLE ${table} (
      position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
      topic text NOT NULL,
      payload bytea NOT NULL,
      id text NOT NULL DEFAULT gen_random_uuid()::text,
      has_own_id boolean NOT NULL DEFAULT false,
      key bytea,
      run_at timestamptz,
      headers json,
      created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
      error text
    ) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
    ${createIndexSql(table, "waiting")}
    ${createIndexSql(table, "refused")}
    ${createIndexSql(table, "topics")}
    ${createOwnerTableSql(prefix + OWNER_TABLE)}`;
  return unlessExists(table, statements);
}

/**
 * Creates an outbox without an owner, unless the `search_path` has an outbox: then it changes nothing. Several
 * processes may run it at once.
 */
export const OUTBOX_SQL: string = createOutboxSql("");
