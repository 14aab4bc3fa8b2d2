import { expect, test } from "bun:test";
import { z } from "zod";
import { defineTasks } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";

test("a test cell runs the ticks of the time that skip passes, and no others", async () => {
  const times: number[] = [];
  const tasks = defineTasks({
    topic: "reports",
    onUnknown: "park",
    onError: "retry",
    schema: z.object({ kind: z.string() }),
    filter: ({ key }) => key !== null,
    retry: { attempts: 5, delaysMs: [60_000] },
    schedules: { hourly: { cron: "0 * * * *", payload: { kind: "sales" } } },
    execute({ payload, timestampMs }, { attempt }) {
      if (payload.kind === "sales") times.push(timestampMs);
      if (attempt === 1 && times.length === 1) throw new Error("not yet");
    },
  });
  await using cell = await startTestCell(tasks, { timeoutMs: 60_000 });
  await cell.run("reports", { kind: "late" }, { key: "k", runAt: Date.now() + 86_400_000 });
  await cell.skip(3 * 3_600_000);
  const outcomes = (await cell.settle()).slice(1);
  expect(outcomes.map(({ result, attempts }) => `${result} ${attempts}`)).toEqual([
    "executed 2",
    "executed 1",
    "executed 1",
  ]);
  expect(times.map((ms) => (ms - times[0]!) / 3_600_000)).toEqual([0, 0, 1, 2]);
  expect(outcomes[0]!.id).toBe(`hourly:${new Date(times[0]!).toISOString().replace(".000", "")}`);
});

/** A cell with a monthly bill. It fails for a month that is in `failing`. */
async function startBilling(failing = new Set<string>()) {
  const billed: string[] = [];
  const tasks = defineTasks({
    topic: "billing",
    onUnknown: "park",
    onError: "retry",
    retry: { delaysMs: [3_600_000] },
    schedules: { monthly: { cron: "0 3 1 * *", timeZone: "Europe/Berlin" } },
    execute({ timestampMs }) {
      const month = new Date(timestampMs).toISOString().slice(0, 7);
      if (failing.has(month)) throw new Error(`no prices for ${month}`);
      billed.push(month);
    },
  });
  return { cell: await startTestCell(tasks, { timeoutMs: 60_000 }), billed };
}

test("trigger runs the tick of a chosen time once, and again only if it has died", async () => {
  const failing = new Set(["2024-07"]);
  const billing = await startBilling(failing);
  await using cell = billing.cell;
  const february = { topic: "billing", id: "monthly:2024-02-01T02:00:00Z" };
  const trigger = (at: Date | number | string) => cell.trigger("billing", "monthly", at);

  expect(await trigger("2024-02-01T03:00:00+01:00")).toMatchObject({ ...february, result: "executed", attempts: 1 });
  expect(await trigger(new Date("2024-02-01T02:00Z"))).toMatchObject({ ...february, result: "duplicate", attempts: 0 });
  const july = Date.UTC(2024, 6, 1, 1);
  expect(await trigger(july)).toMatchObject({ result: "dead", attempts: 2 });
  failing.clear();
  const twice = await Promise.all([trigger(july), trigger(july)]);
  expect(twice.map(({ result }) => result)).toEqual(["executed", "duplicate"]);
  expect(billing.billed).toEqual(["2024-02", "2024-07"]);
  expect(await cell.settle()).toHaveLength(5);
});

test("trigger and wait get their answers right after a jump of the clock", async () => {
  const billing = await startBilling();
  await using cell = billing.cell;
  for (const month of [1, 2, 3, 4, 5]) {
    const { id } = await cell.trigger("billing", "monthly", `2024-0${month}-01T03:00+0${month < 4 ? 1 : 2}:00`);
    await cell.skip(60_000);
    expect((await cell.wait("billing", id)).outcome).toBe("executed");
    await cell.skip(60_000);
  }
  expect(billing.billed).toHaveLength(5);
});

test("trigger refuses what the command refuses, and knows the ticks that skip has run", async () => {
  const billing = await startBilling();
  await using cell = billing.cell;
  const refusal = (schedule: string, at: unknown) =>
    cell.trigger("billing", schedule, at as string).then(String, ({ message }: Error) => message);

  expect(await refusal("weekly", undefined)).toBe('schedule: expected one of billing (monthly), got "weekly"');
  for (const at of ["2024-02-01T03:00", { at: "2024-02-01T02:00Z" }, null, new Date(Number.NaN)])
    expect(await refusal("monthly", at)).toStartWith("at: expected a Date");
  expect(await refusal("monthly", "2024-02-01T03:00Z")).toContain("such as 2024-02-01T02:00:00Z or 2024-03-01T02");
  expect(await refusal("monthly", "2999-01-01T02:00Z")).toContain("a time that the schedule monthly has passed");
  expect(await cell.settle()).toEqual([]);

  const [regular] = await cell.skip(32 * 86_400_000);
  const time = regular!.id.slice("monthly:".length);
  expect(await cell.trigger("billing", "monthly", time)).toMatchObject({ id: regular!.id, result: "duplicate" });
  const extra = await cell.trigger("billing", "monthly");
  expect(extra.result).toBe("executed");
  expect(extra.id).toMatch(/^monthly:.*\.\d{3}Z$/);
});
