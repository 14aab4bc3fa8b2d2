/** Starts a node and the application's web server in a temporary folder, and imports the given file or a sample. */
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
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
if (given === undefined) writeFileSync(path, sampleFile(Number(process.env["ROWS"] ?? 20_000)));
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

async function answer({ method, url }: IncomingMessage): Promise<[status: number, type: string, body: string]> {
  if (url === "/") return [200, "text/html", readFileSync(join(import.meta.dirname, "page.html"), "utf8")];
  if (url !== "/import") return [404, "text/plain", "no such page"];
  const value = method === "POST" ? (newest = await client.send("imports", { path })) : await describeImport(newest.id);
  return [200, "application/json", JSON.stringify(value)];
}

const server = createServer((request, response) => {
  answer(request).then(
    ([status, type, body]) => response.writeHead(status, { "content-type": `${type}; charset=utf-8` }).end(body),
    (error) => response.writeHead(500).end(String(error)),
  );
});
await once(server.listen(Number(process.env["PORT"] ?? 7620), "127.0.0.1"), "listening");
const { port } = server.address() as AddressInfo;
console.log(`The import:    http://127.0.0.1:${port}\nThe dashboard: http://${node.httpAddress}\nCtrl-C stops both.`);
process.exit((await node.ended).clean ? 0 : 3);
