/** `<topic>.later` loses waiting tasks while the cell runs: first its oldest records, then the whole topic. */
import { expect, test } from "bun:test";
import { type Cluster, withCluster } from "../support/cluster.ts";
import { deleteRecordsBelow, deleteTopic } from "../support/foreign-client.ts";
import { vouch } from "../support/vouch-command.ts";

const statusesOf = async (cluster: Cluster) =>
  (await Promise.all(cluster.alive().map((node) => node.status()))).filter((status) => status !== null);

async function untilAlarm(cluster: Cluster, text: string): Promise<void> {
  await cluster.waitFor(
    `the alarm "${text}"`,
    async () =>
      (await statusesOf(cluster)).some(({ raised }) =>
        raised?.some(({ alarm, message }) => alarm === "copies-gone" && message.includes(text)),
      ),
    60_000,
  );
}

test("waiting tasks that are gone raise an alarm that counts them, and `task` does not say that they wait", async () => {
  await withCluster({ nodes: 0, partitions: 1 }, async (cluster) => {
    const later = { servers: cluster.servers, topic: `${cluster.topic}.later` };
    await cluster.admin.createTopic(later.topic, 4); // by hand, so it is not compacted
    await cluster.addNodes(2);
    const said = async (id: string): Promise<string> =>
      (
        await vouch(["task", id, "--zookeeper", cluster.servers.zookeeper.address, "--cell", cluster.cell])
      ).out.replaceAll(/\s+/g, " ");
    const headers = { "run-at": String(Date.now() + 86_400_000) };
    for (const id of ["a", "b", "c", "d", "e"]) {
      await cluster.produce([{ partition: 0, id, headers }]);
      await cluster.settled();
    }
    await cluster.waitFor("five tasks wait", async () =>
      (await statusesOf(cluster)).some(({ waitingTasks }) => waitingTasks[later.topic] === 5),
    );

    await deleteRecordsBelow(later, 0, 2);
    await untilAlarm(cluster, "has lost about 2 waiting tasks");
    expect(await said("b")).toContain(`gone: it was moved to ${later.topic}`);
    expect(await said("c")).toContain("to wait until it is due");

    await Bun.sleep(5_000); // the owner stores its count every two seconds
    await deleteTopic(later);
    await untilAlarm(cluster, "was deleted, with about 3 waiting tasks");
    expect(await said("c")).toContain("gone: ");

    for (const node of cluster.alive()) await node.kill();
    await cluster.restartAll();
    await untilAlarm(cluster, "has lost about 5 waiting tasks");
    expect(await said("c")).toContain("gone: ");
  });
}, 240_000);
