/** What the relay's queries share. Nothing outlives a transaction, as PgBouncer's transaction mode requires. */
import type { PostgresClient } from "../transaction.ts";

export const BEGIN = "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = 2000; SET LOCAL jit = off";

/** Sends several statements as one query, and returns the rows of their last `SELECT`. */
export async function select<Result>(client: PostgresClient, statements: string): Promise<readonly Result[]> {
  const results = [await client.query(statements)].flat();
  return results.findLast(({ command }) => command === "SELECT")!.rows as Result[];
}

/** Quotes a text for a query that cannot have parameters, whatever `standard_conforming_strings` is. */
export function literal(text: string): string {
  const quoted = `'${text.replaceAll("'", "''")}'`;
  return text.includes("\\") ? `E${quoted.replaceAll("\\", "\\\\")}` : quoted;
}

/** For SQL in a message: a log would escape its line breaks. */
export function oneLine(sql: string): string {
  return sql.replace(/\n\s*/g, " ");
}
