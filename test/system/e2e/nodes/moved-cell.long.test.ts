import { expect, test } from "bun:test";
import { join } from "node:path";
import { runHere } from "../../../cli/run-here.ts";
import { readNode, valueOf, withClient } from "../../../backends/conformance/zookeeper-client.ts";
import { EmbeddedCell, tasksOf } from "../../../support/embedded-cell.ts";
import { withCell } from "../harness/cell.ts";

/** Copies the records that the table of docs/operate/changes.md names. */
async function move(zookeeper: string, from: string, to: string): Promise<void> {
  const page = await Bun.file(join(import.meta.dir, "../../../../docs/operate/changes.md")).text();
  const section = page.split("\n## ").find((each) => each.startsWith("Moving to another name"))!;
  await withClient(zookeeper, async (client) => {
    for (const folder of [to, `${to}/topics`]) valueOf(await client.create(folder, "", "persistent"));
    const topics = valueOf(await client.getChildren(`${from}/topics`)).map((name) => `topics/${name}`);
    for (const [, listed] of section.matchAll(/^ +\| `(\S+)`/gm))
      for (const name of listed === "topics/…" ? topics : [listed!]) {
        const { text } = await readNode(zookeeper, `${from}/${name}`);
        valueOf(await client.create(`${to}/${name}`, text.replaceAll("'", String.raw`\u0027`), "persistent"));
      }
  });
}

test("a cell that moves as docs/operate/changes.md says keeps its pauses and its schedules", async () => {
  await withCell({ nodes: 0, partitions: 1 }, async (cell) => {
    await using here = await EmbeddedCell.open();
    const { topic, name, servers } = cell;
    const zookeeper = servers.zookeeper.address;
    const tickAt = new Date(Date.now() + 30_000);
    const cron = `${tickAt.getUTCSeconds()} ${tickAt.getUTCMinutes()} * * * *`;
    const ran: string[] = [];
    const tasks = tasksOf({ topic, schedules: { hourly: { cron } }, execute: ({ id }) => void ran.push(id) });
    const options = { dataDir: "", zookeeper, kafkaBrokers: [servers.kafka.brokers], kafkaGroupId: name };
    const vouch = (...argv: string[]) => runHere([...argv, "--zookeeper", zookeeper]);

    const first = await here.start(tasks, { ...options, cell: name });
    const isScheduled = async () => (await readNode(zookeeper, `/vouch/${name}/topic-list`)).text.includes("hourly");
    await cell.waitFor("the schedule's record", isScheduled);
    await first.stop();
    expect(await vouch("pause", topic, "--why", "it's moving", "--cell", name)).toMatchObject({ code: 0 });
    await cell.produceMany("waiting", 3);
    await Bun.sleep(tickAt.getTime() + 1_000 - Date.now());

    const moved = `${name}-moved`;
    await move(zookeeper, `/vouch/${name}`, `/vouch/${moved}`);
    const second = await here.start(tasks, { ...options, cell: moved });
    await cell.waitFor("the group", () => second.status()!.groupJoined);
    await Bun.sleep(3_000);
    expect([ran, second.status()!.pauses]).toMatchObject([[], { [topic]: { why: "it's moving" } }]);
    expect(await vouch("resume", topic, "--cell", moved)).toMatchObject({ code: 0 });
    await cell.waitFor("the tasks and the missed tick", () => ran.length === 4);
    expect(ran.filter((id) => id.includes("hourly"))).toHaveLength(1);
  });
});
