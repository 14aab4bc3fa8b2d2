/**
 * R12: a node is paused for longer than the quarantine, and other nodes run its tasks. When the node wakes up, its
 * handlers go on before its timers. Even so, none of these handlers may have an effect.
 */
import { expect, test } from "bun:test";
import { LiveCell } from "../harness/cell.ts";

const TASKS = 48;
const PARTITIONS = 6;

test("R12: a stopped node wakes up, and its handlers stop before their effects", async () => {
  await using cell = await LiveCell.open({
    supervise: "all",
    embedded: true,
    nodes: 3,
    partitions: PARTITIONS,
    tasks: { pollMs: 2 }, // so that the handlers go on before the timers of their node
    options: { concurrency: TASKS, handlerTimeoutMs: 60_000 },
  });
  const ids = await cell.produceMany("task", TASKS, { gate: "open" });
  await cell.waitFor("all handlers at work", () => ids.every((id) => cell.starts(id).length === 1));
  const leader = await cell.leader();
  const sleeper = cell.nodes.find((node) => node !== leader)!;
  const asleep = ids.filter((id) => cell.starts(id)[0]?.node === sleeper.name);
  expect(asleep.length).toBeGreaterThanOrEqual(TASKS / 6);

  await cell.pauseEmbedded(sleeper);
  cell.openGate("open");
  await cell.waitFor("the others ran its tasks", () => ids.every((id) => cell.effectsOf(id).length === 1), 60_000);
  expect(asleep.map((id) => cell.starts(id).length)).toEqual(asleep.map(() => 2));
  sleeper.continue();
  await cell.settled();

  expect(cell.judgement(ids)).toMatchObject({ executed: TASKS, executedTwice: 0, lost: 0 });
  expect(await cell.readSideTopic("parked")).toEqual([]);
});
