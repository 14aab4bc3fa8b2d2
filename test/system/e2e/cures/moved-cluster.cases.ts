import { adminOf, createTaskTopics, createTopics } from "../../../support/foreign-client.ts";
import type { KafkaServer } from "../../../support/servers/kafka.ts";
import { defineCase } from "../harness/case.ts";
import type { LiveCell } from "../harness/cell.ts";
import { logEntries } from "../harness/log-lines.ts";
import { readRecords, writeRecords } from "../outside/copy-records.ts";
import { atRest, LOAD_OPTIONS, mixedLoad, sendDeadBack } from "./load.ts";

const BEHIND = 10;
/** The copied topic lacks this many records at the start of each partition. So all its records get new offsets. */
const DELETED = 3;
const NAMELESS_EACH = 5;
const PER_SECOND = 200;
const LOAD_MS = 4_000;

defineCase({
  name: "moved-cluster",
  title: "the cell moves to another Kafka cluster",
  full: { tasks: 60_000, more: 1_000 },
  small: { tasks: 600, more: 60 },
  async run(world, { tasks, more }) {
    const cell = await world.cell({ partitions: 4, options: LOAD_OPTIONS });
    const journal = `${cell.name}.journal`;
    const isNameless = (index: number): boolean => index % NAMELESS_EACH === 0;
    await cell.load(tasks, (index) => ({ named: !isNameless(index) }));
    await cell.start(2);
    const next = await world.ownKafka();
    await cell.committed();
    cell.feed(PER_SECOND, mixedLoad(LOAD_MS, tasks));
    await Bun.sleep(LOAD_MS);
    await cell.stopFeeding();
    await atRest(cell);
    const former = cell.servers.kafka;
    const starts = cell.record.allStarts;
    world.expectEqual("exit codes", (await cell.drainAll()).join(" "), "0 0");

    await copyTasks(cell, next);
    const rows = await readRecords(cell.servers.kafka, journal);
    const half = Math.floor(rows.length / 2);
    await writeRecords(next, journal, rows.slice(0, half), true);
    await cell.moveTo(next);
    await cell.load(more);
    const nodes = await cell.start(2);
    const warnings = (text: string): number =>
      logEntries(cell.logLines(nodes)).filter(({ message }) => String(message).includes(text)).length;
    const restart = (): Promise<unknown> => Promise.all(nodes.map((node) => cell.restart(node)));
    await cell.joined();
    await cell.drainAll();
    // Half of the journal is still missing, so the restarted nodes must report the error again.
    await restart();
    await cell.joined();
    await cell.secondsUntil(() => warnings("not a complete copy") >= 4, 60_000);
    await Bun.sleep(2_000); // a task that starts now fails the case
    world.expectEqual("errors about half of a journal", warnings("not a complete copy"), 4);
    world.expectEqual("tasks that start with it", cell.record.allStarts - starts, 0);
    await cell.drainAll();

    await writeRecords(next, journal, rows.slice(half), true);
    await restart();
    await sendDeadBack(cell, former);
    await cell.joined();
    await atRest(cell);
    world.did(
      `${cell.produced - more} tasks ended; topic and journal copied to another cluster, offsets set ${BEHIND} back`,
    );
    world.expectAtLeast("warnings about tasks without an id", warnings("an id of their own"), 1);
    const twice = [...cell.record.effects].filter(([, times]) => times > 1).map(([key]) => Number(/\d+$/.exec(key)));
    world.expectEqual("tasks with an id that ran twice", twice.filter((index) => !isNameless(index)).length, 0);
    world.expectAtMost("tasks without an id that ran twice", twice.filter(isNameless).length, 4 * BEHIND);
    world.expectEqual("executed", cell.record.effects.size, cell.produced);
    world.expectEqual("parked", (await cell.readSideTopicReasons("parked")).size, 0);
  },
});

async function copyTasks(cell: LiveCell, to: KafkaServer): Promise<void> {
  const { topic } = cell;
  const records = await readRecords(cell.servers.kafka, topic);
  await using admin = await adminOf({ kafka: to });
  await createTaskTopics(admin, [{ topic, numPartitions: cell.partitions }]);
  await createTopics(admin, [{ topic: `${cell.name}.journal`, numPartitions: 1 }]);
  await writeRecords(
    to,
    topic,
    records.filter(({ offset }) => Number(offset) >= DELETED),
    true,
  );
  const ends = await admin.fetchTopicOffsets(topic);
  const partitions = ends.map(({ partition, high }) => ({ partition, offset: String(Number(high) - BEHIND) }));
  await admin.setOffsets({ groupId: cell.name, topic, partitions });
}
