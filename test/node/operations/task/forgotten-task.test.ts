/** The story of a task that waits for longer than the cell remembers its id. */
import { expect, test } from "bun:test";
import { Snooze } from "../../../../src/tasks/errors/outcome-errors.ts";
import { CountedNodes } from "../../../support/aged-cell/counted-nodes.ts";
import { EmbeddedCell, tasksOf } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

const PATIENCE_MS = 60_000;
const OTHER_SNOOZES = 12;

test("a task snoozes after many others have ended since its delivery: its row is found, and theirs are not read", async () => {
  await using cell = await EmbeddedCell.open();
  const [started, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  using _ = { [Symbol.dispose]: released.resolve };
  const execute = async ({ payload }: { readonly payload: unknown }): Promise<void> => {
    if (payload === "quick") throw new Snooze(86_400_000);
    if (payload !== "slow") return;
    started.resolve();
    await released.promise;
    throw new Snooze(86_400_000);
  };
  await cell.produce("orders", [{ value: '"slow"', headers: { "task-id": "slow" } }]);
  await cell.produce("mails", []);
  await using nodes = new CountedNodes(cell, tasksOf({ topic: "orders", execute }, { topic: "mails", execute }), {
    remember: 100,
    singleNode: true,
  });
  await nodes.start("a");
  const node = nodes.running.get("a")!;
  const endsOf = async (id: string) => (await node.task({ id, topic: "" }))!.journal.ends;
  const run = async (topic: string, count: number): Promise<void> => {
    const ids = Array.from({ length: count }, () => crypto.getRandomValues(new Uint8Array(100)).toHex());
    await cell.produce(
      topic,
      ids.map((id) => ({ value: "1", headers: { "task-id": id } })),
    );
    const isCommitted = async () => (await cell.offsets(topic)).every((each) => each.committed === each.logEnd);
    await waitUntil("all rows", isCommitted, PATIENCE_MS);
  };
  await started.promise;
  // Blocks with a move of the topic cannot be skipped.
  for (let n = 0; n < OTHER_SNOOZES; n++) {
    await cell.produce("orders", [{ value: '"quick"' }]);
    await run("mails", 500);
  }
  released.resolve();
  await waitUntil("the snooze", async () => (await endsOf("slow")).length > 0, PATIENCE_MS);
  await waitUntil("its entry", () => node.status()!.delayedTasks?.["orders"] === OTHER_SNOOZES + 1, PATIENCE_MS);
  await run("orders", 500);
  const bytes = await nodes.bytesDuring(async () =>
    expect(await endsOf("slow")).toMatchObject([{ outcome: "later", moved: { reason: "snooze" } }]),
  );
  expect(bytes).toBeLessThan(400_000);
});
