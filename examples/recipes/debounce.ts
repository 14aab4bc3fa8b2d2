// Before you copy this, read docs/tasks/recipes.md#a-debounce
import { DatabaseSync } from "node:sqlite";
import { defineTasks, Snooze } from "vouch";
import type { Client } from "vouch/client";

const QUIET_MS = 30_000;
const search = process.env.SEARCH_URL ?? "http://127.0.0.1:7605";
const database = new DatabaseSync(process.env.DATABASE_FILE ?? "shop.sqlite", { timeout: 5_000 });
database.exec("create table if not exists documents (id text primary key, body text, saved_at bigint)");

/** Your application calls this for each save. If it throws, call it again. */
export async function save(client: Client<typeof indexing>, id: string, body: string): Promise<void> {
  database.prepare("insert or replace into documents values (?, ?, ?)").run(id, body, Date.now());
  await client.send("indexing", { id }, { key: id });
}

const indexing = defineTasks<{ id: string }>({
  topic: "indexing",
  onUnknown: "execute",
  coalesce: { gatherMs: QUIET_MS },

  async execute({ payload: { id } }, { signal }) {
    const document = database.prepare("select body, saved_at from documents where id = ?").get(id);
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
