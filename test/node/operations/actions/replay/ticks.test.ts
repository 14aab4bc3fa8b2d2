/** `vouch replay` of a scheduled run (J17), against a node on the embedded log. */
import { expect, test } from "bun:test";
import type { NodeConfig } from "../../../../../src/config/option-table.ts";
import { FailedForGood, type TaskDefinition } from "../../../../../src/definitions.ts";
import { runHere } from "../../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../../support/embedded-cell.ts";
import { until } from "../../../../support/until.ts";

const TIME = "2024-02-29T00:00:00Z";
const ID = `billing:${TIME}`;
const REPLAY_ID = `${ID}~vouch-replay-1`;

/** Takes out what a replay without a check prints first. */
const withoutRuns = (output: string): string =>
  output.replace(
    /These tasks run even if no check can tell. Executed so far: \d tasks? by a \(started \S+\), until \S+ /,
    "",
  );

/** A bad deploy: the run of `TIME` has succeeded without billing. Afterwards the handler works, unless it `fails`. */
async function afterBadRun(cell: EmbeddedCell, more: Partial<TaskDefinition> = {}, config: Partial<NodeConfig> = {}) {
  const handler = { state: "does nothing" as "does nothing" | "works" | "fails" };
  const runs: { readonly reference: string; readonly [field: string]: unknown }[] = [];
  const billed: string[] = [];
  const tasks = tasksOf({
    effectSettleMs: 0,
    filter: () => false,
    schedules: { billing: { cron: "0 0 29 2 *", key: "tenant-7", payload: { kind: "rent" } } },
    execute({ id, reference, timestampMs, payload, key, partition, header }) {
      runs.push({ id, reference, timestampMs, payload, key: String(key), partition, of: header("vouch-schedule") });
      if (handler.state === "fails") throw new FailedForGood("declined");
      if (handler.state === "works") billed.push(reference);
    },
    check: ({ reference }) => (billed.includes(reference) ? "executed" : "not-executed"),
    ...more,
  });
  await cell.produce("orders", [], 7);
  const since = new Date().toISOString();
  const node = await cell.start(tasks, { httpListen: LOCAL, doubtIntervalMs: 50, ...config });
  const vouch = async (command: string, ...argv: string[]): Promise<string> => {
    const where = ["--node", `http://${node.httpAddress}`, "--timeout-ms", "30000"];
    const { code, out, err } = await runHere([command, "orders", ...argv, ...where]);
    return `${code}: ${(out + err).replaceAll(/\s+/g, " ").trim()}`;
  };
  await until(async () => (await vouch("trigger", "billing", "--at", TIME)).startsWith("0:"));
  await until(async () => (await vouch("history", "--outcome", "executed")).includes(" executed "));
  handler.state = "works";
  return { node, vouch, handler, runs, billed, period: () => ["--since", since, "--until", new Date().toISOString()] };
}

test.each(["readable", "hashed"] as const)(
  "a run is redone once, for its own time, with %s ids",
  async (journalIds) => {
    await using cell = await EmbeddedCell.open();
    const { vouch, runs, billed } = await afterBadRun(cell, {}, { journalIds });
    expect(await vouch("replay", ID, "--dry-run")).toContain("gets the payload that its schedule has now");
    expect(await vouch("replay", ID)).toStartWith(`0: ${ID}: it ran again, and succeeded`);
    expect(runs).toEqual([runs[0]!, runs[0]!]);
    expect(runs[1]).toMatchObject({ timestampMs: Date.parse(TIME), payload: { kind: "rent" } });

    expect(await vouch("replay", ID)).toStartWith(`0: ${ID}: it was replayed before`);
    expect(await vouch("replay", REPLAY_ID)).toContain("1 done already");
    expect(billed).toEqual([runs[0]!.reference]);
    expect(await vouch("replay", ID, "--again")).toContain("1 executed");
    expect(runs.slice(2)).toEqual([{ ...runs[0]!, reference: `${runs[0]!.reference}~vouch-again-1` }]);
  },
);

test("without a check, a period names a run and its replay, and redoes neither", async () => {
  await using cell = await EmbeddedCell.open();
  const { vouch, billed, period } = await afterBadRun(cell, { check: undefined });
  const refusal = `4: ${ID}: it is a scheduled run, which a period leaves out: to replay it, name its id`;
  expect(withoutRuns(await vouch("replay", ...period(), "--again"))).toStartWith(refusal);
  expect(billed).toEqual([]);
  expect(await vouch("replay", ID, "--did-not-happen")).toContain("1 executed");
  expect(withoutRuns(await vouch("replay", ...period(), "--again"))).toStartWith(refusal);
  expect(billed).toEqual([`orders/${ID}`]);
});

test("a failed replay of a run blocks the others until it is closed, and a wrong close is mended", async () => {
  await using cell = await EmbeddedCell.open();
  const { vouch, handler, billed } = await afterBadRun(cell);
  handler.state = "fails";
  expect(await vouch("replay", ID)).toStartWith(`4: ${ID}: its replay has failed`);
  handler.state = "works";
  expect(withoutRuns(await vouch("replay", ID, "--again"))).toStartWith(
    `4: ${ID}: its earlier replay ${REPLAY_ID} has failed`,
  );
  await until(async () => (await vouch("close", REPLAY_ID, "--happened")).startsWith("0:"));
  expect(await vouch("replay", ID)).toStartWith(`0: ${ID}: it was replayed before`);
  expect(billed).toEqual([]);
  expect(await vouch("replay", REPLAY_ID)).toContain("1 executed");
  expect(billed).toEqual([`orders/${ID}`]);
});

test.each([
  ["a forced cancel of the run", [ID, "--force"]],
  ["cancel --reruns", ["--reruns"]],
])("a replay that waits blocks the others, and %s stops it [long]", async (_, cancel) => {
  await using cell = await EmbeddedCell.open();
  const { vouch, billed } = await afterBadRun(cell);
  await vouch("pause", "--why", "to look");
  expect(await vouch("replay", ID)).toContain("1 pending");
  expect(await vouch("replay", ID, "--again")).toContain(`its earlier replay ${REPLAY_ID} has not ended`);
  await vouch("cancel", ...cancel);
  await vouch("resume");
  await until(async () => (await vouch("history", "--outcome", "cancelled")).includes(REPLAY_ID));
  expect(billed).toEqual([]);
});

test("the run of a schedule that is gone is refused", async () => {
  await using cell = await EmbeddedCell.open();
  await (await afterBadRun(cell)).node.stop();
  const { httpAddress } = await cell.start(tasksOf(), { httpListen: LOCAL });
  const { code, out } = await runHere(["replay", "orders", ID, "--again", "--node", `http://${httpAddress}`]);
  expect([code, out.replaceAll(/\s+/g, " ")]).toEqual([4, expect.stringContaining("no schedule of this node fits")]);
});
