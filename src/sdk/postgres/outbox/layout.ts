/**
 * Asks PostgreSQL's catalog about the outbox that a connection finds. That can be a table of 0.4.0, one that an ORM has
 * made, or another service's, and a migration can change it under a running relay.
 */
import type { PostgresClient } from "../transaction.ts";
import { INDEXES, type IndexName, OUTBOX, OWNER_TABLE, READ_POLICY } from "./schema.ts";
import { BEGIN, select } from "./sql.ts";

/**
 * Fails on a read-only server, so that the connection is closed. After a database has moved, the old server's table
 * stays empty, and a relay that only reads would poll it for ever.
 */
export const REQUIRE_WRITABLE = `SELECT FROM ${OUTBOX} WHERE false FOR UPDATE`;

/** Where the outbox is. Names are quoted for SQL. */
export interface Location {
  readonly schema: string;
  /** The first schema of the `search_path`. A table there would hide this outbox. */
  readonly firstSchema: string;
  /** Whether the outbox has any index at all. */
  readonly hasIndex: boolean;
  /** Everybody may read `pg_stat_activity`, unless an administrator has revoked that. */
  readonly maySeeSessions: boolean;
  /** The owner's table, and what the relay's user can do with it; null if there is none. */
  readonly ownerTable: {
    readonly mayRead: boolean;
    readonly mayClaim: boolean;
    /** Row-level security applies, without the policy that shows the row to everybody. */
    readonly mayHideRow: boolean;
    /** It has neither an index nor a policy. */
    readonly isBare: boolean;
    readonly hasCheck: boolean;
  } | null;
}

export interface Layout extends Location {
  readonly missingIndexes: readonly IndexName[];
  /** The tables and indexes of the outbox's schema whose names begin like the outbox's. */
  readonly takenNames: readonly string[];
  /** The relay's database user, quoted for SQL. */
  readonly user: string;
  /** Whether row-level security applies to that user, and whether any policy then lets it read. */
  readonly rowSecurity: "off" | "with-policy" | "without-policy";
}

/** The owner's table is not looked up in the `search_path`, where that of another outbox could come first. */
const LOCATION = `'schema', relnamespace::regnamespace::text, 'firstSchema', quote_ident(current_schema()),
  'hasIndex', EXISTS (SELECT FROM pg_index WHERE indrelid = outbox.oid),
  'maySeeSessions', has_table_privilege('pg_stat_activity', 'SELECT')
    AND has_function_privilege('pg_stat_get_activity(integer)', 'EXECUTE'),
  'ownerTable', (SELECT json_build_object('mayRead', has_table_privilege(oid, 'SELECT'),
      'hasCheck', relchecks > 0, 'isBare', NOT EXISTS (SELECT FROM pg_index WHERE indrelid = owner.oid)
        AND NOT EXISTS (SELECT FROM pg_policy WHERE polrelid = owner.oid),
      'mayClaim', has_table_privilege(oid, 'INSERT'), 'mayHideRow', row_security_active(oid)
        AND NOT EXISTS (SELECT FROM pg_policy WHERE polrelid = owner.oid AND polname = '${READ_POLICY}'))
    FROM pg_class AS owner WHERE relname = '${OWNER_TABLE}' AND relnamespace = outbox.relnamespace)`;

/** The role 0 is PUBLIC. */
const LAYOUT = `${LOCATION}, 'user', quote_ident(current_user),
  'indexes', ARRAY(SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = outbox.oid AND indisvalid),
  'takenNames', ARRAY(SELECT relname FROM pg_class WHERE relnamespace = outbox.relnamespace AND relname ~ '^${OUTBOX}'),
  'rowSecurity', CASE WHEN NOT row_security_active(oid) THEN 'off' WHEN EXISTS (
    SELECT FROM pg_policy, unnest(polroles) AS role WHERE polrelid = outbox.oid AND polpermissive
      AND polcmd IN ('r', '*') AND (role = 0 OR pg_has_role(role, 'USAGE'))
  ) THEN 'with-policy' ELSE 'without-policy' END`;

function catalogQuery(fields: string): string {
  return `SELECT json_build_object(${fields})::text AS found FROM pg_class AS outbox WHERE oid = '${OUTBOX}'::regclass`;
}

/** Runs in the caller's transaction. */
export async function readLocation(client: PostgresClient): Promise<Location> {
  const [row] = await select<{ readonly found: string }>(client, catalogQuery(LOCATION));
  return JSON.parse(row!.found) as Location;
}

/** Has a transaction of its own, and reads no row of the outbox, so a backlog does not slow it. */
export async function readLayout(client: PostgresClient): Promise<Layout> {
  const query = `${BEGIN}; ${REQUIRE_WRITABLE}; ${catalogQuery(LAYOUT)}; COMMIT`;
  const [row] = await select<{ readonly found: string }>(client, query);
  const { indexes, ...rest } = JSON.parse(row!.found) as Omit<Layout, "missingIndexes"> & { indexes: string[] };
  const isMissing = (name: IndexName): boolean => !indexes.some((index) => INDEXES[name].pattern.test(index));
  return { ...rest, missingIndexes: (Object.keys(INDEXES) as IndexName[]).filter(isMissing) };
}
