/**
 * Keeps the relay's view of its table up to date: who owns it, which indexes it has, and whether row-level security
 * applies. It claims a new outbox, and tells the operator what is wrong, with the SQL that repairs it.
 */
import type { RelayCell, RelayHost } from "../../../tasks/definition/relay.ts";
import { shown } from "../../../util/values.ts";
import type { PostgresClient } from "../transaction.ts";
import { type Layout, type Location, readLayout, readLocation } from "./layout.ts";
import {
  claim,
  claimSql,
  handOverSql,
  isUnclaimed,
  type Owner,
  type Ownership,
  readOwners,
  readOwnership,
} from "./owner.ts";
import {
  addIndexSql,
  addOwnerTableSql,
  addRelayPolicySql,
  createOutboxSql,
  INDEXES,
  OUTBOX,
  OWNER_TABLE,
} from "./schema.ts";
import { oneLine } from "./sql.ts";

const REFRESH_MS = 5_000;

export class TableMonitor {
  readonly #node: RelayHost<unknown>;
  #layout: Layout | null = null;
  #ownership: Ownership = { owners: [], restoreSign: null };
  #dueAtMs = 0;
  /** The lines that were logged, and still hold. */
  #logged: readonly string[] = [];

  constructor(node: RelayHost<unknown>) {
    this.#node = node;
  }

  /** Whether the rows are another cell's, or may turn out to be when a restore has ended. */
  get isForeign(): boolean {
    return this.#otherOwner !== undefined || this.#ownership.restoreSign !== null;
  }

  get #otherOwner(): Owner | undefined {
    return this.#ownership.owners.find(({ uuid }) => uuid !== this.#node.cell.uuid);
  }

  get hasRowSecurity(): boolean {
    return this.#layout !== null && this.#layout.rowSecurity !== "off";
  }

  /** Ends the message of an alarm that a missing index may have caused; "" if none is missing. */
  get indexAdvice(): string {
    const migration = this.#layout === null ? "" : describeMigration(this.#layout, undefined);
    return migration === "" ? "" : `; ${migration}`;
  }

  problems(): [subject: string, message: string][] {
    const layout = this.#layout;
    if (layout === null) return [];
    if (this.isForeign) {
      const [cell, { restoreSign }] = [this.#node.cell!, this.#ownership];
      if (restoreSign !== null) return [["restore", describeRestore(layout, restoreSign, cell)]];
      return [["another cell's table", describeForeign(layout, this.#otherOwner!, cell)]];
    }
    return layout.rowSecurity === "without-policy" ? [["row-level security", describeRowSecurity(layout)]] : [];
  }

  /** Call it at the start of each round, outside a transaction. It asks the database only when that is due. */
  async refresh(client: PostgresClient): Promise<Layout> {
    if (this.#layout !== null && !this.isForeign && performance.now() < this.#dueAtMs) return this.#layout;
    const { cell } = this.#node;
    const layout = await readLayout(client);
    // A claim and a batch look for a restore themselves. So an idle relay saves those queries until one is found.
    if (this.isForeign) this.#ownership = await readOwnership(client, layout);
    else this.#ownership = { owners: await readOwners(client, layout), restoreSign: null };
    if (isUnclaimed(this.#ownership) && cell.isOnKafka && layout.ownerTable?.mayClaim === true)
      this.#ownership = await claim(client, layout, cell);
    this.#layout = layout;
    this.#dueAtMs = performance.now() + REFRESH_MS;
    this.#logChanges(layout);
    return layout;
  }

  /** Whether this cell may send the batch that it has just read. Call it in the batch's transaction. */
  async maySend(client: PostgresClient): Promise<boolean> {
    this.#ownership = await readOwnership(client, await readLocation(client));
    return !this.isForeign;
  }

  #logChanges(layout: Layout): void {
    const lines = this.isForeign ? [] : this.#describe(layout);
    for (const [level, text] of lines) if (text !== "" && !this.#logged.includes(text)) this.#node.log(level, text, {});
    this.#logged = lines.map(([, text]) => text);
  }

  #describe(layout: Layout): [level: "info" | "warn", text: string][] {
    const { cell } = this.#node;
    const table = `${layout.schema}.${OUTBOX}`;
    // A cell on the embedded log is mostly a developer's, so no warning urges anybody to make it the owner.
    const newOwner = isUnclaimed(this.#ownership) && cell.isOnKafka ? cell : undefined;
    let ownership = "";
    if (this.#ownership.owners.length > 0) ownership = `this cell owns ${table}`;
    else if (!cell.isOnKafka)
      ownership = `${table} has no owner. To keep other cells out, run: ${firstOwnerSql(layout, cell)}`;
    return [
      ["info", ownership],
      ["warn", describeMigration(layout, newOwner)],
      ["warn", describeRowSecurity(layout)],
    ];
  }
}

function firstOwnerSql(location: Location, cell: Owner): string {
  const insert = claimSql(location, cell);
  if (location.ownerTable !== null) return insert;
  return `${oneLine(addOwnerTableSql(`${location.schema}.${OWNER_TABLE}`))} ${insert}`;
}

/** Names what the table lacks, and ends with the SQL that adds it. Returns "" if it lacks nothing. */
function describeMigration(layout: Layout, newOwner: Owner | undefined): string {
  const table = `${layout.schema}.${OUTBOX}`;
  const lacks = layout.missingIndexes.map((name) => INDEXES[name].description);
  const statements = layout.missingIndexes.map((name) => addIndexSql(table, name, layout.takenNames));
  if (newOwner !== undefined) {
    lacks.unshift("an owner (any other cell on this database, such as vouch dev, takes its rows)");
    statements.unshift(firstOwnerSql(layout, newOwner));
  }
  if (lacks.length === 0) return "";
  return `${table} lacks ${lacks.join(", and ")}. Run this migration: ${statements.join(" ")}`;
}

function describeRestore(location: Location, sign: string, cell: Owner): string {
  return (
    `${location.schema}.${OUTBOX} has no owner, and looks as if it is being restored (${sign}), so this relay takes no ` +
    "row. Let the restore finish. Only if no dump is loaded into this outbox, and its rows are this cell's, run: " +
    firstOwnerSql(location, cell)
  );
}

function describeForeign(location: Location, owner: Owner, cell: RelayCell): string {
  const { schema, firstSchema } = location;
  const ownTable =
    firstSchema === schema
      ? "Give this cell a database or a schema of its own, as docs/tasks/outbox.md shows."
      : `If this is another service, and that cell does not use the schema ${firstSchema}, give it a table of its ` +
        `own: ${oneLine(createOutboxSql(`${firstSchema}.`))}`;
  return (
    `${schema}.${OUTBOX} belongs to another cell (group ${shown(owner.group)}, UUID ${shown(owner.uuid)}), so this ` +
    `relay takes no row, and the rows that this service enqueues run in that cell. ${ownTable} Only if this cell ` +
    "replaces that one, or the database is a copy whose outbox you have emptied, hand it over: " +
    handOverSql(location, cell)
  );
}

function describeRowSecurity({ schema, user, rowSecurity }: Layout): string {
  if (rowSecurity === "off") return "";
  const table = `${schema}.${OUTBOX}`;
  const applies = `row-level security on ${table} applies to the relay's user ${user}`;
  if (rowSecurity === "with-policy") return `${applies}: a row that its policies hide is neither sent nor counted`;
  return `${applies}, which has no policy, so no row is sent or counted. Run: ${addRelayPolicySql(table, user)}`;
}
