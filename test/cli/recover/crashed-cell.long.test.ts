/** `vouch recover` for three nodes that were killed in the middle of their work. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { treeOf, valueOf, withClient } from "../../backends/conformance/zookeeper-client.ts";
import { type LiveCell, withCell } from "../../system/e2e/harness/cell.ts";
import { createTopicAgain, deleteGroup, deleteTopic } from "../../support/foreign-client.ts";
import { runHere } from "../run-here.ts";
import { type Kind, KINDS } from "./real-cell.ts";

function vouch({ servers, name }: LiveCell, kind: Kind, ...argv: string[]) {
  const coordinator = kind === "kafka" ? { VOUCH_COORDINATOR: kind } : { ZOOKEEPER_CONNECT: servers.zookeeper.address };
  return runHere(argv, {
    KAFKA_BROKERS: servers.kafka.brokers,
    KAFKA_GROUP_ID: name,
    VOUCH_CELL: name,
    ...coordinator,
  });
}

/** The command refuses until the sessions of the killed nodes have ended. */
async function recover(cell: LiveCell, kind: Kind): Promise<string> {
  const module = join(cell.folder, "recovered-tasks.ts");
  await Bun.write(
    module,
    `export default { topic: "${cell.topic}", onUnknown: "park", onError: "retry", execute() {} };`,
  );
  let plan = "";
  await cell.waitFor("the recovery", async () => {
    const { code, out, err } = await vouch(cell, kind, "recover", module, "--yes");
    if (code !== 0) expect(err).toContain("the cell is not stopped");
    plan = out;
    return code === 0;
  });
  return plan;
}

async function loseRecords({ servers, name }: LiveCell, kind: Kind): Promise<void> {
  if (kind === "kafka") return deleteTopic({ servers, topic: `${name}.cell` });
  await withClient(servers.zookeeper.address, async (client) => {
    // The records of the killed nodes can expire meanwhile.
    const paths = await treeOf(client, `/vouch/${name}`);
    for (const path of paths.slice(1).toReversed()) await client.multi([{ type: "remove", path, version: "any" }]);
    valueOf(await client.multi([{ type: "remove", path: paths[0]!, version: "any" }]));
  });
}

test.concurrent.each(KINDS)(
  "with %s, a killed cell loses its records and offsets, and runs each task once",
  async (kind) => {
    await withCell({ options: { coordinator: kind } }, async (cell) => {
      await cell.load(100);
      await cell.settled();
      await cell.load(300, (index) => ({ ms: 20, named: index % 2 === 0 }));
      await cell.started(120);
      await cell.killAll();
      await cell.waitFor("the group's deletion", () =>
        deleteGroup(cell).then(
          () => true,
          () => false,
        ),
      );
      await loseRecords(cell, kind);
      expect(await recover(cell, kind)).toMatch(/It keeps its UUID.*: (300|[12]?\d?\d) records? in doubt/s);
      expect(await vouch(cell, kind, "resume", cell.topic)).toMatchObject({ code: 0 });
      await cell.restartAll();
      await cell.ready();
      await cell.settled(120_000);
      expect(cell.judgement()).toMatchObject({ executed: 400, executedTwice: 0, lost: 0 });
    });
  },
);

test.concurrent(
  "the sessions of killed nodes in the cell's topic do not keep a recreated topic from its recovery",
  async () => {
    await withCell({ options: { coordinator: "kafka" } }, async (cell) => {
      await cell.load(100);
      await cell.settled();
      await cell.killAll();
      await deleteTopic(cell);
      await cell.waitFor("the new topic", () =>
        createTopicAgain(cell).then(
          () => true,
          () => false,
        ),
      );
      expect(await recover(cell, "kafka")).toContain("was deleted and created again");
      await cell.restartAll();
      await cell.ready();
      await cell.load(100);
      await cell.settled(120_000);
      expect(cell.judgement()).toMatchObject({ executed: 200, executedTwice: 0, lost: 0 });
    });
  },
);
