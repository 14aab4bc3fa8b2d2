/**
 * The rows that Kafka has confirmed to this relay, and that may still be in the table, as after a failed COMMIT. The
 * relay deletes them without sending them again: a second record would run a task that is dead or cancelled by now.
 *
 * A position alone does not name a row. After a failover, the new primary may lack row 17, and give that position to
 * another task. So a row counts as confirmed only if its id and its content are the same too.
 *
 * Rows that stay in the table are their topic's oldest, and fill its next batches. So this holds about one batch for
 * each topic at most.
 */
import { isDeepStrictEqual } from "node:util";
import type { PostgresClient } from "../transaction.ts";
import { findDeleted, type Row } from "./table.ts";

export class ConfirmedRows {
  readonly #byPosition = new Map<string, Row>();

  has(row: Row): boolean {
    const confirmed = this.#byPosition.get(row.position);
    return confirmed !== undefined && isDeepStrictEqual(confirmed, row);
  }

  /** Remembers the rows of `batch` that have these positions. */
  add(batch: readonly Row[], positions: ReadonlySet<string>): void {
    for (const row of batch) if (positions.has(row.position)) this.#byPosition.set(row.position, row);
  }

  forget(positions: readonly string[]): void {
    for (const position of positions) this.#byPosition.delete(position);
  }

  /** Another relay may have deleted rows, or a COMMIT whose answer was lost. */
  async forgetDeleted(client: PostgresClient): Promise<void> {
    if (this.#byPosition.size > 0) this.forget(await findDeleted(client, [...this.#byPosition.keys()]));
  }
}
