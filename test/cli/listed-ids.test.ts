/** Task ids as `xargs` takes them from a file with Windows line ends. */
import { expect, test } from "bun:test";
import { FailedForGood } from "../../src/definitions.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../support/embedded-cell.ts";
import { waitUntil } from "../support/servers/processes.ts";
import { runHere } from "./run-here.ts";

test("the commands find such ids, and an id that really ends in a carriage return stays itself", async () => {
  await using cell = await EmbeddedCell.open();
  const ids = ["a", "b", "twin", "twin\r"];
  await cell.produce(
    "orders",
    ids.map((id) => ({ value: "{}", headers: { "task-id": id } })),
  );
  const runs: string[] = [];
  const tasks = tasksOf({
    execute({ id }) {
      if (runs.push(id) <= ids.length) throw new FailedForGood("declined");
    },
  });
  const node = await cell.start(tasks, { httpListen: LOCAL, startAt: "earliest" });
  const vouch = (...argv: string[]) => runHere([...argv, "--node", `http://${node.httpAddress}`]);
  await waitUntil("the dead tasks", async () => (await vouch("status")).out.includes("4 dead in orders\n"), 120_000);

  expect(JSON.parse((await vouch("task", "b\r", "--json")).out)).toMatchObject({ id: "b", state: "dead" });
  expect(JSON.parse((await vouch("task", "twin\r", "--json")).out)).toMatchObject({ id: "twin\r", state: "dead" });
  expect(await vouch("rerun", "orders", "\r")).toMatchObject({ code: 2, err: expect.stringContaining("empty lines") });
  expect((await vouch("rerun", "orders", "\ufeffa\r", "b\r", "twin\r", "\r")).code).toBe(0);
  expect(runs.slice(ids.length).toSorted()).toEqual(["a", "b", "twin\r"]);
});
