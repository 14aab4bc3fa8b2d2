/** `vouch recover` is killed again and again, each time a little later, until it has done its work. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { VOUCH } from "../../support/program.ts";
import { startProcess } from "../../support/servers/processes.ts";
import { KINDS } from "./real-cell.ts";
import { lostRecords, type Recover, recreatedTopic } from "./stories.ts";

const recoverWithKills: Recover = async (cell) => {
  const argv = [...VOUCH, "recover", join(import.meta.dir, "killing-tasks.ts"), "--yes", "--config", cell.configFile];
  let kills = 0;
  for (let requests = 2; ; requests += 2 + kills++) {
    const env = { TOPICS: `${cell.orders},${cell.mails}`, REQUESTS: String(requests) };
    await using command = startProcess("recover", argv, { cwd: cell.folder, env });
    const code = await command.exited;
    if (code === -1) continue;
    expect([code, command.output()]).toEqual([0, expect.stringMatching(/Done\.|Nothing to recover/)]);
    break;
  }
  expect(kills).toBeGreaterThan(2);
};

test.concurrent.each(KINDS)("with %s, it is killed while it renews a topic", (kind) =>
  recreatedTopic(kind, recoverWithKills),
);

test.concurrent.each(KINDS)("with %s, it is killed while it restores a cell without offsets", (kind) =>
  lostRecords(kind, { offsets: "lost", recover: recoverWithKills }),
);
