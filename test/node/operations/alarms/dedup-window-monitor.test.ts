/** The dedup window of each topic (J12) and its alarm, on a whole node. */
import { expect, test } from "bun:test";
import { dedupWindowTexts } from "../../../../src/admin/text/node-notes.ts";
import { metricRows } from "../../../../src/node/operations/metrics/metric-rows.ts";
import type { OutgoingRecord } from "../../../../src/backends/task-log/task-log.ts";
import { EmbeddedCell, tasksOf } from "../../../support/embedded-cell.ts";
import { until } from "../../../support/until.ts";

function task(id: string): OutgoingRecord {
  return { value: "{}", headers: { "task-id": id } };
}

function clicks(from: number, to: number): OutgoingRecord[] {
  return Array.from({ length: to - from }, (_, i) => task(`click-${from + i}`));
}

test("one payment, far more clicks than --remember, the payment again, also after a restart: it is paid once", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payments", [task("pay-7")]);
  await cell.produce("clicks", []);
  let paid = 0;
  const tasks = tasksOf({ topic: "payments", execute: () => paid++ }, { topic: "clicks" });
  for (const round of [0, 1]) {
    const node = await cell.start(tasks, { remember: 100 });
    const finished = (): number => node.status()!.core.counters.executed + node.status()!.core.counters.dropped;
    const before = 1 - round;
    await until(() => finished() === before);
    for (const part of [0, 1]) {
      await cell.produce("clicks", clicks(600 * round + 300 * part, 600 * round + 300 * (part + 1)));
      await until(() => finished() === before + 300 * (part + 1));
      if (round === 0) await Bun.sleep(600); // a node checks its dedup windows twice a second
    }
    if (round === 1) await cell.produce("payments", [task("pay-7")]);
    await until(() => finished() === 601);
    await node.stop();
  }
  expect(paid).toBe(1);
});

test("a window that is shorter than dedupWindowMs raises an alarm with advice, and each window shows its age", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payments", [task("pay-7")]);
  await cell.produce("clicks", clicks(0, 300));
  const hour = { dedupWindowMs: 3_600_000 };
  const tasks = tasksOf({ topic: "payments", ...hour }, { topic: "clicks", ...hour });
  const node = await cell.start(tasks, { remember: 100 });
  await until(
    () =>
      node
        .status()!
        .raised.map(({ message }) => message)
        .some((text) => text.endsWith("would do")) && node.status()!.dedupWindows!.length === 2,
  );
  const status = node.status()!;
  expect(status.raised).toMatchObject([{ alarm: "dedup-window", subject: "clicks" }]);
  const [, ms, advice] =
    /^clicks remembers its task ids for only ([\d.]+) s, and its dedupWindowMs asks for 60 min: .* (\d+) would do$/.exec(
      status.raised[0]!.message,
    )!;
  // This many ids come in an hour, if 100 come in the time that the alarm reports.
  expect(Number(advice)).toBeGreaterThan((99 * 3_600) / (Number(ms) + 0.05));
  expect(dedupWindowTexts(status).toSorted()).toEqual([
    expect.stringMatching(/^clicks: remembers 1\d\d task ids of the last [\d.]+ s, and forgets older ones$/),
    expect.stringMatching(/^payments: remembers 1 task id of the last [\d.]+ s$/),
  ]);
  const gauges = metricRows(status).filter(({ name }) => name === "vouch_dedup_window_seconds");
  expect(gauges.map(({ labels, value }) => [labels["topic"], value])).toEqual(
    status.dedupWindows!.map(({ topic, ageMs }) => [topic, ageMs / 1_000]),
  );
});

test("the alarm advises no --remember that a node would refuse", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("clicks", clicks(0, 300));
  const node = await cell.start(tasksOf({ topic: "clicks", dedupWindowMs: 365 * 86_400_000 }), { remember: 100 });
  const alarm = (): string | undefined =>
    node
      .status()!
      .raised.map(({ message }) => message)
      .find((text) => text.startsWith("clicks remembers"));
  await until(() => alarm() !== undefined);
  expect(alarm()).toContain("more than this node can remember: lower dedupWindowMs");
});
