/** Cancels and reschedules of tasks in doubt, through an upgrade and back. Needs the repository's history. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { namesOf, PaymentCell, TODAY } from "./cell.ts";

const module = join(import.meta.dir, "throttled-payments.ts");

async function start(cell: PaymentCell, leaderRoot: string, otherRoot: string): Promise<void> {
  await cell.stop("SIGTERM");
  const leader = cell.start("n1", { root: leaderRoot, module });
  await cell.waitFor("the election", () => leader.output().includes("n1 leads epoch"));
  cell.start("n2", { root: otherRoot, module });
  for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));
}

test("J14: a leader of 0.5.0 refuses the cancel, and its nodes obey the decisions of a newer one", async () => {
  await using cell = await PaymentCell.open("doubts", null);
  await cell.admin.createTopic(cell.name, 2);
  const old = await cell.checkOut("f9b7fdda");
  const callsOf = (wanted: string): string[] => namesOf(cell.paid().filter(({ id }) => id === wanted));

  await start(cell, old, TODAY);
  await cell.send(["ended", "moved"].map((id) => ({ id, name: id })));
  await cell.settled();
  expect(await cell.command(["cancel", cell.name, "ended"]).nothrow().text()).toContain("1 too late");

  await start(cell, TODAY, TODAY);
  await cell.command(["cancel", cell.name, "ended"]);
  await cell.command(["pause", cell.name, "--why", "a rollback"]);
  await cell.command(["reschedule", cell.name, "moved", "--now"]);

  await start(cell, old, old);
  await cell.command(["resume", cell.name], old);
  await cell.waitFor("the second run", () => callsOf("moved").lastIndexOf("run") > 0);
  expect(callsOf("moved")).toEqual(["run", "check", "run"]);
  expect(callsOf("ended").lastIndexOf("run")).toBe(0);
  expect(await cell.command(["task", "ended"], old).text()).toStartWith("ended: cancelled");
});

test.each(["task", "duplicate"])(
  "J14: a third reschedule in doubt works without nodes of 0.6.0, and a rollback checks the %s",
  async (next) => {
    await using cell = await PaymentCell.open("kinds", null);
    await cell.admin.createTopic(cell.name, 1);
    const old = await cell.checkOut("97e5ecfb");
    const reschedule = (...time: string[]) =>
      cell
        .command(["reschedule", cell.name, "pay", ...time])
        .nothrow()
        .text();

    await start(cell, TODAY, old);
    await cell.send([{ id: "pay", name: "pay", runAt: Date.now() + 86_400_000 }]);
    await cell.settled();
    expect(await reschedule("--run-at", "2099-01-01T00:00:00Z")).toContain("1 rescheduled");
    await cell.waitFor("the second reschedule", async () => (await reschedule("--now")).includes("1 rescheduled"));
    await cell.waitFor("the move in doubt", async () =>
      JSON.stringify(await cell.ask("/task/story?id=pay")).includes("postponedUnclear"),
    );
    expect(await reschedule("--now")).toContain("1 too late");

    await start(cell, TODAY, TODAY);
    await cell.command(["pause", cell.name, "--why", "a rollback"]);
    const time = next === "task" ? ["--now"] : ["--run-at", "2099-01-02T00:00:00Z"];
    expect(await reschedule(...time)).toContain("1 rescheduled");

    await start(cell, old, old);
    if (next === "duplicate") await cell.send([{ id: "pay", name: "pay" }]);
    await cell.command(["resume", cell.name], old);
    await cell.waitFor("the second run", () => namesOf(cell.paid()).lastIndexOf("run") > 0);
    expect(namesOf(cell.paid())).toEqual(["run", "check", "run"]);
  },
);
