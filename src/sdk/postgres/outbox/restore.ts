/**
 * Recognizes a database into which a dump is being loaded. `pg_restore --clean` and the script of `pg_dump --clean`
 * take these steps, and commit after each statement:
 *
 * 1. Drop all policies and indexes, then the owner's table, and then the outbox.
 * 2. Create both tables, with their CHECK constraints.
 * 3. Load the outbox, and later its owner. With `--jobs`, minutes can lie in between.
 * 4. Create the indexes and policies of each table, after its rows.
 *
 * So in step 3, production's rows lie in an outbox without an owner, and in step 1 those of the previous restore do.
 *
 * The signs of a restore count only while no owner is named. A cell keeps serving its own outbox, whatever shape its
 * tables have, and whatever else is restored in the database.
 */
import type { PostgresClient } from "../transaction.ts";
import type { Location } from "./layout.ts";
import { literal, select } from "./sql.ts";

/** Returns what shows that the outbox is being restored, as part of a sentence; null if nothing does. */
export async function findRestoreSign(client: PostgresClient, location: Location): Promise<string | null> {
  const { ownerTable, hasIndex, maySeeSessions } = location;
  // Vouch creates the CHECK together with the key. This sign outlasts a restore that has failed halfway.
  if (ownerTable?.isBare === true && ownerTable.hasCheck) return "the owner's table lacks its primary key";
  const predatesOwners = ownerTable === null && hasIndex;
  if (predatesOwners || !maySeeSessions) return null;
  // psql is mostly an operator's prompt, so it counts only while a table is missing or bare.
  const programs = ownerTable?.isBare === false ? ["pg_restore"] : ["pg_restore", "psql"];
  const [session] = await select<{ readonly program: string }>(
    client,
    `SELECT application_name AS program FROM pg_stat_activity
    WHERE datname = current_database() AND application_name IN (${programs.map(literal).join(", ")}) LIMIT 1`,
  );
  return session === undefined ? null : `${session.program} is connected`;
}
