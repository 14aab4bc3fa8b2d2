// Before you copy this, read docs/tasks/recipes.md#a-long-paid-call
import { SQL } from "bun";
import { defineTasks, FailedForGood, NothingHappened } from "vouch";

const EXPECTED_LENGTH = 8_000;
const model = process.env.MODEL_URL ?? "http://127.0.0.1:7606";
export const sql = new SQL(process.env.DATABASE_URL ?? "sqlite://shop.sqlite");
await sql`pragma busy_timeout = 5000`; // SQLite only: delete this line for PostgreSQL
await sql`create table if not exists answers (id text primary key, state varchar(10), body text)`;

export default defineTasks<{ prompt: string }>({
  topic: "prompts",
  onError: "unknown",
  onUnknown: "park",
  handlerTimeoutMs: 600_000,
  concurrency: 4, // a crash parks the running tasks, and those next in line

  async execute({ id, payload }, { signal, progress }) {
    const [stored] = await sql`select id from answers where id = ${id} and state = 'done'`.catch((cause) => {
      throw new NothingHappened("the database does not answer", { cause });
    });
    if (stored !== undefined) return; // a rerun does not pay for an answer that was stored before a crash
    signal.throwIfAborted();
    const response = await fetch(`${model}/generate`, {
      method: "POST",
      body: JSON.stringify(payload),
      redirect: "manual",
      keepalive: false,
      timeout: false, // turns off Bun's own limit for a silent connection
      signal,
    }).catch((error: Error & { readonly code?: string }) => {
      if (error.code === "ECONNREFUSED") throw new NothingHappened("the connection was refused", { cause: error });
      throw error;
    });
    if (response.status === 429) throw new NothingHappened("too many calls", { cause: response });
    if (response.status === 400) throw new FailedForGood("the prompt was refused", { cause: response });
    if (!response.ok) throw new Error("the call may have been billed", { cause: response });
    let body = "";
    for await (const text of response.body!.pipeThrough(new TextDecoderStream())) {
      body += text;
      progress(Math.min(0.99, body.length / EXPECTED_LENGTH));
    }
    await sql`insert into answers values (${id}, 'done', ${body})
      on conflict (id) do update set state = 'done', body = ${body}`;
  },

  async onFailed({ id, outcome, reason, error }) {
    if (reason === "conflict") return; // another prompt was sent with this id
    await sql`insert into answers values (${id}, ${outcome}, ${error.message})
      on conflict (id) do update set state = ${outcome}, body = ${error.message} where answers.state <> 'done'`;
  },
});
