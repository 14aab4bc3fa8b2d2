/** The last runs of a schedule, in the overview and in the commands, on a real node. */
import { expect, test } from "bun:test";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { startPayouts } from "./payout-node.ts";

test("a missed run is a warning but no alarm, and the command in its advice clears it", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell);
  node.jumpTo("02T03:00");
  await node.untilRuns("executed");
  node.jumpTo("04T09:00");
  await node.untilRuns("executed missed executed");

  const { sentence, problems } = await node.overview();
  expect(sentence).toBe("The schedule nightly in payouts has missed a run");
  expect(await (await fetch(`${node.url}/metrics`)).text()).not.toMatch(/^vouch_alarm\S* [1-9]/m);
  const command = "vouch trigger payouts nightly --at 2100-03-03T03:00:00Z";
  expect(problems[0]!.advice).toBe(`It was due at 2100-03-03 03:00:00.000 UTC. To run it: ${command}`);
  const runs = `Last runs of nightly in payouts, up to 2100-03-04T03:00:00Z: executed, missed, executed`;
  const status = await node.vouch("status");
  expect(status).toContain(runs);
  expect(status.split(`${command} --node`)).toHaveLength(2);
  expect(await node.vouch("task", "nightly")).toContain(`${runs} missed: ${command} --node`);

  await node.vouch(...command.split(" ").slice(1));
  await node.untilRuns("executed executed executed");
  expect((await node.overview()).sentence).toStartWith("All well");
  expect(node.bank.paid).toEqual(["2100-03-02T03:00", "2100-03-04T03:00", "2100-03-03T03:00"]);
});

test("with hashed ids, a dead run is a warning until it is closed, and only five runs are shown [long]", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell, {}, { journalIds: "hashed" });
  node.bank.answer = "declines";
  node.jumpTo("20T09:00");
  await node.untilRuns("missed missed missed missed dead");
  const texts = async (): Promise<string[]> => (await node.overview()).problems.map(({ text }) => text);
  const dead = "The last run of the schedule nightly in payouts is dead";
  expect(await texts()).toContain(dead);
  const id = "nightly:2100-03-20T03:00:00Z";
  const status = await node.vouch("status");
  expect(status).toContain(`vouch task ${id} --topic payouts --node`);
  expect(status).toContain("missed: vouch trigger payouts nightly --at 2100-03-16T03:00:00Z --node");

  await node.vouch("close", "payouts", id, "--did-not-happen");
  await node.untilRuns("missed missed missed missed closed");
  expect(await texts()).not.toContain(dead);
});

test("a schedule that ticks each minute shows its missed runs, and the cell stays well", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell, { schedules: { often: { cron: "* * * * *" } } });
  node.jumpTo("01T12:04");
  await node.untilRuns("missed missed missed executed");
  expect(await node.overview()).toMatchObject({
    sentence: expect.stringMatching(/^All well/),
    problems: [{ level: "notice", text: "The schedule often in payouts has missed 3 runs" }],
  });
});

test("the missed runs of two outages add up, and those that were made up stay so", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell, { schedules: { hourly: { cron: "0 * * * *" } } });
  const says = (text: string): Promise<void> =>
    waitUntil(text, async () => (await node.overview()).sentence.includes(text), 60_000, 50);
  node.jumpTo("02T01:30");
  await says("has missed 12 runs");
  node.jumpTo("02T04:30");
  await says("has missed 14 runs");
  const times = Array.from({ length: 12 }, (_, i) => new Date(Date.parse("2100-03-02T00:00Z") - i * 3_600_000));
  for (const time of [
    "2100-03-02T03:00:00Z",
    "2100-03-02T02:00:00Z",
    ...times.slice(0, -1).map((at) => at.toISOString()),
  ])
    await node.vouch("trigger", "payouts", "hourly", "--at", time);
  await says("has missed a run");
  expect((await node.overview()).problems[0]!.advice).toEndWith("--at 2100-03-01T13:00:00Z");
});

test("the missed minutes of four outages show two days later, and each is made up once", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell, { schedules: { often: { cron: "* 12 1,3 * *" } } });
  for (const [runs, time] of ["01T12:03", "01T12:05", "01T12:07", "01T12:59", "03T12:00"].entries()) {
    node.jumpTo(time);
    await waitUntil(`the run of ${time}`, () => node.bank.paid.length > runs, 60_000);
  }
  const trigger = (...flags: string[]): Promise<string> => node.vouch("trigger", "payouts", "often", ...flags);
  const first = ["--missed", "--at", "2100-03-01T12:01:00Z"];
  const says = (text: string): Promise<void> =>
    waitUntil(text, async () => (await node.vouch("status")).includes(text), 60_000, 100);
  await says("Missed: 55 runs, from 2100-03-01T12:01:00Z to 2100-03-01T12:58:00Z");
  await says("all missed: vouch trigger payouts often --missed");
  expect(await (await fetch(`${node.url}/missed-runs?topic=payouts&schedule=often`)).json()).toHaveLength(55);
  expect(await trigger(...first)).toContain("1 triggered");
  expect(await trigger(...first)).toContain("no missed run of payouts matches");
  expect(await trigger("--missed", "--dry-run")).toContain("54 would be triggered");

  const all = { action: "trigger", topic: "payouts", schedule: "often", by: "ann", missed: true };
  const post = { method: "POST", headers: { "content-type": "application/json" } };
  const body = JSON.stringify({ ...all, until: "2100-03-01T12:57:00Z" });
  await Promise.all([1, 2].map(async () => (await fetch(`${node.url}/actions`, { ...post, body })).text()));
  await says("has missed a run");
  expect(await trigger("--missed")).toContain("1 triggered");
  await waitUntil("all runs", () => new Set(node.bank.paid).size === 60, 60_000);
  await waitUntil("no missed run", async () => (await node.overview()).problems.length === 0, 60_000, 100);
  expect(node.bank.paid).toHaveLength(60);
});

test("a run that is skipped for a retrying one is not called missed [long]", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell, { schedules: { often: { cron: "* * * * *", overlap: "skip" } } });
  node.bank.answer = "is down";
  node.jumpTo("01T12:01");
  await node.untilRuns("retrying");
  node.jumpTo("01T12:03");
  await node.untilRuns("retrying skipped skipped");
  const { problems } = await node.overview();
  expect(problems.map(({ text }) => text)).toContain("The last run of the schedule often in payouts is retrying");
});

test("a missed run shows also if nobody has created the schedule's topic", async () => {
  await using cell = await EmbeddedCell.open();
  await using node = await startPayouts(cell);
  node.jumpTo("03T09:00");
  await node.untilRuns("missed executed");
  expect(await node.vouch("status")).toContain("vouch trigger payouts nightly --at 2100-03-02T03:00:00Z");
});

test("with hashed ids, the dry run of a trigger says who has stopped that run, and why", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell, {}, { journalIds: "hashed" });
  node.bank.answer = "declines";
  node.jumpTo("02T03:00");
  await node.untilRuns("dead");
  const dryRun = (): Promise<string> =>
    node.vouch("trigger", "payouts", "nightly", "--at", "2100-03-02T03:00:00Z", "--dry-run");
  expect(await dryRun()).not.toContain("overrules");
  const flags = ["--force", "--close-dead", "--by", "Ada", "--why", "by hand"];
  await node.vouch("cancel", "payouts", "nightly:2100-03-02T03:00:00Z", ...flags);
  expect(await dryRun()).toMatch(/this run was (cancelled|closed) by Ada \("by hand"\) at .* a trigger overrules that/);
});

test("the dry run of a trigger warns of a run that a forced cancel has stopped in doubt", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payouts", []);
  await using node = await startPayouts(cell, { onError: "unknown", check: () => "unknown" });
  node.bank.answer = "is down";
  node.jumpTo("02T03:00");
  await waitUntil("its move", async () => (await node.overview()).topics[0]?.open?.delayed.count === 1, 60_000, 100);
  await node.vouch("cancel", "payouts", "nightly:2100-03-02T03:00:00Z", "--force", "--by", "Ada");
  expect(await node.vouch("trigger", "payouts", "nightly", "--at", "2100-03-02T03:00:00Z", "--dry-run")).toContain(
    "this run was cancelled by Ada",
  );
});
