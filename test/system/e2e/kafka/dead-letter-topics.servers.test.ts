/**
 * The cell cannot write to `.dead` or `.parked`. Other tasks go on, and /readyz says what to do. After an operator has
 * done that, the commit follows without a restart.
 */
import { expect, test } from "bun:test";
import { adminOf, configure, createTopics, deleteTopic } from "../../../support/foreign-client.ts";
import { LiveCell } from "../harness/cell.ts";

async function trouble(cell: LiveCell, partition: number): Promise<string> {
  const { code, failing } = await (await cell.owner(partition)).readyz();
  const said = failing["set-aside"] ?? "";
  if (said !== "") expect(code).toBe(503);
  return said;
}

async function idsIn(cell: LiveCell, kind: "dead" | "parked"): Promise<string[]> {
  return [...new Set((await cell.readSideTopic(kind)).map(({ headers }) => headers["task-id"]!))];
}

test("R23a: .dead refuses a record and .parked is gone: the commits wait until an operator has fixed both [long]", async () => {
  const tasks = { retry: { attempts: 2, delaysMs: [20] } };
  const options = { effectSettleMs: 200, checkAttemptsMax: 1 };
  await using cell = await LiveCell.open({ supervise: "all", nodes: 2, partitions: 4, tasks, options });
  await using admin = await adminOf(cell.servers);
  const dead = `${cell.topic}.dead`;
  const parked = `${cell.topic}.parked`;
  await configure(cell.servers, dead, { "max.message.bytes": 60 });
  await deleteTopic({ servers: cell.servers, topic: parked });
  const above = [0, 1, 2, 3].map((partition) => ({ partition, id: `above-${partition}` }));
  await cell.produce([
    { partition: 0, id: "fails", work: { handler: "throws-string" } },
    { partition: 1, id: "unknown", work: { handler: "says-unknown", check: "says-unknown" } },
    ...above,
  ]);
  await cell.waitFor("the effects above them", () => above.every(({ id }) => cell.effectsOf(id).length === 1));

  const raise = `; to do: raise max.message.bytes of ${dead}`;
  await cell.waitFor("why, for .dead", async () => (await trouble(cell, 0)).includes(raise));
  expect(await trouble(cell, 0)).toMatch(
    /takes no records, for \d+ s; the partitions .* meanwhile: writing to .* failed: .*larger than the max message size/,
  );
  expect(await trouble(cell, 0)).toContain(raise);
  const create = `to do: create topic ${parked}`;
  await cell.waitFor("why, for .parked", async () => (await trouble(cell, 1)).includes(create));
  for (const partition of [0, 1]) expect(await cell.lag(partition)).toBe(2);
  await cell.waitFor("the other partitions' commits", async () => (await cell.lag(2)) + (await cell.lag(3)) === 0);

  await (await cell.owner(0)).kill();
  await cell.waitFor("why, from its next owner", async () => {
    const answers = await Promise.all(cell.nodes.map((node) => node.readyz()));
    return cell.restarts > 0 && answers.some(({ failing }) => failing["set-aside"]?.includes(dead) === true);
  });
  // Wait until no partition moves, so that one node reports both the problem and its end.
  await cell.ready();
  await cell.waitFor("why, from its last owner", async () => (await trouble(cell, 0)).includes(dead));
  expect(await idsIn(cell, "dead")).toEqual([]);
  expect(await cell.lag(0)).toBe(2);

  await configure(cell.servers, dead, { "max.message.bytes": 1_000_000 });
  await createTopics(admin, [{ topic: parked, numPartitions: 2 }]);
  await cell.settled();
  expect(await idsIn(cell, "dead")).toEqual(["fails"]);
  expect(await idsIn(cell, "parked")).toEqual(["unknown"]);
  await cell.waitFor("readiness", async () =>
    (await Promise.all(cell.nodes.map((node) => node.readyz()))).every(({ code }) => code === 200),
  );
  expect(cell.output()).toContain(`could not write to ${dead}; it will be tried again`);
  expect(cell.output()).toContain(`${dead} takes records again`);
  expect(cell.output()).toContain(`a task is dead: every attempt failed; its record is in ${dead}`);
  expect(cell.starts("unknown")).toHaveLength(1);
  expect(cell.executed().toSorted()).toEqual(above.map(({ id }) => id));
});
