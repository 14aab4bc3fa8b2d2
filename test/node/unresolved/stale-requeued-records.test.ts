/**
 * On a whole node (J13): a node died after it requeued a retry, but before it wrote the row. The original record then
 * ran again and succeeded.
 */
import { expect, test } from "bun:test";
import { FailedForGood } from "../../../src/definitions.ts";
import { metricRows } from "../../../src/node/operations/metrics/metric-rows.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";
import { buildRequeuedRecord } from "./support.ts";

const tasksWith = (...ids: readonly string[]) =>
  ids.map((id) => ({ value: JSON.stringify(id), headers: { "task-id": id } }));
const NEXT_WEEK = Date.now() + 7 * 86_400_000;

test("requeued records of executed tasks neither run nor stay, although the dedup window has forgotten their ids", async () => {
  await using cell = await EmbeddedCell.open();
  const clicks = Array.from({ length: 40 }, (_, i) => `click-${i}`);
  await cell.produce("orders", tasksWith("due", "waits", "dies"));
  const ran: string[] = [];
  const execute = ({ id }: { readonly id: string }): void => {
    if (id === "dies") throw new FailedForGood("no such account");
    ran.push(id);
  };
  const node = await cell.start(tasksOf({ execute }), { remember: 4 });
  const committed = async (topic: string): Promise<number> =>
    (await cell.offsets(topic)).reduce((sum, each) => sum + (each.committed ?? 0), 0);
  await until(async () => (await committed("orders")) === 3);
  await cell.produce("orders", tasksWith(...clicks));
  await until(async () => (await committed("orders")) === 43);

  const waiting = [buildRequeuedRecord("waits", 1, NEXT_WEEK, 0), buildRequeuedRecord("open", 2, NEXT_WEEK, 0)];
  await cell.produce("orders.later", [{ ...buildRequeuedRecord("due", 0, Date.now(), 0), partition: 1 }, ...waiting]);
  await until(() => node.status()!.core.counters.dropped + ran.length === 44);
  expect(ran.toSorted()).toEqual([...clicks, "due", "waits"].toSorted());
  await until(
    () => node.status()!.waitingTasks["orders.later"] === 1 && node.status()!.openLetters!["orders"]!.dead > 0,
  );
  const open = metricRows(node.status()!).filter(({ name }) => name === "vouch_letters_open");
  expect(open.map(({ value }) => value)).toEqual([1, 0]);
});

test("a retried record of an earlier dedup epoch is no duplicate of the task that now has its original position", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", []);
  await cell.produce("orders.later", [{ ...buildRequeuedRecord("old", 1, Date.now(), 0), partition: 1 }], 2);
  const ran: string[] = [];
  const slow = Promise.withResolvers<void>();
  const execute = async ({ id }: { readonly id: string }): Promise<void> => {
    ran.push(id);
    if (id === "slow") await slow.promise; // keeps the watermark below "new"
    if (ran.length > 1) return;
    await cell.produce("orders", tasksWith("slow", "new"));
    await until(() => ran.includes("new"));
    throw new Error("not yet");
  };
  const retries = { retry: { attempts: 5, delaysMs: [20] }, effectSettleMs: 0 };
  const tasks = tasksOf({ execute, onUnknown: "execute", ...retries });
  const node = await cell.start(tasks, { dedupEpoch: 1, retryInPlaceMs: 1, doubtIntervalMs: 50 });
  await until(() => ran.length + node.status()!.core.counters.dropped === 4);
  slow.resolve();
  expect(ran.toSorted()).toEqual(["new", "old", "old", "slow"]);
});

test("tasks of two dedup epochs with one position and one time have two keys, so that compaction keeps both", () => {
  const [old, fresh] = [0, 1].map(
    (dedupEpoch) => buildRequeuedRecord(`pay-${dedupEpoch}`, 1, NEXT_WEEK, 0, dedupEpoch).key,
  );
  expect(fresh).not.toBe(old);
});
