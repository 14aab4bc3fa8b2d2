/** Rule J12 against the retention of a real broker, which looks for old segments twice a second. */
import { adminOf, configure, createTopics } from "../../../support/foreign-client.ts";
import { defineCase } from "../harness/case.ts";
import type { LiveCell } from "../harness/cell.ts";
import { expectEachOnce } from "../harness/expectations.ts";
import { logEntries } from "../harness/log-lines.ts";
import type { World } from "../harness/world.ts";

const BROKER = { properties: { "log.retention.check.interval.ms": "500", "log.initial.task.delay.ms": "500" } };
const PAYMENTS = 100;
const CLICKS_PER_SECOND = 300;
/** By then a node has read the settings for the first time. It reads them again a minute later. */
const FIRST_LOOK_MS = 7_000;
const NAMELESS = () => ({ named: false });

type Settings = Readonly<Record<string, number>>;

const entriesOf = (settings: Settings): { name: string; value: string }[] =>
  Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }));

/** Clicks without ids come all the time. The payments come once, at the beginning. */
async function payOnce(world: World, settings: Settings): Promise<LiveCell> {
  const servers = await world.ownServers(BROKER);
  const cell = await world.cell({ servers, defaultTiming: false, partitions: 2, topics: ["payments", "clicks"] });
  await using admin = await adminOf(servers);
  const configEntries = entriesOf({ "segment.ms": 1_000, ...settings });
  await createTopics(admin, [{ topic: `${cell.name}.journal`, numPartitions: 1, configEntries }]);
  await cell.start(2);
  await cell.load(PAYMENTS);
  await cell.committed();
  return cell;
}

async function journalEnds(cell: LiveCell): Promise<{ readonly logStart: number; readonly logEnd: number }> {
  return (await cell.offsets(`${cell.name}.journal`))[0]!;
}

/** Returns when the retention has deleted all that the journal has now. */
async function outlive(cell: LiveCell, { busy }: { readonly busy: boolean }): Promise<void> {
  const { logEnd } = await journalEnds(cell);
  const isGone = async (): Promise<boolean> => {
    if (busy) await cell.load(CLICKS_PER_SECOND / 5, NAMELESS, cell.topics[1]);
    return (await journalEnds(cell)).logStart >= logEnd;
  };
  await cell.waitFor("the retention", isGone, 120_000);
}

function deletionAlarms(cell: LiveCell): string[] {
  const entries = logEntries(cell.logLines()).filter(({ alarm, over }) => alarm === "ids-deleted" && !over);
  return entries.map(({ message }) => String(message));
}

async function expectRemembered(world: World, cell: LiveCell): Promise<void> {
  await cell.loadAgain(PAYMENTS / 2);
  await cell.committed();
  await cell.drainAll();
  await cell.restartAll();
  await cell.loadAgain(PAYMENTS);
  await cell.committed();
  await expectEachOnce(world, cell);
  world.expectEqual("alarms ids-deleted", deletionAlarms(cell).length, 0);
}

defineCase({
  name: "journal-by-size",
  title: "a quiet topic keeps its ids while other rows fill the journal again and again",
  full: { bytes: 60_000, rounds: 2 },
  async run(world, { bytes, rounds }) {
    const cell = await payOnce(world, { "retention.bytes": bytes, "retention.ms": -1 });
    for (let round = 0; round < rounds; round++) await outlive(cell, { busy: true });
    world.did(`retention.bytes=${bytes}; the journal is replaced ${rounds} times; ${PAYMENTS} payments come again`);
    await expectRemembered(world, cell);
  },
});

defineCase({
  name: "journal-by-age",
  title: "an idle cell keeps its ids under a retention in time",
  full: { ms: 20_000, rounds: 2 },
  async run(world, { ms, rounds }) {
    const cell = await payOnce(world, { "retention.ms": ms });
    for (let round = 0; round < rounds; round++) await outlive(cell, { busy: false });
    world.did(`retention.ms=${ms}; the journal is replaced ${rounds} times; ${PAYMENTS} payments come again`);
    await expectRemembered(world, cell);
  },
});

defineCase({
  name: "journal-cut",
  title: "a person lowers the journal's retention so far that no snapshot comes in time",
  full: { ms: 1_000 },
  async run(world, { ms }) {
    const cell = await payOnce(world, { "retention.ms": -1 });
    await Bun.sleep(FIRST_LOOK_MS);
    await configure(cell.servers, `${cell.name}.journal`, { "retention.ms": ms });
    await outlive(cell, { busy: false });
    const gone = async (): Promise<string> =>
      (await cell.statuses())
        .flatMap((status) => /Gone: [^.]+/.exec(status.raised.map(({ message }) => message).join()) ?? [])
        .join(", ");
    const all = `Gone: ${PAYMENTS} task ids`;
    await cell.secondsUntil(async () => (await gone()) === `${all}, ${all}`, 10_000);
    world.expectEqual("alarms of the running nodes", await gone(), `${all}, ${all}`);
    await cell.loadAgain(PAYMENTS / 2);
    await cell.committed();
    // The leader drops a duplicate whose row it still has in memory, and parks the others.
    world.note("duplicates that are parked", (await cell.count()).parked);
    const isWarned = (): boolean => cell.output().includes(`retention.ms is ${ms}, should be`);
    await cell.waitFor("a warning about the new setting", isWarned, 70_000);
    await cell.drainAll();
    await outlive(cell, { busy: false });
    await cell.restartAll();
    await cell.secondsUntil(async () => (await gone()) !== "", 30_000);
    world.did(`retention.ms falls to ${ms} while the cell runs; later the cell is stopped until the journal is empty`);
    world.expectMatch("alarm of a starting node", await gone(), /Gone: \d+ records/);
    world.expectEqual("twice", (await cell.count()).twice, 0);
  },
});
