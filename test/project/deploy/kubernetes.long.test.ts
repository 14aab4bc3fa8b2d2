/** Needs root, because the pods run as another user, and `ip`, `nsenter`, `setpriv`, tini and `unshare`. */
import { afterAll, beforeAll, expect, setDefaultTimeout } from "bun:test";
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { buildExecutable } from "../../../scripts/build.ts";
import { TINI } from "../image/init.ts";
import { BareRoot } from "../../support/bare-root.ts";
import { needs, NETWORK_NAMESPACE, PID_NAMESPACE, program, ROOT_USER } from "../../support/needs.ts";
import { serverJars } from "../../support/servers/jars.ts";
import { startProcess, temporaryFolder } from "../../support/servers/processes.ts";

setDefaultTimeout(600_000);

const built = await temporaryFolder("vouch-kubernetes");
const executable = join(built.path, "vouch");
beforeAll(async () => {
  // Inside the namespace, nothing can be downloaded.
  await Promise.all([buildExecutable(executable), serverJars()]);
});
afterAll(() => built.remove());

const inNetwork = needs(ROOT_USER, PID_NAMESPACE, NETWORK_NAMESPACE, program(TINI));

for (const version of ["4", "6"])
  inNetwork.test(`on IPv${version}, the manifest's pods run each task once through a rolling update`, () =>
    roll(version),
  );

async function roll(version: string): Promise<void> {
  await using folder = await temporaryFolder("vouch-kubernetes");
  using root = new BareRoot(executable);
  root.copy(Bun.which(TINI)!, "/tini");
  for (const file of ["/etc/hosts", "/tasks/payments.ts"]) root.write(file, "");
  chmodSync(root.folder, 0o755);
  chmodSync(root.path("/tmp"), 0o777);
  // All servers and pods end with process 1 of this namespace, and no packet leaves it.
  const apart = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const script = [
    process.execPath,
    "run",
    join(import.meta.dir, "rolling-update.ts"),
    root.folder,
    folder.path,
    version,
  ];
  await using update = startProcess("the rolling update", [...apart, ...script], { env: { TMPDIR: folder.path } });
  expect(await update.exited, update.output()).toBe(0);
  expect(update.output()).toMatch(/^\d{3,} tasks ran once each$/m);
}
