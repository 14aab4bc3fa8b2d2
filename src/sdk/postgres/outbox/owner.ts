/**
 * The owner of an outbox: the only cell whose relays take its rows. A relay deletes what it has sent, so a `vouch dev`
 * with production's database URL would otherwise move payments into a folder on a laptop.
 *
 * Invariant: a row that is committed after a cell has become the owner goes to no other cell. For this, a relay reads
 * the owner under the batch's lock, after it has read the rows.
 */
import type { RelayCell } from "../../../tasks/definition/relay.ts";
import type { PostgresClient } from "../transaction.ts";
import { type Location, readLocation } from "./layout.ts";
import { findRestoreSign } from "./restore.ts";
import { addReadPolicySql, OWNER_TABLE } from "./schema.ts";
import { BEGIN, literal, select } from "./sql.ts";

/** Only the UUID counts. The consumer group tells people which cell that is. */
export type Owner = Pick<RelayCell, "uuid" | "group">;

export interface Ownership {
  /** At most one, unless the table lacks its primary key. */
  readonly owners: readonly Owner[];
  /** Set if there is no owner, but a restore may be about to load one. */
  readonly restoreSign: string | null;
}

export async function readOwnership(client: PostgresClient, location: Location): Promise<Ownership> {
  const owners = await readOwners(client, location);
  if (owners.length > 0) return { owners, restoreSign: null };
  const restoreSign = await findRestoreSign(client, location);
  // A restore may have loaded the owner, and disconnected, between those two queries.
  return { owners: restoreSign === null ? await readOwners(client, location) : [], restoreSign };
}

/** Throws if the outbox may have an owner that this user cannot see. */
export async function readOwners(client: PostgresClient, { schema, ownerTable }: Location): Promise<readonly Owner[]> {
  if (ownerTable === null) return [];
  const table = `${schema}.${OWNER_TABLE}`;
  if (!ownerTable.mayRead) throw new Error(`its owner cannot be read. Run: GRANT SELECT ON ${table} TO PUBLIC;`);
  const owners = await select<Owner>(client, `SELECT cell_uuid AS uuid, group_id AS "group" FROM ${table}`);
  if (owners.length === 0 && ownerTable.mayHideRow)
    throw new Error(`row-level security may hide its owner. Run: ${addReadPolicySql(table)}`);
  return owners;
}

export function isUnclaimed({ owners, restoreSign }: Ownership): boolean {
  return owners.length === 0 && restoreSign === null;
}

/**
 * Makes `cell` the owner, unless another was faster. A restore may have replaced the table since the caller has looked
 * at it, so this looks again, under a lock that keeps the table from being dropped.
 */
export async function claim(client: PostgresClient, { schema }: Location, cell: Owner): Promise<Ownership> {
  await client.query(`${BEGIN}; LOCK ${schema}.${OWNER_TABLE} IN ACCESS SHARE MODE`);
  const location = await readLocation(client);
  if (isUnclaimed(await readOwnership(client, location))) await client.query(claimSql(location, cell));
  await client.query("COMMIT");
  return readOwnership(client, location);
}

export function claimSql({ schema }: Location, { uuid, group }: Owner): string {
  const values = `${literal(uuid)}, ${literal(group)}`;
  return `INSERT INTO ${schema}.${OWNER_TABLE} (cell_uuid, group_id) VALUES (${values}) ON CONFLICT DO NOTHING;`;
}

export function handOverSql({ schema }: Location, { uuid, group }: Owner): string {
  return `UPDATE ${schema}.${OWNER_TABLE} SET cell_uuid = ${literal(uuid)}, group_id = ${literal(group)};`;
}
