// Before you copy this, read docs/tasks/recipes.md#a-schedule-for-each-user
import { DatabaseSync } from "node:sqlite";
import { defineTasks } from "vouch";

const mail = process.env.MAIL_URL ?? "http://127.0.0.1:7608";
export const database = new DatabaseSync(process.env.DATABASE_FILE ?? "shop.sqlite", { timeout: 5_000 });
database.exec("create table if not exists mailboxes (id text primary key, every_ms bigint, next_run_at bigint)");
const overdue = database.prepare(`select id, next_run_at from mailboxes
  where next_run_at <= $now and every_ms > 0 limit 1000`);
const advance = database.prepare(`update mailboxes set next_run_at = $now + every_ms - ($now - next_run_at) % every_ms
  where id = $id and next_run_at = $next_run_at`);

const clock = defineTasks({
  topic: "mailbox-clock",
  onUnknown: "execute",
  retry: { attempts: 3, delaysMs: [1_000, 10_000] },
  schedules: { due: { cron: "* * * * *" } },

  async execute({ timestampMs: now }, { send, signal }) {
    for (;;) {
      signal.throwIfAborted();
      const due = overdue.all({ now }) as { id: string; next_run_at: number }[];
      if (due.length === 0) return;
      await Promise.all(due.map(({ id, next_run_at }) => send("mailboxes", { id }, { id: `${id}:${next_run_at}` })));
      for (const mailbox of due) advance.run({ ...mailbox, now });
    }
  },
});

const mailboxes = defineTasks<{ id: string }>({
  topic: "mailboxes",
  onUnknown: "execute",
  retry: { attempts: 3, delaysMs: [1_000, 10_000] }, // after that, the mailbox's next run makes up for it

  async execute({ payload: { id } }, { signal }) {
    const response = await fetch(`${mail}/mailboxes/${encodeURIComponent(id)}/sync`, { method: "PUT", signal });
    if (!response.ok) throw new Error("the mailbox was not synced", { cause: response });
  },
});

export default [clock, mailboxes];
