/** Schedules (R29) on a real node with the embedded log and coordinator. The test sets its wall clock. */
import { expect, test } from "bun:test";
import type { Task } from "../../../src/tasks/definition/define.ts";
import { FailedForGood } from "../../../src/tasks/errors/outcome-errors.ts";
import { cellText } from "../../../src/admin/text/status-text.ts";
import type { Overview } from "../../../src/admin/api/overview.ts";
import type { TaskStory } from "../../../src/admin/api/task-story.ts";
import { runtimeOptions } from "../../../src/node/lifecycle/node.ts";
import { startRuntime } from "../../../src/node/lifecycle/running-node.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";

const WAIT_MS = 60_000;

test("after a jump of the clock the newest missed tick runs, whatever filter and taskId say", async () => {
  await using cell = await EmbeddedCell.open();
  const ran: Task<unknown>[] = [];
  const tasks = tasksOf({
    filter: () => false,
    taskId: { header: "order" },
    schedules: { nightly: { cron: "0 3 * * *", timeZone: "Europe/Berlin", payload: { kind: "sales" }, key: "k" } },
    execute(task) {
      if (ran.push(task) === 1) throw new FailedForGood("no data");
    },
  });
  await cell.produce("orders", [], 3);
  const options = runtimeOptions(cell.config({ httpListen: LOCAL }), tasks, { logger: cell.logger });
  let aheadMs = Date.parse("2027-01-01T12:00:00Z") - Date.now();
  await using node = await startRuntime({ ...options, self: { ...options.self, wallMs: () => Date.now() + aheadMs } });
  await waitUntil(
    "the schedule is known",
    () => cell.logged.some((line) => JSON.stringify(line).includes("is new")),
    WAIT_MS,
  );
  const text = cellText({ leader: null, members: [{ nodeId: "a", url: "", status: node.status(), error: "" }] });
  expect(text.replace(/\s+/g, " ")).toMatch(
    /orders: the schedule nightly \(0 3 \* \* \* in Europe\/Berlin\) is due next in .*, at 2027-01-02\s+02:00:00.000\s+UTC/,
  );

  aheadMs = Date.parse("2027-06-01T12:00:00Z") - Date.now();
  const get = async (path: string): Promise<Overview & TaskStory> =>
    (await fetch(`http://${node.httpAddress}/${path}`)).json() as never;
  const id = "nightly:2027-06-01T01:00:00Z";
  await waitUntil("the tick is dead", () => node.status()!.openLetters?.["orders"]?.dead === 1, WAIT_MS);
  expect(await get(`task/story?id=${id}`)).toMatchObject({ state: "dead", open: [{ kind: "dead" }] });
  expect((await get("task/story?id=nightly")).text).toEndWith(`at 2027-06-02 01:00:00.000 UTC; its last tick is ${id}`);
  expect((await get("task/story?id=nightly:2027-06-02T01:00:00Z")).text).toStartWith("not sent yet; orders: ");
  expect((await get("overview")).topics[0]!.schedules).toMatchObject([{ name: "nightly", last: id }]);
  expect(ran).toMatchObject([{ id, payload: { kind: "sales" }, timestampMs: Date.parse("2027-06-01T01:00:00Z") }]);
  expect([ran[0]!.header("vouch-schedule"), String(ran[0]!.key)]).toEqual(["nightly", "k"]);
  expect((await cell.offsets("orders")).map(({ logEnd }) => logEnd)).toEqual([0, 0, 0]);

  aheadMs -= 86_400_000;
  await waitUntil(
    "the alarm is raised",
    () => node.status()!.raised!.some(({ alarm }) => alarm === "schedule"),
    WAIT_MS,
  );
});
