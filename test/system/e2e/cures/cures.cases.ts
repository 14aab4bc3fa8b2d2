/**
 * Each case follows one recovery procedure ("cure") of the docs word for word, while tasks keep coming.
 * `moved-cluster.cases.ts` has one more.
 */
import { valueOf, withClient } from "../../../backends/conformance/zookeeper-client.ts";
import { deleteTopic, setOffsets } from "../../../support/foreign-client.ts";
import { flushed } from "../../../support/power-cut.ts";
import { defineCase } from "../harness/case.ts";
import type { CellOptions, LiveCell } from "../harness/cell.ts";
import { expectEachOnce } from "../harness/expectations.ts";
import { taskKey } from "../harness/tasks.ts";
import { atRest, DEAD, isDelayed, isRetried, LOAD_OPTIONS, mixedLoad, sendDeadBack } from "./load.ts";

const SIZES = { full: { perSecond: 300 }, small: { perSecond: 200 } };
const SETTING = { partitions: 4, options: LOAD_OPTIONS, tasks: { check: "truth" } } satisfies CellOptions;
const NEW_EPOCH = { options: { dedupEpoch: 1 } };
/** Tasks with this delay are still waiting when the recovery is over. */
const LOAD = mixedLoad(20_000);
const WORK_MS = 4_000;

async function underLoad(cell: LiveCell, perSecond: number): Promise<void> {
  await cell.start(2);
  await cell.joined();
  cell.feed(perSecond, LOAD);
  await cell.started(3 * perSecond);
  await cell.waitFor("the dead letters", async () => (await cell.written("dead")) >= DEAD, 60_000);
}

/** Call this right after the nodes were started again. */
async function finish(cell: LiveCell): Promise<void> {
  await cell.stopFeeding();
  await cell.joined();
  await sendDeadBack(cell);
  await atRest(cell);
}

defineCase({
  name: "cure-journal",
  title: "the journal is deleted, and the nodes start with a higher dedup epoch",
  ...SIZES,
  async run(world, { perSecond }) {
    const cell = await world.cell(SETTING);
    await underLoad(cell, perSecond);
    await deleteTopic({ servers: cell.servers, topic: `${cell.name}.journal` });
    await cell.waitFor("the alarm", async () => (await cell.raisedAlarms()).includes("journal"), 60_000);
    const before = cell.record.effects.size;
    await cell.secondsUntil(() => cell.record.effects.size >= before + 2 * perSecond, 20_000);
    await cell.drainAll();
    const withoutRow = cell.record.effects.size - before;
    await cell.start(2, NEW_EPOCH);
    await finish(cell);
    world.did(`${perSecond} tasks per second; the journal is deleted; all nodes start with --dedup-epoch 1`);
    world.expectAtLeast("tasks that ran without the journal", withoutRow, perSecond);
    await expectEachOnce(world, cell);
  },
});

defineCase({
  name: "cure-zookeeper",
  title: "ZooKeeper loses its data, and a person writes the cell's UUID and epoch again",
  full: SIZES.small,
  async run(world, { perSecond }) {
    const servers = await world.ownServers();
    // The topic is empty at first, so the cell needs no `startAt`.
    const options = { ...LOAD_OPTIONS, startAt: "wait" } as const;
    const cell = await world.cell({ ...SETTING, servers, options, defaultTiming: false });
    await underLoad(cell, perSecond);
    for (const node of cell.nodes) node.expectEnd();
    await servers.zookeeper.restartEmpty();
    world.expectEqual("exit codes", (await Promise.all(cell.nodes.map((node) => node.exited))).join(" "), "3 3");
    const [, uuid, epoch] = /uuid with the text (\S+) and \S+ with the text (\d+)/.exec(cell.output())!;
    const base = `/vouch/${cell.name}`;
    const records = { "/vouch": "", [base]: "", [`${base}/uuid`]: uuid!, [`${base}/epoch`]: epoch! };
    await withClient(servers.zookeeper.address, async (client) => {
      for (const [path, text] of Object.entries(records)) valueOf(await client.create(path, text, "persistent"));
    });
    await cell.restartAll();
    await finish(cell);
    world.did(`${perSecond} tasks per second; ZooKeeper starts empty; UUID and epoch are written as the log says`);
    await expectEachOnce(world, cell);
  },
});

defineCase({
  name: "cure-log",
  title: "a partition loses its end, and the nodes go on with what it holds now",
  full: SIZES.small,
  async run(world, { perSecond }) {
    const servers = await world.ownServers();
    const cell = await world.cell({ ...SETTING, servers, defaultTiming: false });
    await underLoad(cell, perSecond);
    const folders = [`${cell.topic}-0`];
    const disk = await flushed(servers.kafka, folders);
    await Bun.sleep(WORK_MS / 2);
    // No recovery brings back a record that Kafka lost before it was read.
    await cell.stopFeeding();
    await cell.committed();
    await cell.cutPower({ ...disk, folders });
    const { logEnd: firstLost, committed } = (await cell.offsets()).find(({ partition }) => partition === 0)!;
    cell.feed(perSecond, LOAD);
    await cell.waitFor("the alarm", () => cell.output().includes("the log lost its end"), 60_000);
    await Bun.sleep(WORK_MS);
    await cell.drainAll();
    await setOffsets(cell, [firstLost]);
    await cell.start(2, NEW_EPOCH);
    await finish(cell);
    world.did(`${perSecond} tasks per second; a partition loses its end; its offset is set back, --dedup-epoch 1`);
    world.expectAtLeast("offsets that other records got", committed! - firstLost, 1);
    const { twice, produced, executed, parked } = await cell.count();
    world.expectEqual("twice", twice, 0);
    world.expectEqual("executed or parked", executed + parked, produced);
    // Two delayed tasks without an id can have had the same position, and so the same default id.
    const reasons = [...(await cell.readSideTopicReasons("parked")).values()];
    world.expectEqual("parked, and not as a conflict", reasons.filter((reason) => reason !== "conflict").length, 0);
    world.note("conflicts", parked);
  },
});

defineCase({
  name: "cure-replay",
  title: "one of two topics is replayed on purpose",
  ...SIZES,
  async run(world, { perSecond }) {
    const cell = await world.cell({ ...SETTING, topics: ["replayed", "other"] });
    const [replayed = "", other = ""] = cell.topics;
    await underLoad(cell, perSecond);
    // The first task of each partition still waits for its retry when the nodes stop, so the others are not committed.
    await cell.load(
      perSecond,
      (index) => ({ named: index % 5 !== 0, throws: index < 4 ? 1 : 0, ms: index < 4 ? 2_000 : 0 }),
      other,
    );
    await cell.waitFor("tasks of the other topic", () => cell.effectsIn(other) >= perSecond / 2, 60_000);
    await cell.drainAll();
    const before = new Map(cell.record.effects);
    await setOffsets(cell, [0, 0, 0, 0]);
    await cell.start(2, NEW_EPOCH);
    await finish(cell);
    world.did(`${perSecond} tasks per second; the offsets of one topic are set back to 0, --dedup-epoch 1`);
    const { effects } = cell.record;
    const runsSince = cell.producedIn(replayed).map((key) => (effects.get(key) ?? 0) - (before.get(key) ?? 0));
    // The check answers for a task in doubt, and it remembers the first run.
    const isNeverChecked = (index: number): boolean => index >= DEAD && !isDelayed(index) && !isRetried(index);
    const skipped = runsSince.filter((runs, index) => runs === 0 && isNeverChecked(index));
    world.expectEqual("tasks that were not replayed", skipped.length, 0);
    world.expectEqual("tasks that ran twice in the replay", runsSince.filter((runs) => runs > 1).length, 0);
    const twice = [...effects].filter(([key, times]) => times > 1 && key.startsWith(taskKey(other, "")));
    world.expectEqual("tasks of the other topic that ran twice", twice.length, 0);
    const { produced, executed, parked } = await cell.count();
    world.expectEqual("executed", executed, produced);
    world.expectEqual("parked", parked, 0);
  },
});
