import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { FileMonitor } from "../../../../src/util/files/file-monitor.ts";
import { TlsFiles } from "../../../../src/util/files/tls-files.ts";
import { newAuthority } from "../../../support/certificates.ts";
import { temporaryFolder, waitUntil } from "../../../support/servers/processes.ts";
import { EmbeddedCell, tasksOf } from "../../../support/embedded-cell.ts";

const TOKEN = "0123456789abcdef0123456789abcdef";

test("a file that becomes invalid raises an alarm until it is mended, and is logged once", async () => {
  await using cell = await EmbeddedCell.open();
  const adminTokenFile = join(cell.path, "token");
  writeFileSync(adminTokenFile, TOKEN);
  const node = await cell.start(tasksOf(), { adminTokenFile });
  const raised = () => node.status()!.raised!.filter(({ alarm }) => alarm === "file");
  expect(raised()).toEqual([]);

  writeFileSync(adminTokenFile, `${TOKEN} and more`);
  await waitUntil("the alarm", () => raised().length > 0, 30_000);
  expect(raised()).toMatchObject([{ message: expect.stringContaining("no admin token is accepted for now: --admin") }]);
  writeFileSync(adminTokenFile, TOKEN);
  await waitUntil("the end of the alarm", () => raised().length === 0, 30_000);
  expect(cell.logged.filter(({ alarm }) => alarm === "file").map(({ level }) => level)).toEqual(["error", "info"]);
  expect(JSON.stringify(cell.logged)).not.toContain(TOKEN);
});

test("a certificate that comes near its end is logged once, though its file does not change", async () => {
  await using folder = await temporaryFolder("vouch-files");
  const certificate = await (await newAuthority(folder.path)).issue("n1", { days: 10 });
  const logged: string[] = [];
  const watch = new FileMonitor((_level, message) => logged.push(message));
  const files = new TlsFiles({ prefix: "--http", caFile: "", ...certificate }, watch.listener);
  let days = 8;
  watch.add(() => files.problems(Date.now() + days * 86_400_000));
  expect(watch.problems()).toEqual([]);
  days = 9.5;
  expect([...watch.problems(), ...watch.problems()]).toHaveLength(2);
  expect(logged).toEqual([expect.stringContaining("the certificate CN=n1 expires at ")]);
});
