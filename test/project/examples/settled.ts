/** `settled.ts <cell> <tasks>` ends when the cell has committed this number of records and no task is unfinished. */
import { isLater } from "../../../src/core/protocol/identity.ts";
import { collectStatus, type MemberStatus } from "../../../src/admin/requests/cell-status.ts";
import { openEmbeddedCoordinator } from "../../../src/backends/coordinator/embedded/embedded-coordinator.ts";
import { getFromMember } from "../../../src/admin/requests/node-request.ts";

const LIMIT_MS = 60_000;
const [cell = "default", tasks] = process.argv.slice(2);
const wanted = Number(tasks);
const directory = process.env["VOUCH_DATA_DIR"] ?? "";
const coordinator = openEmbeddedCoordinator({ directory, cell, sessionMs: 2_000 });
const began = performance.now();
let seen = "";
try {
  for (;;) {
    const { members } = await collectStatus({
      ...(await coordinator.observe()),
      ask: (member, path) => getFromMember(member, path, 1_000),
    });
    if (settled(members)) break;
    if (performance.now() - began > LIMIT_MS) throw new Error(`not settled after ${LIMIT_MS} ms: ${seen}`);
    await Bun.sleep(200);
  }
} finally {
  await coordinator.close();
}

function settled(members: readonly MemberStatus[]): boolean {
  const cores = members.flatMap(({ status }) => (status === null ? [] : [status.core]));
  const partitions = cores.flatMap((core) => core.partitions.filter(({ pid }) => !isLater(pid)));
  const finished = partitions.reduce((sum, { position }) => sum + position, 0);
  const open = cores.reduce((sum, { inFlight, doubtful, running }) => sum + inFlight + doubtful + running, 0);
  seen = `${finished} of ${wanted} committed, ${open} open`;
  return finished === wanted && open === 0;
}
