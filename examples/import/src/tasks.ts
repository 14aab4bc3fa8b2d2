/** One task reads the file, one imports each row, and the last one reports. */
import { defineTasks, type SendingContext } from "vouch";
import { z } from "zod";
import { Store } from "./store.ts";

const CHUNK = 1_000;

export const store = new Store(process.env["IMPORT_DB"] ?? "import.sqlite");

const files = defineTasks<{ path: string }, "imports">({
  topic: "imports",
  startAt: "earliest",
  onError: "retry",
  onUnknown: "execute", // a second run sends the same ids, and those are duplicates

  async execute({ id, payload }, context) {
    const lines = (await Bun.file(payload.path).text()).trimEnd().split(/\r?\n/).slice(1);
    store.begin(id, lines.length);
    // Sends that start together share their writes to Kafka. An `await` for each would need 20,000 writes in a row.
    for (let from = 0; from < lines.length; from += CHUNK) {
      const sends = lines.slice(from, from + CHUNK).map((line, i) => {
        const [email, name] = line.split(",");
        return context.send("import-rows", { email, name }, { id: `${id}:${from + i + 2}` }); // line 1 is the header
      });
      await Promise.all(sends);
      context.progress((from + sends.length) / lines.length);
    }
    await reportIfDone(id, context); // a file may have no rows
  },
});

const rows = defineTasks({
  topic: "import-rows",
  startAt: "earliest",
  schema: z.object({ email: z.email(), name: z.string().min(1) }),
  onError: "retry",
  onUnknown: "execute", // a second run writes the same again
  attemptsMax: 3,

  async execute({ id, payload: { email, name } }, context) {
    await Bun.sleep(50); // this line and the next stand for a call to another service
    if (email.endsWith("@closed.example")) throw new Error(`the directory does not know ${email}`);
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

async function endRow(taskId: string, error: string | null, context: SendingContext): Promise<void> {
  const colon = taskId.lastIndexOf(":");
  const importId = taskId.slice(0, colon);
  store.endRow(importId, Number(taskId.slice(colon + 1)), error);
  await reportIfDone(importId, context);
}

/** Several runs can find the import done. They all send the same id and payload, so the report runs once. */
async function reportIfDone(importId: string, { send }: SendingContext): Promise<void> {
  const { total, succeeded, failed } = store.counts(importId);
  if (succeeded + failed === total) await send("import-reports", null, { id: importId });
}

export default [files, rows, reports];
