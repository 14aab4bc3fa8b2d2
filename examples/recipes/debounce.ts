// Before you copy this, read docs/tasks/recipes.md#a-debounce
import { SQL } from "bun";
import { defineTasks, Snooze } from "vouch";
import type { Client } from "vouch/client";

const QUIET_MS = 30_000;
const search = process.env.SEARCH_URL ?? "http://127.0.0.1:7605";
const sql = new SQL(process.env.DATABASE_URL ?? "sqlite://shop.sqlite");
await sql`pragma busy_timeout = 5000`; // SQLite only: delete this line for PostgreSQL
await sql`create table if not exists documents (id text primary key, body text, saved_at bigint)`;

/** Your application calls this for each save. If it throws, call it again. */
export async function save(client: Client<typeof indexing>, id: string, body: string): Promise<void> {
  await sql`insert into documents values (${id}, ${body}, ${Date.now()})
    on conflict (id) do update set body = excluded.body, saved_at = excluded.saved_at`;
  await client.send("indexing", { id }, { key: id });
}

const indexing = defineTasks<{ id: string }>({
  topic: "indexing",
  onUnknown: "execute",
  coalesce: { gatherMs: QUIET_MS },

  async execute({ payload: { id } }, { signal }) {
    const [document] = await sql`select body, saved_at from documents where id = ${id}`;
    if (document === undefined) return; // it was deleted
    const waitMs = Number(document.saved_at) + QUIET_MS - Date.now();
    if (waitMs > 0) throw new Snooze(waitMs);
    signal.throwIfAborted();
    const body = JSON.stringify({ savedAt: Number(document.saved_at), body: document.body });
    const response = await fetch(`${search}/documents/${encodeURIComponent(id)}`, { method: "PUT", body, signal });
    if (!response.ok) throw new Error("the document was not indexed", { cause: response });
  },
});
export default indexing;
