/** The losses that `vouch recover` repairs, from the first task to the last. Each works with either coordinator. */
import { expect } from "bun:test";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { type CellOptions, type Kind, newCell, numbered, type RealCell, refused } from "./real-cell.ts";

/** Runs the command with `--yes` until it is done. */
export type Recover = (cell: RealCell) => Promise<void>;

const HOUR_MS = 3_600_000;

export const recoverAtOnce: Recover = async (cell) => {
  expect(await cell.recover("--yes")).toMatchObject({
    code: 0,
    out: expect.stringContaining("Done. Start the nodes."),
  });
};

/** Leaves a stopped cell with finished tasks in both topics, and delayed ones in `orders`. */
async function work(cell: RealCell, whileRunning: () => Promise<void> = async () => {}) {
  const delayed = [...numbered("plain-delayed", 5), ...numbered("delayed", 5)];
  const [orders, mails] = [
    [...numbered("order", 10), "plain-order"],
    [...numbered("mail", 10), "plain-mail"],
  ];
  // By this node's clock the delayed tasks are an hour away. For the next node they are due.
  const node = await cell.start(HOUR_MS);
  await cell.send(cell.mails, mails);
  await cell.hasRun(mails);
  await whileRunning();
  // The delayed tasks have the first offsets, so that a new topic has other tasks at their positions.
  await cell.send(cell.orders, delayed, Date.now());
  await cell.send(cell.orders, orders);
  await cell.committed();
  await cell.stop(node);
  expect(cell.ran.filter((name) => delayed.includes(name))).toEqual([]);
  return { delayed, orders, mails, tokens: cell.tokens.splice(0) };
}

/** Sends the old ids again, and then expects that each task has run once, with a newer token than all before the loss. */
async function expectEachOnce(cell: RealCell, before: Awaited<ReturnType<typeof work>>, more: readonly string[]) {
  const withId = (names: readonly string[]): string[] => names.filter((name) => !name.startsWith("plain"));
  await cell.send(cell.orders, [...withId(before.orders), "last-order"]);
  await cell.send(cell.mails, [...withId(before.mails), "last-mail"]);
  const all = [...before.delayed, ...before.orders, ...before.mails, ...more, "last-order", "last-mail"];
  await cell.committed();
  await cell.hasRun(before.delayed);
  await cell.dueTasksEnded(before.delayed.length);
  expect(cell.ran.toSorted()).toEqual(all.toSorted());
  const newestBefore = before.tokens.map(String).toSorted().at(-1)!;
  expect(cell.tokens.map(String).filter((token) => token <= newestBefore)).toEqual([]);
}

export async function recreatedTopic(kind: Kind, recover = recoverAtOnce): Promise<void> {
  await using stack = new AsyncDisposableStack();
  // A slow first task keeps the others uncommitted while the delayed tasks ask about their old positions.
  const cell = await newCell(stack, kind);
  const { execute } = cell.definitions[0]!;
  cell.definitions[0]!.execute = async (task, context) => {
    if (task.payload === "slow") await Bun.sleep(1_000);
    return execute(task, context);
  };
  const before = await work(cell, async () => {
    expect(await cell.recover("--yes")).toMatchObject(refused(3, `not stopped: group ${cell.name} lists vouch-n1`));
  });
  expect(await cell.recover("--yes")).toMatchObject({ code: 0, out: expect.stringContaining("Nothing to recover") });
  await cell.recreate(cell.orders);
  const fresh = ["slow", ...numbered("plain-new", 7), ...numbered("new", 7)];
  await cell.send(cell.orders, fresh);

  const plan = await cell.vouch("recover");
  expect(plan.out).toMatch(/15 records will run, the oldest from 20.*add --yes/s);
  expect((await cell.vouch("recover")).out).toBe(plan.out);
  await recover(cell);
  expect((await cell.recover("--yes")).out).toContain("Nothing to recover");
  await cell.start();
  await expectEachOnce(cell, before, fresh);
  expect(cell.alarms()).toEqual([]);
}

export interface Loss extends CellOptions {
  readonly offsets: "kept" | "lost" | "lost in orders";
  readonly loseRecords?: (cell: RealCell) => Promise<void>;
  readonly recover?: Recover;
  readonly afterwards?: (cell: RealCell) => Promise<void>;
}

export async function lostRecords(kind: Kind, { offsets, recover = recoverAtOnce, ...loss }: Loss): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const check: TaskDefinition["check"] = ({ payload }) =>
    cell.ran.includes(payload as string) ? "executed" : "not-executed";
  const cell = await newCell(stack, kind, {
    ...loss,
    definition: { ...(offsets !== "kept" && { check }), ...loss.definition },
  });
  const before = await work(cell);
  await (loss.loseRecords?.(cell) ?? cell.loseRecords());
  if (offsets === "lost") await cell.loseOffsets();
  if (offsets === "lost in orders") await cell.loseOffsets(cell.orders, `${cell.orders}.later`);
  const meanwhile = ["meanwhile", "plain-meanwhile"];
  await cell.send(cell.orders, meanwhile);

  expect(await cell.start().then(() => "started", String)).toContain("vouch recover");
  expect(await cell.vouch("recover", cell.modules[0]!, "--yes")).toMatchObject(
    refused(2, `no definition of ${cell.mails}.`),
  );
  const plan = await cell.recover();
  expect(plan.out + plan.err).toContain("It keeps its UUID");
  expect(plan.out).toContain(
    offsets === "kept" ? `${cell.orders} goes on where it was` : `${cell.orders} has lost offsets: 2 records`,
  );
  await recover(cell);
  expect((await cell.recover("--yes")).out).toContain("Nothing to recover");

  cell.logged.length = 0;
  expect(await cell.operate("resume", cell.mails)).toMatchObject({ code: 0 });
  const node = await cell.start();
  await cell.until("the pause", () => node.status()?.pauses?.[cell.orders]?.why === "vouch recover");
  expect(cell.tokens).toEqual([]);
  expect(await cell.operate("resume", cell.orders)).toMatchObject({ code: 0 });
  await expectEachOnce(cell, before, meanwhile);
  expect(cell.alarms().filter((alarm) => offsets === "kept" || alarm !== "offsets-lost")).toEqual([]);
  await loss.afterwards?.(cell);
}
