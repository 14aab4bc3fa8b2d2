/** What must be true after today's code has worked on the topics of `format-11-tasks.ts`. */
import { expect } from "bun:test";
import type { TaskEnd } from "../../../src/admin/api/task-end.ts";
import { namesOf, type PaymentCell } from "./cell.ts";
import { CANCELLED_LATE, COALESCED, FAILING, FAILING_ORDERED, MARKED } from "./stored.ts";

/** Returns the names that these topics must have paid. */
export async function expectFormat11GoesOn(cell: PaymentCell): Promise<string[]> {
  const names = await Promise.all([expectCoalescingGoesOn(cell), expectMarksHold(cell), expectWaitingRetriesRun(cell)]);
  return names.flat();
}

/** One run covers the three tasks that the release's client has sent in the pause. */
async function expectCoalescingGoesOn(cell: PaymentCell): Promise<string[]> {
  const topic = `${cell.name}-coalesced`;
  await cell.command(["resume", topic]);
  await cell.settled([], topic);
  return ["not-coalesced", COALESCED.name, COALESCED.name];
}

/** A rerun by selection leaves out the marked task, and a replay of the period the one that was cancelled too late. */
async function expectMarksHold(cell: PaymentCell): Promise<string[]> {
  const topic = `${cell.name}-marked`;
  const [marked, unmarked] = namesOf(MARKED);
  const [cancelled, notCancelled] = namesOf(CANCELLED_LATE);
  await cell.command(["rerun", topic, "--all"]).nothrow();
  await cell.waitForPayments([{ name: unmarked! }]);
  expect(await cell.stateOf(topic, marked!)).toBe("parked");

  const history = await cell.command(["history", topic, "--since", "2027-01-01", "--outcome", "executed", "--json"]);
  const rows = (Bun.JSONL.parse(history.text()) as TaskEnd[]).filter(({ taskId }) => taskId !== unmarked);
  expect(rows.map(({ taskId }) => taskId as string).toSorted()).toEqual([cancelled!, notCancelled!]);
  await cell.command(["replay", topic, "--since", rows[0]!.at, "--until", rows[1]!.at]);
  await cell.waitForState(topic, `${notCancelled}~vouch-replay-1`, "executed");
  expect(await cell.stateOf(topic, `${cancelled}~vouch-replay-1`)).toBe("unknown");
  return [unmarked!, cancelled!, notCancelled!, notCancelled!];
}

/** The release has left these retries waiting. They run once, and the ordered ones in their order. */
async function expectWaitingRetriesRun(cell: PaymentCell): Promise<string[]> {
  await cell.waitForPayments([...FAILING, ...FAILING_ORDERED]);
  const ordered = namesOf(FAILING_ORDERED);
  expect(namesOf(cell.paid()).filter((name) => ordered.includes(name))).toEqual(ordered);
  return [...namesOf(FAILING), ...ordered];
}
