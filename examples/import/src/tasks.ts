/** One task reads the file, one imports each row, and the last one reports. */
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTasks, FailedForGood } from "vouch";
import { z } from "zod";
import { readRows, type Row } from "./csv.ts";
import { Store } from "./store.ts";

/** A handler's context, or a client. */
interface Sender {
  readonly send: (topic: "import-reports", payload: null, options: { id: string }) => Promise<unknown>;
}

const CHUNK = 1_000;
/** Somebody watches the page, so a task gives up after little more than a minute. */
const RETRY = { delaysMs: [1_000, 10_000, 60_000] };

export const store = new Store(process.env["IMPORT_DB"] ?? "import.sqlite");

const files = defineTasks<{ path: string }, "imports">({
  topic: "imports",
  startAt: "earliest",
  onUnknown: "execute", // a second run sends the same ids, and those are duplicates
  retry: RETRY,

  async execute({ id, payload }, context) {
    const all = await readCsv(payload.path);
    store.begin(id, all.length);
    // Sends that start together share their writes to Kafka. An `await` for each would need 20,000 writes in a row.
    for (let from = 0; from < all.length; from += CHUNK) {
      const sends = all.slice(from, from + CHUNK).map(async ({ line, ...row }) => {
        if ("error" in row) store.endRow(id, line, row.error);
        else await context.send("import-rows", row, { id: `${id}:${line}` });
      });
      await Promise.all(sends);
      context.progress((from + sends.length) / all.length);
    }
    await reportIfDone(id, context); // a file may have no rows
  },

  onFailed: ({ id, error }) => store.setFileError(id, error.message),
});

const rows = defineTasks({
  topic: "import-rows",
  startAt: "earliest",
  schema: z.object({ email: z.email(), name: z.string().min(1) }),
  onUnknown: "execute", // a second run writes the same again
  retry: RETRY,

  async execute({ id, payload: { email, name } }, context) {
    await sleep(50); // this line and the next stand for a call to another service
    // A refusal is final. As an ordinary error it would be retried, and hold up the report.
    if (email.endsWith("@closed.example")) throw new FailedForGood(`the directory does not know ${email}`);
    store.saveCustomer(email, name);
    await endRow(id, null, context);
  },

  // A row that the schema has refused has no payload. So the id names the import and the line.
  onFailed: ({ id, error }, context) => endRow(id, error.message, context),
});

const reports = defineTasks<null, "import-reports">({
  topic: "import-reports",
  startAt: "earliest",
  onUnknown: "park",

  execute({ id }, { signal }) {
    const { succeeded, failed } = store.counts(id);
    signal.throwIfAborted();
    store.addReport(
      id,
      `${succeeded.toLocaleString("en")} rows were imported, and ${failed.toLocaleString("en")} failed.`,
    );
  },

  check: ({ id }) => (store.reports(id).length > 0 ? "executed" : "not-executed"),
});

async function readCsv(path: string): Promise<Row[]> {
  const bytes = await readFile(path);
  try {
    return readRows(bytes);
  } catch (error) {
    throw new FailedForGood((error as Error).message); // another attempt would read the same bytes
  }
}

/** Counts a row. No handler is called for a cancelled row, so whoever cancels one calls this, with a client. */
export async function endRow(taskId: string, error: string | null, sender: Sender): Promise<void> {
  const colon = taskId.lastIndexOf(":");
  const importId = taskId.slice(0, colon);
  store.endRow(importId, Number(taskId.slice(colon + 1)), error);
  await reportIfDone(importId, sender);
}

/** Several runs can find the import done. They all send the same id and payload, so the report runs once. */
async function reportIfDone(importId: string, { send }: Sender): Promise<void> {
  const { total, succeeded, failed } = store.counts(importId);
  if (succeeded + failed === total) await send("import-reports", null, { id: importId });
}

export default [files, rows, reports];
