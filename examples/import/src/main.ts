/** Starts a node and the application's web server in a temporary folder, and imports the given file or a sample. */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startNode } from "vouch";
import { createClient } from "vouch/client";
import { sampleFile } from "./sample.ts";

const given = process.argv[2];
if (given !== undefined && !existsSync(given)) {
  console.error(`expected the path of a CSV file, got ${given}, which does not exist`);
  process.exit(2);
}
const folder = mkdtempSync(join(tmpdir(), "vouch-import-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
const path = given ?? join(folder, "customers.csv");
if (given === undefined) await Bun.write(path, sampleFile(Number(process.env["ROWS"] ?? 20_000)));
process.env["IMPORT_DB"] = join(folder, "import.sqlite");
const { default: tasks, store } = await import("./tasks.ts");

const ports = { peerListen: "127.0.0.1:0", httpListen: "127.0.0.1:0" };
const node = await startNode({ nodeId: "n1", dataDir: folder, singleNode: true, logLevel: "error", ...ports }, tasks);
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => void node.stop());
const client = createClient<typeof tasks>({ node: `http://${node.httpAddress}` });
let newest = await client.send("imports", { path });

/** Vouch knows how far the file's task is. The application's own database knows what became of the rows. */
async function describeImport(id: string): Promise<object> {
  const file = await client.status("imports", id);
  const error = ["dead", "parked"].includes(file.state) ? store.fileError(id) : undefined;
  return { file, error, report: store.reports(id)[0], ...store.counts(id), failures: store.firstFailures(id) };
}

const server = Bun.serve({
  hostname: "127.0.0.1",
  port: process.env["PORT"] ?? 7620,
  routes: {
    "/": () => new Response(Bun.file(join(import.meta.dir, "page.html"))),
    "/import": {
      GET: async () => Response.json(await describeImport(newest.id)),
      POST: async () => Response.json((newest = await client.send("imports", { path }))),
    },
  },
});
console.log(`The import:    ${server.url.origin}\nThe dashboard: http://${node.httpAddress}\nCtrl-C stops both.`);
process.exit((await node.ended).clean ? 0 : 3);
