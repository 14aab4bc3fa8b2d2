import { expect, test } from "bun:test";
import { valueOf, withClient } from "../../backends/conformance/zookeeper-client.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { hasFormat5, PaymentCell, RELEASES } from "./cell.ts";
import { expectOpensWhole, FIXTURES } from "./opens-whole.ts";
import { commit, dumpServers, nameOf } from "./stored.ts";

const KAFKA_ALONE = FIXTURES.filter(({ release }) => hasFormat5(release)).map((each) => ({
  ...each,
  isKafkaAlone: true,
}));

/** The last release has stored every kind of state. A small fixture adds the records in ZooKeeper. */
const IN_GATE = [`${RELEASES.at(-1)}-killed-alone`, "d1532716-killed"];

for (const fixture of [...FIXTURES, ...KAFKA_ALONE]) {
  const mark = IN_GATE.includes(nameOf(fixture)) ? "" : " [long]";
  test.concurrent(
    `what ${nameOf(fixture)} left on its servers opens whole: each task is paid once, and the letters stay${mark}`,
    async () => expectOpensWhole(fixture, await sharedServers()),
  );
}

test.concurrent(
  "each record in ZooKeeper has a version, and a newer record or commit keeps a node from changing anything [long]",
  async () => {
    const servers = await sharedServers();
    await using cell = await PaymentCell.open("newer-data", servers);
    const setting = { options: { singleNode: true, startAt: "earliest" } };
    await cell.admin.createTopic(cell.name, 2);
    await cell.send([{ name: "first" }, { name: "second" }]);
    cell.start("n1", setting);
    await cell.settled();
    await cell.stop("SIGTERM");
    const records = Object.entries((await dumpServers(cell, servers)).zookeeper).filter(([, text]) => text[0] === "{");
    expect(new Set(records.map(([, text]) => JSON.parse(text).vouch))).toEqual(new Set([1]));

    const expectRefusal = async (what: string): Promise<void> => {
      const before = await dumpServers(cell, servers);
      const node = cell.start("n1", setting);
      await cell.waitFor("the node's end", () => !node.alive());
      expect(node.output()).toContain(`${what} was written by a newer Vouch`);
      expect(await dumpServers(cell, servers)).toEqual(before);
    };
    const [path, text] = records.find(([each]) => each.endsWith("/watermarks"))!;
    const write = (value: string) =>
      withClient(servers.zookeeper.address, async (client) => valueOf(await client.setData(path, value, "any")));
    await write(JSON.stringify({ ...JSON.parse(text), vouch: 2 }));
    await expectRefusal(path);
    await write(text);
    await commit(cell, [{ topic: cell.name, partition: 1, position: 1, metadata: "v4|other" }]);
    await expectRefusal(`the commit of ${cell.name}/1`);
  },
);
