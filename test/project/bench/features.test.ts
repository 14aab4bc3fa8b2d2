import { expect, test } from "bun:test";
import { join } from "node:path";
import { meansText, resultsText, ROWS, rowsNamed } from "../../../bench/features/table.ts";
import { type Parts, Trial } from "../../../bench/features/trial.ts";
import { Meter, now } from "../../../bench/harness/meter.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { tables } from "../docs/markdown.ts";

const namesOf = (...names: string[]): string[] => rowsNamed(names, ROWS).map(({ name }) => name);

test("a name chooses its own row, or all rows below it", () => {
  expect(namesOf("wait.1")).toEqual(["wait.1"]);
  expect(namesOf("status", "test")).toEqual(["status.1", "status.100", "test", "test.first"]);
  expect(() => namesOf("wai")).toThrow(/expected some of the rows .*wait\.1.*; got "wai"/);
  expect(new Set(ROWS.map(({ name }) => name)).size).toBe(ROWS.length);
});

test("the table has medians, and compares Vouch with the best peer that has not failed", () => {
  const kinds = ["vouch", "bullmq", "graphile", "kafkajs"] as const;
  const columns = kinds.map((kind) => ({ name: kind, title: kind, kind }));
  const result = (contestant: string, ...values: number[]) => ({
    row: "run.1",
    contestant,
    figures: values.map((value) => ({ value, p90: 2 * value })),
  });
  const results = [result("vouch", 9, 6, 1), result("bullmq", 4, 4, 4), result("graphile"), result("kafkajs", 2, 2, 2)];
  const [, measured, unmeasured] = tables(resultsText(rowsNamed(["run"], ROWS), columns, results))[0]!;
  expect(measured!.slice(2)).toEqual(["6.0 (12.0)", "4.0 (8.0)", "failed", "2.0 (4.0)", "3.0"]);
  expect(unmeasured!.slice(2)).toEqual(["", "", "", "", ""]);
});

test("the geometric means of two commits are over the same rows, and leave the later rows out", () => {
  const columns = [
    { name: "new", title: "New", kind: "vouch" },
    { name: "old", title: "Old", kind: "vouch" },
    { name: "bullmq", title: "BullMQ", kind: "bullmq" },
  ] as const;
  const results = Object.entries({
    "run.1": [[2], [4], [1]],
    "run.10000": [[80], [90], [10]],
    "run.unchecked": [[500], [500], [1]],
    "send.1": [[500], [], [1]],
  }).flatMap(([row, cells]) =>
    cells.map((values, at) => ({ row, contestant: columns[at]!.name, figures: values.map((value) => ({ value })) })),
  );
  expect(meansText(ROWS, columns, results).split("\n")).toEqual([
    "New ÷ best peer, geometric mean of 2 rows: 4.00",
    "Old ÷ best peer, geometric mean of 2 rows: 6.00",
  ]);
});

test.each([
  ["each task runs once", 1, undefined, null],
  ["each task runs twice", 2, undefined, "runs: expected 3, got 6"],
  ["tasks of one key run at once", 1, "a", "runs that overlap another of their key: expected 0, got 2"],
])("a backlog is checked: %s", async (_, runs, key, error) => {
  await using folder = await temporaryFolder("vouch-features");
  const meter = Meter.create(join(folder.path, "meter"), 10, true);
  const sendMany: Parts["driver"]["sendMany"] = async (_feature, tasks) => {
    for (let run = 0; run < runs; run++)
      for (const { payload } of tasks) meter.record(payload.n, now() + 1, now() + 60_000);
  };
  const driver = { crew: { meters: [] }, sendMany };
  const trial = new Trial({
    kind: "vouch",
    scale: 1,
    bytes: 1,
    job: { tasks: 10 },
    serviceMeter: meter,
    driver,
  } as never);
  trial.round = 2;
  const checked = trial.backlog("plain", 3, () => ({ key })).then(() => trial.assertNoOtherRuns());
  expect(
    await checked.then(
      () => null,
      ({ message }: Error) => message,
    ),
  ).toBe(error);
});
