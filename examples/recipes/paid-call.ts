// Before you copy this, read docs/tasks/recipes.md#a-long-paid-call
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import { DatabaseSync } from "node:sqlite";
import { defineTasks, FailedForGood, NothingHappened } from "vouch";

const EXPECTED_LENGTH = 8_000;
const model = process.env.MODEL_URL ?? "http://127.0.0.1:7606";
export const database = new DatabaseSync(process.env.DATABASE_FILE ?? "shop.sqlite", { timeout: 5_000 });
database.exec("create table if not exists answers (id text primary key, state varchar(10), body text)");
const store = database.prepare(`insert into answers values ($id, $state, $body)
  on conflict (id) do update set state = $state, body = $body where answers.state <> 'done'`);

export default defineTasks<{ prompt: string }>({
  topic: "prompts",
  onError: "unknown",
  onUnknown: "park",
  handlerTimeoutMs: 600_000,
  concurrency: 4, // a crash parks the running tasks, and those next in line

  async execute({ id, payload }, { signal, progress }) {
    if (isAnswered(id)) return; // a rerun does not pay for an answer that was stored before a crash
    signal.throwIfAborted();
    const response = await post(`${model}/generate`, JSON.stringify(payload), signal);
    if (response.statusCode !== 200) response.destroy();
    if (response.statusCode === 429) throw new NothingHappened("too many calls", { cause: response });
    if (response.statusCode === 400) throw new FailedForGood("the prompt was refused", { cause: response });
    if (response.statusCode !== 200) throw new Error("the call may have been billed", { cause: response });
    let body = "";
    for await (const text of response.setEncoding("utf8")) {
      body += text;
      progress(Math.min(0.99, body.length / EXPECTED_LENGTH));
    }
    store.run({ id, state: "done", body });
  },

  onFailed({ id, outcome, reason, error }) {
    if (reason === "conflict") return; // another prompt was sent with this id
    store.run({ id, state: outcome, body: error.message });
  },
});

function isAnswered(id: string): boolean {
  try {
    return database.prepare("select id from answers where id = ? and state = 'done'").get(id) !== undefined;
  } catch (cause) {
    throw new NothingHappened("the database does not answer", { cause });
  }
}

/** `fetch` would give up after five minutes of silence. `agent: false` avoids a reused connection, which may be closing. */
async function post(url: string, body: string, signal: AbortSignal): Promise<http.IncomingMessage> {
  const request = (url.startsWith("https:") ? https : http).request(url, { method: "POST", agent: false, signal });
  request.on("error", () => {}); // once the response has begun, reading it throws too
  const [response] = await once(request.end(body), "response").catch((error) => {
    const { syscall } = error.errors?.[0] ?? error; // a host with several addresses has an error for each
    throw ["getaddrinfo", "connect"].includes(syscall) ? new NothingHappened("not sent", { cause: error }) : error;
  });
  return response;
}
