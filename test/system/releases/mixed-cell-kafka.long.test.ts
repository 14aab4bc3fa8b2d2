/** What today's nodes do beside a running node of d1532716, and leave to it. Needs the history of the repository. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { type CommitMetadata, parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import type { ActionProgress } from "../../../src/admin/api/actions.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { namesOf, PARTITIONS, PaymentCell } from "./cell.ts";
import { expectPaidOnce } from "./opens-whole.ts";
import { FEATURE_SUFFIXES } from "./stored.ts";

setDefaultTimeout(600_000);

const options = { startAt: "earliest" };

async function openCell(name: string): Promise<PaymentCell> {
  const cell = await PaymentCell.open(name, await sharedServers());
  cell.hasFeatures = true;
  for (const suffix of ["", ...FEATURE_SUFFIXES]) await cell.admin.createTopic(name + suffix, PARTITIONS);
  return cell;
}

test("the new actions are refused while a node of d1532716 is in the cell, and work once it has left", async () => {
  await using cell = await openCell("mixed");
  const old = cell.start("old", { root: await cell.checkOut("d1532716"), options });
  cell.startTwo({ options });
  for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));
  const act = async (...argv: string[]): Promise<ActionProgress> =>
    cell
      .command([...argv, "--json"])
      .nothrow()
      .json();
  const [paused, runAt] = [`${cell.name}-paused`, Date.now() + 3_600_000];
  await cell.command(["pause", paused, "--why", "a wrong import"]);
  await cell.send([{ name: "single", id: "single" }, { name: "imported", key: "import" }, { name: "kept" }], paused);
  await cell.send(["moved", "dropped"].map((id) => ({ name: id, id, runAt })));
  await cell.settled();
  const actions = [
    ["cancelled", "cancel", paused, "single"],
    ["cancelled", "cancel", paused, "--waiting", "--key", "import"],
    ["rescheduled", "reschedule", cell.name, "moved", "--now"],
    ["triggered", "trigger", `${cell.name}-ordered`, "interest"],
  ] as const;

  for (const [, ...argv] of actions)
    expect(await act(...argv)).toMatchObject({ sent: 0, text: expect.stringContaining("upgrade old first") });
  expect((await act("cancel", cell.name, "dropped")).outcomes).toEqual({ cancelled: 1 });

  old.kill("SIGTERM");
  expect(await old.exited).toBe(0);
  for (const [outcome, ...argv] of actions) expect((await act(...argv)).outcomes).toEqual({ [outcome]: 1 });
  await cell.command(["resume", paused]);
  await cell.settled(["moved", "kept"], paused);
  expectPaidOnce(cell, ["moved", "kept"]);
});

test("a node of d1532716 goes on from commits that have due times and the times of rates", async () => {
  await using cell = await openCell("hints");
  const alone = { ...options, singleNode: true };
  const [ordered, limited] = [`${cell.name}-ordered`, `${cell.name}-limited`];
  const commitOf = async (topic: string): Promise<CommitMetadata | null> => {
    const { metadata, committed } = (await cell.offsets(topic))[0]!;
    return parseMetadata(metadata, committed ?? 0);
  };
  // The tasks of "b" have no id, so only the bitmap behind the times says that they are done.
  const sendTo = (topic: string, names: readonly string[]): Promise<void> =>
    cell.send(
      names.map((name, i) => ({ name, key: i < 2 ? "a" : "b" })),
      topic,
    );
  const [inOrder, atRate] = [
    ["put-off", "behind", "beside"],
    ["first", "second", "other"],
  ];
  await sendTo(ordered, inOrder);
  await sendTo(limited, atRate);
  cell.start("n1", { stage: "busy", options: alone });
  await cell.waitForPayments(["beside", "first", "other"].map((name) => ({ name })));
  await cell.waitFor("the due time", async () => (await commitOf(ordered))?.dueTimes !== undefined);
  expect(await cell.stop("SIGTERM")).toEqual([0]);
  expect([(await commitOf(ordered))?.dueTimes?.size, (await commitOf(limited))?.emptyTimes?.size]).toEqual([1, 1]);

  // No check answers, so a task that the old node took for a doubt would never end.
  cell.start("n1", { stage: "silent", root: await cell.checkOut("d1532716"), options: alone });
  await cell.settled(inOrder, ordered);
  await cell.settled(atRate, limited);
  expectPaidOnce(cell, [...inOrder, ...atRate]);
  expect(namesOf(cell.paid()).filter((name) => inOrder.includes(name))).toEqual(["beside", "put-off", "behind"]);
});

test("a node of 0.4.0 keeps an operator's limit in the record, leads nodes that obey it, and is named", async () => {
  await using cell = await openCell("limit");
  const say = (...argv: string[]): Promise<string> => cell.command(argv).nothrow().text();
  const root = await cell.checkOut("c224502f");
  cell.startTwo({ options });
  for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));
  await cell.command(["limit", cell.name, "--per-second", "20", "--concurrency", "2"]);
  await cell.stop("SIGTERM");

  const old = cell.start("old", { root, options });
  await cell.waitFor("the old leader", async () =>
    /^old .*(leader|activating)/m.test(await say("status", "--details")),
  );
  const today = cell.start("n1", { options });
  for (const node of [old, today]) await cell.waitFor("the cell", () => cell.isReady(node));
  // The old node rewrites the record to confirm each.
  for (const argv of [["pause", "--why", "a test"], ["resume"]]) await cell.command([...argv, cell.name]);
  expect(await say("status")).toMatch(/20 per second and 2 at a time by .*without\s+that\s+limit\s+on\s+old/s);
  expect(await say("limit", cell.name, "--per-second", "5", "--json")).toContain("upgrade old first");
  const names = Array.from({ length: 30 }, (_, i) => `task-${i}`);
  await cell.send(names.map((name) => ({ name, id: name })));
  await cell.settled(names);
  expectPaidOnce(cell, names);
});
