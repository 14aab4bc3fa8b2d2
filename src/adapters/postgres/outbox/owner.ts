/**
 * The owner of an outbox: the only cell whose relays take its rows. A relay deletes what it has sent, so a `vouch dev`
 * with production's database URL would otherwise move payments into a folder on a laptop.
 *
 * Invariant: a row that is committed after a cell has become the owner goes to no other cell. For this, a relay reads
 * the owner under the batch's lock, after it has read the rows.
 */
import type { RelayCell } from "../../../api/relay.ts";
import type { PostgresClient } from "../transaction.ts";
import type { Location } from "./layout.ts";
import { OWNER_TABLE, readPolicySql } from "./schema.ts";
import { BEGIN, literal, select } from "./sql.ts";

/** Only the UUID counts. The consumer group tells people which cell that is. */
export type Owner = Pick<RelayCell, "uuid" | "group">;

/** Returns null if the outbox has no owner. Throws if it may have one that this user cannot see. */
export async function readOwner(client: PostgresClient, { schema, ownerTable }: Location): Promise<Owner | null> {
  if (ownerTable === null) return null;
  const table = `${schema}.${OWNER_TABLE}`;
  if (!ownerTable.mayRead) throw new Error(`its owner cannot be read. Run: GRANT SELECT ON ${table} TO PUBLIC;`);
  const [owner] = await select<Owner>(client, `SELECT cell_uuid AS uuid, group_id AS "group" FROM ${table}`);
  if (owner === undefined && ownerTable.mayHideRow)
    throw new Error(`row-level security may hide its owner. Run: ${readPolicySql(table)}`);
  return owner ?? null;
}

/** Makes `cell` the owner, unless another was faster. Returns the owner. */
export async function claim(client: PostgresClient, location: Location, cell: Owner): Promise<Owner | null> {
  await client.query(`${BEGIN}; ${claimSql(location, cell)} COMMIT`);
  return readOwner(client, location);
}

export function claimSql({ schema }: Location, { uuid, group }: Owner): string {
  const values = `${literal(uuid)}, ${literal(group)}`;
  return `INSERT INTO ${schema}.${OWNER_TABLE} (cell_uuid, group_id) VALUES (${values}) ON CONFLICT DO NOTHING;`;
}

export function handOverSql({ schema }: Location, { uuid, group }: Owner): string {
  return `UPDATE ${schema}.${OWNER_TABLE} SET cell_uuid = ${literal(uuid)}, group_id = ${literal(group)};`;
}
