import { expect, test } from "bun:test";
import { join } from "node:path";
import { PARTITIONS, PaymentCell } from "../../system/releases/cell.ts";

const module = join(import.meta.dir, "poison-tasks.ts");

/** Restarts the node as a supervisor does, until the call for `id` and all others have ended. */
async function runUntilCalled(id: string, names: readonly string[]) {
  await using cell = await PaymentCell.open("orders", null);
  await cell.admin.createTopic("orders", PARTITIONS);
  await cell.send(names.map((name) => ({ name, id: name })));
  let [deaths, isDown] = [-1, true];
  await cell.waitFor("the calls", async () => {
    if (isDown) {
      [deaths, isDown] = [deaths + 1, false];
      void cell.start("n1", { module, options: { singleNode: true } }).exited.then(() => (isDown = true));
    }
    if (deaths > 2) return true;
    if (!cell.paid().some((call) => call.id === id)) return false;
    const offsets = [...(await cell.offsets()), ...(await cell.offsets("orders.parked"))];
    return offsets.every(({ committed, logEnd }) => committed === logEnd);
  });
  return { deaths, payloads: new Map(cell.paid().map((call) => [call.id, call.name])) };
}

test("a payload whose decode kills the process kills one more, and only its own call lacks the payload [long]", async () => {
  const healthy = Array.from({ length: 8 }, (_, i) => `order-${i}`);
  const { deaths, payloads } = await runUntilCalled("pill", ["pill", "pill", ...healthy]);
  expect(deaths).toBe(2);
  expect(payloads.size).toBeGreaterThan(1);
  for (const [id, payload] of payloads) expect(payload).toBe(id === "pill" ? "no payload" : id);
});

test("[long] the call of a dead task keeps its payload after an ordinary kill", async () => {
  const { deaths, payloads } = await runUntilCalled("kills-call", ["kills-call"]);
  expect([deaths, ...payloads.values()]).toEqual([1, "kills-call"]);
});
