/**
 * S5: if no node knows whether a doubtful task was executed, the user's check decides. The task runs again only if the
 * check says that the task was not executed.
 */
import { expect, test } from "bun:test";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";

/** Kills a node that runs two tasks: "done" already had its effect, and "not-done" had no effect yet. */
async function killWhileRunning(cell: LiveCell): Promise<TestNode> {
  const [node] = (await cell.followers()) as [TestNode];
  const [first, second] = (await cell.owners()).get(node.name) ?? [];
  await cell.produce([
    { partition: first!, id: "done", work: { linger: "end" } },
    { partition: second!, id: "not-done", work: { gate: "end" } },
  ]);
  await cell.waitFor("one effect, one start", () => cell.effects().length === 3);
  await node.kill();
  cell.openGate("end"); // so that the next run of "not-done" can end
  return node;
}

test("S5: a node dies, and the check decides: a task that was done is dropped, and a task that was not done runs", async () => {
  await withCell({}, async (cell) => {
    const killed = await killWhileRunning(cell);
    await cell.settled();

    const answers = cell.checks().map(({ taskId, answer }) => `${taskId}: ${answer}`);
    expect(answers.toSorted()).toEqual(["done: executed", "not-done: not-executed"]);
    expect(cell.doubtsSettled("checkedExecuted")).toBe(1);
    expect(cell.doubtsSettled("checkedNotExecuted")).toBe(1);
    expect(cell.starts("done").map((line) => line.node)).toEqual([killed.name]);
    expect(cell.effectsOf("not-done").map((line) => line.node)).not.toContain(killed.name);
    expect(cell.judgement()).toMatchObject({ executed: 2, executedTwice: 0, lost: 0, tokensFell: 0 });
  });
});

test("S5: a node dies, the check does not know, and onUnknown parks the tasks [long]", async () => {
  const options = { checkAttemptsMax: 2, checkBackoffMs: 50 };
  await withCell({ tasks: { check: "says-unknown" }, options }, async (cell) => {
    await killWhileRunning(cell);
    await cell.settled();

    expect(cell.checks().length).toBe(4); // the check is asked twice about each task before `onUnknown` decides
    expect(cell.doubtsSettled("byPolicy")).toBe(2);
    expect(cell.counter("parked")).toBe(2);
    expect(cell.starts("done").length).toBe(1);
    expect(cell.starts("not-done").length).toBe(1);
    expect(await cell.written("parked")).toBe(2);
  });
});
