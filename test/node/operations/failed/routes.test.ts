import { expect, test } from "bun:test";
import { FailedForGood } from "../../../../src/definitions.ts";
import type { FailedPage, FailedReport } from "../../../../src/admin/api/failures.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { until } from "../../../support/until.ts";

test("a node lists tasks that died at once, after a delay, and without an id", async () => {
  await using cell = await EmbeddedCell.open();
  const late = { "task-id": "late", "run-at": String(Date.now() + 300) };
  const headerSets: Record<string, string>[] = [{ "task-id": "early" }, late, { "task-id": "" }, {}];
  const records = headerSets.map((headers) => ({ value: "{}", headers }));
  await cell.produce("orders", records, 2);
  const execute = ({ id }: { readonly id: string }): void => {
    throw new FailedForGood(`no account for ${id}`);
  };
  const node = await cell.start(tasksOf({ execute }), { httpListen: LOCAL, retryInPlaceMs: 1 });
  const get = (path: string): Promise<Response> => fetch(`http://${node.httpAddress}${path}`);
  const groups = async () => ((await (await get("/failed")).json()) as FailedReport).groups;
  await until(async () => (await Bun.sleep(100), (await groups()).reduce((sum, { count }) => sum + count, 0) === 4));
  expect(await groups()).toMatchObject([
    { count: 3, reason: "failed-for-good", error: "FailedForGood: no account for <id>" },
    { count: 1, reason: "invalid", error: expect.stringContaining("names no task") },
  ]);
  const page = (await (await get(`/failed/tasks?topic=orders&group=${(await groups())[0]!.key}`)).json()) as FailedPage;
  expect(page.tasks.map(({ id }) => id.split("@")[0]!).toSorted()).toEqual(["early", "late", "orders"]);
  for (const path of ["?topic=x", "/tasks", "/tasks?topic=orders&limit=0", "/tasks?topic=orders&from=-1"])
    expect([path, (await get(`/failed${path}`)).status]).toEqual([path, 400]);
  expect(((await (await get("/failed")).json()) as FailedReport).troubles).toEqual([]);
});
