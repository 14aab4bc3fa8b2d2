import { defineCase } from "../harness/case.ts";
import { expectAllDone } from "../harness/expectations.ts";

defineCase({
  name: "old-records",
  title: "first start on a topic whose records another program has done already",
  full: { old: 2_000, fresh: 500 },
  small: { old: 200, fresh: 50 },
  async run(world, { old, fresh }) {
    const cell = await world.cell({ topics: ["mails", "payments"], options: { startAt: "wait" } });
    const [mails, payments] = cell.topics as [string, string];
    await cell.load(old, () => ({}), payments);
    const nodes = await cell.start(3);
    await cell.joined();
    await cell.load(fresh, () => ({}), mails);
    await cell.waitFor("the other topic's tasks", () => cell.effectsIn(mails) === fresh, 60_000);
    const alarms = (await cell.statuses()).flatMap((status) => status.raised.map(({ message }) => message));
    const number = old.toLocaleString("en-US");
    const named = alarms.filter((text) => text.includes(`${payments} waits: it has ${number} records`));
    world.expectEqual("nodes that name the number of old records", named.length, nodes.length);
    const told = await cell.ask("task", "task-0", "--topic", payments, "--json");
    world.expectMatch("vouch task says", JSON.parse(told).text, /set startAt in its definition/);
    world.expectEqual("old tasks that ran", cell.effectsIn(payments), 0);
    for (const node of nodes) {
      await node.drain();
      await cell.restart(node, { startAt: "latest" });
      await cell.joined();
    }
    await cell.waitFor("the topic to begin", async () => (await cell.offsets(payments)).every(hasCommit), 60_000);
    await cell.load(fresh, () => ({}), payments);
    world.did(`${number} old records; the definition says startAt "latest" later, and ${fresh} new records follow`);
    await cell.waitFor("the new tasks", () => cell.effectsIn(payments) === fresh, 60_000);
    world.expectEqual("old tasks that ran", cell.effectsIn(payments) - fresh, 0);
    world.expectEqual("twice", (await cell.count()).twice, 0);
  },
});

const hasCommit = ({ committed }: { readonly committed: number | null }): boolean => committed !== null;

defineCase({
  name: "deploys",
  title: "rolling deploys in a row under load, and in the middle one topic is added and one removed",
  full: { count: 30, perSecond: 100, longMs: 45_000, longEvery: 8_000, tasks: 2_000 },
  small: { count: 2, perSecond: 50, longMs: 4_000, longEvery: 100, tasks: 200 },
  async run(world, { count, perSecond, longMs, longEvery, tasks }) {
    const cell = await world.cell({ topics: ["old", "removed", "added"], options: { concurrency: 30 } });
    const [old, removed, added] = cell.topics as [string, string, string];
    const nodes = await cell.start(3, { tasks: { topics: [removed, old] } });
    await cell.joined();
    cell.feed(perSecond, (index) => ({
      ms: index % longEvery === 7 ? longMs : 1 + ((index * 37) % 300),
      throws: index % 40 === 0 ? 2 : 0,
    }));
    for (const topic of [removed, added]) await cell.load(tasks, () => ({ ms: 10 }), topic);
    await cell.waitFor("the tasks of the topic that is removed", () => cell.effectsIn(removed) === tasks);
    let failed = 0;
    for (let deploy = 0; deploy < count; deploy++) {
      const topics = deploy < count / 2 ? [removed, old] : [added, old];
      if (topics.includes(added)) await cell.load(perSecond, () => ({ ms: 10 }), added);
      for (const node of nodes) {
        if ((await node.drain()) !== 0) failed++;
        await cell.restart(node, { topics });
        await cell.joined();
      }
    }
    await cell.stopFeeding();
    world.did(
      `${count} rolling deploys of 3 nodes; handlers of 1 to ${longMs} ms, some fail twice; a topic is replaced`,
    );
    world.note("tasks", cell.allProduced().length);
    world.expectEqual("nodes that did not end properly", failed, 0);
    await expectAllDone(world, cell, { limitMs: longMs + 90_000 });
  },
});
