/** Cancels and reschedules of tasks in doubt, through an upgrade from 0.5.0 and back. Needs the repository's history. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { namesOf, PaymentCell, TODAY } from "./cell.ts";

const module = join(import.meta.dir, "throttled-payments.ts");

test("J14: a leader of 0.5.0 refuses the cancel, and its nodes obey the decisions of a newer one", async () => {
  await using cell = await PaymentCell.open("doubts", null);
  await cell.admin.createTopic(cell.name, 2);
  const old = await cell.checkOut("f9b7fdda");
  const start = async (leaderRoot: string, otherRoot: string): Promise<void> => {
    await cell.stop("SIGTERM");
    const leader = cell.start("n1", { root: leaderRoot, module });
    await cell.waitFor("the election", () => leader.output().includes("n1 leads epoch"));
    cell.start("n2", { root: otherRoot, module });
    for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));
  };
  const callsOf = (wanted: string): string[] => namesOf(cell.paid().filter(({ id }) => id === wanted));

  await start(old, TODAY);
  await cell.send(["ended", "moved"].map((id) => ({ id, name: id })));
  await cell.settled();
  expect(await cell.command(["cancel", cell.name, "ended"]).nothrow().text()).toContain("1 too late");

  await start(TODAY, TODAY);
  await cell.command(["cancel", cell.name, "ended"]);
  await cell.command(["pause", cell.name, "--why", "a rollback"]);
  await cell.command(["reschedule", cell.name, "moved", "--now"]);

  await start(old, old);
  await cell.command(["resume", cell.name], old);
  await cell.waitFor("the second run", () => callsOf("moved").lastIndexOf("run") > 0);
  expect(callsOf("moved")).toEqual(["run", "check", "run"]);
  expect(callsOf("ended").lastIndexOf("run")).toBe(0);
  expect(await cell.command(["task", "ended"], old).text()).toStartWith("ended: cancelled");
});
