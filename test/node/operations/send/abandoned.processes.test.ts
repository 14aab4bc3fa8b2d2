/** Requests wait in the sockets of a frozen node, and their callers close them. */
import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { getJson } from "../../../../src/admin/requests/node-request.ts";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { NODEJS_COMMAND } from "../../../support/nodejs/program.ts";
import { VOUCH } from "../../../support/program.ts";
import { addressOf, namesOf } from "../../../system/releases/cell.ts";
import { openLedgerCell, startNodes } from "../actions/replay/ledger-cell.ts";

const PATIENCE_MS = 400;

/** Closes its side right after the body, as `nc -N` does. */
async function sendAndClose(url: string, topic: string, id: string): Promise<void> {
  const { host, hostname, port } = new URL(url);
  const body = JSON.stringify({ topic, tasks: [{ id, value: { name: id } }] });
  const headers = [`host: ${host}`, "content-type: application/json", `content-length: ${body.length}`];
  const socket = connect(Number(port), hostname).on("error", () => undefined);
  await once(socket.resume().end(["POST /tasks HTTP/1.1", ...headers, "", body].join("\r\n")), "finish");
}

test.concurrent.each([
  ["Bun", VOUCH],
  ["Node.js", NODEJS_COMMAND],
])("a node on %s wakes, and drops only what Vouch's own callers have given up", async (_, command) => {
  const topic = "payments";
  await using cell = await openLedgerCell(topic, null);
  cell.vouch = command;
  const [node] = await startNodes(cell, ["n1"], { options: { singleNode: true } });
  const url = `http://${addressOf(node!)}`;
  const patient = createClient({ node: url, timeoutMs: 90_000 });
  const hasty = createClient({ node: url, timeoutMs: PATIENCE_MS });
  await patient.send(topic, { name: "delayed" }, { id: "delayed", runAt: Date.now() + 86_400_000 });
  await cell.settled();

  node!.kill("SIGSTOP");
  // The command line sends its actions through the same function.
  const pause = JSON.stringify({ action: "pause", topic, by: "ann", why: "a test" });
  const ends = await Promise.allSettled([
    hasty.send(topic, { name: "abandoned" }, { id: "abandoned" }),
    hasty.reschedule(topic, "delayed", Date.now()),
    getJson(url, "/actions", PATIENCE_MS, { body: pause }),
  ]);
  expect(ends).toMatchObject([{ reason: { mayBeStored: true } }, { status: "rejected" }, { value: { body: null } }]);
  await sendAndClose(url, topic, "half-closed");
  const awaited = patient.send(topic, { name: "awaited" }, { id: "awaited" });
  await Bun.sleep(PATIENCE_MS);
  node!.kill("SIGCONT");

  await awaited;
  await patient.send(topic, { name: "last" }, { id: "last" });
  await cell.settled(["half-closed", "awaited", "last"]);
  const payments = namesOf(cell.paid()).filter((name) => !name.startsWith("receipt"));
  expect(payments.sort()).toEqual(["awaited", "half-closed", "last"]);
  expect((await patient.task("delayed")).state).toBe("later");
  await Promise.all([patient.close(), hasty.close()]);
});
