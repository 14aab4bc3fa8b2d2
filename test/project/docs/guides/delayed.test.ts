import { expect, test } from "bun:test";
import { startTestCell } from "../../../../src/sdk/testing/index.ts";
import { until } from "../../../support/until.ts";
import { example, run } from "./examples.ts";
import { startGuideNode } from "./shell.ts";

const MINUTE_MS = 60_000;
const MAILS = { topic: "mails", onError: "unknown", onUnknown: "park", execute() {} } as const;
const SEND = example("delayed", "client.send");

test("the reminder runs after an hour, or after a minute once it is rescheduled", async () => {
  for (const [minutes, blocks] of [
    [60, [SEND]],
    [1, [SEND, example("delayed", "client.reschedule")]],
  ] as const) {
    await using client = await startTestCell(MAILS, { timeoutMs: 60_000 });
    for (const code of blocks) await run(code, { client });
    const { result, elapsedMs } = (await client.settle())[0]!;
    expect([result, Math.round(elapsedMs / MINUTE_MS)]).toEqual(["executed", minutes]);
  }
});

test("a cancelled reminder does not run, its id can be sent again, and a late cancel warns", async () => {
  await using client = await startTestCell(MAILS, { timeoutMs: 60_000 });
  const warnings: string[] = [];
  const names = { client, console: { warn: (text: string) => warnings.push(text) } };
  const cancel = example("delayed", "client.cancel");
  await run(SEND, names);
  expect((await run(cancel, names)).outcome).toBe("cancelled");
  expect(await client.skip(120 * MINUTE_MS)).toMatchObject([{ result: "cancelled", attempts: 0 }]);

  await run(SEND, names);
  expect((await client.settle()).at(-1)).toMatchObject({ result: "executed" });
  const { outcome, text } = await run(cancel, names);
  expect([outcome, warnings]).toEqual(["too-late", [text]]);
});

test("the commands reschedule and cancel one task, and cancel all tasks of a key", async () => {
  await using node = await startGuideNode(MAILS);
  const { client } = node;
  const stateOf = async (id: string): Promise<string> => (await client.status("mails", id)).state;
  await run(SEND, { client });
  for (const key of ["anna", "bo"])
    await client.send("mails", {}, { id: key, key, runAt: Date.now() + 60 * MINUTE_MS });
  for (const id of ["reminder-7", "anna", "bo"]) await until(async () => (await stateOf(id)) === "delayed");

  expect(await node.shell(example("delayed", "vouch reschedule"))).toMatch(/rescheduled[^]*cancelled/);
  await node.shell(example("delayed", "--waiting"));
  for (const id of ["reminder-7", "anna"]) await until(async () => (await stateOf(id)) === "cancelled");
  expect(await stateOf("bo")).toBe("delayed");
});
