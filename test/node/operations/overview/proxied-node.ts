/** Asks a node with a token about its cell, in which another member has the HTTP address of the first argument. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { openEmbeddedCoordinator } from "../../../../src/backends/coordinator/embedded/embedded-coordinator.ts";
import { getJson } from "../../../../src/admin/requests/node-request.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { until } from "../../../support/until.ts";

const token = "0123456789abcdef0123456789abcdef";
await using cell = await EmbeddedCell.open();
await cell.produce("orders", []);
const adminTokenFile = join(cell.path, "token");
writeFileSync(adminTokenFile, token, { mode: 0o600 });
const node = await cell.start(tasksOf(), { adminTokenFile, httpListen: LOCAL });
const coordinator = openEmbeddedCoordinator({ directory: cell.path, cell: cell.config().cell, sessionMs: 60_000 });
const [self] = (await coordinator.observe()).members;
await coordinator.start({ ...self!, nodeId: "b", bootId: "1", httpAddress: process.argv[2]! }, () => {});
for (const path of ["/cell", "/task/story?id=1"])
  await until(async () => {
    const { body } = await getJson(`http://${node.httpAddress}`, path, 30_000, { token });
    return JSON.stringify(body).includes('"nodeId":"b"');
  });
await coordinator.close();
