/** Tasks that can never succeed, and good ones in the same topic. */
import { defineCase } from "../harness/case.ts";
import type { World } from "../harness/world.ts";
import { ALWAYS, expectNoStall, expectReason, inTurn, secondsToRun, startCell, TOPIC_FAILS } from "./observe.ts";

const GOOD_AFTER_MS = 15_000;
const DEATH_MAX_MS = 90_000;

async function goodAfterBad(
  world: World,
  { nodes, bad, good }: Record<"nodes" | "bad" | "good", number>,
): Promise<void> {
  // The bad tasks have an attempt left when the good ones come.
  const cell = await startCell(world, nodes, { tasks: { retry: { delaysMs: [200, 400, 800, 2 * GOOD_AFTER_MS] } } });
  await cell.load(bad, () => ({ throws: ALWAYS }));
  await Bun.sleep(GOOD_AFTER_MS);
  await expectReason(world, cell, { task: "task-0", reason: TOPIC_FAILS });
  world.did(`a cell of ${nodes}; ${bad} tasks always throw; ${good} good ones follow after ${GOOD_AFTER_MS / 1_000} s`);
  const seconds = await inTurn(() => secondsToRun(cell, { count: good }));
  world.speed.expectAtMost("seconds until the good ones have run", seconds, 1);
  const areDead = async (): Promise<boolean> => (await cell.written("dead")) >= bad;
  world.note("further seconds until the bad ones are dead", await cell.secondsUntil(areDead, DEATH_MAX_MS));
  const { executed, reasons } = await cell.count();
  world.expectEqual("executed", executed, good);
  world.expectEqual("letters", reasons, `attempts ${bad}`);
  expectNoStall(world, cell);
}

defineCase({
  name: "few-bad-tasks",
  title: "good tasks behind 30 bad ones start within a second, and the bad ones die",
  full: { nodes: 1, bad: 30, good: 10 },
  run: goodAfterBad,
});

defineCase({
  name: "many-bad-tasks",
  title: "good tasks behind 200 bad ones on three nodes start within a second, and the bad ones die",
  full: { nodes: 3, bad: 200, good: 10 },
  run: goodAfterBad,
});

defineCase({
  name: "slow-failures",
  title: "webhooks leave within 20 s behind those of a customer whose server fails slowly",
  // One node is the harder case: the first attempts of the bad tasks fill its slots for 12 s.
  full: { bad: 600, failMs: 2_000, good: 12 },
  async run(world, { bad, failMs, good }) {
    const cell = await startCell(world, 1);
    await cell.load(bad, () => ({ ms: failMs, throws: ALWAYS }));
    const seconds = secondsToRun(cell, { count: good });
    await cell.started(bad / 3);
    await expectReason(world, cell, { task: `task-${bad}`, reason: /a free handler|the topic is failing/ });
    world.did(`1 node; ${bad} tasks fail after ${failMs} ms each; ${good} good ones follow at once`);
    world.speed.expectAtMost("seconds until the good ones have run", await seconds, 20);
    await cell.secondsUntil(() => cell.record.starts.size === bad + good, 2 * failMs);
    world.expectEqual("tasks that were tried", cell.record.starts.size, bad + good);
    world.expectEqual("executed", cell.record.effects.size, good);
    expectNoStall(world, cell);
  },
});
